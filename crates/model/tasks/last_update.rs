//! Whether the last update of a service is why its tasks fail.

use super::task_slots::{listed, seconds_since};
use crate::View;
use facts::service::{Service, Task};
use facts::{TaskState, Timestamp};

/// The most changes that are named.
const NAMED: usize = 4;
/// Within how many seconds of an update a failure belongs to it.
pub(crate) const NEAR: i64 = 600;
/// For how many seconds an update is suspected, where nothing shows the time before it.
const RECENT: i64 = 3600;

/// An update that changed the containers of a service, none of which is seen to have failed before it.
pub struct SuspectUpdate {
    /// Whether the service is seen to have worked until then.
    pub is_cause: bool,
    pub is_paused: bool,
}

impl SuspectUpdate {
    /// For a service whose tasks run and answer wrongly. Nothing shows how they answered before, so only the time speaks for it.
    pub fn is_recent(service: &Service, view: &View<'_>) -> bool {
        let update = service
            .update
            .as_ref()
            .filter(|update| matches!(update.state.as_str(), "updating" | "completed" | "paused"));
        !service.changed.is_empty()
            && update.is_some_and(|update| seconds_since(update.started, view) < RECENT)
    }

    /// For a service whose tasks fail now.
    pub fn of(service: &Service, view: &View<'_>) -> Option<Self> {
        let update = service.update.as_ref().filter(|_| !service.changed.is_empty())?;
        let is_paused = update.state == "paused";
        if !is_paused && !matches!(update.state.as_str(), "updating" | "completed") {
            return None;
        }
        let is_cause = by_tasks(service, view).or_else(|| by_log(service, update.started?, view));
        let is_recent = is_paused || seconds_since(update.started, view) < RECENT;
        is_cause.unwrap_or(is_recent).then_some(Self { is_cause: is_cause.is_some(), is_paused })
    }
}

/// What the last update of a service changed, in words.
pub fn changes(service: &Service) -> String {
    let more = (service.changed.len() > NAMED).then(|| "more".to_owned());
    listed(&service.changed.iter().take(NAMED).map(ToString::to_string).chain(more).collect::<Vec<_>>())
}

/// Whether the failures began with the update, by the history of the tasks. A crash loop fills that within a minute.
fn by_tasks(service: &Service, view: &View<'_>) -> Option<bool> {
    let known = view.tasks_of(service).filter(|task| task.template.is_some());
    let (new, old): (Vec<&Task>, Vec<&Task>) = known.partition(|task| task.template == service.template);
    let last = old.iter().max_by_key(|task| task.created)?;
    let worked = matches!(last.state, TaskState::Running | TaskState::Shutdown) && last.exit_code.is_some();
    let life = |task: &&Task| seconds_since(task.created, view) - seconds_since(task.since, view);
    let failed_too = |task: &&Task| {
        task.state == TaskState::Failed
            && seconds_since(task.since, view) - seconds_since(last.since, view) <= NEAR
    };
    Some(worked && !old.iter().any(failed_too) && new.iter().all(|task| life(task) <= NEAR))
}

/// The same by the engines' logs, which have a line for each task that failed on their node.
fn by_log(service: &Service, started: Timestamp, view: &View<'_>) -> Option<bool> {
    let logs = view.snapshot.hosts.iter().filter_map(|host| host.log.get().ok());
    let after = |at: Option<Timestamp>| Some(at?.duration_since(started).as_secs_f64());
    let covering = logs.filter(|log| {
        log.lines.iter().find_map(|line| after(line.at)).is_some_and(|first| first < 0.0)
            && log.lost_since(Some(started)).is_none()
    });
    let failures = covering.flat_map(|log| &log.lines).filter(|line| {
        line.is_task_failure() && line.fields.get("service.id").is_some_and(|id| id == service.id.as_str())
    });
    let near = NEAR as f64;
    let first = failures.filter_map(|line| after(line.at)).filter(|it| *it > -near).min_by(f64::total_cmp)?;
    Some((0.0..=near).contains(&first))
}
