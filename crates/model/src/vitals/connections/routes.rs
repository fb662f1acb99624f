//! How much a broken connection matters when a route of a proxy needs it.

use super::weight::is_too_new;
use crate::paths::listening::ListenerMismatch;
use crate::paths::startup::{SET_UP_TIME, start_time};
use crate::paths::{PathFailure, Platform, StrayAddress, Trace, stopped_container};
use crate::{CheckContext, Severity};
use swarm_facts::SignedDuration;
use swarm_facts::connection::routes::Route;
use swarm_facts::connection::{Dependency, Origin};
use swarm_facts::link::Outcome;
use swarm_facts::service::Service;

/// Traefik reads the services every 15 s, and may just have missed a change.
const SWITCH_TIME: SignedDuration = SignedDuration::from_secs(30);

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
    if trace.dependency.origin == Origin::Label && is_judged_by_labels(trace, fault, service) {
        return RouteVerdict::OfLabels;
    }
    if trace.routes().next().is_none() || trace.target() == trace.client_service.name {
        return RouteVerdict::NoRoute;
    }
    let is_probed = trace.connects().next().is_some();
    let proxy_age = trace
        .client_service
        .log_source
        .map(|(client, _)| ctx.age_of(client.started).as_secs());
    let is_younger =
        |age: Option<i64>, time: SignedDuration| age.is_some_and(|age| age < time.as_secs());
    let (is_new, is_seen) = match fault {
        PathFailure::NoTask => {
            return service.map_or(RouteVerdict::NoRoute, |service| {
                without_task(trace, service)
            });
        }
        PathFailure::Refused(task, Some(ListenerMismatch::Elsewhere(_))) => {
            (false, is_probed || task.netns.is_some())
        }
        PathFailure::Refused(task, _) => {
            (is_too_new(trace, fault), is_probed || task.netns.is_some())
        }
        PathFailure::Unanswered(_) => (is_too_new(trace, fault), is_probed),
        // Traefik takes the address from the engine, and the container may have the network of its host.
        PathFailure::NoSuchName(_) if trace.dependency.origin == Origin::Label => {
            return RouteVerdict::NoRoute;
        }
        // Labels that the proxy has not confirmed may be meant for another one.
        PathFailure::NoSharedNetwork
            if trace
                .routes()
                .all(|route| route.owner.is_some() && route.is_loaded.is_none()) =>
        {
            return RouteVerdict::AtLeast(Severity::Warning);
        }
        // The proxy has yet to read the new addresses of the tasks.
        PathFailure::Gone(..) if trace.dependency.origin == Origin::LoadedRoute => {
            return RouteVerdict::Starting;
        }
        PathFailure::Stray(StrayAddress::JustVacated) => return RouteVerdict::Starting,
        PathFailure::Stray(_) => (
            is_younger(
                service.map(|service| ctx.age_of(service.updated).as_secs()),
                SWITCH_TIME,
            ),
            true,
        ),
        // A worker cannot tell a wrong name from a service that was scaled to 0.
        PathFailure::NoSuchName(_) if ctx.snapshot.services.peek().is_none() => {
            return RouteVerdict::AtLeast(Severity::Warning);
        }
        PathFailure::NoSuchName(_) if stopped_container(&trace.dependency.host, ctx).is_some() => {
            return RouteVerdict::StoppedOnPurpose(Severity::Info);
        }
        // The services of a stack are created one after the other.
        PathFailure::NoSuchName(_) => (is_younger(proxy_age, SET_UP_TIME), true),
        PathFailure::Itself(meant) => {
            let image = trace
                .client_service
                .service
                .map_or("", |proxy| &proxy.image);
            (
                meant.is_none() && is_younger(proxy_age, start_time(image)),
                is_probed,
            )
        }
        PathFailure::NoRecord | PathFailure::Vip => {
            let oldest = trace
                .server
                .iter()
                .flat_map(|server| &server.instances)
                .filter_map(|task| task.age)
                .max();
            (is_younger(oldest, SET_UP_TIME), true)
        }
        PathFailure::Outside(_) => return RouteVerdict::AtLeast(Severity::Warning),
        PathFailure::GaveUp(_) | PathFailure::OnlyInHosts(_) => return RouteVerdict::NoRoute,
        _ => (false, true),
    };
    let is_rolling = service.is_some_and(|service| service.update_state().is_in_progress());
    // A task that is being replaced may end between the list of tasks and the probe.
    let may_have_ended = is_rolling
        && matches!(
            fault,
            PathFailure::Unanswered(_)
                | PathFailure::NoRecord
                | PathFailure::Vip
                | PathFailure::Refused(_, None | Some(ListenerMismatch::Silent))
        );
    if may_have_ended || is_new {
        return if trace.has_connected() {
            RouteVerdict::NoRoute
        } else {
            RouteVerdict::Starting
        };
    }
    let is_down = trace.routes().any(|route| !has_other_backend(route, trace));
    RouteVerdict::AtLeast(if is_seen && is_down {
        Severity::Error
    } else {
        Severity::Warning
    })
}

/// Traefik connects to the tasks by their addresses, and drops the route of a service without any.
fn is_judged_by_labels(
    trace: &Trace<'_, '_>,
    fault: &PathFailure<'_>,
    service: Option<&Service>,
) -> bool {
    let has_port_label = service.is_some_and(|service| service.traefik_port().is_some());
    match fault {
        PathFailure::Vip | PathFailure::NoTask | PathFailure::NoRecord => true,
        PathFailure::NoSharedNetwork => has_port_label,
        PathFailure::Refused(task, Some(ListenerMismatch::OtherPorts(_))) => {
            has_port_label && task.netns.is_some() && !is_too_new(trace, fault)
        }
        _ => false,
    }
}

/// Other checks say why a service that should run has no task.
fn without_task(trace: &Trace<'_, '_>, service: &Service) -> RouteVerdict {
    if service.replicas != Some(0) {
        return RouteVerdict::NoRoute;
    }
    if Platform::with_proxy(trace.client_service.name).is_some()
        || trace.routes().any(|route| route.is_on_demand)
    {
        return RouteVerdict::StoppedOnPurpose(Severity::Info);
    }
    let others = trace
        .client_service
        .routing()
        .into_iter()
        .flat_map(|table| &table.routes);
    let mut working = others
        .filter(|route| has_other_backend(route, trace))
        .peekable();
    // A site of its own can be stopped while the proxy serves others. A part of a site cannot.
    if working.peek().is_some()
        && working.all(|other| trace.routes().all(|route| route.hosts != other.hosts))
    {
        let has_visitors = trace.is_tried();
        return RouteVerdict::StoppedOnPurpose(if has_visitors {
            Severity::Warning
        } else {
            Severity::Info
        });
    }
    RouteVerdict::AtLeast(Severity::Warning)
}

/// Whether the route has another backend that accepts connections.
fn has_other_backend(route: &Route, trace: &Trace<'_, '_>) -> bool {
    let is_open = |known: &Dependency| {
        known
            .probe
            .iter()
            .flat_map(|probe| &probe.connects)
            .any(|connect| connect.outcome == Outcome::Open)
    };
    let others = route
        .backends
        .iter()
        .filter(|backend| !backend.is(trace.dependency));
    others
        .filter_map(|backend| {
            trace
                .client_service
                .dependency(&backend.host, Some(backend.port))
        })
        .any(is_open)
}
