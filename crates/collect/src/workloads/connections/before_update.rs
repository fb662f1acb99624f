//! Holds what a task writes after a release against what its service wrote before.

use super::directory::Directory;
use crate::Session;
use std::ops::Range;
use std::time::Duration;
use swarm_facts::connection::{Client, Line, NewFailure};
use swarm_facts::service::{Service, Task};
use swarm_facts::{SignedDuration, TaskState, Timestamp, artifact};

const MAX_UPDATE_AGE: SignedDuration = SignedDuration::from_mins(15);
/// How long clients may go on failing after a broken version has ended.
const RECOVERY_TIME: SignedDuration = SignedDuration::from_secs(20);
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
    let began = update_of(service).or_else(|| of_stack.clone().filter_map(update_of).min())?;

    let tasks = session.fact::<artifact::Tasks>().await.items().iter();
    let tasks = tasks.filter(|task| task.container.is_some());
    let earlier_of = |service: &Service| {
        let own = tasks.clone().filter(|task| task.service == service.id);
        Vec::from_iter(
            own.filter(|task| task.created < Some(began) && task.state != TaskState::Rejected),
        )
    };
    let present = tasks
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
        let updated = of_stack.filter(|it| update_of(it).is_some());
        let tries =
            Vec::from_iter(updated.flat_map(|it| earlier_tries(it.template, &earlier_of(it))));
        let output = read(present, OLD_LINES).await?;
        let time_of = |line: &str| Line::all(line).find_map(|line| line.at);
        let lines = output.split_inclusive('\n');
        let (new, mut old): (Vec<&str>, Vec<&str>) =
            lines.clone().partition(|line| time_of(line) >= Some(began));
        old.retain(|line| {
            time_of(line).is_none_or(|at| !tries.iter().any(|span| span.contains(&at)))
        });
        let has_scrolled = old.is_empty() && lines.count() >= OLD_LINES as usize;
        return NewFailure::find(&old.concat(), &new.concat()).filter(|_| !has_scrolled);
    }

    // A return is held against its own version, because the broken one may not have got as far as the usual errors.
    let earlier = earlier_of(service);
    let is_retry = is_retry(present.template, &earlier);
    let old = earlier.into_iter().max_by_key(|task| {
        let is_same = task.template == present.template;
        (is_same != is_retry, task.slot == present.slot, task.created)
    })?;
    let (old_output, new_output) = tokio::join!(read(old, OLD_LINES), read(present, NEW_LINES));
    NewFailure::find(&old_output?, &new_output?)
}

/// Whether this version was tried and taken back. The one that it replaces has then run both before and after it.
fn is_retry(version: Option<u64>, earlier: &[&Task]) -> bool {
    let first_run = |version| {
        let tasks = earlier.iter().filter(|task| task.template == version);
        tasks.filter_map(|task| task.created).min()
    };
    let last = earlier.iter().max_by_key(|task| task.created);
    last.is_some_and(|last| first_run(last.template) < first_run(version))
}

/// When this version was tried. What its clients logged then is no excuse now.
fn earlier_tries(version: Option<u64>, earlier: &[&Task]) -> Vec<Range<Timestamp>> {
    if !is_retry(version, earlier) {
        return Vec::new();
    }
    let tries = earlier.iter().filter(|task| task.template == version);
    let span = |task: &&Task| Some(task.created?..task.since?.checked_add(RECOVERY_TIME).ok()?);
    tries.filter_map(span).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_version_that_was_taken_back_has_earlier_tries() {
        let minute = |number: i64| Timestamp::from_second(60 * number).ok();
        // Each of these versions has run for a minute.
        let tries = |history: &[u64], version| {
            let tasks = Vec::from_iter(history.iter().zip(0..).map(|(version, start)| Task {
                template: Some(*version),
                created: minute(start),
                since: minute(start + 1),
                ..Task::default()
            }));
            let spans = earlier_tries(Some(version), &Vec::from_iter(&tasks));
            Vec::from_iter(
                spans
                    .iter()
                    .map(|it| (it.start.as_second(), it.end.as_second())),
            )
        };

        assert_eq!(tries(&[1, 2, 1], 2), [(60, 140)]);
        assert_eq!(tries(&[1], 2), [], "a new version");
        assert_eq!(tries(&[1, 2], 1), [], "a rollback");
        assert_eq!(tries(&[1, 2, 1, 2], 1), [], "a second rollback");
        assert_eq!(tries(&[1, 2, 2], 2), [], "a restart");
    }
}
