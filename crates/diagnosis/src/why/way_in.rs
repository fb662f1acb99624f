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
    /// `crossed` is a node that a request from another node has passed. Nothing blocks all clients there, so it is left out.
    /// Rules that depend on the client still count.
    pub(super) fn new(
        port: u16,
        workload: Option<&'w str>,
        crossed: Option<&NodeName>,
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
            .filter(|host| Some(&host.name) != crossed)
            .collect();

        let mut ingress = None;
        if let Some(service) = service {
            if service
                .ports
                .iter()
                .any(|published| published.published == port && published.ingress)
            {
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
        if finding.flows.contains(&Flow::tcp(self.port)) {
            return finding.breaks_any(&[Entrance, ForwardRules]);
        }
        if finding.severity != Severity::Error {
            return false;
        }

        // Errors of the ingress network or of the MTU depend on the client's address or on the size of the answer. So they
        // count even if a probe has passed.
        if let Some(ingress) = &self.ingress
            && (finding.places().any(|place| place == ingress) || finding.breaks_any(&[PathMtu]))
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
        if self.workload.is_some_and(|name| is_about(finding, name)) {
            return breaks_forwarding || finding.breaks_any(&[Egress]);
        }
        let is_about_other_service = finding
            .places()
            .any(|place| matches!(place, Subject::Service(_)));
        breaks_forwarding && !is_about_other_service
    }
}
