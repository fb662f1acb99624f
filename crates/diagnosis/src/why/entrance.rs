//! The hops of a published port: which workload has it, and whether clients reach it.
//!
//! A *hop* is one step that a request depends on, and a *workload* is a service or a plain container. The run has measured each
//! port as a [`Vital`]. Its hops are shown in this order: the port is published, the routing mesh works, tasks run, the load
//! balancer knows them, the nodes accept connections, and a program listens.

use super::way_in::WayIn;
use super::{AnswerBuilder, Hop, State, words};
use swarm_facts::NodeName;
use swarm_facts::host::Protocol;
use swarm_model::conditions::Observation;
use swarm_model::conditions::observe::entrance::unpublished_port;
use swarm_model::phrase::{counted, join_names};
use swarm_model::vitals::{Channel, Component, Health, Vital};
use swarm_model::{Condition, Severity, Subject};

/// More nodes than this are counted instead of named.
const MAX_NAMED_NODES: usize = 3;

impl<'v> AnswerBuilder<'_, 'v> {
    /// Shows the port, and the connections of the workload behind it.
    pub(super) fn show_port_and_workload(&mut self, number: u16) {
        let workload = self.show_port(number);
        self.show_way_in(number, workload, None);
        if let Some(name) = workload.filter(|name| self.workload(name).is_some()) {
            self.show_dependencies(name);
            self.show_other_errors(name);
        }
    }

    /// Shows the hops of a port, and returns the name of the workload behind it.
    pub(super) fn show_port(&mut self, number: u16) -> Option<&'v str> {
        // If several entries have this number, prefer a service to a plain container, and TCP to other protocols.
        let published = self
            .vitals
            .ports()
            .filter(|(_, _, port)| port.port == number);
        let is_plain = |name: &str| self.vitals.of_service(name).is_none();
        let meant = published
            .min_by_key(|(_, name, port)| (is_plain(name), port.protocol != Protocol::Tcp));
        let Some((vital, name, port)) = meant else {
            self.show_unpublished_port(number);
            return None;
        };

        for hop in hops_about(vital, Condition::Settings) {
            self.show_hop(vital, hop);
        }
        if vital.is_in_mesh {
            self.show_mesh();
        }
        self.show_replicas(name);

        if port.protocol == Protocol::Tcp {
            self.show_path_to_listener(vital);
            // A user who asks about a port expects it to answer, even if its service is stopped on purpose.
            if !self.has_broken_hop()
                && let Some(without_task) =
                    hops_about(vital, Condition::Published).find(|hop| !is_about_listener(hop))
            {
                self.show_hop(vital, without_task);
            }
        } else if !self.has_broken_hop() {
            // The hops to the listener are shown only for TCP, so one hop sums up a port of another protocol.
            self.show_vital(vital);
        }
        Some(name)
    }

    /// A port that no workload publishes. A program of the host may have it.
    fn show_unpublished_port(&mut self, number: u16) {
        let seen = unpublished_port(number, self.ctx);
        let statement = match seen.state {
            State::Holds => format!("port {number} is open").into(),
            _ => words::describe_port(number, Condition::Settings, "", None),
        };
        self.show(statement, seen);
    }

    /// The hops from the nodes to the listener.
    pub(super) fn show_path_to_listener(&mut self, vital: &Vital) {
        for hop in vital.hops() {
            // The settings were shown before, and the nodes' probes and the listener follow below.
            let is_balancer = !matches!(
                hop.condition,
                Condition::Settings | Condition::Entrance | Condition::Published
            );
            if is_balancer {
                self.show_hop(vital, hop);
            }
        }
        for hop in vital
            .failed_hops()
            .filter(|hop| hop.condition == Condition::Mesh)
        {
            self.show_broken_overlay(&hop.vantage);
        }

        self.show_node_probes(vital, hops_about(vital, Condition::Entrance).collect());
        for listener in hops_about(vital, Condition::Published).filter(is_about_listener) {
            self.show_hop(vital, listener);
        }

        self.answer
            .elsewhere
            .extend(vital.elsewhere.iter().cloned());
        self.show_port_findings(vital);
    }

    /// Adds the findings about a port to the answer. An error that no hop shows gets a hop of its own.
    fn show_port_findings(&mut self, vital: &Vital) {
        let Component::Port { port, .. } = vital.component else {
            return;
        };
        // A failed probe of a port that shows no sign of use does not count as a failure.
        let has_failed = (vital.failed_hops().next().is_some() && !vital.is_unused)
            || vital.health == Health::Broken;
        let finding = self.attach_findings(|finding| {
            let is_about_workload =
                finding.subject == vital.component.subject() && finding.shows(Condition::Published);
            // A finding that names no ports is about all of them.
            let covers_port = finding.flows.is_empty() || finding.flows.contains(&port);
            (is_about_workload && covers_port) || (has_failed && vital.is_explained_by(finding))
        });

        match finding
            .filter(|finding| finding.severity == Severity::Error && !self.has_broken_hop())
        {
            Some(error) => {
                let seen =
                    self.model
                        .reported_by(error, Condition::Published, vital.component.subject());
                self.show(words::describe_vital(&vital.component), seen);
            }
            None if vital.health == Health::Starting && !has_failed => self.show_vital(vital),
            None => {}
        }
    }

    /// Shows why the mesh of a node does not reach the tasks on others.
    fn show_broken_overlay(&mut self, node: &NodeName) {
        let is_overlay_from_node = |link: &Vital| match &link.component {
            Component::Link { from, channel, .. } => from == node && *channel == Channel::Overlay,
            _ => false,
        };
        if let Some(link) = self
            .vitals
            .iter()
            .find(|link| is_overlay_from_node(link) && link.state() == State::Broken)
        {
            self.show_vital(link);
            self.attach_findings(|finding| link.is_explained_by(finding));
        }
    }

    /// One hop for the probes of all nodes. It sums up those with the worst result.
    fn show_node_probes(&mut self, vital: &Vital, mut probes: Vec<Observation>) {
        let Some(worst) = probes.iter().map(|probe| probe.state).max() else {
            return;
        };
        probes.retain(|probe| probe.state == worst);
        let nodes: Vec<&Subject> = probes.iter().map(|probe| &probe.subject).collect();
        let place = if nodes.len() > MAX_NAMED_NODES {
            counted(nodes.len(), "node")
        } else {
            join_names(&nodes)
        };

        let Some(mut hop) =
            Hop::summing_up(words::describe_hop(&vital.component, &probes[0]), probes)
        else {
            return;
        };
        if worst == State::Holds {
            hop.detail = format!("on {place}");
        }
        self.answer.hops.push(hop);
    }

    /// Adds a hop for an error that stops clients from outside, which the probes from this node do not meet.
    pub(super) fn show_error_on_way_in(&mut self, port: u16, workload: &str) {
        let way = WayIn::new(port, Some(workload), None, self.ctx);
        let mut found = self.model.found.iter();
        if found.any(|finding| finding.severity == Severity::Error && way.is_blocked_by(finding)) {
            self.show_way_in(port, Some(workload), None);
        }
    }

    /// Adds a hop where a node stops the clients of a port, or may do so.
    /// `crossed` is the node whose firewall a request has just passed, if any.
    pub(super) fn show_way_in(
        &mut self,
        port: u16,
        workload: Option<&str>,
        crossed: Option<&NodeName>,
    ) {
        let way = WayIn::new(port, workload, crossed, self.ctx);
        let Some(worst) = self.attach_findings(|finding| way.is_blocked_by(finding)) else {
            return;
        };
        if !self.has_broken_hop() {
            let subject = workload.map_or(Subject::Cluster, Subject::workload);
            let seen = self.model.reported_by(worst, Condition::Entrance, subject);
            // A fault of the task's own interface may stop only some packets.
            let is_partial = worst.broken().all(|broken| broken == Condition::Egress);
            let statement = statement!(
                "clients reach port {port}",
                "clients cannot reach port {port}"
            );
            self.show(statement, if is_partial { seen.in_doubt() } else { seen });
        }
    }
}

/// Whether a `Published` hop is about the listener in a task. One without an object says that the port has no task.
fn is_about_listener(hop: &Observation) -> bool {
    hop.object.is_some()
}

fn hops_about(vital: &Vital, condition: Condition) -> impl Iterator<Item = Observation> {
    vital.hops().filter(move |hop| hop.condition == condition)
}
