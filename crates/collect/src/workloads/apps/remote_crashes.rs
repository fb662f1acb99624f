//! Tasks that crashed on other nodes. A manager gets their output from there through the swarm.

use super::log;
use crate::engine::api::is_container_gone;
use crate::{Engine, Session, join_all};
use std::collections::BTreeMap;
use std::time::Duration;
use swarm_facts::app::Exited;
use swarm_facts::artifact;
use swarm_facts::service::Task;
use swarm_facts::{SignedDuration, TaskState};

/// The most tasks whose output is read.
const MAX_TASKS: usize = 4;
/// How often a service has to crash before the output of a task is read.
const MIN_CRASHES: usize = 2;
/// Older crashes are ignored.
const MAX_CRASH_AGE: SignedDuration = SignedDuration::from_mins(15);
/// A task is left out if its node does not answer in this time.
const LOG_TIMEOUT: Duration = Duration::from_millis(1500);

/// Reads the last crash of each service that keeps crashing on other nodes. A worker cannot list tasks, so it finds none.
pub(super) async fn read_remote_crashes(session: &Session, local_exits: &[Exited]) -> Vec<Exited> {
    let tasks = session.fact::<artifact::Tasks>().await;
    let (Ok(tasks), Ok(engine)) = (tasks.get(), session.engine().await) else {
        return Vec::new();
    };

    let now = swarm_facts::Timestamp::now().as_second();
    let mut crashes_by_service: BTreeMap<_, Vec<&Task>> = BTreeMap::new();
    for task in tasks.iter().filter(|task| crashed_recently(task, now)) {
        // If the service has exited on this node too, its output has been read already.
        let also_exited_here = local_exits
            .iter()
            .any(|exited| exited.service == task.service);
        if !also_exited_here {
            crashes_by_service
                .entry(&task.service)
                .or_default()
                .push(task);
        }
    }

    let reads = crashes_by_service
        .into_values()
        .filter(|crashes| crashes.len() >= MIN_CRASHES)
        .filter_map(|crashes| crashes.into_iter().max_by_key(|task| task.since))
        .take(MAX_TASKS)
        .map(|task| read_crash(session, engine, task));
    join_all(reads).await.into_iter().flatten().collect()
}

fn crashed_recently(task: &Task, now_seconds: i64) -> bool {
    // A task that failed before it had a container has no output.
    task.state == TaskState::Failed
        && task.container.is_some()
        && task
            .since
            .is_some_and(|since| now_seconds - since.as_second() < MAX_CRASH_AGE.as_secs())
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
