//! How much a broken connection matters when a route of a proxy needs it.

use super::{START_GRACE, START_GRACE_AFTER_FAILURE};
use swarm_facts::connection::routes::Route;
use swarm_facts::connection::{Dependency, Origin};
use swarm_facts::link::Outcome;
use swarm_facts::service::Service;
use swarm_model::paths::listening::ListenerMismatch;
use swarm_model::paths::{PathFailure, Platform, StrayAddress, Trace, place_of, stopped_container};
use swarm_model::{CheckContext, Confidence, Finding, Severity, Target};

pub(super) enum RouteVerdict {
    /// No route needs the connection, or that adds nothing.
    NoRoute,
    /// `service/traefik-route` has better words for it.
    OfLabels,
    /// The backend may still open its port.
    Starting,
    /// Visitors of an application that was stopped get errors too, so they do not make it an error.
    StoppedOnPurpose(Severity),
    AtLeast(Severity),
}

pub(super) fn verdict(
    trace: &Trace<'_, '_>,
    fault: &PathFailure<'_>,
    ctx: &CheckContext<'_>,
) -> RouteVerdict {
    let service = trace.server.as_ref().and_then(|server| server.service);
    if trace.dependency.origin == Origin::Label && is_judged_by_labels(fault, service) {
        return RouteVerdict::OfLabels;
    }
    if trace.routes().next().is_none() || trace.target() == trace.caller.name {
        return RouteVerdict::NoRoute;
    }
    let is_probed = trace.connects().next().is_some();
    let proxy_age = trace.caller.read.map(|(client, _)| ctx.age_of(client.started).as_secs());
    let (age, grace, is_seen) = match fault {
        PathFailure::NoTask => {
            return service.map_or(RouteVerdict::NoRoute, |service| without_task(trace, service));
        }
        PathFailure::Refused(task, Some(ListenerMismatch::Elsewhere(_))) => {
            (None, START_GRACE, is_probed || task.netns.is_some())
        }
        PathFailure::Refused(task, Some(ListenerMismatch::OtherPorts(_))) => {
            (task.age, START_GRACE_AFTER_FAILURE, is_probed || task.netns.is_some())
        }
        PathFailure::Refused(task, _) => (task.age, START_GRACE, is_probed || task.netns.is_some()),
        PathFailure::Unanswered(task) => (task.age, START_GRACE_AFTER_FAILURE, is_probed),
        // Traefik takes the address from the engine, and the container may have the network of its host.
        PathFailure::NoSuchName(_) if trace.dependency.origin == Origin::Label => {
            return RouteVerdict::NoRoute;
        }
        // Labels that the proxy has not confirmed may be meant for another one.
        PathFailure::NoSharedNetwork
            if trace.routes().all(|route| route.owner.is_some() && route.is_loaded.is_none()) =>
        {
            return RouteVerdict::AtLeast(Severity::Warning);
        }
        // The proxy has yet to read the new addresses of the tasks.
        PathFailure::Gone(..) if trace.dependency.origin == Origin::LoadedRoute => {
            return RouteVerdict::Starting;
        }
        PathFailure::Stray(StrayAddress::JustVacated) => return RouteVerdict::Starting,
        PathFailure::Stray(_) => {
            (service.map(|service| ctx.age_of(service.updated).as_secs()), START_GRACE, true)
        }
        // A worker cannot tell a wrong name from a service that was scaled to 0.
        PathFailure::NoSuchName(_) if ctx.snapshot.services.peek().is_none() => {
            return RouteVerdict::AtLeast(Severity::Warning);
        }
        PathFailure::NoSuchName(_) if stopped_container(&trace.dependency.host, ctx).is_some() => {
            return RouteVerdict::StoppedOnPurpose(Severity::Info);
        }
        // The services of a stack are created one after the other.
        PathFailure::NoSuchName(_) => (proxy_age, START_GRACE_AFTER_FAILURE, true),
        PathFailure::Itself(meant) => (proxy_age.filter(|_| meant.is_none()), START_GRACE, is_probed),
        PathFailure::NoRecord | PathFailure::Vip => {
            let oldest =
                trace.server.iter().flat_map(|server| &server.instances).filter_map(|task| task.age).max();
            (oldest, START_GRACE_AFTER_FAILURE, true)
        }
        PathFailure::Outside(_) => return RouteVerdict::AtLeast(Severity::Warning),
        PathFailure::GaveUp(_) | PathFailure::OnlyInHosts(_) => return RouteVerdict::NoRoute,
        _ => (None, START_GRACE, true),
    };
    let is_rolling =
        service.and_then(|service| service.update.as_ref()).is_some_and(|update| update.state == "updating");
    // A task that is being replaced may end between the list of tasks and the probe.
    let may_have_ended = is_rolling
        && matches!(
            fault,
            PathFailure::Unanswered(_)
                | PathFailure::NoRecord
                | PathFailure::Vip
                | PathFailure::Refused(_, None | Some(ListenerMismatch::Silent))
        );
    if may_have_ended || age.is_some_and(|age| age < grace.as_secs()) {
        return if trace.has_connected() { RouteVerdict::NoRoute } else { RouteVerdict::Starting };
    }
    let is_down = trace.routes().any(|route| !has_other_backend(route, trace));
    RouteVerdict::AtLeast(if is_seen && is_down { Severity::Error } else { Severity::Warning })
}

/// Traefik connects to the tasks by their addresses, and drops the route of a service without any.
fn is_judged_by_labels(fault: &PathFailure<'_>, service: Option<&Service>) -> bool {
    let has_port_label = service.is_some_and(|service| service.traefik_port().is_some());
    match fault {
        PathFailure::Vip | PathFailure::NoTask | PathFailure::NoRecord => true,
        PathFailure::NoSharedNetwork => has_port_label,
        PathFailure::Refused(task, Some(ListenerMismatch::OtherPorts(_))) => {
            has_port_label && task.netns.is_some() && task.age >= Some(START_GRACE.as_secs())
        }
        _ => false,
    }
}

/// Other checks say why a service that should run has no task.
fn without_task(trace: &Trace<'_, '_>, service: &Service) -> RouteVerdict {
    if service.replicas != Some(0) {
        return RouteVerdict::NoRoute;
    }
    if Platform::with_proxy(trace.caller.name).is_some() || trace.routes().any(|route| route.is_on_demand) {
        return RouteVerdict::StoppedOnPurpose(Severity::Info);
    }
    let others = trace.caller.routing().into_iter().flat_map(|table| &table.routes);
    let mut working = others.filter(|route| has_other_backend(route, trace)).peekable();
    // A site of its own can be stopped while the proxy serves others. A part of a site cannot.
    if working.peek().is_some() && working.all(|other| trace.routes().all(|route| route.hosts != other.hosts))
    {
        let has_visitors = trace.is_tried();
        return RouteVerdict::StoppedOnPurpose(if has_visitors { Severity::Warning } else { Severity::Info });
    }
    RouteVerdict::AtLeast(Severity::Warning)
}

/// Whether the route has another backend that accepts connections.
fn has_other_backend(route: &Route, trace: &Trace<'_, '_>) -> bool {
    let is_open = |known: &Dependency| {
        known.probe.iter().flat_map(|probe| &probe.connects).any(|connect| connect.outcome == Outcome::Open)
    };
    let others = route.backends.iter().filter(|backend| !backend.is(trace.dependency));
    others.filter_map(|backend| trace.caller.dependency(&backend.host, Some(backend.port))).any(is_open)
}

/// Says which site the finding is about, and who writes its route.
pub(super) fn name_route(finding: &mut Finding, trace: &Trace<'_, '_>) {
    let Some(route) = trace.routes().next() else { return };
    finding.with(trace.caller.evidence(format!("the route {route} in {} needs it", place_of(route))));
    if let (Some(PathFailure::NoSharedNetwork), Some(server), Some((proxy, node))) =
        (&trace.fault, &trace.server, trace.caller.container)
        && server.service.is_none()
        && !trace.joins_labelled_container()
        && let Some(shared) =
            proxy.attachments.iter().find(|own| !["bridge", "ingress"].contains(&own.name.as_str()))
    {
        let (client, network) = (server.name, &shared.name);
        finding.summary = format!(
            "{} cannot reach the container {client} because that is not on the network {network}",
            trace.caller.name
        );
        let attach = step!("paths/attach-container", node, client, network);
        finding.remedy(remedy!("paths/attach-running-client", node, client, network).then([attach]));
    }
    // An address in a route was more likely copied from a container than from a host whose subnet the overlay hides.
    if let Some(PathFailure::Shadowed(network, addr)) = &trace.fault
        && trace.dependency.host.parse() == Ok(*addr)
    {
        let (proxy, network) = (trace.caller.name, &network.name);
        finding.summary =
            format!("{proxy} routes {route} to {addr}, which no container on the network {network} has");
        let advice = format!(
            "if {addr} is a host outside the swarm, {network} needs another subnet; otherwise write the name of the service"
        );
        let remedy =
            remedy!("paths/correct-route", trace.caller.node(), route, advice, place = place_of(route));
        finding.confidence(Confidence::Medium).remedy(remedy);
    }
    let changes_route = matches!(
        trace.fault,
        Some(PathFailure::NoSuchName(_) | PathFailure::Refused(_, Some(ListenerMismatch::OtherPorts(_))))
    );
    if let (true, Some(platform), Some(remedy)) =
        (changes_route, Platform::with_proxy(trace.caller.name), &mut finding.remedy)
    {
        remedy.steps.push(step!(
            "paths/change-in-panel",
            Target::AnyManager,
            platform = format!("{platform:?}")
        ));
    }
}
