//! Holds what a task writes after a release against what its service wrote before.

use super::directory::Directory;
use crate::{Session, join_all};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;
use swarm_facts::connection::{Client, Line, NewFailure};
use swarm_facts::service::{Service, Task};
use swarm_facts::versions::{is_retry, start_of_version};
use swarm_facts::{SignedDuration, TaskState, Timestamp, artifact};

const MAX_UPDATE_AGE: SignedDuration = SignedDuration::from_mins(15);
/// How long clients may go on failing after a broken version has ended.
const RECOVERY_TIME: SignedDuration = SignedDuration::from_secs(20);
/// More of the old output is read than of the new, so that a rare error does not look new.
const OLD_LINES: u32 = 2000;
const MAX_VERSIONS: usize = 3;
const MAX_FURTHER_REPLICAS: usize = 4;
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
    let tasks = session.fact::<artifact::Tasks>().await.items().iter();
    let tasks = tasks.filter(|task| task.container.is_some() && task.state != TaskState::Rejected);
    let mut by_service: BTreeMap<_, Vec<&Task>> = BTreeMap::new();
    for task in tasks.clone() {
        by_service.entry(&task.service).or_default().push(task);
    }
    let tasks_of = |service: &Service| by_service.get(&service.id).cloned().unwrap_or_default();
    let update_of = |service: &Service| {
        let began = match &service.update {
            Some(update) => update.started?,
            None => start_of_version(service.template, &tasks_of(service))?,
        };
        (session.taken.duration_since(began) <= MAX_UPDATE_AGE).then_some(began)
    };
    let of_stack = directory
        .services()
        .iter()
        .filter(|it| it.stack().is_some() && it.stack() == service.stack());
    let began = update_of(service).or_else(|| of_stack.clone().filter_map(update_of).min())?;

    let earlier_of = |service: &Service| {
        let own = tasks_of(service).into_iter();
        Vec::from_iter(own.filter(|task| task.created < Some(began)))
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
        return NewFailure::find(Some(&old.concat()), &new.concat()).filter(|_| !has_scrolled);
    }

    let earlier = Some(earlier_of(service)).filter(|tasks| !tasks.is_empty())?;
    let old = tasks_to_compare(present, &earlier).into_iter();
    let (old, new) = tokio::join!(
        join_all(old.map(|task| read(task, OLD_LINES))),
        read(present, NEW_LINES)
    );
    let old = old
        .into_iter()
        .flatten()
        .reduce(|all, log| all + "\n" + &log);
    NewFailure::find(old.as_deref(), &new?)
}

/// The replicas of the last version, and one task of each version before. A version that kept crashing never got as far as the usual errors.
fn tasks_to_compare<'a>(present: &Task, earlier: &[&'a Task]) -> Vec<&'a Task> {
    let has_crashed = |version| {
        let own = earlier.iter().filter(|task| task.template == version);
        own.filter(|task| task.state == TaskState::Failed).count() > 1
    };
    let is_retry = is_retry(present.template, earlier);
    let mut tasks = earlier.to_vec();
    tasks.sort_by_key(|task| Reverse((task.slot == present.slot, task.created)));
    tasks.retain(|task| {
        !(is_retry && task.template == present.template || has_crashed(task.template))
    });

    let mut seen = BTreeSet::new();
    let mut compared = tasks.clone();
    compared.retain(|task| seen.insert(task.template));
    compared.truncate(MAX_VERSIONS);

    // The clients that make mistakes may all have gone to one replica.
    let mut places = BTreeSet::from_iter(compared.first().map(|task| (task.slot, &task.node)));
    let last_version = compared.first().map(|task| task.template);
    tasks.retain(|task| {
        Some(task.template) == last_version && places.insert((task.slot, &task.node))
    });
    compared.extend(tasks.into_iter().take(MAX_FURTHER_REPLICAS));
    compared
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

    /// Each of these versions has run for a minute. Version 0 has crashed.
    fn history(versions: &[u64]) -> Vec<Task> {
        let minute = |number: i64| Timestamp::from_second(60 * number).ok();
        Vec::from_iter(versions.iter().zip(0..).map(|(version, start)| Task {
            template: Some(*version),
            state: if *version == 0 {
                TaskState::Failed
            } else {
                TaskState::Shutdown
            },
            created: minute(start),
            since: minute(start + 1),
            ..Task::default()
        }))
    }

    #[test]
    fn only_a_version_that_was_taken_back_has_earlier_tries() {
        let tries = |versions: &[u64], version| {
            let spans = earlier_tries(Some(version), &Vec::from_iter(&history(versions)));
            Vec::from_iter(
                spans
                    .iter()
                    .map(|it| (it.start.as_second(), it.end.as_second())),
            )
        };

        assert_eq!(tries(&[1, 2, 1], 2), [(60, 140)]);
        assert_eq!(tries(&[1], 2), [], "a new version");
        assert_eq!(tries(&[1, 2, 1, 2], 1), [], "a second rollback");
        assert_eq!(tries(&[1, 2, 2], 2), [], "a restart");
    }

    #[test]
    fn a_release_is_compared_with_the_versions_that_worked() {
        let compared = |versions: &[u64]| {
            let tasks = history(versions);
            let (present, earlier) = tasks.split_last().unwrap();
            let old = tasks_to_compare(present, &Vec::from_iter(earlier));
            Vec::from_iter(old.iter().filter_map(|task| task.template))
        };

        assert_eq!(compared(&[1, 2, 1]), [2, 1], "a rollback");
        assert_eq!(compared(&[1, 2, 1, 3, 2]), [3, 1], "a second try");
        assert_eq!(compared(&[1, 2, 3, 2]), [3, 1], "a try after a fix");
        let long_run = [&[1][..], &[2; 60], &[3, 2]].concat();
        assert_eq!(
            compared(&long_run),
            [3, 2, 1],
            "a return to an accepted version"
        );
        assert_eq!(compared(&[1, 0, 0, 2]), [1], "a fix after crashes");
    }

    #[test]
    fn a_version_starts_with_its_first_task_after_another() {
        let start = |versions: &[u64]| {
            start_of_version(Some(2), &Vec::from_iter(&history(versions))).map(Timestamp::as_second)
        };

        assert_eq!(start(&[2, 1, 2, 2]), Some(120));
        assert_eq!(start(&[2, 2]), None);
    }
}
