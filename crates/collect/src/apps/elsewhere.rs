//! Tasks that crashed on other nodes. A manager gets their output from there through the swarm.

use super::log;
use crate::Session;
use crate::engine_api::is_container_gone;
use crate::join_all;
use std::collections::BTreeMap;
use std::time::Duration;
use swarm_facts::app::Exited;
use swarm_facts::artifact;
use swarm_facts::service::Task;
use swarm_facts::{SignedDuration, TaskState};

/// The most tasks whose output is read.
const MAX_TASKS: usize = 4;
/// How often a service has to crash before the output of a task is read.
const TIMES: usize = 2;
/// The age of a crash up to which it counts.
const MAX_CRASH_AGE: SignedDuration = SignedDuration::from_mins(15);
/// A node that does not answer leaves the lines out.
const LOG_TIMEOUT: Duration = Duration::from_millis(1500);

/// The newest crashed task of each service that crashes again and again on other nodes; none on a worker.
pub(super) async fn exited(session: &Session, here: &[Exited]) -> Vec<Exited> {
    let tasks = session.fact::<artifact::Tasks>().await;
    let (Ok(tasks), Ok(engine)) = (tasks.get(), session.engine().await) else {
        return Vec::new();
    };
    let now = swarm_facts::Timestamp::now().as_second();
    let is_recent = |task: &&Task| {
        task.since
            .is_some_and(|since| now - since.as_second() < MAX_CRASH_AGE.as_secs())
    };
    let mut crashed: BTreeMap<_, Vec<&Task>> = BTreeMap::new();
    for task in tasks
        .iter()
        .filter(|task| task.state == TaskState::Failed && task.container.is_some())
        .filter(is_recent)
    {
        if here.iter().all(|exited| exited.service != task.service) {
            crashed.entry(&task.service).or_default().push(task);
        }
    }
    let often = crashed.into_values().filter(|tasks| tasks.len() >= TIMES);
    let newest = often.filter_map(|tasks| tasks.into_iter().max_by_key(|task| task.since));
    let read = newest.take(MAX_TASKS).map(|task| async move {
        if is_container_gone(session, task).await {
            return None;
        }
        let text = engine
            .task_log(task.id.as_str(), Some(log::LAST_READ), LOG_TIMEOUT)
            .await
            .ok()?;
        let text = session.mask_output_of(task, &text).await?;
        Some(Exited {
            name: format!("task {}", task.id),
            task: task.id.clone(),
            service: task.service.clone(),
            exit_code: task.exit_code.unwrap_or_default(),
            lines: log::last_of(&text),
            ..Exited::default()
        })
    });
    join_all(read).await.into_iter().flatten().collect()
}
