//! Finds the first fault on the way to a known server. It checks, in order: a shared network, running tasks, the name, each task's
//! port, and the VIP.

use super::{PathFailure, Trace};
use crate::CheckContext;
use crate::paths::listening::{ListenerMismatch, find_listener_mismatch, names_loopback};
use crate::paths::startup::{SET_UP_TIME, time_to_open};
use crate::paths::{Instance, Server};
use crate::tasks::state::Phase;
use crate::tasks::task_slots::seconds_since;
use std::net::{IpAddr, Ipv4Addr};
use swarm_facts::connection::Error;
use swarm_facts::host::Protocol;
use swarm_facts::link::Outcome;

impl<'a> Trace<'a, '_> {
    pub(super) fn find_service_fault(
        &self,
        server: &Server<'a>,
        ctx: &CheckContext<'a>,
    ) -> Option<PathFailure<'a>> {
        let shares_network = server.network.is_some();
        if !shares_network {
            return Some(PathFailure::NoSharedNetwork);
        }
        if server.instances.is_empty() {
            return server.are_tasks_known(ctx).then_some(PathFailure::NoTask);
        }
        if self.lookup_failed() {
            return explain_failed_lookup(server, ctx);
        }

        if self.is_own_hostname(ctx) && server.name != self.workload.name {
            return Some(PathFailure::OwnHostname);
        }

        let port = self.dependency.port?;
        if let Some(addr) = self.find_wrong_hosts_entry(server) {
            return Some(PathFailure::Overridden(addr));
        }

        // Of several broken tasks, report the one that is known best: examined from inside, and running the longest.
        let broken_task = server
            .instances
            .iter()
            .filter_map(|task| Some((task, self.find_task_fault(server, task, port, ctx)?)))
            .max_by_key(|(task, _)| (task.netns.is_some(), task.age));
        if let Some((_, fault)) = broken_task {
            return Some(fault);
        }

        let vip_fails = server
            .service?
            .vips
            .iter()
            .any(|(_, vip)| self.probe_failed_at(*vip));
        vip_fails.then_some(PathFailure::Vip)
    }

    /// Whether the client's service has the name of its server as its hostname. A worker sees that only in the container.
    fn is_own_hostname(&self, ctx: &CheckContext<'a>) -> bool {
        let name = &self.dependency.host;
        if let Some(service) = self.workload.service {
            return service.has_hostname(name);
        }
        let hosts = ctx.snapshot.hosts.iter();
        let mut containers = hosts.flat_map(|host| host.containers.items());
        containers.any(|container| {
            container.service_name == self.workload.name
                && container.hostname.eq_ignore_ascii_case(name)
        })
    }

    fn probe_failed_at(&self, addr: IpAddr) -> bool {
        self.connects()
            .any(|connect| connect.addr == addr && connect.outcome != Outcome::Open)
    }

    fn find_wrong_hosts_entry(&self, server: &Server<'a>) -> Option<IpAddr> {
        if !self.probe()?.from_hosts_file {
            return None;
        }

        let addr = *self.resolved()?.first()?;
        let is_task_address = server
            .instances
            .iter()
            .any(|task| task.addrs.contains(&addr));
        (!is_task_address && self.probe_failed_at(addr)).then_some(addr)
    }

    fn find_task_fault(
        &self,
        server: &Server<'a>,
        task: &Instance<'a>,
        port: u16,
        ctx: &CheckContext<'a>,
    ) -> Option<PathFailure<'a>> {
        let outcome = self
            .connects()
            .find(|connect| task.addrs.contains(&connect.addr))
            .map(|connect| &connect.outcome);

        // `outcome` is `None` if this task was not probed, and `netns` if its sockets were not read.
        match (outcome, task.netns) {
            (Some(Outcome::Open), _) => None,
            (Some(Outcome::Refused { .. }) | None, Some(netns)) => {
                // A matching socket means no fault even after a refusal, because it was then opened after the probe.
                let mismatch = find_listener_mismatch(&netns.listeners, &task.addrs, port)?;
                Some(PathFailure::Refused(task.clone(), Some(mismatch)))
            }
            (Some(Outcome::Refused { .. }), None) => Some(PathFailure::Refused(
                task.clone(),
                guess_listener_mismatch(server, task, port),
            )),
            (Some(_), _) => Some(PathFailure::Unanswered(task.clone())),
            (None, None) if self.probe().is_none() => {
                self.infer_fault_from_log(server, task, port, ctx)
            }
            // The client's probes left this task out, so nothing is known about it.
            (None, None) => None,
        }
    }

    /// Relies on the client's log, because neither end was examined from inside.
    fn infer_fault_from_log(
        &self,
        server: &Server<'a>,
        task: &Instance<'a>,
        port: u16,
        ctx: &CheckContext<'a>,
    ) -> Option<PathFailure<'a>> {
        let failure = self.failure()?;
        let mismatch = guess_listener_mismatch(server, task, port);

        // An error from while the server was still starting proves nothing.
        let image = server.service.map_or("", |service| &service.image);
        let grace_period = match failure.error {
            Error::Unanswered => SET_UP_TIME,
            _ => time_to_open(image, port, mismatch.as_ref()),
        };
        let failure_age = failure.at.map_or(0, |at| seconds_since(Some(at), ctx));
        let task_age_at_failure = task.age? - failure_age;
        if task_age_at_failure < grace_period.as_secs() {
            return None;
        }

        // One error is not enough: a second fact has to explain it, or it has to persist.
        match failure.error {
            Error::Refused | Error::Unspecified if mismatch.is_some() => {
                Some(PathFailure::Refused(task.clone(), mismatch))
            }
            Error::Refused if self.keeps_failing(ctx) => {
                Some(PathFailure::Refused(task.clone(), None))
            }
            Error::Unanswered if self.keeps_failing(ctx) => {
                Some(PathFailure::Unanswered(task.clone()))
            }
            _ => None,
        }
    }
}

fn explain_failed_lookup<'a>(
    server: &Server<'a>,
    ctx: &CheckContext<'a>,
) -> Option<PathFailure<'a>> {
    // A worker has no specification and only guesses that the name is an alias, so it reports nothing.
    let service = server.service?;

    // The managers still list a task as running when it has just crashed again.
    if ctx.state_of(service).phase == Phase::AfterCrash {
        Some(PathFailure::NoTask)
    } else {
        Some(PathFailure::NoRecord)
    }
}

/// Guesses why a task whose sockets were not read refuses a connection, from its log or else from its specification.
pub fn guess_listener_mismatch(
    server: &Server<'_>,
    task: &Instance<'_>,
    port: u16,
) -> Option<ListenerMismatch> {
    // A log that announces no socket does not show that there is none, so `Silent` does not count.
    if let Some(mismatch) = find_listener_mismatch(server.announced, &task.addrs, port)
        && mismatch != ListenerMismatch::Silent
    {
        return Some(mismatch);
    }

    // Clients on an overlay often use the published port by mistake.
    let service = server.service?;
    for mapping in &service.ports {
        if mapping.protocol == Some(Protocol::Tcp)
            && mapping.published == port
            && mapping.target != port
        {
            return Some(ListenerMismatch::OtherPorts(vec![mapping.target]));
        }
    }

    names_loopback(service, port)
        .then(|| ListenerMismatch::Elsewhere(vec![Ipv4Addr::LOCALHOST.into()]))
}
