//! Works out what ended a task. Its exit code alone does not tell, because most servers exit with 0 when their host shuts down.

use super::exit_output::{SIGKILL_EXIT_CODE, failed_health_check};
use crate::CheckContext;
use crate::engine_history::{Restarts, engine_starts};
use std::collections::HashMap;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::service::{Service, Task};
use swarm_facts::{NodeId, SignedDuration, TaskState, Timestamp};

/// A node reports the tasks that it lost as soon as it has a new session.
const REPORT_DELAY: SignedDuration = SignedDuration::from_secs(5);
/// A task that ends sooner is more likely in a crash loop than caught by a reboot.
const MIN_LIFE: SignedDuration = SignedDuration::from_secs(15);

/// What ended a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndedBy {
    /// Its program exited, or someone killed it.
    Program,
    /// The engine killed it, because its health check failed.
    HealthCheck,
    /// Probably the OOM killer: the task has a memory limit, and was killed.
    MemoryLimit,
    /// An update, a drain or a scale-down.
    Swarm,
    /// Its engine or its host went down.
    Shutdown,
}

pub fn ended_by(task: &Task, service: &Service, ctx: &CheckContext<'_>) -> EndedBy {
    if failed_health_check(task) {
        EndedBy::HealthCheck
    } else if ended_with_engine(task, service, ctx) {
        EndedBy::Shutdown
    } else if task.state == TaskState::Shutdown {
        EndedBy::Swarm
    } else if task.exit_code == Some(SIGKILL_EXIT_CODE) && service.limits.memory_bytes > 0 {
        EndedBy::MemoryLimit
    } else {
        EndedBy::Program
    }
}

/// Whether a task ran for longer than a program that fails at its start, or than a quick job.
#[doc(hidden)]
pub fn has_outlived_start(task: &Task) -> bool {
    let life = task.created.zip(task.since);
    life.is_some_and(|(created, ended)| ended.duration_since(created) >= MIN_LIFE)
}

fn ended_with_engine(task: &Task, service: &Service, ctx: &CheckContext<'_>) -> bool {
    let by_node = ctx.index.restarts.get_or_init(|| restarts_by_node(ctx));
    let of_node = task.node.as_ref().and_then(|node| by_node.get(node));
    let (Some(restarts), Some(created), Some(ended)) = (of_node, task.created, task.since) else {
        return false;
    };

    // The log of an examined node shows exactly when its engine was down.
    if let Some(starts) = &restarts.starts {
        return starts.iter().any(|start| {
            // A crash or a power failure leaves no time of the stop, so the time of the next start is used.
            let engine_went_down = start.stopped.unwrap_or(start.started);
            created < start.started && engine_went_down <= ended
        });
    }

    // Without the node's log, the exit code has to be that of a shutdown, and the node has to have reported the task's end when it
    // began its new session.
    // A program obeys SIGTERM with 0 or 143, or gets SIGKILL. After a power failure the engine records 255.
    let fits_shutdown = matches!(task.exit_code, Some(0 | 137 | 143 | 255))
        || has_error(ErrorClass::ContainerGone, &task.error);
    fits_shutdown
        && has_outlived_start(task)
        && restarts
            .last_session
            .is_some_and(|session| was_reported_at(session, task, service, ctx))
}

/// Whether the managers learned of the task's end at about `time`. Swarm replaces a task as soon as it learns of its end, so the
/// creation of the next task also dates the report.
fn was_reported_at(
    time: Timestamp,
    task: &Task,
    service: &Service,
    ctx: &CheckContext<'_>,
) -> bool {
    let is_global = task.slot == 0;
    let replaced_at = ctx
        .tasks_of(service)
        .filter(|other| other.slot == task.slot && (!is_global || other.node == task.node))
        .filter(|other| other.created > task.created)
        .filter_map(|other| other.created)
        .min();

    let is_near = |event: Timestamp| event.duration_since(time).abs() <= REPORT_DELAY;
    task.since.is_some_and(is_near) || replaced_at.is_some_and(is_near)
}

fn restarts_by_node(ctx: &CheckContext<'_>) -> HashMap<NodeId, Restarts> {
    let mut restarts: HashMap<NodeId, Restarts> = HashMap::new();
    for node in ctx.snapshot.nodes.peek().into_iter().flatten() {
        restarts.entry(node.id.clone()).or_default().last_session = node.updated;
    }
    for host in &ctx.snapshot.hosts {
        if let (Some(id), Ok(log)) = (host.own_id(), host.log.get()) {
            restarts.entry(id).or_default().starts = Some(engine_starts(log));
        }
    }
    restarts
}
