//! The hops of a service: its tasks, its published ports, and what it connects to.

use super::{AnswerBuilder, State, is_about, words};
use swarm_facts::host::{Listener, Protocol};
use swarm_facts::panel::Panel;
use swarm_facts::service::Service;
use swarm_model::conditions::observe::{panel, workload};
use swarm_model::vitals::{Health, Part};
use swarm_model::{Condition, Severity, Subject};

impl<'a> AnswerBuilder<'a, '_> {
    pub(super) fn service(&mut self, service: &'a Service) {
        let name = service.name.as_str();
        self.runs(name);
        if service.ports.iter().any(|port| port.ingress) {
            self.mesh();
        }
        for (vital, owner, port) in self.vitals.ports() {
            if owner == name && port.protocol == Protocol::Tcp {
                self.behind_published_port(vital);
            }
        }
        let mut containers = self
            .ctx
            .snapshot
            .hosts
            .iter()
            .flat_map(|host| host.containers.items());
        let running = &self.ctx.state_of(service).running;
        let inside = containers.find_map(|task| {
            if running.contains(&task.task) {
                task.netns.peek()
            } else {
                None
            }
        });
        let unpublished = if service.ports.is_empty() {
            inside
        } else {
            None
        };
        self.workload(name, unpublished.map_or(&[], |netns| &netns.listeners));
        if let Some(known) = Panel::in_image(&service.image) {
            self.show_all(
                statement!(
                    "{name} has its database",
                    "{name} cannot write its database"
                ),
                panel::data(service, known, self.ctx),
            );
            self.show_all(
                statement!(
                    "{name} has access to the engine",
                    "{name} cannot manage the swarm"
                ),
                panel::engine(service, known, self.ctx),
            );
        }
    }

    /// What services and plain containers have in common.
    pub(super) fn workload(&mut self, name: &str, listeners: &[Listener]) {
        let ctx = self.ctx;
        self.show_all(
            format!("{name} listens"),
            workload::listening(name, listeners, ctx),
        );
        self.members(name);
        self.dependencies(name);
        self.show_all(
            format!("{name} sees the files of its image"),
            workload::covered_files(name, ctx),
        );
        self.show_all(
            format!("{name} keeps its files"),
            workload::lost_files(name, ctx),
        );
        self.other_errors(name);
    }

    /// The hops of the member that is worst off.
    fn members(&mut self, name: &str) {
        let own = self
            .vitals
            .iter()
            .filter(|vital| matches!(&vital.part, Part::Member { service, .. } if service == name));
        if let Some(member) = own.max_by_key(|vital| vital.health) {
            member.hops().for_each(|hop| self.show_hop(member, hop));
        }
    }

    /// Relates all findings about a service, and shows an error that none of the hops so far does.
    pub(super) fn other_errors(&mut self, service: &str) {
        let worst = self.relate(|finding| is_about(finding, service));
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
        if let Some(gap) = self.diagnosis.start_of(&Subject::workload(service))
            && self.answer.hops.iter().all(|hop| hop.state == State::Holds)
        {
            let seen = workload::unseen(Condition::Working, service, gap.why.to_string(), self.ctx);
            self.show(format!("{service} has started"), seen);
        }
    }

    /// Shows whether a service runs all its tasks. Returns false if no manager lists it.
    pub(super) fn runs(&mut self, name: &str) -> bool {
        let Some(vital) = self.vitals.of_service(name) else {
            return false;
        };
        if vital.health == Health::Broken {
            self.relate(|finding| is_about(finding, name));
        }
        self.show(words::runs(name), vital.observation());
        true
    }

    pub(super) fn mesh(&mut self) {
        use Condition::{
            Backends, Balancer, Chains, ForwardRules, Forwarding, Ingress, IngressSandbox, Ipvs,
            MeshRules,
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
        ];
        self.present(
            statement!("the routing mesh works", "the routing mesh is broken"),
            self.model.evaluate(&needed, &|_| true),
        );
    }
}
