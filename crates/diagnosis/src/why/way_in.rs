//! Selects the findings that stand between clients and a published port.

use super::is_about;
use swarm_facts::NodeName;
use swarm_model::Condition::{
    Bridge, Chains, Egress, Entrance, ForwardRules, Forwarding, IngressSandbox, MeshRules, PathMtu,
};
use swarm_model::tasks::task_slots::nodes_of;
use swarm_model::{CheckContext, Finding, Flow, Severity, Subject};

/// The path that clients take to a published port.
pub(super) struct WayIn<'w> {
    port: u16,
    /// The service or plain container behind the port.
    workload: Option<&'w str>,
    /// The examined nodes that serve the port.
    nodes: Vec<Subject>,
    /// The ingress network, if the port is in the routing mesh.
    ingress: Option<Subject>,
}

impl<'w> WayIn<'w> {
    /// `proven_node` is a node on which a probe from another node has reached the port. It does not block all clients, so it is
    /// left out of `nodes`. A firewall rule there that names the port still counts, because it may depend on the client.
    pub(super) fn new(
        port: u16,
        workload: Option<&'w str>,
        proven_node: Option<&NodeName>,
        ctx: &CheckContext<'_>,
    ) -> Self {
        let service = ctx
            .snapshot
            .services
            .items()
            .iter()
            .find(|service| Some(service.name.as_str()) == workload);
        let mut hosts: Vec<_> = ctx
            .snapshot
            .hosts
            .iter()
            .filter(|host| Some(&host.name) != proven_node)
            .collect();

        let mut ingress = None;
        if let Some(service) = service {
            let is_in_mesh = service
                .ports
                .iter()
                .any(|published| published.published == port && published.ingress);
            if is_in_mesh {
                let mut networks = ctx
                    .snapshot
                    .hosts
                    .iter()
                    .flat_map(|host| host.networks.items());
                ingress = networks.find(|network| network.ingress).map(Subject::from);
            } else {
                // A port in host mode is open only on the nodes that run a task.
                let with_task = nodes_of(
                    ctx.state_of(service)
                        .running
                        .iter()
                        .filter_map(|id| ctx.task(id)),
                    ctx,
                );
                hosts.retain(|host| with_task.contains(&host.name));
            }
        }

        Self {
            port,
            workload,
            nodes: hosts.into_iter().map(Subject::from).collect(),
            ingress,
        }
    }

    /// Whether a finding stops clients: a rule against this very port, an error of the ingress network, or an error that
    /// affects all ports of a serving node.
    pub(super) fn is_blocked_by(&self, finding: &Finding) -> bool {
        let names_this_port = finding.flows.contains(&Flow::tcp(self.port));
        if names_this_port {
            // `Entrance` is the condition that clients reach a published port.
            return finding.breaks_any(&[Entrance, ForwardRules]);
        }
        if finding.severity != Severity::Error {
            return false;
        }

        // Errors of the ingress network or of the MTU depend on the client's address or on the size of the answer. So they
        // count even if a probe has passed.
        if let Some(ingress) = &self.ingress
            && (finding.affected_subjects().any(|place| place == ingress)
                || finding.breaks_any(&[PathMtu]))
        {
            return true;
        }

        let affects_all_ports = finding.flows.is_empty();
        affects_all_ports
            && self.breaks_part_of_path(finding)
            && self.nodes.iter().any(|node| finding.affected_by(node))
    }

    /// Whether a finding breaks a part of a node that these clients pass.
    fn breaks_part_of_path(&self, finding: &Finding) -> bool {
        if self.ingress.is_some() && finding.breaks_any(&[IngressSandbox, MeshRules]) {
            return true;
        }

        let breaks_forwarding = finding.breaks_any(&[Bridge, Chains, ForwardRules, Forwarding]);
        // Clients also depend on the way out of the container (`Egress`), but only on that of the workload behind the port.
        if self.workload.is_some_and(|name| is_about(finding, name)) {
            return breaks_forwarding || finding.breaks_any(&[Egress]);
        }
        let is_about_other_service = finding
            .affected_subjects()
            .any(|place| matches!(place, Subject::Service(_)));
        breaks_forwarding && !is_about_other_service
    }
}
