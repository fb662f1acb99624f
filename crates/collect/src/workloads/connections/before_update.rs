//! Holds what a task writes after a release against what its service wrote before.

use super::directory::Directory;
use crate::Session;
use std::time::Duration;
use swarm_facts::connection::{Client, Line, NewFailure};
use swarm_facts::service::{Service, Task};
use swarm_facts::{SignedDuration, TaskState, artifact};

const MAX_UPDATE_AGE: SignedDuration = SignedDuration::from_mins(15);
/// More of the old output is read than of the new, so that a rare error does not look new.
const OLD_LINES: u32 = 2000;
const NEW_LINES: u32 = 200;
const LOG_TIMEOUT: Duration = Duration::from_millis(1500);

/// Reads the logs only if the client has shown some failure, and its service or another of its stack was just updated.
pub(super) async fn find_new_failure(
    session: &Session,
    client: &Client,
    directory: &Directory,
) -> Option<NewFailure> {
    let has_failure = !client.repeated.is_empty()
        || !client.errors.is_empty()
        || client.requests.iter().any(|requests| requests.failed > 0)
        || client
            .dependencies
            .iter()
            .any(|server| server.failure.is_some());
    let service = directory.service(&client.service).filter(|_| has_failure)?;
    let update_of = |service: &Service| {
        let began = service.update.as_ref()?.started?;
        (session.taken.duration_since(began) <= MAX_UPDATE_AGE).then_some(began)
    };
    let of_stack = directory
        .services()
        .iter()
        .filter(|it| it.stack().is_some() && it.stack() == service.stack());
    let began = update_of(service).or_else(|| of_stack.filter_map(update_of).min())?;

    let tasks = session.fact::<artifact::Tasks>().await.items().iter();
    let own = tasks.filter(|task| task.service == service.id && task.container.is_some());
    let present = own
        .clone()
        .find(|task| task.container.as_ref() == Some(&client.container))?;
    let engine = session.engine().await.ok()?;
    let read = async |task: &Task, lines| {
        let limit = session.detail_timeout(LOG_TIMEOUT);
        let output = engine.timed_task_log(task.id.as_str(), lines, limit).await;
        session.mask_output_of(task, &output.ok()?).await
    };

    // A task that the release has left running has both parts in its own log, unless the first has scrolled away.
    if present.created < Some(began) {
        let output = read(present, OLD_LINES).await?;
        let is_new = |line: &&str| Line::all(line).any(|line| line.at >= Some(began));
        let (new, old): (Vec<&str>, Vec<&str>) = output.split_inclusive('\n').partition(is_new);
        let has_scrolled = old.is_empty() && new.len() >= OLD_LINES as usize;
        return NewFailure::find(&old.concat(), &new.concat()).filter(|_| !has_scrolled);
    }

    let old = own.filter(|task| task.created < Some(began) && task.state != TaskState::Rejected);
    let old = old.max_by_key(|task| (task.slot == present.slot, task.created))?;
    let (old_output, new_output) = tokio::join!(read(old, OLD_LINES), read(present, NEW_LINES));
    NewFailure::find(&old_output?, &new_output?)
}
