//! Who ended a task. Its exit code alone does not tell: most servers exit with 0 when their host shuts down.

use super::exit_output::unhealthy;
use crate::CheckContext;
use crate::engine_history::{Restarts, engine_starts};
use std::collections::HashMap;
use swarm_catalogue::{Kind, shows};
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
    /// The OOM killer, as far as the task tells: it has a memory limit, and was killed.
    MemoryLimit,
    /// An update, a drain or a scale-down.
    Swarm,
    /// Its engine or its host went down.
    Shutdown,
}

/// What ended this task of the service.
pub fn ended_by(task: &Task, service: &Service, ctx: &CheckContext<'_>) -> EndedBy {
    if unhealthy(task) {
        EndedBy::HealthCheck
    } else if ended_with_engine(task, service, ctx) {
        EndedBy::Shutdown
    } else if task.state == TaskState::Shutdown {
        EndedBy::Swarm
    } else if task.exit_code == Some(137) && service.limits.memory_bytes > 0 {
        EndedBy::MemoryLimit
    } else {
        EndedBy::Program
    }
}

fn ended_with_engine(task: &Task, service: &Service, ctx: &CheckContext<'_>) -> bool {
    let all = ctx.index.restarts.get_or_init(|| restarts(ctx));
    let of_node = task.node.as_ref().and_then(|node| all.get(node));
    let (Some(restarts), Some(created), Some(ended)) = (of_node, task.created, task.since) else {
        return false;
    };
    if let Some(starts) = &restarts.starts {
        return starts.iter().any(|start| {
            created < start.started && start.stopped.unwrap_or(start.started) <= ended
        });
    }
    // A program obeys SIGTERM with 0 or 143, or gets SIGKILL. After a power failure the engine records 255.
    let fits_shutdown = matches!(task.exit_code, Some(0 | 137 | 143 | 255))
        || shows(Kind::ContainerGone, &task.error);
    // Swarm replaces a task as soon as it learns of its end. A node that was away tells it only with its next session.
    let of_slot = ctx
        .tasks_of(service)
        .filter(|other| other.slot == task.slot && (task.slot != 0 || other.node == task.node));
    let replaced = of_slot
        .filter_map(|other| other.created)
        .filter(|at| *at > created)
        .min();
    let is_reported_on_return = |session| {
        let is_near = |at: Timestamp| at.duration_since(session).abs() <= REPORT_DELAY;
        is_near(ended) || replaced.is_some_and(is_near)
    };
    fits_shutdown
        && ended.duration_since(created) >= MIN_LIFE
        && restarts.last_session.is_some_and(is_reported_on_return)
}

fn restarts(ctx: &CheckContext<'_>) -> HashMap<NodeId, Restarts> {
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
