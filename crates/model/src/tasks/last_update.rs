//! Whether the last update of a service is why its tasks fail.

use super::task_slots::seconds_since;
use crate::CheckContext;
use crate::phrase::join_names;
use swarm_facts::UpdateState;
use swarm_facts::detail::File;
use swarm_facts::service::{Changed, Edit, Service, SpecPart, Task};
use swarm_facts::{SignedDuration, TaskState, Timestamp};

/// The most changes that are named.
const MAX_LISTED: usize = 4;
/// How soon after an update a failure belongs to it.
pub(crate) const MAX_FAILURE_DELAY: SignedDuration = SignedDuration::from_mins(10);
/// How long an update is suspected, where nothing shows the time before it.
const MAX_UPDATE_AGE: SignedDuration = SignedDuration::from_hours(1);

/// An update that changed the containers of a service, none of which is seen to have failed before it.
pub struct SuspectUpdate {
    /// Whether the service is seen to have worked until then.
    pub is_cause: bool,
    pub is_paused: bool,
}

impl SuspectUpdate {
    /// For a service whose tasks fail now.
    pub fn of(service: &Service, ctx: &CheckContext<'_>) -> Option<Self> {
        let update = service.update.as_ref().filter(|_| !service.changed.is_empty())?;
        let state = service.update_state();
        let is_paused = state == UpdateState::Paused;
        if !is_paused && !matches!(state, UpdateState::Updating | UpdateState::Completed) {
            return None;
        }
        let is_cause = by_tasks(service, ctx).or_else(|| by_log(service, update.started?, ctx));
        let is_recent = is_paused || ctx.age_of(update.started) < MAX_UPDATE_AGE;
        is_cause.unwrap_or(is_recent).then_some(Self { is_cause: is_cause.is_some(), is_paused })
    }
}

/// What the last update of a service changed, in words.
pub fn changes(service: &Service) -> String {
    let more = (service.changed.len() > MAX_LISTED).then(|| "more".to_owned());
    join_names(
        &service.changed.iter().take(MAX_LISTED).map(ToString::to_string).chain(more).collect::<Vec<_>>(),
    )
}

/// The configs of a service whose lines its last update changed.
pub fn changed_files<'a>(service: &Service, ctx: &CheckContext<'a>) -> impl Iterator<Item = &'a File> {
    let details = ctx
        .snapshot
        .hosts
        .iter()
        .flat_map(|host| host.details.items())
        .filter(|detail| detail.service == service.name);
    details
        .take(1)
        .flat_map(|detail| &detail.files)
        .filter(|file| !file.added.is_empty() || !file.removed.is_empty())
}

/// Each change with its values, as it follows "the update".
pub fn edits(service: &Service, ctx: &CheckContext<'_>) -> Vec<String> {
    let in_words = |old: Option<String>, new: Option<String>| match (old, new) {
        (Some(old), Some(new)) if old == new => format!("changed {old}"),
        (Some(old), Some(new)) => format!("changed {old} to {new}"),
        (Some(old), None) => format!("removed {old}"),
        (None, new) => format!("added {}", new.unwrap_or_default()),
    };
    let (mut edits, mut told) = (Vec::new(), Vec::new());
    for file in changed_files(service, ctx) {
        let lines = |lines: &[String]| {
            (!lines.is_empty()).then(|| format!("`{}`", lines[..lines.len().min(2)].join(" ")))
        };
        edits.push(format!("{} in {}", in_words(lines(&file.removed), lines(&file.added)), file.path));
        told.push(Changed::File(file.path.clone()));
    }
    for Edit { name, old, new } in &service.edits {
        // Each value stands beside its name, by which a withheld one is recognised.
        let entry = |value: &Option<String>| {
            value.as_ref().map(|value| service.hidden.withheld.mask(&format!("{name}={value}")))
        };
        edits.push(in_words(entry(old), entry(new)));
        told.push(if name == "image" { Changed::Image } else { Changed::Variable(name.clone()) });
    }
    let parts = service
        .changed_parts
        .iter()
        .filter(|part| service.edits.is_empty() || !matches!(part, SpecPart::Labels | SpecPart::Resources));
    edits.extend(
        service
            .changed
            .iter()
            .filter(|changed| !told.contains(changed))
            .map(|changed| format!("changed {changed}")),
    );
    edits.extend(service.hidden.login_changed.then(|| "changed a password".to_owned()));
    edits.extend(parts.map(|part| format!("changed {part}")));
    edits
}

/// Whether the failures began with the update, by the history of the tasks. A crash loop fills that within a minute.
fn by_tasks(service: &Service, ctx: &CheckContext<'_>) -> Option<bool> {
    let known = ctx.tasks_of(service).filter(|task| task.template.is_some());
    let (new, old): (Vec<&Task>, Vec<&Task>) = known.partition(|task| task.template == service.template);
    let last = old.iter().max_by_key(|task| task.created)?;
    let worked = matches!(last.state, TaskState::Running | TaskState::Shutdown) && last.exit_code.is_some();
    let life = |task: &&Task| seconds_since(task.created, ctx) - seconds_since(task.since, ctx);
    let failed_too = |task: &&Task| {
        task.state == TaskState::Failed
            && ctx.age_of(task.since) - ctx.age_of(last.since) <= MAX_FAILURE_DELAY
    };
    Some(
        worked
            && !old.iter().any(failed_too)
            && new.iter().all(|task| life(task) <= MAX_FAILURE_DELAY.as_secs()),
    )
}

/// The same by the engines' logs, which have a line for each task that failed on their node.
fn by_log(service: &Service, started: Timestamp, ctx: &CheckContext<'_>) -> Option<bool> {
    let logs = ctx.snapshot.hosts.iter().filter_map(|host| host.log.get().ok());
    let after = |at: Option<Timestamp>| Some(at?.duration_since(started).as_secs_f64());
    let covering = logs.filter(|log| {
        log.lines.iter().find_map(|line| after(line.at)).is_some_and(|first| first < 0.0)
            && log.lost_since(Some(started)).is_none()
    });
    let failures = covering.flat_map(|log| &log.lines).filter(|line| {
        line.is_task_failure() && line.fields.get("service.id").is_some_and(|id| id == service.id.as_str())
    });
    let near = MAX_FAILURE_DELAY.as_secs() as f64;
    let first = failures.filter_map(|line| after(line.at)).filter(|it| *it > -near).min_by(f64::total_cmp)?;
    Some((0.0..=near).contains(&first))
}

/// The first [`edits`], as one clause.
pub fn main_edits(service: &Service, ctx: &CheckContext<'_>) -> Option<String> {
    match edits(service, ctx).as_slice() {
        [] => None,
        [first, second, _, ..] => Some(format!("{first} and {second}, and more")),
        few => Some(few.join(" and ")),
    }
}
