//! Turns a failed health measurement (a [`Vital`]) into a finding, for the checks that report what no other check explains.

use swarm_model::vitals::{Channel, Component, Vital};
use swarm_model::{CausalLinks, Confidence, Finding, Findings, Flow, Subject};

pub(crate) fn report_broken_vital<'f>(vital: &Vital, out: &'f mut Findings<'_>) -> &'f mut Finding {
    let finding = out.report(
        vital.component.subject(),
        vital.component.failure_headline(),
        vital.as_evidence(),
    );
    // Mark the finding as a mere symptom, so that any finding that explains this vital takes precedence.
    finding.links = CausalLinks::showing(vital.component.conditions());
    finding.restates = Some(vital.component.clone());

    // Record which traffic is affected, so that the finding can be matched with a cause that affects the same traffic.
    match &vital.component {
        Component::Link {
            channel: Channel::GossipTcp,
            ..
        } => finding
            .flows
            .push(Flow::tcp(swarm_facts::swarm::GOSSIP_PORT)),
        Component::Port { port, .. } => {
            let failing_nodes = vital.failed_hops().filter_map(|hop| match &hop.subject {
                Subject::Node(node) => Some(node.clone()),
                _ => None,
            });
            finding.about(*port).on_nodes(failing_nodes);
        }
        Component::Route(to) | Component::Dependency(to) => {
            finding
                .needs_service(&to.server)
                .connections
                .push((to.client.clone(), to.target.clone()));
        }
        Component::Site(site) => finding.urls.push(site.digest.clone()),
        _ => {}
    }

    finding
        .confidence(Confidence::Medium)
        .suspect("the cause is not known".to_owned())
}
