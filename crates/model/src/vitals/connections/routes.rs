//! How much a broken connection matters when a route of a proxy needs it.
//!
//! The client of each [`Trace`] here is the proxy, and its server is a backend. Some kinds of fault have a fixed verdict. Any other
//! is excused while the backend starts or is updated. After that it is an error if it was observed directly and leaves a route
//! without a working backend, and a warning otherwise.

use super::new_task::is_too_new;
use crate::paths::listening::ListenerMismatch;
use crate::paths::startup::{SET_UP_TIME, start_time};
use crate::paths::{PathFailure, Platform, StrayAddress, Trace, stopped_container};
use crate::{CheckContext, Severity};
use swarm_facts::SignedDuration;
use swarm_facts::connection::Origin;
use swarm_facts::connection::routes::Route;
use swarm_facts::link::Outcome;
use swarm_facts::service::Service;

/// How long Traefik may take to notice that a service has changed. It reads the services every 15 s.
const TRAEFIK_REFRESH_GRACE: SignedDuration = SignedDuration::from_secs(30);

pub(super) enum RouteVerdict {
    /// No route needs the connection, or the route says nothing about this fault.
    NoRoute,
    /// `service/traefik-route` explains this fault better.
    LeftToLabelCheck,
    /// The backend may still open its port.
    Starting,
    /// The backend was stopped on purpose, so even errors for visitors do not raise the severity.
    StoppedOnPurpose(Severity),
    AtLeast(Severity),
}

pub(super) fn route_verdict(
    trace: &Trace<'_, '_>,
    fault: &PathFailure<'_>,
    ctx: &CheckContext<'_>,
) -> RouteVerdict {
    let service = trace.server_service();
    if trace.dependency.origin == Origin::Label && is_left_to_label_check(trace, fault, service) {
        return RouteVerdict::LeftToLabelCheck;
    }
    let leads_to_proxy_itself = trace.target() == trace.workload.name;
    if trace.routes().next().is_none() || leads_to_proxy_itself {
        return RouteVerdict::NoRoute;
    }
    if let Some(verdict) = verdict_by_kind(trace, fault, ctx) {
        return verdict;
    }

    if may_still_be_starting(trace, fault, ctx) || may_have_just_ended(trace, fault) {
        // If a probe has reached another task of the backend, the route works and need not be waited for.
        return if trace.has_connected() {
            RouteVerdict::NoRoute
        } else {
            RouteVerdict::Starting
        };
    }

    let is_route_down = trace.routes().any(|route| !has_other_backend(route, trace));
    if is_route_down && is_directly_observed(trace, fault) {
        RouteVerdict::AtLeast(Severity::Error)
    } else {
        RouteVerdict::AtLeast(Severity::Warning)
    }
}

/// The verdict for faults that depend neither on the age of the tasks nor on other backends.
fn verdict_by_kind(
    trace: &Trace<'_, '_>,
    fault: &PathFailure<'_>,
    ctx: &CheckContext<'_>,
) -> Option<RouteVerdict> {
    const WARNING: RouteVerdict = RouteVerdict::AtLeast(Severity::Warning);

    let origin = &trace.dependency.origin;
    Some(match fault {
        PathFailure::NoTask => verdict_without_task(trace),
        // Traefik takes the address from the engine, so it needs no name. The container may also use the host network.
        PathFailure::NoSuchName(_) if *origin == Origin::Label => RouteVerdict::NoRoute,
        // A worker cannot tell a wrong name from a service that was scaled to 0.
        PathFailure::NoSuchName(_) if ctx.snapshot.services.peek().is_none() => WARNING,
        PathFailure::NoSuchName(_) if stopped_container(&trace.dependency.host, ctx).is_some() => {
            RouteVerdict::StoppedOnPurpose(Severity::Info)
        }
        PathFailure::NoSharedNetwork if trace.routes().all(may_be_for_other_proxy) => WARNING,
        // The proxy has yet to read the new addresses of the tasks.
        PathFailure::Gone(..) if *origin == Origin::LoadedRoute => RouteVerdict::Starting,
        PathFailure::Stray(StrayAddress::JustVacated) => RouteVerdict::Starting,
        PathFailure::Outside(_) => WARNING,
        PathFailure::GaveUp(_) | PathFailure::OnlyInHosts(_) => RouteVerdict::NoRoute,
        _ => return None,
    })
}

/// Whether the route comes from labels, and this proxy has not confirmed that it loaded them.
fn may_be_for_other_proxy(route: &Route) -> bool {
    route.owner.is_some() && route.is_loaded.is_none()
}

fn may_still_be_starting(
    trace: &Trace<'_, '_>,
    fault: &PathFailure<'_>,
    ctx: &CheckContext<'_>,
) -> bool {
    let proxy = trace.workload;
    let proxy_age = proxy
        .log_source
        .map(|(container, _)| ctx.age_of(container.started));

    match fault {
        // The program has opened the port at a wrong address, which waiting will not change.
        PathFailure::Refused(_, Some(ListenerMismatch::Elsewhere(_))) => false,
        PathFailure::Refused(..) | PathFailure::Unanswered(_) => is_too_new(trace, fault),
        PathFailure::Stray(_) => trace
            .server_service()
            .is_some_and(|service| ctx.age_of(service.updated) < TRAEFIK_REFRESH_GRACE),
        // The services of a stack are created one after the other, so the backend may not exist yet.
        PathFailure::NoSuchName(_) => proxy_age.is_some_and(|age| age < SET_UP_TIME),
        // The backend is a program in the proxy's own container, so it has started together with the proxy.
        PathFailure::Itself(None) => {
            let image = proxy.service.map_or("", |service| &service.image);
            proxy_age.is_some_and(|age| age < start_time(image))
        }
        PathFailure::NoRecord | PathFailure::Vip => {
            let tasks = trace.server.iter().flat_map(|server| &server.instances);
            let oldest_age = tasks.filter_map(|task| task.age).max();
            oldest_age.is_some_and(|age| age < SET_UP_TIME.as_secs())
        }
        _ => false,
    }
}

/// During an update, a task may end after the tasks were listed and before it is probed.
fn may_have_just_ended(trace: &Trace<'_, '_>, fault: &PathFailure<'_>) -> bool {
    let is_updating = trace
        .server_service()
        .is_some_and(|service| service.update_state().is_in_progress());
    is_updating
        && matches!(
            fault,
            PathFailure::Unanswered(_)
                | PathFailure::NoRecord
                | PathFailure::Vip
                | PathFailure::Refused(_, None | Some(ListenerMismatch::Silent))
        )
}

/// Whether a probe or the task's sockets show the fault, rather than only the proxy's log.
fn is_directly_observed(trace: &Trace<'_, '_>, fault: &PathFailure<'_>) -> bool {
    let is_probed = trace.connects().next().is_some();
    match fault {
        PathFailure::Refused(task, _) => is_probed || task.netns.is_some(),
        PathFailure::Unanswered(_) | PathFailure::Itself(_) => is_probed,
        _ => true,
    }
}

/// Whether the fault of a route from Traefik labels is left to `service/traefik-route`.
fn is_left_to_label_check(
    trace: &Trace<'_, '_>,
    fault: &PathFailure<'_>,
    service: Option<&Service>,
) -> bool {
    let has_port_label = service.is_some_and(|service| service.traefik_port().is_some());
    match fault {
        // Traefik connects to the tasks by their addresses, and drops the route of a service without any.
        PathFailure::Vip | PathFailure::NoTask | PathFailure::NoRecord => true,
        // That check starts from the service's port label, and compares it with the sockets of examined tasks.
        PathFailure::NoSharedNetwork => has_port_label,
        PathFailure::Refused(task, Some(ListenerMismatch::OtherPorts(_))) => {
            has_port_label && task.netns.is_some() && !is_too_new(trace, fault)
        }
        _ => false,
    }
}

fn verdict_without_task(trace: &Trace<'_, '_>) -> RouteVerdict {
    // Other checks say why a service that should run has no task.
    if trace.server_service().and_then(|service| service.replicas) != Some(0) {
        return RouteVerdict::NoRoute;
    }
    // Scaling to 0 is routine under Dokploy or CapRover, and for a service that sleeps until a request wakes it.
    let is_platform_proxy = Platform::with_proxy(trace.workload.name).is_some();
    if is_platform_proxy || trace.routes().any(|route| route.is_on_demand) {
        return RouteVerdict::StoppedOnPurpose(Severity::Info);
    }

    let all_routes = trace
        .workload
        .routing()
        .into_iter()
        .flat_map(|table| &table.routes);
    let working_routes: Vec<&Route> = all_routes
        .filter(|route| has_other_backend(route, trace))
        .collect();
    let is_part_of_working_site = trace.routes().any(|route| {
        working_routes
            .iter()
            .any(|other| other.hosts == route.hosts)
    });

    // Stopping a whole site while the proxy serves others is probably intended, unlike stopping a part of one.
    if !working_routes.is_empty() && !is_part_of_working_site {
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
    let proxy = trace.workload;
    route
        .backends
        .iter()
        .filter(|backend| !backend.is(trace.dependency))
        .filter_map(|backend| proxy.dependency(&backend.host, Some(backend.port)))
        .flat_map(|dependency| &dependency.probe)
        .flat_map(|probe| &probe.connects)
        .any(|connect| connect.outcome == Outcome::Open)
}
