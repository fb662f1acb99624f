//! Whether the last update of a service is why its tasks fail.

use super::task_slots::seconds_since;
use crate::CheckContext;
use swarm_facts::UpdateState;
use swarm_facts::detail::File;
use swarm_facts::hidden::harmless_command;
use swarm_facts::parse::stack_key;
use swarm_facts::service::{Changed, Edit, Service, SpecPart, Task};
use swarm_facts::{SignedDuration, TaskState, Timestamp};

/// The longest part of a command that is quoted, in bytes.
const MAX_QUOTED: usize = 60;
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
        if service.changed.is_empty()
            && !service
                .edits
                .iter()
                .any(|edit| edit.name.starts_with("limits."))
        {
            return None;
        }
        let update = service.update.as_ref()?;
        let state = service.update_state();
        let is_paused = state == UpdateState::Paused;
        if !is_paused && !matches!(state, UpdateState::Updating | UpdateState::Completed) {
            return None;
        }
        let is_cause = by_tasks(service, ctx).or_else(|| by_log(service, update.started?, ctx));
        let is_recent = is_paused || ctx.age_of(update.started) < MAX_UPDATE_AGE;
        is_cause.unwrap_or(is_recent).then_some(Self {
            is_cause: is_cause.is_some(),
            is_paused,
        })
    }
}

/// The configs of a service whose lines its last update changed.
pub fn changed_files<'a>(
    service: &Service,
    ctx: &CheckContext<'a>,
) -> impl Iterator<Item = &'a File> {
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
    let mut edits = Vec::new();
    for file in changed_files(service, ctx) {
        let first_lines = |lines: &[String]| quoted(&lines[..lines.len().min(2)]);
        edits.push(format!(
            "{} in {}",
            in_words(first_lines(&file.removed), first_lines(&file.added)),
            file.path
        ));
    }
    for Edit { name, old, new } in &service.edits {
        // Each value stands beside its name, by which a withheld one is recognised.
        let entry = |value: &String| service.hidden.withheld.mask(&format!("{name}={value}"));
        edits.push(in_words(old.as_ref().map(entry), new.as_ref().map(entry)));
    }
    let has_values = |key: &str| service.edits.iter().any(|edit| edit.name.starts_with(key));
    for changed in &service.changed {
        match changed {
            Changed::Image if has_values("image") => {}
            Changed::User if has_values("user") => {}
            Changed::Variable(name) if has_values(name) => {}
            Changed::Setting(key) if stack_key(key).is_some_and(has_values) => {}
            Changed::File(path) if changed_files(service, ctx).any(|file| file.path == *path) => {}
            Changed::Command => edits.push(command_edit(service)),
            _ => edits.push(format!("changed {changed}")),
        }
    }
    if service.hidden.login_changed {
        edits.push(match &service.hidden.logins[..] {
            [(only, _)] => format!("changed the password in {only}"),
            _ => "changed a password".to_owned(),
        });
    }
    for part in &service.changed_parts {
        if service.edits.is_empty() || !matches!(part, SpecPart::Labels | SpecPart::Resources) {
            edits.push(format!("changed {part}"));
        }
    }
    edits
}

fn in_words(old: Option<String>, new: Option<String>) -> String {
    match (old, new) {
        (Some(old), Some(new)) if old == new => format!("changed {old}"),
        (Some(old), Some(new)) => format!("changed {old} to {new}"),
        (Some(old), None) => format!("removed {old}"),
        (None, new) => format!("added {}", new.unwrap_or_default()),
    }
}

fn quoted(words: &[String]) -> Option<String> {
    (!words.is_empty()).then(|| format!("`{}`", words.join(" ")))
}

/// Quotes the words that differ, unless they are a whole script.
fn command_edit(service: &Service) -> String {
    let before = harmless_command(&service.previous_command);
    let now = harmless_command(&[&service.command[..], &service.args].concat());
    let only_in = |one: &[String], other: &[String]| {
        quoted(&Vec::from_iter(
            one.iter().filter(|word| !other.contains(word)).cloned(),
        ))
    };
    let (old, new) = (only_in(&before, &now), only_in(&now, &before));
    match old.iter().chain(&new).map(String::len).max() {
        Some(..=MAX_QUOTED) => format!("{} in the command", in_words(old, new)),
        _ => "changed the command".to_owned(),
    }
}

/// Whether the failures began with the update, by the history of the tasks. A crash loop fills that within a minute.
fn by_tasks(service: &Service, ctx: &CheckContext<'_>) -> Option<bool> {
    let known = ctx.tasks_of(service).filter(|task| task.template.is_some());
    let (new, old): (Vec<&Task>, Vec<&Task>) =
        known.partition(|task| task.template == service.template);
    let last = old.iter().max_by_key(|task| task.created)?;
    let worked =
        matches!(last.state, TaskState::Running | TaskState::Shutdown) && last.exit_code.is_some();
    let life = |task: &&Task| seconds_since(task.created, ctx) - seconds_since(task.since, ctx);
    let failed_too = |task: &&Task| {
        task.state == TaskState::Failed
            && ctx.age_of(task.since) - ctx.age_of(last.since) <= MAX_FAILURE_DELAY
    };
    Some(
        worked
            && !old.iter().any(failed_too)
            && new
                .iter()
                .all(|task| life(task) <= MAX_FAILURE_DELAY.as_secs()),
    )
}

/// The same by the engines' logs, which have a line for each task that failed on their node.
fn by_log(service: &Service, started: Timestamp, ctx: &CheckContext<'_>) -> Option<bool> {
    let logs = ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| host.log.get().ok());
    let after = |at: Option<Timestamp>| Some(at?.duration_since(started).as_secs_f64());
    let covering = logs.filter(|log| {
        log.lines
            .iter()
            .find_map(|line| after(line.at))
            .is_some_and(|first| first < 0.0)
            && log.lost_since(Some(started)).is_none()
    });
    let failures = covering.flat_map(|log| &log.lines).filter(|line| {
        line.is_task_failure()
            && line
                .fields
                .get("service.id")
                .is_some_and(|id| id == service.id.as_str())
    });
    let near = MAX_FAILURE_DELAY.as_secs() as f64;
    let first = failures
        .filter_map(|line| after(line.at))
        .filter(|it| *it > -near)
        .min_by(f64::total_cmp)?;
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
