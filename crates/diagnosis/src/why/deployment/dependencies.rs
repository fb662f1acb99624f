//! How other services, and the connections to them, affect one service of a deployment.
//!
//! A service's *peers* are the other services of its stack and the servers that it names. A [`Vital`] is the measured health of a
//! service, a port or a connection.

use super::status::{ServiceStatus, is_only_slow, is_starting};
use crate::judge::Diagnosis;
use crate::why::State;
use crate::why::connection::error_on_link;
use swarm_facts::service::{RestartCondition, Service};
use swarm_facts::{SignedDuration, TaskState};
use swarm_model::conditions::Observation;
use swarm_model::conditions::observe::workload::unknown_condition;
use swarm_model::tasks::state::{Failure, Phase};
use swarm_model::vitals::{Health, Part, Vital};
use swarm_model::{CheckContext, Condition, Finding, Severity};

/// A task that has run for so long keeps a server in service, even if the other replicas crash.
const STEADY_AGE: SignedDuration = SignedDuration::from_secs(60);

/// Whether the service's tasks may have exited only because a peer was not ready: either a peer has come up since the
/// last failure, or one may still come up.
pub(super) fn may_await_peers<'a>(
    service: &'a Service,
    diagnosis: &Diagnosis,
    ctx: &CheckContext<'a>,
) -> bool {
    let may_become_ready = |peer: &'a Service| {
        is_starting(peer, diagnosis)
            || is_migrating(peer, ctx)
            || (is_crashing(peer, ctx) && has_peer_come_up_since_failure(peer, diagnosis, ctx))
    };
    has_peer_come_up_since_failure(service, diagnosis, ctx)
        || peers(service, diagnosis, ctx)
            .into_iter()
            .any(may_become_ready)
}

/// Whether the service runs again after crashes. The error about the crashes takes a little longer to disappear.
pub(super) fn is_recovering<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> bool {
    let has_crashed = ctx
        .tasks_of(service)
        .any(|task| task.state == TaskState::Failed && task.template == service.template);
    has_crashed
        && matches!(
            ctx.state_of(service).phase,
            Phase::Running | Phase::JustStarted
        )
}

/// Whether a peer has come up or finished since the last failed task of the service was created.
fn has_peer_come_up_since_failure<'a>(
    service: &'a Service,
    diagnosis: &Diagnosis,
    ctx: &CheckContext<'a>,
) -> bool {
    let failed = ctx
        .tasks_of(service)
        .filter(|task| task.state == TaskState::Failed);
    let Some(last_try) = failed.filter_map(|task| task.created).max() else {
        return false;
    };

    let steady = peers(service, diagnosis, ctx)
        .into_iter()
        .filter(|peer| !is_crashing(peer, ctx));
    steady.flat_map(|peer| ctx.tasks_of(peer)).any(|task| {
        matches!(task.state, TaskState::Running | TaskState::Complete)
            && task.since > Some(last_try)
    })
}

/// The other services of its stack, and the servers that it names.
fn peers<'a>(service: &Service, diagnosis: &Diagnosis, ctx: &CheckContext<'a>) -> Vec<&'a Service> {
    let mut servers = Vec::new();
    for vital in diagnosis.vitals.iter() {
        if let Part::Dependency(dependency) = &vital.part
            && dependency.client == service.name
        {
            servers.push(&dependency.server);
        }
    }

    let is_peer = |other: &&Service| {
        let is_of_stack = other.stack().is_some() && other.stack() == service.stack();
        other.id != service.id && (is_of_stack || servers.contains(&&other.name))
    };
    ctx.known_services().iter().filter(is_peer).collect()
}

/// Whether the service is running a one-off task, which is how migrations are deployed.
fn is_migrating<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> bool {
    let runs_once = service.job || service.restart == RestartCondition::None;
    runs_once && !ctx.state_of(service).running.is_empty()
}

fn is_crashing<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> bool {
    matches!(
        ctx.state_of(service).phase,
        Phase::AfterCrash | Phase::Failed(Failure::Exiting(_))
    )
}

/// A connection between two nodes that do not reach each other fails, even before the client has tried it.
pub(super) fn find_cut_connection<'d>(
    connection: &Vital,
    diagnosis: &'d Diagnosis,
    ctx: &CheckContext<'_>,
) -> Option<ServiceStatus<'d>> {
    let error = error_on_link(connection, diagnosis, ctx)?;
    Some(failed_by(connection, error))
}

/// A client cannot rely on a server that has no task, or only tasks that crash. It fails if an error explains that, and
/// otherwise waits for the server.
pub(super) fn find_lost_server<'d>(
    connection: &Vital,
    client: &str,
    diagnosis: &'d Diagnosis,
    ctx: &CheckContext<'_>,
) -> Option<ServiceStatus<'d>> {
    let Part::Dependency(dependency) = &connection.part else {
        return None;
    };
    // The vitals of a service also include the connections to it. A connection without a sign of use needs no server.
    if dependency.client != client || connection.is_unused {
        return None;
    }
    let server = ctx
        .known_services()
        .iter()
        .find(|service| service.name == dependency.server)?;
    let vital = diagnosis.vitals.of_service(&server.name)?;
    let is_starting_or_broken = matches!(vital.health, Health::Starting | Health::Broken);
    if !is_starting_or_broken || !is_out_of_service(server, ctx) {
        return None;
    }

    let error = diagnosis
        .all_findings()
        .find(|finding| finding.severity == Severity::Error && vital.is_explained_by(finding));
    match error {
        Some(error) if !is_only_slow(server, ctx) => Some(ServiceStatus {
            is_final: !may_await_peers(server, diagnosis, ctx),
            ..failed_by(connection, error)
        }),
        // A broken server without an error means that the user ignores its finding.
        None if vital.health == Health::Broken => None,
        // The server is starting, or its error only says that it is slow to start.
        _ => {
            let reason = format!("its server {} is not up yet", server.name);
            Some(ServiceStatus::pending(unknown_condition(
                Condition::Progress,
                client,
                reason,
                ctx,
            )))
        }
    }
}

fn is_out_of_service<'a>(server: &'a Service, ctx: &CheckContext<'a>) -> bool {
    let state = ctx.state_of(server);
    // Jobs, and services that were stopped or have ended by themselves, are not expected to have a task.
    if server.job || matches!(state.phase, Phase::AtRest(_) | Phase::Ended) {
        return false;
    }

    let mut running = state.running.iter().filter_map(|id| ctx.task(id));
    let has_steady_task = running.any(|task| ctx.age_of(task.since) > STEADY_AGE);
    state.running.is_empty() || (is_crashing(server, ctx) && !has_steady_task)
}

fn failed_by<'d>(connection: &Vital, error: &'d Finding) -> ServiceStatus<'d> {
    let seen = Observation {
        state: State::Broken,
        evidence: connection.part.failure(),
        ..connection.observation()
    };
    ServiceStatus {
        seen,
        is_final: true,
        error: Some(error),
    }
}

/// Why a port or a connection may not work, if a probe on its way has failed and only another node can tell more.
pub(super) fn reason_for_doubt(
    vital: &Vital,
    diagnosis: &Diagnosis,
    ctx: &CheckContext<'_>,
) -> Option<String> {
    if vital.health == Health::NotTried && vital.fails_on_unexamined_node() {
        return Some(format!("{}; add --all-nodes", vital.evidence));
    }

    let links = diagnosis.vitals.links_under(vital, ctx);
    let broken = links.iter().find(|link| link.state() == State::Broken)?;
    Some(format!(
        "{}, and the connection from {} was not probed; add --all-nodes",
        broken.part.failure(),
        vital.part
    ))
}

/// A sentence for each setting that names a server which does not answer. The service may never use it.
pub(super) fn warn_of_failed_connections(
    statuses: &[(&Service, ServiceStatus<'_>)],
    diagnosis: &Diagnosis,
) -> Vec<String> {
    let mut sentences = Vec::new();
    for vital in diagnosis.vitals.iter() {
        let Part::Dependency(dependency) = &vital.part else {
            continue;
        };
        let is_deployed = statuses
            .iter()
            .any(|(service, _)| service.name == dependency.client);
        if is_deployed && !vital.is_unused && vital.failed_hops().next().is_some() {
            sentences.push(format!("Warning: {}.", vital.evidence));
        }
    }
    sentences
}
