//! The hops of a published port: who has it, and whether clients get there.

use super::{AnswerBuilder, State, is_about, state_of};
use swarm_facts::NodeName;
use swarm_facts::host::Protocol;
use swarm_facts::link::Outcome;
use swarm_model::conditions::Statement;
use swarm_model::paths::listening::{self, deaf};
use swarm_model::paths::{ClientService, Server};
use swarm_model::phrase::join_names;
use swarm_model::{Condition, Finding, Flow, Severity, Subject};

impl<'a> AnswerBuilder<'a, '_> {
    /// The port, and what the workload behind it forwards to or needs.
    pub(super) fn behind_port(&mut self, number: u16) {
        let workload = self.port(number);
        self.way_from_outside(number, workload, None);
        if let Some(caller) = workload.and_then(|name| self.caller(name)) {
            self.dependencies(caller);
            self.other_errors(caller.name);
        }
    }

    /// Returns the name of the workload behind the port.
    pub(super) fn port(&mut self, number: u16) -> Option<&'a str> {
        let what = statement!("port {number} is published", "port {number} is not published");
        let services = self.ctx.snapshot.services.items().iter();
        let ports = services.flat_map(|service| service.ports.iter().map(move |port| (service, port)));
        // A number that is published for several protocols stands for its TCP port.
        let meant = ports
            .filter(|(_, port)| port.published == number)
            .min_by_key(|(_, port)| port.protocol != Some(Protocol::Tcp));
        if let Some((service, port)) = meant {
            let (name, server) = (&service.name, Server::of(service, &[], self.ctx));
            let mode = if port.ingress { "on every node" } else { "only on the nodes of its tasks" };
            self.hop(Condition::Settings, name, State::Holds, what, format!("by {name}, {mode}"));
            if port.ingress {
                self.mesh();
            }
            if self.runs(&server) && port.protocol == Some(Protocol::Tcp) {
                self.published(&server, port);
            } else if server.instances.is_empty()
                && self.answer.hops.last().is_some_and(|hop| hop.state == State::Holds)
            {
                self.hop(
                    Condition::Published,
                    name,
                    State::Broken,
                    statement!("{name} listens", "{name} does not listen"),
                    "no task runs",
                );
            }
            return Some(name);
        }
        if let Some(plain) =
            self.callers.iter().find(|caller| caller.published().iter().any(|(own, _)| *own == number))
        {
            self.port_of_container(plain, number, what);
            return Some(plain.name);
        }
        let (state, detail) = match (self.ctx.snapshot.services.get(), self.program_with_port(number)) {
            (Err(gap), _) => (State::Unknown, format!("the list of services: {}", gap.why)),
            (_, Some((node, program))) => {
                (State::Holds, format!("{program} listens on {node}, outside the swarm"))
            }
            (Ok(services), None) => {
                let moved = services.iter().find_map(|service| {
                    let port = service.ports.iter().find(|port| port.target == number)?;
                    Some(format!("; {} publishes its port {number} as {}", service.name, port.published))
                });
                (State::Broken, format!("no service publishes it{}", moved.unwrap_or_default()))
            }
        };
        let what = if state == State::Holds {
            statement!("port {number} is open", "port {number} is closed")
        } else {
            what
        };
        self.hop_at(Condition::Published, Subject::Cluster, state, what, detail);
        None
    }

    fn port_of_container(&mut self, plain: &ClientService<'a>, number: u16, what: Statement) {
        let (name, Some((client, node))) = (plain.name, plain.container) else { return };
        self.hop(
            Condition::Settings,
            name,
            State::Holds,
            what,
            format!("by the container {name}, on {node}"),
        );
        let inside = client.published.get(&number).copied().unwrap_or(number);
        let addrs =
            Vec::from_iter(client.attachments.iter().filter_map(|own| own.addr).chain(client.outer_address));
        let (state, detail) = match deaf(&client.listeners, &addrs, inside) {
            Some(mismatch) => (State::Broken, format!("it listens {mismatch}")),
            None => (State::Holds, "its socket was seen".to_owned()),
        };
        self.hop(
            Condition::Published,
            name,
            state,
            statement!("{name} listens on {inside}", "{name} does not listen on {inside}"),
            detail,
        );
    }

    /// The program on an examined host that has the port.
    fn program_with_port(&self, port: u16) -> Option<(&'a NodeName, &'a str)> {
        self.ctx.snapshot.hosts.iter().find_map(|host| {
            let listeners = host.listeners.items();
            listening::sockets(listeners).find(|socket| socket.port == port && !socket.addr.is_loopback())?;
            let program = listening::owner(listeners, port);
            Some((&host.name, if program.is_empty() { "a program" } else { program }))
        })
    }

    /// What a manager's connections to the port show. Returns whether all of them were accepted.
    pub(super) fn accepts_connections(&mut self, service: &str, port: u16) -> bool {
        let probes = self.ctx.snapshot.hosts.first().map_or(&[][..], |manager| manager.port_probes.items());
        let own: Vec<_> =
            probes.iter().filter(|probe| probe.service == service && probe.addr.port() == port).collect();
        let what = statement!("port {port} accepts connections", "port {port} accepts no connections");
        if let Some(failed) = own.iter().find(|probe| probe.outcome != Outcome::Open) {
            let reported = self.relate(|finding| {
                finding.shows(Condition::Entrance) && finding.flows.contains(&Flow::tcp(port))
            });
            let state = reported.map_or(State::Unknown, |(severity, _)| state_of(severity));
            self.hop(
                Condition::Entrance,
                service,
                state,
                what,
                format!("on {}: {}", failed.node, failed.outcome),
            );
            return false;
        }
        let nodes = match own.len() {
            0 => return false,
            1..=3 => join_names(&Vec::from_iter(own.iter().map(|probe| &probe.node))),
            many => format!("{many} nodes"),
        };
        self.hop(Condition::Entrance, service, State::Holds, what, format!("on {nodes}"));
        true
    }

    /// Adds a hop where a node stops the clients of a port, or may do so. A request from another node to the node `crossed` clears
    /// what stops everyone there, but no rule that depends on the client.
    pub(super) fn way_from_outside(&mut self, port: u16, workload: Option<&str>, crossed: Option<&NodeName>) {
        use Condition::{Bridge, Chains, Egress, Entrance, ForwardRules, Forwarding};
        let service = workload.and_then(|name| self.caller(name)?.service);
        let is_in_mesh = service
            .is_some_and(|service| service.ports.iter().any(|own| own.published == port && own.ingress));
        let tasks = service.map(|service| Server::of(service, &[], self.ctx).instances).unwrap_or_default();
        let serves = |node: &NodeName| {
            is_in_mesh || service.is_none() || tasks.iter().any(|task| task.node.as_ref() == Some(node))
        };
        let is_on_way = |finding: &Finding| {
            let breaks =
                |conditions: &[Condition]| finding.broken().any(|broken| conditions.contains(&broken));
            if !finding.flows.is_empty() {
                return finding.flows.contains(&Flow::tcp(port)) && breaks(&[Entrance, ForwardRules]);
            }
            let is_about_workload = workload.is_some_and(|name| is_about(finding, name));
            let is_about_other =
                !is_about_workload && finding.places().any(|place| matches!(place, Subject::Service(_)));
            let mut nodes = self
                .ctx
                .snapshot
                .hosts
                .iter()
                .filter(|host| serves(&host.name) && Some(&host.name) != crossed);
            finding.severity == Severity::Error
                && (breaks(&[Bridge, Chains, ForwardRules, Forwarding]) && !is_about_other
                    || breaks(&[Egress]) && is_about_workload)
                && nodes.any(|host| finding.affected_by(&host.into()))
        };
        let found: Vec<&Finding> = self.model.found.iter().filter(|finding| is_on_way(finding)).collect();
        let Some((severity, summary)) = self.relate(|finding| found.contains(&finding)) else { return };
        // A fault of the task's own interface may stop only some packets.
        let is_partial = found.iter().all(|finding| finding.broken().all(|broken| broken == Egress));
        let state = if is_partial { State::Unknown } else { state_of(severity) };
        if self.answer.hops.iter().all(|hop| hop.state != State::Broken) {
            let subject = workload.map_or(Subject::Cluster, Subject::workload);
            self.hop_at(
                Entrance,
                subject,
                state,
                statement!("clients reach port {port}", "clients cannot reach port {port}"),
                summary,
            );
        }
    }
}
