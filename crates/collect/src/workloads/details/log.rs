//! The end of the log of a service.

use crate::engine::api::is_container_gone;
use crate::engine::log_driver::ensure_readable;
use crate::{Engine, Session, join_all};
use std::time::Duration;
use swarm_facts::connection::Line;
use swarm_facts::container::Container;
use swarm_facts::detail::{Folded, fold_lines};
use swarm_facts::service::{Service, Task};
use swarm_facts::{TaskState, artifact};

const LAST_LINES: u32 = 300;
const MAX_TASKS: usize = 3;
const LOG_TIMEOUT: Duration = Duration::from_millis(1500);

/// Merges the logs of a service's local containers. A manager adds the logs of the service's newest other tasks.
pub(super) async fn read_service_log(
    session: &Session,
    service: Option<&Service>,
    local_containers: &[&Container],
) -> Option<Vec<Folded>> {
    // Some log drivers keep no log that the engine can read back.
    if let Some(service) = service {
        ensure_readable(service).ok()?;
    }
    let engine = session.engine().await.ok()?;
    let tasks = session.fact::<artifact::Tasks>().await;
    let others = match service {
        Some(service) => other_tasks(service, tasks.items(), local_containers),
        None => Vec::new(),
    };

    let local = local_containers
        .iter()
        .take(MAX_TASKS)
        .map(async |container| {
            engine
                .timed_log(container.id.as_str(), LAST_LINES, LOG_TIMEOUT)
                .await
                .ok()
        });
    let remote = others
        .into_iter()
        .take(MAX_TASKS)
        .map(|task| read_task_log(session, engine, task));
    let (local, remote) = tokio::join!(join_all(local), join_all(remote));
    let logs: Vec<String> = local.into_iter().chain(remote).flatten().collect();
    if logs.is_empty() {
        return None;
    }

    // All tasks have the same secret files, so the secrets of the local ones are masked in every log.
    let mut text = logs.join("\n");
    for container in local_containers.iter().take(MAX_TASKS) {
        text = session.secrets.mask(container.id.as_str(), &text);
    }

    let mut lines: Vec<Line<'_>> = Line::all(&text).collect();
    lines.sort_by_key(|line| line.at);
    Some(fold_lines(lines.into_iter()))
}

/// Lists the service's tasks that have a log and no running container on this node, newest first.
fn other_tasks<'a>(
    service: &Service,
    tasks: &'a [Task],
    local_containers: &[&Container],
) -> Vec<&'a Task> {
    let mut others: Vec<&Task> = tasks
        .iter()
        .filter(|task| task.service == service.id && task.container.is_some())
        .filter(|task| {
            matches!(
                task.state,
                TaskState::Running | TaskState::Failed | TaskState::Complete
            )
        })
        .filter(|task| {
            local_containers
                .iter()
                .all(|container| container.task != task.id)
        })
        .collect();
    others.sort_by_key(|task| std::cmp::Reverse(task.since));
    others
}

async fn read_task_log(session: &Session, engine: &Engine, task: &Task) -> Option<String> {
    // Asking for the log of a removed container would leave an error in the engine's log.
    if is_container_gone(session, task).await {
        return None;
    }
    let text = engine
        .timed_task_log(task.id.as_str(), LAST_LINES, LOG_TIMEOUT)
        .await
        .ok()?;
    session.mask_output_of(task, &text).await
}

pub(super) async fn read_container_log(session: &Session, id: &str) -> Option<Vec<Folded>> {
    // The session learns a container's secrets by inspecting it, and needs them to mask the log.
    session.inspect_as::<serde::de::IgnoredAny>(id).await.ok()?;
    let text = session
        .engine()
        .await
        .ok()?
        .timed_log(id, LAST_LINES, LOG_TIMEOUT)
        .await
        .ok()?;
    Some(fold_lines(Line::all(&session.secrets.mask(id, &text))))
}
