//! The hops of a published port: who has it, and whether clients get there.

use super::{AnswerBuilder, Hop, State, is_about, words};
use swarm_facts::NodeName;
use swarm_facts::host::Protocol;
use swarm_model::conditions::Observation;
use swarm_model::conditions::observe::entrance::unpublished_port;
use swarm_model::phrase::{counted, join_names};
use swarm_model::tasks::task_slots::nodes_of;
use swarm_model::vitals::{Channel, Health, Part, Vital};
use swarm_model::{CheckContext, Condition, Finding, Flow, Severity, Subject};

impl<'v> AnswerBuilder<'_, 'v> {
    /// The port, and what the workload behind it forwards to or needs.
    pub(super) fn behind_port(&mut self, number: u16) {
        let workload = self.port(number);
        self.way_from_outside(number, workload, None);
        if let Some(name) = workload.filter(|name| self.caller(name).is_some()) {
            self.dependencies(name);
            self.other_errors(name);
        }
    }

    /// Returns the name of the workload behind the port.
    pub(super) fn port(&mut self, number: u16) -> Option<&'v str> {
        // A number that is published for several protocols stands for its TCP port.
        let published = self.vitals.ports().filter(|(_, _, port)| port.port == number);
        let is_plain = |name: &str| self.vitals.of_service(name).is_none();
        let meant = published.min_by_key(|(_, name, port)| (is_plain(name), port.protocol != Protocol::Tcp));
        let Some((vital, name, port)) = meant else {
            let seen = unpublished_port(number, self.ctx);
            let what = match seen.state {
                State::Holds => format!("port {number} is open").into(),
                _ => words::of_port(number, Condition::Settings, "", None),
            };
            self.show(what, seen);
            return None;
        };
        vital
            .hops()
            .filter(|hop| hop.condition == Condition::Settings)
            .for_each(|hop| self.show_hop(vital, hop));
        if vital.is_in_mesh {
            self.mesh();
        }
        self.runs(name);
        if port.protocol == Protocol::Tcp {
            self.behind_published_port(vital);
            // Whoever asks about a port expects an answer there, even if its service is stopped on purpose.
            let without_task =
                vital.hops().find(|hop| hop.condition == Condition::Published && hop.object.is_none());
            if !self.has_broken_hop() {
                without_task.into_iter().for_each(|hop| self.show_hop(vital, hop));
            }
        } else if !self.has_broken_hop() {
            self.show_vital(vital);
        }
        Some(name)
    }

    /// The hops from the nodes to the listener.
    pub(super) fn behind_published_port(&mut self, vital: &Vital) {
        let (on_nodes, others): (Vec<Observation>, Vec<Observation>) =
            vital.hops().partition(|hop| hop.condition == Condition::Entrance);
        let (listener, balancers): (Vec<Observation>, Vec<Observation>) =
            others.into_iter().partition(|hop| hop.condition == Condition::Published);
        balancers
            .into_iter()
            .filter(|hop| hop.condition != Condition::Settings)
            .for_each(|hop| self.show_hop(vital, hop));
        for hop in vital.failed_hops().filter(|hop| hop.condition == Condition::Mesh) {
            self.broken_overlay_from(&hop.vantage);
        }
        self.on_nodes(vital, on_nodes);
        listener.into_iter().filter(|hop| hop.object.is_some()).for_each(|hop| self.show_hop(vital, hop));
        self.answer.elsewhere.extend(vital.elsewhere.iter().cloned());

        let Part::Port { port, .. } = vital.part else { return };
        let has_failed =
            vital.failed_hops().next().is_some() && !vital.is_unused || vital.health == Health::Broken;
        let finding = self.relate(|finding| {
            let is_own = finding.subject == vital.part.subject() && finding.shows(Condition::Published);
            is_own && (finding.flows.is_empty() || finding.flows.contains(&port))
                || has_failed && vital.is_explained_by(finding)
        });
        match finding.filter(|finding| finding.severity == Severity::Error && !self.has_broken_hop()) {
            Some(error) => {
                let seen = self.model.reported_by(error, Condition::Published, vital.part.subject());
                self.show(words::of_vital(&vital.part), seen);
            }
            None if vital.health == Health::Starting && !has_failed => self.show_vital(vital),
            None => {}
        }
    }

    /// Shows why the mesh of a node does not reach the tasks on others.
    fn broken_overlay_from(&mut self, node: &NodeName) {
        let is_own = |link: &Vital| matches!(&link.part, Part::Link { from, channel: Channel::Overlay, .. } if from == node);
        if let Some(link) = self.vitals.iter().find(|link| is_own(link) && link.state() == State::Broken) {
            self.show_vital(link);
            self.relate(|finding| link.is_explained_by(finding));
        }
    }

    /// One hop for the probes of all nodes.
    fn on_nodes(&mut self, vital: &Vital, mut probes: Vec<Observation>) {
        let Some(worst) = probes.iter().map(|probe| probe.state).max() else { return };
        probes.retain(|probe| probe.state == worst);
        let nodes: Vec<&Subject> = probes.iter().map(|probe| &probe.subject).collect();
        let place = if nodes.len() > 3 { counted(nodes.len(), "node") } else { join_names(&nodes) };
        let Some(mut hop) = Hop::summing_up(words::of_hop(&vital.part, &probes[0]), probes) else { return };
        if worst == State::Holds {
            hop.detail = format!("on {place}");
        }
        self.answer.hops.push(hop);
    }

    /// Adds a hop where a node stops the clients of a port, or may do so.
    pub(super) fn way_from_outside(&mut self, port: u16, workload: Option<&str>, crossed: Option<&NodeName>) {
        let way = WayIn::new(port, workload, crossed, self.ctx);
        let Some(worst) = self.relate(|finding| way.is_blocked_by(finding)) else { return };
        if !self.has_broken_hop() {
            let subject = workload.map_or(Subject::Cluster, Subject::workload);
            let seen = self.model.reported_by(worst, Condition::Entrance, subject);
            // A fault of the task's own interface may stop only some packets.
            let is_partial = worst.broken().all(|broken| broken == Condition::Egress);
            let what = statement!("clients reach port {port}", "clients cannot reach port {port}");
            self.show(what, if is_partial { seen.in_doubt() } else { seen });
        }
    }
}

/// The way of clients to a published port, to select the findings on it.
pub(super) struct WayIn<'w> {
    port: u16,
    workload: Option<&'w str>,
    /// The examined nodes that serve the port.
    nodes: Vec<Subject>,
    /// The ingress network, if the port is in the routing mesh.
    ingress: Option<Subject>,
}

impl<'w> WayIn<'w> {
    /// A request from another node to the node `crossed` clears what stops everyone there, but no rule that depends on the client.
    pub(super) fn new(
        port: u16,
        workload: Option<&'w str>,
        crossed: Option<&NodeName>,
        ctx: &CheckContext<'_>,
    ) -> Self {
        let service =
            ctx.snapshot.services.items().iter().find(|service| Some(service.name.as_str()) == workload);
        let is_in_mesh = service
            .is_some_and(|service| service.ports.iter().any(|own| own.published == port && own.ingress));
        let with_task = service
            .map(|service| nodes_of(ctx.state_of(service).running.iter().filter_map(|id| ctx.task(id)), ctx));
        let serves =
            |node: &NodeName| is_in_mesh || with_task.as_ref().is_none_or(|nodes| nodes.contains(node));
        let hosts =
            ctx.snapshot.hosts.iter().filter(|host| serves(&host.name) && Some(&host.name) != crossed);
        let mut networks = ctx.snapshot.hosts.iter().flat_map(|host| host.networks.items());
        let ingress = networks.find(|network| network.ingress && is_in_mesh).map(Subject::from);
        Self { port, workload, nodes: hosts.map(Subject::from).collect(), ingress }
    }

    pub(super) fn is_blocked_by(&self, finding: &Finding) -> bool {
        use Condition::{
            Bridge, Chains, Egress, Entrance, ForwardRules, Forwarding, IngressSandbox, MeshRules, PathMtu,
        };
        if finding.flows.contains(&Flow::tcp(self.port)) {
            return finding.breaks_any(&[Entrance, ForwardRules]);
        }
        if finding.severity != Severity::Error {
            return false;
        }
        // These depend on the client's address, or on the size of the answer, so no probe clears them.
        if let Some(ingress) = &self.ingress
            && (finding.places().any(|place| place == ingress) || finding.breaks_any(&[PathMtu]))
        {
            return true;
        }
        let is_about_workload = self.workload.is_some_and(|name| is_about(finding, name));
        let is_about_other =
            !is_about_workload && finding.places().any(|place| matches!(place, Subject::Service(_)));
        let is_on_way = finding.breaks_any(&[Bridge, Chains, ForwardRules, Forwarding]) && !is_about_other
            || finding.breaks_any(&[IngressSandbox, MeshRules]) && self.ingress.is_some()
            || finding.breaks_any(&[Egress]) && is_about_workload;
        finding.flows.is_empty() && is_on_way && self.nodes.iter().any(|node| finding.affected_by(node))
    }
}
