//! Decides how much a failing connection matters. Its setting may be unused, or its server may still be starting.
//!
//! A [`Trace`] follows one connection from a client to a server. [`weigh`] rates its failure in three steps:
//!
//! 1. By itself, the failure is an error if it is certain and the client needs the connection. Otherwise it is at most a warning.
//! 2. That changes if the user asks about the connection, if a proxy's route needs it, or if the server is a database.
//! 3. A failure that still has no severity counts as starting if the server's task is new, and as unclear otherwise.

use super::database::database_severity;
use super::new_task::is_too_new;
use super::routes::{RouteVerdict, route_verdict};
use crate::paths::listening::ListenerMismatch;
use crate::paths::{PathFailure, RunningWorkload, StrayAddress, Trace, is_internal};
use crate::requests::SentRequest;
use crate::tasks::usage::blocking_gauge;
use crate::{CheckContext, Severity};
use std::collections::BTreeMap;
use swarm_facts::app::Program;
use swarm_facts::connection::{Dependency, Origin, Proxy, sockets};
use swarm_facts::service::Service;

#[derive(Clone, Copy)]
pub(super) enum Weight {
    /// The failure may be normal, unless a more specific check says otherwise.
    Unclear,
    /// The server may yet open its port. `is_needed` says that a route or the client waits for that.
    Starting {
        is_needed: bool,
    },
    Matters(Severity),
}

impl Weight {
    pub(super) fn severity(self) -> Option<Severity> {
        match self {
            Self::Matters(severity) => Some(severity),
            Self::Unclear | Self::Starting { .. } => None,
        }
    }
}

pub(super) fn weigh(
    trace: &Trace<'_, '_>,
    fault: &PathFailure<'_>,
    is_in_question: bool,
    workloads: &[RunningWorkload<'_>],
    ctx: &CheckContext<'_>,
) -> Weight {
    let verdict = route_verdict(trace, fault, ctx);
    let base_severity = severity_of_fault(trace, fault, ctx);
    let severity = match verdict {
        RouteVerdict::LeftToLabelCheck => base_severity,
        _ if is_in_question => Some(Severity::Error),
        RouteVerdict::AtLeast(severity) => base_severity.max(Some(severity)),
        RouteVerdict::StoppedOnPurpose(severity) => Some(severity),
        RouteVerdict::Starting if base_severity.is_none() => {
            return Weight::Starting { is_needed: true };
        }
        RouteVerdict::Starting | RouteVerdict::NoRoute => {
            base_severity.max(database_severity(trace, workloads, ctx))
        }
    };

    let is_own_port = trace.target() == trace.workload.name;
    match severity {
        Some(severity) => Weight::Matters(severity),
        None if is_too_new(trace, fault) && !is_own_port => Weight::Starting {
            is_needed: trace.is_tried() && !trace.has_connected(),
        },
        None => Weight::Unclear,
    }
}

/// Whether the fault ends by itself once the server opens its port, or once the client tries again.
pub(super) fn may_recover(fault: &PathFailure<'_>) -> bool {
    matches!(
        fault,
        PathFailure::NoTask | PathFailure::Refused(_, None | Some(ListenerMismatch::Silent))
    )
}

/// Whether this dependency is the best match for the connection that the user asks about.
pub(super) fn is_asked(workload: &RunningWorkload<'_>, dependency: &Dependency) -> bool {
    let asked = workload
        .dependencies
        .iter()
        .filter(|other| other.origin == Origin::Asked);
    asked
        .filter_map(|asked| workload.dependency(&asked.host, asked.port))
        .any(|best| std::ptr::eq(best, dependency))
}

/// Whether the user asks about the connection, or one of the doctor's own requests has failed at it.
pub(super) fn is_in_question(
    trace: &Trace<'_, '_>,
    failed_requests: &[SentRequest<'_>],
    ctx: &CheckContext<'_>,
) -> bool {
    let Trace {
        workload,
        dependency,
        ..
    } = *trace;

    // The proxy may still notice by itself that the backend has a new address.
    if matches!(
        trace.fault,
        Some(PathFailure::Stray(StrayAddress::JustVacated))
    ) {
        return false;
    }
    if is_asked(workload, dependency) {
        return true;
    }

    if failed_requests.is_empty() {
        return false;
    }

    // The probes come after the request. A task that a resource limit has killed since then has lost its name and its address,
    // so that fault is not what failed the request.
    let is_task_gone = matches!(
        trace.fault,
        Some(PathFailure::NoRecord | PathFailure::Unanswered(_))
    );
    if is_task_gone && blocking_gauge(trace.target(), ctx).is_some() {
        return false;
    }

    // The client logged a failure during this run, so it coincides with the failed request.
    let is_logged_meanwhile = dependency
        .failure
        .as_ref()
        .is_some_and(|failure| failure.at >= Some(ctx.snapshot.taken));
    if is_logged_meanwhile && trace.is_tried() && !trace.is_forwarding() {
        return true;
    }

    failed_requests
        .iter()
        .filter(|sent| sent.request.service.as_deref() == Some(workload.name))
        .flat_map(|sent| &sent.request.backends)
        .any(|backend| backend.host == dependency.host && Some(backend.port) == dependency.port)
}

/// The severity of a fault by itself. Returns `None` if it may be normal, or if another check explains it better.
fn severity_of_fault(
    trace: &Trace<'_, '_>,
    fault: &PathFailure<'_>,
    ctx: &CheckContext<'_>,
) -> Option<Severity> {
    if is_between_cluster_members(trace, fault) || !is_worth_reporting(trace, fault) {
        return None;
    }

    let is_traefik_route = match trace.dependency.origin {
        Origin::Label => true,
        // Traefik logs no failure, so a server that is seen to listen elsewhere has to be proof enough.
        Origin::File {
            proxy: Some(Proxy::Traefik),
            ..
        } => matches!(fault, PathFailure::Refused(_, Some(_))),
        _ => false,
    };
    let is_needed = is_attempted(trace, fault) || is_traefik_route;
    if is_certain(trace, fault, ctx) && is_needed {
        Some(Severity::Error)
    } else {
        Some(Severity::Warning)
    }
}

/// Whether the client really tries to connect. A name in `extra_hosts` counts, because no one pins a name that is not used.
fn is_attempted(trace: &Trace<'_, '_>, fault: &PathFailure<'_>) -> bool {
    trace.is_tried() || matches!(fault, PathFailure::Overridden(_))
}

/// Faults between the members of a cluster are left to the checks that know that application.
fn is_between_cluster_members(trace: &Trace<'_, '_>, fault: &PathFailure<'_>) -> bool {
    let Some(server) = &trace.server else {
        return false;
    };
    if server.name == trace.workload.name {
        return true;
    }

    // A member opens its ports one after the other, and some only while it is the leader.
    let is_port_closed = matches!(
        fault,
        PathFailure::Refused(
            _,
            Some(ListenerMismatch::OtherPorts(_) | ListenerMismatch::Silent) | None
        )
    );
    is_port_closed
        && program_name(trace.workload.service)
            .is_some_and(|program| program_name(server.service) == Some(program))
}

fn program_name(service: Option<&Service>) -> Option<&'static str> {
    let named_by_user = BTreeMap::new();
    Some(Program::of_service(service?, &named_by_user)?.name)
}

/// Whether the fault deserves at least a warning. A setting may be unused, so most faults count only if the client is seen to try.
///
/// The order of the arms matters: if the guard of a `_ if` arm holds, none of the faults below that arm is reported.
fn is_worth_reporting(trace: &Trace<'_, '_>, fault: &PathFailure<'_>) -> bool {
    let client = trace.workload;
    let is_attempted = is_attempted(trace, fault);
    let is_service = !client.is_plain();
    let is_from_label = trace.dependency.origin == Origin::Label;

    match fault {
        // The server listens on the port at a wrong address. Only a route from a Traefik label needs a sign of use or a probe too.
        PathFailure::Refused(_, Some(ListenerMismatch::Elsewhere(_))) => {
            !is_from_label || is_attempted || trace.connects().next().is_some()
        }
        // `service/traefik-route` compares the labels with what examined tasks listen on.
        PathFailure::Refused(task, _) if is_from_label && task.netns.is_some() => false,
        // The server may just not listen yet. That matters only to a client that keeps running and needs the connection.
        PathFailure::Refused(_, Some(ListenerMismatch::Silent) | None)
            if client.exits || !(is_attempted || is_from_label) =>
        {
            false
        }
        // Without a sign of use, the task's age has to be known, to rule out that it is still starting.
        PathFailure::Refused(task, _) | PathFailure::Unanswered(task) => {
            (is_attempted || task.age.is_some()) && !is_too_new(trace, fault)
        }
        PathFailure::Itself(Some(_)) => is_attempted,
        PathFailure::Itself(None) => is_attempted && is_service && !client.exits,
        // A proxy's wrong address for a backend is rated by `route_verdict`.
        PathFailure::Stray(_) => false,

        // The other faults of a route from Traefik labels are left to `route_verdict` and `service/traefik-route`.
        _ if is_from_label => false,
        PathFailure::NoSuchName(Some(_))
        | PathFailure::DesktopName
        | PathFailure::Shadowed(..)
        | PathFailure::OfNode(_) => is_attempted && is_service,

        // `service/crash-loop` finds the remaining faults in the last lines of a program that exits.
        _ if client.exits => false,
        PathFailure::NoSharedNetwork if client.is_plain() => {
            is_attempted
                || trace
                    .server
                    .as_ref()
                    .is_some_and(|server| server.name == trace.dependency.host)
        }
        // `dns/no-common-network` already covers the other settings of services.
        PathFailure::NoSharedNetwork => {
            is_attempted || matches!(trace.dependency.origin, Origin::File { proxy: Some(_), .. })
        }
        PathFailure::NoSuchName(None) | PathFailure::Outside(_) => is_attempted && is_service,
        PathFailure::NoTask
        | PathFailure::NoRecord
        | PathFailure::OwnHostname
        | PathFailure::Overridden(_)
        | PathFailure::Gone(..)
        | PathFailure::Vip
        | PathFailure::OnlyInHosts(_)
        | PathFailure::GaveUp(_) => is_attempted,
    }
}

/// Whether the evidence for the fault is strong enough for an error.
fn is_certain(trace: &Trace<'_, '_>, fault: &PathFailure<'_>, ctx: &CheckContext<'_>) -> bool {
    if may_quote_a_visitor(trace, fault) {
        return false;
    }

    match fault {
        // A host outside the swarm is certainly out of reach only if all networks of the client are internal.
        PathFailure::Outside(_) => is_internal(trace, ctx),
        PathFailure::Itself(None) => false,
        // The client has certainly given up only if it listens on no port and has stopped writing output.
        PathFailure::GaveUp(_) => trace
            .workload
            .container
            .is_some_and(|(container, _)| container.silent_since.is_some()),
        // Without a probe, only the client's log shows that the server is silent or refuses, and that is too weak for an error.
        PathFailure::Unanswered(_) | PathFailure::Refused(_, None) => {
            trace.connects().next().is_some()
        }
        // A name that resembles no service has to come from a setting, and not just from the client's log.
        PathFailure::NoSuchName(None) => trace.dependency.origin != Origin::Output,
        _ => true,
    }
}

/// A host that appears only once or twice in the log of a running server may just be quoted from a visitor's request.
fn may_quote_a_visitor(trace: &Trace<'_, '_>, fault: &PathFailure<'_>) -> bool {
    let Trace {
        workload,
        dependency,
        ..
    } = *trace;
    let is_rare = dependency
        .failure
        .as_ref()
        .is_some_and(|failure| failure.earlier < 2);
    let has_no_socket = workload.container.is_some_and(|(client, _)| {
        let were_sockets_read = client.unread_inside.is_none();
        were_sockets_read && sockets(&client.listeners).next().is_none()
    });
    // A proxy's settings have only the name, so an outdated address in its log comes from its cache and not from a visitor.
    let is_cached_address = workload.is_proxy() && matches!(fault, PathFailure::Gone(..));
    let takes_requests = !workload.exits && !has_no_socket;

    dependency.origin == Origin::Output && is_rare && takes_requests && !is_cached_address
}
