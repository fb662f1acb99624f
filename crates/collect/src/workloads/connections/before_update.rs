//! Holds the output of a new task against that of the task which it has replaced.

use crate::Session;
use std::time::Duration;
use swarm_facts::connection::{Client, NewFailure};
use swarm_facts::service::{Service, Task};
use swarm_facts::{SignedDuration, TaskState, artifact};

const MAX_UPDATE_AGE: SignedDuration = SignedDuration::from_mins(15);
/// More of the old output is read than of the new, so that a rare error does not look new.
const OLD_LINES: u32 = 2000;
const NEW_LINES: u32 = 200;
const LOG_TIMEOUT: Duration = Duration::from_millis(1500);

/// Reads both logs only if the client has shown some failure, and its service was just updated.
pub(super) async fn find_new_failure(
    session: &Session,
    client: &Client,
    service: &Service,
) -> Option<NewFailure> {
    let began = service.update.as_ref()?.started?;
    let has_failure = !client.repeated.is_empty()
        || !client.errors.is_empty()
        || client.requests.iter().any(|requests| requests.failed > 0)
        || client
            .dependencies
            .iter()
            .any(|server| server.failure.is_some());
    if !has_failure || session.taken.duration_since(began) > MAX_UPDATE_AGE {
        return None;
    }

    let tasks = session.fact::<artifact::Tasks>().await.items().iter();
    let own = tasks.filter(|task| task.service == service.id && task.container.is_some());
    let (new, old): (Vec<&Task>, Vec<&Task>) = own.partition(|task| task.created >= Some(began));
    let new = new
        .into_iter()
        .find(|task| task.container.as_ref() == Some(&client.container))?;
    let old = old
        .into_iter()
        .filter(|task| task.state != TaskState::Rejected);
    let old = old.max_by_key(|task| (task.slot == new.slot, task.created))?;

    let engine = session.engine().await.ok()?;
    let read = async |task: &Task, lines| {
        let limit = session.detail_timeout(LOG_TIMEOUT);
        let output = engine.timed_task_log(task.id.as_str(), lines, limit).await;
        session.mask_output_of(task, &output.ok()?).await
    };
    let (old_output, new_output) = tokio::join!(read(old, OLD_LINES), read(new, NEW_LINES));
    NewFailure::find(&old_output?, &new_output?)
}
