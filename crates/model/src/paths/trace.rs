//! Follows a connection from a client to a server, up to the first hop that is broken.
//!
//! The connection is a [`Dependency`]: a host and port from the client's settings, log or sockets, with the results of probing it.
//!
//! [`Trace::of`] finds the server. The submodules then look for the faults that are possible for that kind of server.

mod loopback;
mod service;
mod stale_address;
mod unknown_host;

pub use service::guess_listener_mismatch;

use super::listening::ListenerMismatch;
use super::node::NodePort;
use super::{Instance, RunningWorkload, Server, StrayAddress};
use crate::CheckContext;
use crate::tasks::task_slots::seconds_since;
use std::net::IpAddr;
use swarm_facts::SignedDuration;
use swarm_facts::connection::{Dependency, Error, Failure, Origin, Probe};
use swarm_facts::container::Connect;
use swarm_facts::link::Outcome;
use swarm_facts::network::Network;
use swarm_facts::service::Service;

/// An error in the client's log counts as current up to this age.
const MAX_LINE_AGE: SignedDuration = SignedDuration::from_secs(45);
/// An error counts as repeated if the client has logged it this many times before.
const MIN_EARLIER_FAILURES: u32 = 2;

/// The path of one dependency.
pub struct Trace<'a, 't> {
    pub workload: &'t RunningWorkload<'a>,
    pub dependency: &'t Dependency,
    /// The service behind the host.
    pub server: Option<Server<'a>>,
    /// The first hop that is seen to be broken.
    pub fault: Option<PathFailure<'a>>,
}

/// How a path is broken.
pub enum PathFailure<'a> {
    /// The host is the client itself. A service that has the port may be meant.
    Itself(Option<&'a Service>),
    /// No service has the name. One with a similar name may be meant.
    NoSuchName(Option<&'a Service>),
    /// The name is one like `host.docker.internal`, which only Docker Desktop defines.
    DesktopName,
    /// The server is on no network of the client.
    NoSharedNetwork,
    /// A proxy has loaded a wrong address for the server.
    Stray(StrayAddress<'a>),
    /// No task of the server runs.
    NoTask,
    /// The server runs, and its name does not resolve.
    NoRecord,
    /// The name leads to this address, which is not the server's and does not accept the connection.
    Overridden(IpAddr),
    /// The client has the name of the server as its own hostname.
    OwnHostname,
    /// Only the hosts file has the name, with this address, and the program asks DNS alone, as the `resolver` of nginx does.
    OnlyInHosts(IpAddr),
    /// The client keeps using an address that the service no longer has: that of an ended task, or an earlier VIP.
    Gone(&'a Service, IpAddr),
    /// A task does not answer.
    Unanswered(Instance<'a>),
    /// The tasks answer, and the VIP does not.
    Vip,
    /// A task refuses the connection. Holds the reason, if the task's sockets or specification show it.
    Refused(Instance<'a>, Option<ListenerMismatch>),
    /// An overlay of the client, or a bridge of its node, covers the address of a host outside the swarm.
    Shadowed(&'a Network, IpAddr),
    /// The address is that of the client's own node.
    OfNode(NodePort<'a>),
    /// The server answers now. The client failed this many seconds ago, has not tried again, and has opened no port.
    GaveUp(i64),
    /// A host outside the swarm does not resolve (`None`), or does not accept the connection.
    Outside(Option<Outcome>),
}

impl PathFailure<'_> {
    /// Whether this fault would give the program this error.
    fn fits(&self, error: Error) -> bool {
        match self {
            // A vague error fits any fault, except these two, for which the log is the main evidence.
            _ if error == Error::Unspecified => !matches!(self, Self::Gone(..) | Self::GaveUp(_)),
            Self::NoSuchName(_)
            | Self::DesktopName
            | Self::OnlyInHosts(_)
            | Self::NoRecord
            | Self::Outside(None) => error == Error::Unresolved,
            Self::Itself(_)
            | Self::OwnHostname
            | Self::Refused(..)
            | Self::Outside(Some(Outcome::Refused { .. })) => error == Error::Refused,
            Self::Unanswered(_) | Self::Shadowed(..) | Self::Outside(_) => {
                error == Error::Unanswered
            }
            Self::Overridden(_) | Self::Gone(..) | Self::Stray(_) | Self::Vip | Self::OfNode(_) => {
                error != Error::Unresolved
            }
            Self::NoSharedNetwork | Self::NoTask | Self::GaveUp(_) => true,
        }
    }
}

impl<'a, 't> Trace<'a, 't> {
    /// Follows one dependency of a client.
    pub fn of(
        workload: &'t RunningWorkload<'a>,
        dependency: &'t Dependency,
        ctx: &CheckContext<'a>,
    ) -> Self {
        let server = if dependency.is_loopback() {
            None
        } else {
            Server::behind(&dependency.host, workload, ctx)
        };
        let mut trace = Self {
            workload,
            dependency,
            server,
            fault: None,
        };

        if let Some((server, fault)) = trace.stray_address(ctx) {
            return Self {
                server: Some(server),
                fault: Some(fault),
                ..trace
            };
        }

        // If the name resolves although its service shares no network with the client, it belongs to a host outside the swarm.
        let name_resolves = trace.resolved().is_some() && !trace.is_address();
        if name_resolves {
            trace.server = trace.server.filter(|server| server.network.is_some());
        }

        trace.fault = trace.find_fault(ctx).or_else(|| trace.fault_of_route(ctx));
        trace
    }

    fn find_fault(&self, ctx: &CheckContext<'a>) -> Option<PathFailure<'a>> {
        let fault = if self.is_open() {
            self.find_fault_in_client(ctx)?
        } else if self.dependency.is_loopback() {
            self.find_loopback_fault(ctx)?
        } else if let Some(server) = &self.server {
            self.find_service_fault(server, ctx)?
        } else {
            self.find_unknown_host_fault(ctx)?
        };

        match fault {
            // An outdated address is no fault once the client has stopped using it.
            PathFailure::Gone(service, addr) if !self.still_uses_address(addr, service, ctx) => {
                None
            }
            fault => Some(fault),
        }
    }

    /// The probes succeed, so any fault must be in the client program itself.
    fn find_fault_in_client(&self, ctx: &CheckContext<'a>) -> Option<PathFailure<'a>> {
        let lookup_fault = match &self.server {
            Some(server) => self.find_stale_address(server, ctx),
            None => self.find_ignored_hosts_entry(),
        };
        lookup_fault.or_else(|| self.find_abandoned_connection(ctx))
    }

    /// The server's name, or an empty string if no server is known.
    pub(super) fn server_name(&self) -> &'a str {
        self.server.as_ref().map_or("", |server| server.name)
    }

    pub(crate) fn server_service(&self) -> Option<&'a Service> {
        self.server.as_ref()?.service
    }

    /// The host that the client uses, without the `tasks.` prefix.
    pub(super) fn wanted_name(&self) -> &'t str {
        self.dependency.host.trim_start_matches("tasks.")
    }

    /// The client's latest logged error about this dependency.
    fn failure(&self) -> Option<&'t Failure> {
        self.dependency.failure.as_ref()
    }

    /// Whether the dependency is known only from the client's log or sockets, and from none of its settings.
    fn is_only_observed(&self) -> bool {
        matches!(self.dependency.origin, Origin::Output | Origin::Socket)
    }

    fn probe(&self) -> Option<&'t Probe> {
        self.dependency.probe.as_ref()
    }

    /// The host, if it is written as an IP address.
    fn address(&self) -> Option<IpAddr> {
        self.dependency.host.parse().ok()
    }

    fn is_address(&self) -> bool {
        self.address().is_some()
    }

    /// The addresses that the client gets for the host.
    pub fn resolved(&self) -> Option<&'t [IpAddr]> {
        self.probe()?
            .resolved
            .as_deref()
            .ok()
            .filter(|addrs| !addrs.is_empty())
    }

    /// Whether the path was followed to its end without a fault. That is not possible if the server's tasks are unknown.
    pub fn is_clear(&self, ctx: &CheckContext<'a>) -> bool {
        self.fault.is_none()
            && self
                .server
                .as_ref()
                .is_none_or(|server| server.are_tasks_known(ctx))
    }

    /// Whether a probe asked for the host and got no address.
    pub fn lookup_failed(&self) -> bool {
        self.probe().is_some() && self.resolved().is_none()
    }

    /// Whether one of our probes connects.
    pub fn has_connected(&self) -> bool {
        self.connects()
            .any(|connect| connect.outcome == Outcome::Open)
    }

    /// The probes that really tested the path.
    pub fn connects(&self) -> impl Iterator<Item = &'t Connect> + use<'t> {
        self.probe()
            .into_iter()
            .flat_map(|probe| &probe.connects)
            .filter(|connect| !connect.outcome.is_untested())
    }

    /// Whether the host was probed, and each probe was accepted.
    pub fn is_open(&self) -> bool {
        let Some(resolved) = self.resolved() else {
            return false;
        };

        // With an entry in its hosts file, the client never gets to the tasks that DNS lists.
        let is_pinned = self.probe().is_some_and(|probe| probe.from_hosts_file);
        let mut relevant_connects = self
            .connects()
            .filter(|connect| !is_pinned || resolved.contains(&connect.addr))
            .peekable();
        relevant_connects.peek().is_some()
            && relevant_connects.all(|connect| connect.outcome == Outcome::Open)
    }

    /// Whether the program has logged an error that fits the fault, or polls the host without logging errors, as Prometheus does.
    pub fn is_tried(&self) -> bool {
        let Some(fault) = &self.fault else {
            return false;
        };
        self.dependency.is_polled()
            || self
                .failure()
                .is_some_and(|failure| fault.fits(failure.error))
    }

    /// The failure that the program keeps logging about a configured server, although no hop is seen to be broken.
    pub fn unexplained_failure(&self, ctx: &CheckContext<'a>) -> Option<&'t Failure> {
        /// A server that has run for less may only just have opened its port.
        const MIN_SERVER_UPTIME: i64 = 20;

        let is_running_client = !self.workload.exits
            && self.dependency.is_configured()
            && !self.dependency.is_loopback();
        let failure = self.failure().filter(|it| {
            self.fault.is_none() && is_running_client && it.goes_on(ctx.snapshot.taken)
        })?;
        let is_named = failure
            .line
            .to_ascii_lowercase()
            .contains(&self.dependency.host.to_ascii_lowercase())
            || failure
                .address()
                .is_some_and(|addr| self.resolved().is_some_and(|all| all.contains(&addr)));
        let was_up = self
            .server_uptime()
            .is_none_or(|uptime| uptime - seconds_since(failure.at, ctx) >= MIN_SERVER_UPTIME);
        (is_named && was_up).then_some(failure)
    }

    /// The age of the server's newest task, in seconds. `None` for a server outside the swarm.
    pub fn server_uptime(&self) -> Option<i64> {
        match &self.server {
            Some(server) => Some(
                server
                    .instances
                    .iter()
                    .map(|task| task.age.unwrap_or(0))
                    .min()
                    .unwrap_or(0),
            ),
            // A short name that no service has is the hostname of a task, which may be new.
            None => (!self.dependency.host.contains(['.', ':'])).then_some(0),
        }
    }

    /// The other services on the networks of the client.
    fn neighbours(&self, ctx: &CheckContext<'a>) -> impl Iterator<Item = &'a Service> + use<'a> {
        let client = self.workload.name;
        let networks = self.workload.networks();
        ctx.snapshot.services.items().iter().filter(move |service| {
            service.name != client
                && service
                    .networks
                    .iter()
                    .any(|id| networks.contains(&id.as_str()))
        })
    }

    /// Whether the client has exited with the error, or has logged it repeatedly up to a moment ago.
    fn keeps_failing(&self, ctx: &CheckContext<'a>) -> bool {
        let Some(failure) = self.failure() else {
            return false;
        };

        let is_recent = failure.at.is_some() && ctx.age_of(failure.at) <= MAX_LINE_AGE;
        self.workload.exits || (is_recent && failure.earlier >= MIN_EARLIER_FAILURES)
    }

    /// A container's hosts file does not change. So if the program fails to resolve a name from that file, it asks only DNS.
    fn find_ignored_hosts_entry(&self) -> Option<PathFailure<'a>> {
        let failure = self.failure()?;
        let failed_to_resolve =
            failure.error == Error::Unresolved && failure.line.contains(&self.dependency.host);
        if !failed_to_resolve || self.dependency.is_loopback() || !self.probe()?.from_hosts_file {
            return None;
        }

        Some(PathFailure::OnlyInHosts(*self.resolved()?.first()?))
    }

    /// Detects a program that started before its server, and has neither tried again nor exited.
    fn find_abandoned_connection(&self, ctx: &CheckContext<'a>) -> Option<PathFailure<'a>> {
        let client = self.workload;
        let (container, _) = client.container?;
        let age = seconds_since(Some(self.failure()?.at?), ctx);

        let has_stopped_trying = age > MAX_LINE_AGE.as_secs() || container.silent_since.is_some();
        // An old error alone is harmless. It matters only for a service that is expected to listen, and has opened no port.
        let is_stuck = has_stopped_trying && !client.is_plain() && client.fails_to_listen(ctx);
        is_stuck.then_some(PathFailure::GaveUp(age))
    }
}
