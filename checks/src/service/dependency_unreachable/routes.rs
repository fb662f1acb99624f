//! Extends the finding about a broken connection with the proxy route that needs the connection.

use swarm_facts::connection::routes::Route;
use swarm_model::paths::listening::ListenerMismatch;
use swarm_model::paths::{PathFailure, Platform, Trace, place_of};
use swarm_model::{Confidence, Finding, Target};

/// Says which site the finding is about, and where its route is configured.
pub(super) fn name_route(finding: &mut Finding, trace: &Trace<'_, '_>) {
    let Some(route) = trace.routes().next() else {
        return;
    };

    let text = format!("the route {route} in {} needs it", place_of(route));
    finding.with(trace.workload.evidence(text));
    explain_detached_container(finding, trace);
    explain_stale_address(finding, trace, route);
    refer_to_panel(finding, trace);
}

/// If the backend is a plain container (it has no service) on another network, the remedy is to attach it to the proxy's first
/// user-defined network. A backend that a plain Traefik container finds by its labels is left out: Traefik would not notice its
/// new address, so Traefik has to join the backend's network instead.
fn explain_detached_container(finding: &mut Finding, trace: &Trace<'_, '_>) {
    if let (Some(PathFailure::NoSharedNetwork), Some(server), Some((proxy, node))) =
        (&trace.fault, &trace.server, trace.workload.container)
        && server.service.is_none()
        && !trace.joins_labelled_container()
        && let Some(proxy_attachment) = proxy
            .attachments
            .iter()
            .find(|attachment| !["bridge", "ingress"].contains(&attachment.name.as_str()))
    {
        // The remedies call the container to attach `client`. Here that is the backend.
        let client = server.name;
        let network = &proxy_attachment.name;
        finding.restate(format!(
            "{} cannot reach the container {client} because that is not on the network {network}",
            trace.workload.name
        ));

        let attach = step!("paths/attach-container", node, client, network);
        finding
            .remedy(remedy!("paths/attach-running-client", node, client, network).then([attach]));
    }
}

/// An overlay address in a route was probably copied from a container. Less often, the overlay hides an outside host's subnet.
fn explain_stale_address(finding: &mut Finding, trace: &Trace<'_, '_>, route: &Route) {
    if let Some(PathFailure::Shadowed(network, addr)) = &trace.fault
        && network.driver == "overlay"
        // The route names the address itself, and not a host name that resolves to it.
        && trace.dependency.host.parse() == Ok(*addr)
    {
        let proxy = trace.workload.name;
        let network = &network.name;
        finding.restate(format!(
            "{proxy} routes {route} to {addr}, which no container on the network {network} has"
        ));

        let advice = format!(
            "if {addr} is a host outside the swarm, {network} needs another subnet; otherwise write the name of the service"
        );
        let remedy = remedy!(
            "paths/correct-route",
            trace.workload.node(),
            route,
            advice,
            place = place_of(route)
        );
        finding.confidence(Confidence::Medium).remedy(remedy);
    }
}

/// A platform such as Dokploy writes the routes, so they have to be changed in its panel.
fn refer_to_panel(finding: &mut Finding, trace: &Trace<'_, '_>) {
    let is_fixed_by_editing_route = matches!(
        trace.fault,
        Some(
            PathFailure::NoSuchName(_)
                | PathFailure::Refused(_, Some(ListenerMismatch::OtherPorts(_)))
        )
    );
    if is_fixed_by_editing_route
        && let Some(platform) = Platform::with_proxy(trace.workload.name)
        && let Some(remedy) = &mut finding.remedy
    {
        remedy.steps.push(step!(
            "paths/change-in-panel",
            Target::AnyManager,
            platform = format!("{platform:?}")
        ));
    }
}
