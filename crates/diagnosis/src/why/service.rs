//! Answers `why SERVICE` as a list of *hops*, the steps that have to work: its tasks, its published ports, its connections.

use super::{AnswerBuilder, State, is_about, words};
use swarm_facts::host::{Listener, Protocol};
use swarm_facts::panel::Panel;
use swarm_facts::service::Service;
use swarm_model::conditions::observe::{panel, workload};
use swarm_model::vitals::{Component, Health};
use swarm_model::{Condition, Severity, Subject};

impl<'a> AnswerBuilder<'a, '_> {
    pub(super) fn show_service(&mut self, service: &'a Service) {
        let name = service.name.as_str();
        self.show_replicas(name);
        if service.ports.iter().any(|port| port.ingress) {
            self.show_mesh();
        }
        // A *vital* is something that was measured, here a published port. `owner` is the service that publishes it.
        for (vital, owner, port) in self.vitals.ports() {
            if owner == name && port.protocol == Protocol::Tcp {
                self.show_path_to_listener(vital);
                self.show_error_on_way_in(port.port, name);
            }
        }

        let containers = self
            .ctx
            .snapshot
            .hosts
            .iter()
            .flat_map(|host| host.containers.items());
        let running = &self.ctx.state_of(service).running;
        let netns_of_running_task = containers
            .filter(|container| running.contains(&container.task))
            .find_map(|container| container.netns.peek());
        // If the service publishes ports, the path to its listeners was shown above and is not repeated.
        let listeners = match netns_of_running_task {
            Some(netns) if service.ports.is_empty() => netns.listeners.as_slice(),
            _ => &[],
        };
        self.show_workload(name, listeners);

        // A management UI such as Portainer also needs its data and the Docker socket.
        if let Some(panel_kind) = Panel::in_image(&service.image) {
            self.show_all(
                statement!(
                    "{name} has its database",
                    "{name} cannot write its database"
                ),
                panel::data_persistence(service, panel_kind, self.ctx),
            );
            self.show_all(
                statement!(
                    "{name} has access to the engine",
                    "{name} cannot manage the swarm"
                ),
                panel::socket_access(service, panel_kind, self.ctx),
            );
        }
    }

    /// Shows the hops that services and plain containers have in common.
    pub(super) fn show_workload(&mut self, name: &str, listeners: &[Listener]) {
        let ctx = self.ctx;
        self.show_all(
            format!("{name} listens"),
            workload::listening_sockets(name, listeners, ctx),
        );
        self.show_cluster_member(name);
        self.show_dependencies(name);
        self.show_all(
            format!("{name} sees the files of its image"),
            workload::covered_files(name, ctx),
        );
        self.show_all(
            format!("{name} keeps its files"),
            workload::lost_files(name, ctx),
        );
        self.show_other_errors(name);
    }

    /// Shows the hops of the least healthy member of a clustered application.
    fn show_cluster_member(&mut self, name: &str) {
        let members = self.vitals.iter().filter(
            |vital| matches!(&vital.component, Component::Member { service, .. } if service == name),
        );
        // `Health` is ordered from the best to the worst.
        if let Some(member) = members.max_by_key(|vital| vital.health) {
            for hop in member.hops() {
                self.show_hop(member, hop);
            }
        }
    }

    /// Adds all findings about a service to the answer. An error gets a hop of its own if no hop is broken so far.
    pub(super) fn show_other_errors(&mut self, service: &str) {
        let worst = self.attach_findings(|finding| is_about(finding, service));
        if let Some(error) =
            worst.filter(|finding| finding.severity == Severity::Error && !self.has_broken_hop())
        {
            self.show_finding(
                statement!("{service} works", "{service} fails"),
                Condition::Working,
                service,
                error,
            );
        }

        // If all hops hold, the answer would say that the service works. While it is starting, an unknown hop prevents that.
        if let Some(still_starting) = self.diagnosis.start_of(&Subject::workload(service))
            && self.answer.hops.iter().all(|hop| hop.state == State::Holds)
        {
            let seen = workload::unknown_condition(
                Condition::Working,
                service,
                still_starting.why.to_string(),
                self.ctx,
            );
            self.show(format!("{service} has started"), seen);
        }
    }

    /// Shows whether a service runs all its tasks. Returns false if no manager lists it.
    pub(super) fn show_replicas(&mut self, name: &str) -> bool {
        let Some(vital) = self.vitals.of_service(name) else {
            return false;
        };
        // If tasks are missing, the findings about the service may say why.
        if vital.health == Health::Broken {
            self.attach_findings(|finding| is_about(finding, name));
        }
        self.show(words::runs(name), vital.observation());
        true
    }

    pub(super) fn show_mesh(&mut self) {
        use Condition::{
            Backends, Balancer, Chains, ForwardRules, Forwarding, Ingress, IngressSandbox, Ipvs,
            MeshBalancer, MeshRules,
        };
        let needed = [
            Ipvs,
            Chains,
            Forwarding,
            ForwardRules,
            Ingress,
            IngressSandbox,
            MeshRules,
            Balancer,
            Backends,
            MeshBalancer,
        ];
        self.show_evaluation(
            statement!("the routing mesh works", "the routing mesh is broken"),
            self.model.evaluate(&needed, &|_| true),
        );
    }
}
