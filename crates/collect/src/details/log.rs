//! The end of the log of a service.

use crate::Session;
use crate::engine_api::is_container_gone;
use crate::join_all;
use crate::log_driver::ensure_readable;
use std::time::Duration;
use swarm_facts::connection::Line;
use swarm_facts::container::Container;
use swarm_facts::detail::{Folded, folded};
use swarm_facts::service::{Service, Task};
use swarm_facts::{TaskState, artifact};

const LAST_LINES: u32 = 300;
const MAX_TASKS: usize = 3;
const LOG_TIMEOUT: Duration = Duration::from_millis(1500);

/// What its containers on this node wrote and, on a manager, its newest other tasks that run or have failed.
pub(super) async fn output(
    session: &Session,
    service: Option<&Service>,
    here: &[&Container],
) -> Option<Vec<Folded>> {
    service.map_or(Ok(()), ensure_readable).ok()?;
    let engine = session.engine().await.ok()?;
    let tasks = session.fact::<artifact::Tasks>().await;
    let mut others: Vec<&Task> = tasks
        .items()
        .iter()
        .filter(|task| service.is_some_and(|service| service.id == task.service))
        .collect();
    others.retain(|task| {
        matches!(
            task.state,
            TaskState::Running | TaskState::Failed | TaskState::Complete
        ) && task.container.is_some()
    });
    others.retain(|task| here.iter().all(|container| container.task != task.id));
    others.sort_by_key(|task| std::cmp::Reverse(task.since));
    let local = here.iter().take(MAX_TASKS).map(async |container| {
        engine
            .timed_log(container.id.as_str(), LAST_LINES, LOG_TIMEOUT)
            .await
            .ok()
    });
    let remote = others.into_iter().take(MAX_TASKS).map(async |task| {
        if is_container_gone(session, task).await {
            return None;
        }
        session
            .mask_output_of(
                task,
                &engine
                    .timed_task_log(task.id.as_str(), LAST_LINES, LOG_TIMEOUT)
                    .await
                    .ok()?,
            )
            .await
    });
    let (local, remote) = tokio::join!(join_all(local), join_all(remote));
    let mut text = local
        .into_iter()
        .chain(remote)
        .flatten()
        .reduce(|all, next| all + "\n" + &next)?;
    // All tasks have the secret files of those that run here.
    for container in here.iter().take(MAX_TASKS) {
        text = session.secrets.mask(container.id.as_str(), &text);
    }
    let mut lines: Vec<Line<'_>> = Line::all(&text).collect();
    lines.sort_by_key(|line| line.at);
    Some(folded(lines.into_iter()))
}

pub(super) async fn of_plain_container(session: &Session, id: &str) -> Option<Vec<Folded>> {
    // Inspecting it teaches the session its secrets.
    session.inspect_as::<serde::de::IgnoredAny>(id).await.ok()?;
    let text = session
        .engine()
        .await
        .ok()?
        .timed_log(id, LAST_LINES, LOG_TIMEOUT)
        .await
        .ok()?;
    Some(folded(Line::all(&session.secrets.mask(id, &text))))
}
