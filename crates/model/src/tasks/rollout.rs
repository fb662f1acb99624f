//! How far the deployment of one service has come.

use super::ending::{EndedBy, ended_by};
use super::probation::{MIN_STABLE_TIME, time_to_outlive};
use super::purpose::{Purpose, has_clients, purpose};
use crate::CheckContext;
use crate::placement::{has_to_run, satisfies};
use swarm_facts::TaskState::{Complete, Failed, Pending, Ready, Rejected, Running};
use swarm_facts::connection::sockets;
use swarm_facts::host::Protocol;
use swarm_facts::service::{RestartCondition, Service, Task};
use swarm_facts::{SignedDuration, Timestamp};

/// A program may exit once or twice until its database is up.
const EXITS: usize = 3;

/// How far one service is.
#[derive(Debug)]
pub enum Stage {
    /// It does what it is meant to do.
    Running(String),
    /// The outcome is open.
    Starting(String),
    /// Its tasks exit, possibly because another service is still starting.
    Exiting(String),
    /// Waiting will not help.
    Failed(String),
}

/// The stage of a service that was deployed at `began`.
pub fn stage<'a>(service: &'a Service, began: Option<Timestamp>, ctx: &CheckContext<'a>) -> Stage {
    let has_lasted = |since| ctx.age_of(since) >= MIN_STABLE_TIME;
    let failed = ctx.tasks_of(service).filter(|task| matches!(task.state, Failed | Rejected));
    let error =
        failed.max_by_key(|task| task.since).map(|task| format!(": {}", task.error)).unwrap_or_default();
    // Each deployment clears this status, so it is never that of an earlier one.
    let is_updating = match service.update.as_ref().map_or("", |update| update.state.as_str()) {
        "paused" => return Stage::Failed(format!("swarm paused the update{error}")),
        "rollback_paused" => return Stage::Failed(format!("swarm paused the rollback{error}")),
        // Swarm's own rollback drops the previous specification, and one by hand keeps it.
        "rollback_started" | "rollback_completed" if service.previous_image.is_none() => {
            return Stage::Failed(format!("swarm rolled back the update{error}"));
        }
        state => matches!(state, "updating" | "rollback_started"),
    };
    let (new, old): (Vec<&Task>, Vec<&Task>) =
        ctx.tasks_of(service).partition(|task| is_up_to_date(task, service, ctx));
    let current: Vec<&Task> = new.iter().copied().filter(|task| is_current(task)).collect();
    let is_stopping =
        ctx.tasks_of(service).any(|task| task.state == Running && task.desired != Running && !service.job);
    // A new task also waits while the old one still has its port or its place.
    if let Some(stuck) = current.iter().find(|task| {
        task.state == Pending && !task.error.is_empty() && has_lasted(task.since.max(began)) && !is_stopping
    }) {
        return Stage::Failed(format!("it cannot be scheduled: {}", stuck.error));
    }
    let may_end = purpose(service, ctx) != Purpose::Run
        || service.restart != RestartCondition::Any && !has_clients(service, ctx);
    let done = new
        .iter()
        .filter(|task| may_end && task.state == Complete && (!service.job || task.since >= began))
        .count();
    let running: Vec<&&Task> = current.iter().filter(|task| task.state == Running && !service.job).collect();
    let wanted = wanted_tasks(service, current.len(), ctx);
    let has_exited = |task: &&Task| {
        task.since >= began
            && (matches!(task.state, Failed | Rejected) || task.state == Complete && !may_end)
            && ended_by(task, service, ctx) != EndedBy::Shutdown
    };
    let exits: Vec<&Task> = new.iter().copied().filter(has_exited).collect();
    let probation = probation(&exits, began, ctx);
    let steady = running.iter().filter(|task| ctx.age_of(task.since) >= probation).count();
    let verb = if done > 0 { "have run" } else { "run" };
    let progress = match (service.replicas, wanted) {
        (None, 0) => "it has no task, because no node matches its constraints".to_owned(),
        _ => format!("{} of {wanted} tasks {verb} the new version", (running.len() + done).min(wanted)),
    };

    if steady + done < wanted {
        let of_slot = |task: &&Task| {
            exits
                .iter()
                .filter(|other| other.slot == task.slot && (task.slot > 0 || other.node == task.node))
                .count()
        };
        // A job may run its tasks one after the other.
        let lacks_tasks = if service.job { current.is_empty() } else { current.len() + done < wanted };
        let is_given_up =
            lacks_tasks && !is_updating && has_lasted(began) && new.iter().all(|task| has_lasted(task.since));
        return match exits.iter().map(of_slot).max() {
            Some(EXITS..) if running.len() < wanted => {
                Stage::Exiting(format!("its tasks keep failing{error}"))
            }
            _ if is_given_up => Stage::Failed(format!("{progress}, and swarm starts no other{error}")),
            _ => Stage::Starting(progress),
        };
    }
    let has_old_task = old.iter().any(|task| task.state == Running && task.desired == Running);
    if is_updating || !has_lasted(began) || has_old_task || service.job && !current.is_empty() {
        return Stage::Starting(progress);
    }
    let is_server = service.traefik_port().is_some()
        || service.ports.iter().any(|port| port.protocol == Some(Protocol::Tcp));
    let containers = ctx.snapshot.hosts.iter().flat_map(|host| host.containers.items());
    let own = containers.filter(|container| running.iter().any(|task| task.id == container.task));
    let mut examined = own.filter_map(|container| container.netns.get().ok());
    if is_server && examined.any(|netns| sockets(&netns.listeners).next().is_none()) {
        return Stage::Starting("it runs, and does not listen yet".to_owned());
    }
    Stage::Running(progress)
}

/// Whether an update leaves the task alone, as `IsTaskDirty` of swarmkit decides it.
fn is_up_to_date(task: &Task, service: &Service, ctx: &CheckContext<'_>) -> bool {
    if task.template == service.template {
        return true;
    }
    let node = task.node.as_ref().and_then(|id| ctx.node(id).ok()?);
    task.unplaced_template == service.unplaced_template
        && node.is_some_and(|node| satisfies(&service.placement.constraints, node))
}

fn is_current(task: &Task) -> bool {
    matches!(task.desired, Ready | Running)
        || task.desired == Complete && !matches!(task.state, Complete | Failed | Rejected)
}

fn wanted_tasks(service: &Service, current: usize, ctx: &CheckContext<'_>) -> usize {
    if let Some(replicas) = service.replicas {
        return usize::try_from(replicas).unwrap_or(usize::MAX);
    }
    let nodes = ctx.snapshot.nodes.items();
    // A global service may be meant for a kind of node that this swarm does not have.
    if !nodes.is_empty() && !nodes.iter().any(|node| satisfies(&service.placement.constraints, node)) {
        return 0;
    }
    nodes.iter().filter(|node| has_to_run(service, node)).count().max(current).max(1)
}

/// How long a task has to run: it has to outlive those of this deployment that crashed before it.
fn probation(exits: &[&Task], began: Option<Timestamp>, ctx: &CheckContext<'_>) -> SignedDuration {
    let of_deployment =
        exits.iter().filter(|task| ctx.age_of(task.created) <= ctx.age_of(began) + MIN_STABLE_TIME);
    time_to_outlive(of_deployment.copied(), ctx)
}
