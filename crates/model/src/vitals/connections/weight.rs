//! How much a connection that fails matters. A setting may be unused, and a server may be starting.

use super::database;
use super::routes::{self, RouteVerdict};
use crate::paths::listening::ListenerMismatch;
use crate::paths::startup::{SET_UP_TIME, time_to_open};
use crate::paths::{ClientService, PathFailure, StrayAddress, Trace, is_internal};
use crate::requests::SentRequest;
use crate::tasks::usage::blocking_gauge;
use crate::{CheckContext, Severity};
use swarm_facts::app::Program;
use swarm_facts::connection::{Dependency, Origin, Proxy, sockets};
use swarm_facts::service::Service;

#[derive(Clone, Copy)]
pub(super) enum Weight {
    /// It may be normal, or a check that knows more has to say that it is not.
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
    client_services: &[ClientService<'_>],
    ctx: &CheckContext<'_>,
) -> Weight {
    let severity = match (
        routes::verdict(trace, fault, ctx),
        severity(trace, fault, ctx),
    ) {
        (RouteVerdict::OfLabels, usual) => usual,
        _ if is_in_question => Some(Severity::Error),
        (RouteVerdict::AtLeast(severity), usual) => usual.max(Some(severity)),
        (RouteVerdict::StoppedOnPurpose(severity), _) => Some(severity),
        (RouteVerdict::Starting, None) => return Weight::Starting { is_needed: true },
        (RouteVerdict::Starting | RouteVerdict::NoRoute, usual) => {
            usual.max(database::severity(trace, client_services, ctx))
        }
    };
    let is_own_port = trace.target() == trace.client_service.name;
    match severity {
        Some(severity) => Weight::Matters(severity),
        None if is_too_new(trace, fault) && !is_own_port => Weight::Starting {
            is_needed: trace.is_tried() && !trace.has_connected(),
        },
        None => Weight::Unclear,
    }
}

/// Whether the task at which the connection fails has not had the time to accept it.
pub(super) fn is_too_new(trace: &Trace<'_, '_>, fault: &PathFailure<'_>) -> bool {
    let service = trace.server.as_ref().and_then(|server| server.service);
    let (task, time) = match fault {
        PathFailure::Refused(task, mismatch) => {
            let (image, port) = (
                service.map_or("", |service| &service.image),
                trace.dependency.port,
            );
            (
                task,
                time_to_open(image, port.unwrap_or_default(), mismatch.as_ref()),
            )
        }
        PathFailure::Unanswered(task) => (task, SET_UP_TIME),
        _ => return false,
    };
    task.age.is_some_and(|age| age < time.as_secs())
}

/// Whether it ends by itself once the server opens its port, or once the client tries again.
pub(super) fn may_recover(fault: &PathFailure<'_>) -> bool {
    matches!(
        fault,
        PathFailure::NoTask | PathFailure::Refused(_, None | Some(ListenerMismatch::Silent))
    )
}

/// Whether it is the dependency that stands for the connection in a question.
pub(super) fn is_asked(client_service: &ClientService<'_>, dependency: &Dependency) -> bool {
    let asked = client_service
        .dependencies
        .iter()
        .filter(|other| other.origin == Origin::Asked);
    asked
        .filter_map(|asked| client_service.dependency(&asked.host, asked.port))
        .any(|best| std::ptr::eq(best, dependency))
}

/// Whether the user asks about the connection, or one of the doctor's own requests has failed at it.
pub(super) fn is_in_question(
    trace: &Trace<'_, '_>,
    failed: &[SentRequest<'_>],
    ctx: &CheckContext<'_>,
) -> bool {
    let (client_service, dependency) = (trace.client_service, trace.dependency);
    if matches!(
        trace.fault,
        Some(PathFailure::Stray(StrayAddress::JustVacated))
    ) {
        return false;
    }
    if is_asked(client_service, dependency) {
        return true;
    }
    // The probes come after the request. By then, a task that was killed has lost its name and its address.
    let is_gone = matches!(
        trace.fault,
        Some(PathFailure::NoRecord | PathFailure::Unanswered(_))
    );
    if failed.is_empty() || is_gone && blocking_gauge(trace.target(), ctx).is_some() {
        return false;
    }
    let is_logged_meanwhile = dependency
        .failure
        .as_ref()
        .is_some_and(|failure| failure.at >= Some(ctx.snapshot.taken));
    let through_caller = failed
        .iter()
        .filter(|sent| sent.request.service.as_deref() == Some(client_service.name));
    let mut backends = through_caller.flat_map(|sent| &sent.request.backends);
    trace.is_tried() && is_logged_meanwhile && !trace.is_forwarding()
        || backends
            .any(|backend| backend.host == dependency.host && Some(backend.port) == dependency.port)
}

/// The severity of a fault; `None` where it may be the normal state, or another check has better words for it.
fn severity(
    trace: &Trace<'_, '_>,
    fault: &PathFailure<'_>,
    ctx: &CheckContext<'_>,
) -> Option<Severity> {
    // Nobody pins a name that is not used, so a probe that fails at a pinned address counts as the client's own attempt.
    let is_pin_dead = matches!(fault, PathFailure::Overridden(_));
    let (client_service, tried) = (trace.client_service, trace.is_tried() || is_pin_dead);
    let is_route = trace.dependency.origin == Origin::Label;
    // The members of a cluster name each other; the checks of applications know their rules.
    if trace
        .server
        .as_ref()
        .is_some_and(|server| server.name == client_service.name)
    {
        return None;
    }
    // A member opens its ports one after the other, and some only while it is the leader.
    let program =
        |service: Option<&Service>| Some(Program::of_service(service?, &Default::default())?.name);
    let is_peer = program(client_service.service).is_some_and(|own| {
        program(trace.server.as_ref().and_then(|server| server.service)) == Some(own)
    });
    if is_peer
        && matches!(
            fault,
            PathFailure::Refused(
                _,
                Some(ListenerMismatch::OtherPorts(_) | ListenerMismatch::Silent) | None
            )
        )
    {
        return None;
    }
    let counts = match fault {
        PathFailure::Refused(_, Some(ListenerMismatch::Elsewhere(_))) => {
            !is_route || tried || trace.connects().next().is_some()
        }
        // `service/traefik-route` compares the labels with what examined tasks listen on.
        PathFailure::Refused(task, _) if is_route && task.netns.is_some() => false,
        PathFailure::Refused(_, Some(ListenerMismatch::Silent) | None)
            if client_service.exits || !(tried || is_route) =>
        {
            false
        }
        PathFailure::Refused(task, _) | PathFailure::Unanswered(task) => {
            (tried || task.age.is_some()) && !is_too_new(trace, fault)
        }
        PathFailure::Itself(meant) => {
            tried && (meant.is_some() || !client_service.exits && !client_service.is_plain())
        }
        PathFailure::NoSuchName(Some(_))
        | PathFailure::DesktopName
        | PathFailure::Shadowed(..)
        | PathFailure::OfNode(_)
            if !is_route =>
        {
            tried && !client_service.is_plain()
        }
        PathFailure::Stray(_) => false,
        // `service/crash-loop` reads the last lines of a program that exits.
        _ if client_service.exits || is_route => false,
        // `dns/no-common-network` reads the settings of services.
        PathFailure::NoSharedNetwork if client_service.is_plain() => {
            tried
                || trace
                    .server
                    .as_ref()
                    .is_some_and(|server| server.name == trace.dependency.host)
        }
        PathFailure::NoSharedNetwork => {
            tried || matches!(trace.dependency.origin, Origin::File { proxy: Some(_), .. })
        }
        PathFailure::NoSuchName(_)
        | PathFailure::DesktopName
        | PathFailure::Shadowed(..)
        | PathFailure::Outside(_) => tried && !client_service.is_plain(),
        PathFailure::NoTask
        | PathFailure::NoRecord
        | PathFailure::OwnHostname
        | PathFailure::Overridden(_)
        | PathFailure::Gone(..)
        | PathFailure::Vip
        | PathFailure::OfNode(_)
        | PathFailure::OnlyInHosts(_)
        | PathFailure::GaveUp(_) => tried,
    };
    let is_certain = match fault {
        _ if may_quote_a_visitor(trace, fault) => false,
        PathFailure::Outside(_) => is_internal(trace, ctx),
        PathFailure::Itself(None) => false,
        PathFailure::GaveUp(_) => client_service
            .container
            .is_some_and(|(client, _)| client.silent_since.is_some()),
        // Only the output of the client shows these.
        PathFailure::Unanswered(_) | PathFailure::Refused(_, None) => {
            trace.connects().next().is_some()
        }
        PathFailure::NoSuchName(None) => trace.dependency.origin != Origin::Output,
        _ => true,
    };
    // Traefik logs no failure, and a server that listens elsewhere is a second fact.
    let is_silent = matches!(
        trace.dependency.origin,
        Origin::File {
            proxy: Some(Proxy::Traefik),
            ..
        }
    );
    let is_served = is_route || is_silent && matches!(fault, PathFailure::Refused(_, Some(_)));
    counts.then_some(if is_certain && (tried || is_served) {
        Severity::Error
    } else {
        Severity::Warning
    })
}

/// Whether only a stray line names the host, in the output of a program that goes on and takes requests.
fn may_quote_a_visitor(trace: &Trace<'_, '_>, fault: &PathFailure<'_>) -> bool {
    let (client_service, dependency) = (trace.client_service, trace.dependency);
    let is_stray = dependency
        .failure
        .as_ref()
        .is_some_and(|failure| failure.earlier < 2);
    let is_closed = client_service.container.is_some_and(|(client, _)| {
        client.unread_inside.is_none() && sockets(&client.listeners).next().is_none()
    });
    // A proxy logs the address that it has cached, and its settings have the name.
    let is_cached = client_service.is_proxy() && matches!(fault, PathFailure::Gone(..));
    dependency.origin == Origin::Output
        && is_stray
        && !(client_service.exits || is_closed || is_cached)
}
