//! What a finding says about the route that needs a broken connection.

use swarm_model::paths::listening::ListenerMismatch;
use swarm_model::paths::{PathFailure, Platform, Trace, place_of};
use swarm_model::{Confidence, Finding, Target};

/// Says which site the finding is about, and who writes its route.
pub(super) fn name_route(finding: &mut Finding, trace: &Trace<'_, '_>) {
    let Some(route) = trace.routes().next() else {
        return;
    };
    finding.with(
        trace
            .client_service
            .evidence(format!("the route {route} in {} needs it", place_of(route))),
    );
    if let (Some(PathFailure::NoSharedNetwork), Some(server), Some((proxy, node))) =
        (&trace.fault, &trace.server, trace.client_service.container)
        && server.service.is_none()
        && !trace.joins_labelled_container()
        && let Some(shared) = proxy
            .attachments
            .iter()
            .find(|own| !["bridge", "ingress"].contains(&own.name.as_str()))
    {
        let (client, network) = (server.name, &shared.name);
        finding.summary = format!(
            "{} cannot reach the container {client} because that is not on the network {network}",
            trace.client_service.name
        );
        let attach = step!("paths/attach-container", node, client, network);
        finding
            .remedy(remedy!("paths/attach-running-client", node, client, network).then([attach]));
    }
    // An address in a route was more likely copied from a container than from a host whose subnet the overlay hides.
    if let Some(PathFailure::Shadowed(network, addr)) = &trace.fault
        && network.driver == "overlay"
        && trace.dependency.host.parse() == Ok(*addr)
    {
        let (proxy, network) = (trace.client_service.name, &network.name);
        finding.summary = format!(
            "{proxy} routes {route} to {addr}, which no container on the network {network} has"
        );
        let advice = format!(
            "if {addr} is a host outside the swarm, {network} needs another subnet; otherwise write the name of the service"
        );
        let remedy = remedy!(
            "paths/correct-route",
            trace.client_service.node(),
            route,
            advice,
            place = place_of(route)
        );
        finding.confidence(Confidence::Medium).remedy(remedy);
    }
    let changes_route = matches!(
        trace.fault,
        Some(
            PathFailure::NoSuchName(_)
                | PathFailure::Refused(_, Some(ListenerMismatch::OtherPorts(_)))
        )
    );
    if changes_route
        && let Some(platform) = Platform::with_proxy(trace.client_service.name)
        && let Some(remedy) = &mut finding.remedy
    {
        remedy.steps.push(step!(
            "paths/change-in-panel",
            Target::AnyManager,
            platform = format!("{platform:?}")
        ));
    }
}
