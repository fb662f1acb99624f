//! Tasks that ended on other nodes. A manager gets their output from there through the swarm.

use super::log;
use crate::engine::api::is_container_gone;
use crate::{Engine, Session, join_all};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;
use swarm_facts::app::Exited;
use swarm_facts::artifact;
use swarm_facts::service::Task;
use swarm_facts::swarm::NodeState;
use swarm_facts::{SignedDuration, TaskState, Timestamp};

/// The most tasks whose output is read.
const MAX_TASKS: usize = 4;
/// An older exit is ignored, unless it was a failure and no task of the service has run since.
const MAX_EXIT_AGE: SignedDuration = SignedDuration::from_mins(15);
/// A task is left out if its node does not answer in this time.
const LOG_TIMEOUT: Duration = Duration::from_millis(1500);

/// Reads the last exit of each service, failures first. A worker cannot list tasks, so it finds none.
pub(super) async fn read_remote_crashes(session: &Session, local_exits: &[Exited]) -> Vec<Exited> {
    let (tasks, nodes) = tokio::join!(
        session.fact::<artifact::Tasks>(),
        session.fact::<artifact::Nodes>()
    );
    let Ok(engine) = session.engine().await else {
        return Vec::new();
    };
    let ready = nodes
        .items()
        .iter()
        .filter(|node| node.state == NodeState::Ready);
    let ready = BTreeSet::from_iter(ready.map(|node| &node.id));

    let reads = last_exits(tasks.items(), session.taken)
        .into_iter()
        .filter(|task| task.node.as_ref().is_some_and(|node| ready.contains(node)))
        .filter(|task| local_exits.iter().all(|exited| exited.task != task.id))
        .take(MAX_TASKS)
        .map(|task| read_crash(session, engine, task));
    join_all(reads).await.into_iter().flatten().collect()
}

/// The last task of each service that has ended by itself. Failures come first, and then the newest.
fn last_exits(tasks: &[Task], now: Timestamp) -> Vec<&Task> {
    let running = tasks.iter().filter(|task| task.state == TaskState::Running);
    let running = BTreeSet::from_iter(running.map(|task| &task.service));
    let is_recent = |task: &Task| {
        task.since
            .is_some_and(|since| now.duration_since(since) < MAX_EXIT_AGE)
    };

    // A task that failed before it had a container has no output.
    let mut exits = Vec::from_iter(tasks.iter().filter(|task| {
        task.container.is_some() && matches!(task.state, TaskState::Failed | TaskState::Complete)
    }));
    exits.sort_by_key(|task| (&task.service, Reverse(task.since)));
    exits.dedup_by_key(|task| &task.service);
    exits.retain(|task| {
        is_recent(task) || (task.state == TaskState::Failed && !running.contains(&task.service))
    });
    exits.sort_by_key(|task| (task.state != TaskState::Failed, Reverse(task.since)));
    exits
}

async fn read_crash(session: &Session, engine: &Engine, task: &Task) -> Option<Exited> {
    if is_container_gone(session, task).await {
        return None;
    }

    let text = engine
        .task_log(task.id.as_str(), Some(log::EXITED_TAIL), LOG_TIMEOUT)
        .await
        .ok()?;
    let text = session.mask_output_of(task, &text).await?;
    Some(Exited {
        name: format!("task {}", task.id),
        task: task.id.clone(),
        service: task.service.clone(),
        exit_code: task.exit_code.unwrap_or_default(),
        lines: log::last_lines(&text),
        ..Exited::default()
    })
}
