//! The hops of a service: its tasks, its published ports, and what it connects to.

use super::{Asking, State, is_about};
use facts::NodeName;
use facts::host::{Listener, Protocol};
use facts::service::{PublishedPort, Service};
use model::paths::listening::{self, deaf};
use model::paths::{Instance, Server};
use model::placement::has_to_run;
use model::tasks::task_slots::listed;
use model::{Condition, Severity};
use std::collections::BTreeSet;

impl<'a> Asking<'a, '_> {
    pub(super) fn service(&mut self, service: &'a Service) {
        let server = Server::of(service, &[], self.view);
        self.runs(&server);
        if service.ports.iter().any(|port| port.ingress) {
            self.mesh();
        }
        for port in service.ports.iter().filter(|port| port.protocol == Some(Protocol::Tcp)) {
            self.published(&server, port);
        }
        if let Some(netns) =
            server.instances.iter().find_map(|it| it.netns).filter(|_| service.ports.is_empty())
        {
            self.sockets(&service.name, &netns.listeners);
        }
        self.app(&service.name);
        let before = self.answer.hops.iter().filter(|hop| hop.state == State::Broken).count();
        self.caller(&service.name).into_iter().for_each(|caller| self.dependencies(caller));
        let is_explained =
            self.answer.hops.iter().filter(|hop| hop.state == State::Broken).count() > before || before > 0;
        if let Some((Severity::Error, summary)) =
            self.relate(|it| is_about(it, &service.name)).filter(|_| !is_explained)
        {
            self.hop(State::Broken, format!("{} works", service.name), summary);
        }
    }

    /// Where a program listens. One without a socket may be no server, and gets no hop.
    pub(super) fn sockets(&mut self, name: &str, listeners: &[Listener]) {
        let (what, shown) = (format!("{name} has sockets"), listening::shown(listeners));
        if listening::sockets(listeners).any(|socket| !socket.addr.is_loopback()) {
            self.hop(State::Holds, what, shown);
        } else if listening::sockets(listeners).next().is_some() {
            self.hop(State::Unknown, what, format!("only {shown}, which no other container reaches"));
        }
    }

    /// Whether it runs all its tasks; returns whether any runs.
    pub(super) fn runs(&mut self, server: &Server<'a>) -> bool {
        let what = format!("{} runs", server.name);
        if let (Some(_), Err(gap)) = (server.service, self.view.snapshot.tasks.get()) {
            self.hop(State::Unknown, what, gap.why.to_string());
            return false;
        }
        let nodes = self.view.snapshot.nodes.get().map(|all| all.as_slice()).unwrap_or_default();
        let running = server.instances.len();
        let wanted = server.service.filter(|it| !it.job).map_or(running, |service| match service.replicas {
            Some(replicas) => usize::try_from(replicas).unwrap_or(usize::MAX),
            None => nodes.iter().filter(|node| has_to_run(service, node)).count(),
        });
        let on: BTreeSet<_> = server.instances.iter().filter_map(|it| it.node.as_ref()).collect();
        let on = match on.len() {
            0 => String::new(),
            1..=3 => format!(", on {}", listed(&Vec::from_iter(on))),
            many => format!(", on {many} nodes"),
        };
        let is_job = server.service.is_some_and(|it| it.job);
        // Between two exits, a task that keeps crashing is listed as running.
        let crashes = self.found.iter().any(|finding| {
            finding.severity == Severity::Error
                && finding.role.shows.contains(&Condition::Running)
                && is_about(finding, server.name)
        });
        let (state, but) = match running >= wanted && (running > 0 || is_job) {
            false => (State::Broken, String::new()),
            true if crashes => (State::Broken, ", but they keep exiting".to_owned()),
            true => match self.view.snapshot.nodes.get() {
                // A task on a node that is down stays listed as running, too.
                Err(gap) if gap.why.leaves_open() => {
                    (State::Unknown, format!(", but the list of nodes: {}", gap.why))
                }
                _ => (State::Holds, String::new()),
            },
        };
        self.hop(state, what, format!("{running} of {wanted} tasks{on}{but}"));
        if state == State::Broken {
            self.relate(|it| is_about(it, server.name));
        }
        running > 0
    }

    pub(super) fn mesh(&mut self) {
        use Condition::{
            Backends, Balancer, Chains, ForwardRules, Forwarding, Ingress, IngressSandbox, Ipvs, MeshRules,
        };
        let of_mesh = |it| {
            matches!(
                it,
                Ipvs | Chains
                    | Forwarding
                    | ForwardRules
                    | Ingress
                    | IngressSandbox
                    | MeshRules
                    | Balancer
                    | Backends
            )
        };
        self.of_conditions("the routing mesh works", of_mesh, |_| true, None);
    }

    /// Whether the tasks listen where a published port leads.
    pub(super) fn published(&mut self, server: &Server<'a>, port: &PublishedPort) {
        if port.ingress {
            self.balanced(server.name, None);
        }
        let is_delivered = port.ingress && self.delivered(server.name, port.published);
        let what = format!("{} listens on {}", server.name, port.target);
        let why = |instance: &Instance<'_>| {
            let netns = instance.netns?;
            let addrs = netns.interfaces.iter().flat_map(|it| &it.addresses).map(|it| it.addr);
            Some(deaf(
                &netns.listeners,
                &addrs.filter(|it| it.is_ipv4() && !it.is_loopback()).collect::<Vec<_>>(),
                port.target,
            ))
        };
        let seen: Vec<_> = server.instances.iter().filter_map(why).collect();
        let is_reported =
            self.relate(|it| it.role.shows.contains(&Condition::Published) && is_about(it, server.name));
        match (seen.iter().flatten().next(), is_reported) {
            (Some(why), _) => self.hop(State::Broken, what, format!("it listens {why}")),
            (None, Some((_, summary))) => self.hop(State::Broken, what, summary),
            _ if server.instances.is_empty() => {}
            _ if seen.is_empty() && !is_delivered => self.not_examined(what, &server.instances),
            _ => self.hop(State::Holds, what, format!("published as {}", port.published)),
        }
    }

    /// A hop that only the nodes of these tasks show.
    pub(super) fn not_examined(&mut self, what: String, instances: &[Instance<'_>]) {
        let is_other = |node: &&NodeName| self.view.snapshot.hosts.iter().all(|host| host.name != **node);
        let node = instances.iter().filter_map(|it| it.node.as_ref()).find(is_other).cloned();
        let detail = node.as_ref().map_or_else(
            || "it was not probed".to_owned(),
            |node| format!("its task on {node} was not examined"),
        );
        self.hop(State::Unknown, what, detail);
        self.answer.elsewhere.extend(node);
    }
}
