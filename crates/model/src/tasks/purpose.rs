//! What a service is meant to do. Only one that is meant to run is broken when it has no task.

use super::ending::{EndedBy, ended_by};
use super::task_slots::{Slot, task_lifetime, wanted_slots};
use crate::CheckContext;
use std::cmp::Reverse;
use swarm_facts::service::{RestartCondition, Service, Task};
use swarm_facts::{SignedDuration, TaskState};

/// After this much work a program is probably not meant to exit.
const MIN_SERVER_LIFETIME: SignedDuration = SignedDuration::from_mins(5);
/// Clean exits at least this far apart are taken for a schedule.
const MIN_PERIOD: SignedDuration = SignedDuration::from_secs(20);
const DEFAULT_RESTART_DELAY_SECS: u64 = 5;
/// A task that starts for longer is waiting for its health check.
const MAX_UNCHECKED_START: SignedDuration = SignedDuration::from_secs(5);

/// What a service is meant to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Its tasks keep running.
    Run,
    /// Its tasks do their work once, as a job or a migration does.
    Finish,
    /// Its tasks exit, and the restart policy or swarm-cronjob starts them again.
    Repeat,
    /// It is scaled to 0.
    StayStopped,
}

/// Infers the purpose from the specification, and from how the last tasks ended.
pub fn purpose(service: &Service, ctx: &CheckContext<'_>) -> Purpose {
    if service
        .labels
        .get("swarm.cronjob.enable")
        .is_some_and(|value| value == "true")
    {
        return Purpose::Repeat;
    }
    if service.replicas == Some(0) {
        return Purpose::StayStopped;
    }
    if service.job {
        return Purpose::Finish;
    }

    let exits = exited_tasks(service, ctx);
    let purpose_by_policy = match service.restart {
        RestartCondition::None => Purpose::Finish,
        RestartCondition::OnFailure
            if exits
                .first()
                .is_some_and(|last| !was_meant_to_go_on(service, last, ctx)) =>
        {
            Purpose::Finish
        }
        RestartCondition::Any if is_periodic(service, &exits, ctx) => Purpose::Repeat,
        _ => return Purpose::Run,
    };

    // A service that something connects to has to keep running, whatever its restart policy says.
    if has_clients(service, ctx) {
        Purpose::Run
    } else {
        purpose_by_policy
    }
}

/// Says why a service needs no task right now. `None` unless it has done its work, or waits for its next turn.
pub fn describe_rest(service: &Service, ctx: &CheckContext<'_>) -> Option<String> {
    let slots = wanted_slots(service, ctx);
    let last_exit = exited_tasks(service, ctx).first().copied();
    let last_run_failed = last_exit.is_some_and(|task| task.state != TaskState::Complete);

    match purpose(service, ctx) {
        _ if last_run_failed => None,
        Purpose::Finish if last_exit.is_some() && slots.is_empty() => Some("completed".to_owned()),
        Purpose::Repeat if slots.iter().all(is_on_schedule) => Some(describe_idle(service)),
        _ => None,
    }
}

fn is_on_schedule(slot: &Slot<'_>) -> bool {
    slot.current().is_some_and(|task| task.error.is_empty())
}

fn describe_idle(service: &Service) -> String {
    match service.restart_delay {
        Some(delay) if service.restart == RestartCondition::Any => {
            format!("idle; it runs again {delay} s after each exit")
        }
        _ => "idle until its next run".to_owned(),
    }
}

/// The tasks that ended without swarm stopping them, the newest first.
fn exited_tasks<'a>(service: &Service, ctx: &CheckContext<'a>) -> Vec<&'a Task> {
    use TaskState::{Complete, Failed, Rejected};

    let mut exits: Vec<&Task> = ctx
        .tasks_of(service)
        .filter(|task| task.job_iteration >= service.job_iteration)
        .filter(|task| matches!(task.state, Complete | Failed | Rejected))
        .collect();
    exits.sort_by_key(|task| Reverse(task.created));
    exits
}

fn is_periodic(service: &Service, exits: &[&Task], ctx: &CheckContext<'_>) -> bool {
    let has_finished = |task: &Task| {
        task.state == TaskState::Complete && ended_by(task, service, ctx) == EndedBy::Program
    };
    let has_schedule = match exits {
        // A restart delay that the user has lengthened is itself a schedule, so one clean exit is enough.
        [last, ..] if service.restart_delay > Some(DEFAULT_RESTART_DELAY_SECS) => {
            has_finished(last)
        }
        // Otherwise the program has to keep the period itself, for example by sleeping before it exits.
        [last, before, ..] => {
            has_finished(last) && has_finished(before) && task_lifetime(last, ctx) >= MIN_PERIOD
        }
        _ => false,
    };

    let has_unlimited_restarts = service.restart_attempts == 0;
    // A server that the engine stops for its health check also exits with 0 at regular intervals, and that is no schedule.
    has_schedule && has_unlimited_restarts && !has_health_check(service, ctx)
}

/// The first word of the test is only its kind, such as `CMD` or `NONE`, so a real check has more.
fn specifies_health_check(service: &Service) -> bool {
    service.health_test.len() > 1
}

/// Whether the service has a health check. One that comes from the image is not in the specification, so its effects count too.
fn has_health_check(service: &Service, ctx: &CheckContext<'_>) -> bool {
    let mut exited = ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| host.apps.peek())
        .flat_map(|apps| &apps.exited);
    specifies_health_check(service)
        || exited.any(|container| container.service == service.id && !container.health.is_empty())
        || ctx.tasks_of(service).any(|task| {
            task.state == TaskState::Starting && ctx.age_of(task.since) > MAX_UNCHECKED_START
        })
}

/// Whether the service publishes a port, has a route, or is named in the settings of another service.
pub fn has_clients(service: &Service, ctx: &CheckContext<'_>) -> bool {
    if !service.ports.is_empty() || service.traefik_port().is_some() {
        return true;
    }

    let examined = ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| host.clients.peek())
        .flatten();
    let probed = examined
        .filter(|client| client.service != service.name)
        .flat_map(|client| &client.dependencies);
    let named = ctx
        .named_servers()
        .filter(|(client, _)| client.id != service.id)
        .flat_map(|(_, servers)| servers);
    probed
        .chain(named)
        .any(|server| service.is_called(&server.host))
}

/// Whether a task that has ended was meant to keep running.
pub fn was_meant_to_go_on(service: &Service, task: &Task, ctx: &CheckContext<'_>) -> bool {
    let is_meant_by_policy = match service.restart {
        RestartCondition::None => false,
        // After a clean exit, a long life or a health check suggests a server. So does an exit at the shutdown of its host.
        RestartCondition::OnFailure => {
            task.state != TaskState::Complete
                || task_lifetime(task, ctx) >= MIN_SERVER_LIFETIME
                || specifies_health_check(service)
                || ended_by(task, service, ctx) == EndedBy::Shutdown
        }
        RestartCondition::Any => true,
    };
    let publishes_port = !service.ports.is_empty();
    is_meant_by_policy || publishes_port
}
