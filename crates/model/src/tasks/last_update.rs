//! The version of a service before its last update: whether it worked, and how the present one differs.

use super::task_slots::task_lifetime;
use crate::CheckContext;
use swarm_facts::UpdateState;
use swarm_facts::detail::File;
use swarm_facts::hidden::harmless_command;
use swarm_facts::log::Log;
use swarm_facts::service::{Changed, Edit, Service, SpecPart, Task};
use swarm_facts::workload::{Difference, Part, stack_key};
use swarm_facts::{SignedDuration, TaskState, Timestamp};

/// The longest part of a command that is quoted, in bytes.
const MAX_QUOTED: usize = 60;
const MAX_QUOTED_LINES: usize = 2;
/// How soon after an update a failure belongs to it.
pub(crate) const MAX_FAILURE_DELAY: SignedDuration = SignedDuration::from_mins(10);
/// How long an update stays a lead if nothing is known about the time before it.
const MAX_UPDATE_AGE: SignedDuration = SignedDuration::from_hours(1);

/// The version before an update that changed the containers of a service. Nothing shows that it was failing already.
pub struct Predecessor {
    /// Whether it was seen to work up to the update. Otherwise the update is only a lead.
    pub has_worked: bool,
    pub is_paused: bool,
}

impl Predecessor {
    /// The predecessor of a version whose tasks fail now.
    pub fn of(service: &Service, ctx: &CheckContext<'_>) -> Option<Self> {
        let changes_limits = service
            .edits
            .iter()
            .any(|edit| edit.name.starts_with("limits."));
        let changes_containers = !service.changed.is_empty() || changes_limits;
        if !changes_containers {
            return None;
        }

        let update = service.update.as_ref()?;
        let state = service.update_state();
        let is_paused = state == UpdateState::Paused;
        let is_new_version_in_force =
            is_paused || matches!(state, UpdateState::Updating | UpdateState::Completed);
        if !is_new_version_in_force {
            return None;
        }

        let began_with_update = tasks_blame_update(service, ctx)
            .or_else(|| logs_blame_update(service, update.started?, ctx));
        // Swarm pauses an update because a new task has failed, so a paused one stays a lead at any age.
        let is_still_a_lead = is_paused || ctx.age_of(update.started) < MAX_UPDATE_AGE;
        let has_worked = match began_with_update {
            Some(true) => true,
            // Nothing shows when the failures began, so a recent update is only a lead.
            None if is_still_a_lead => false,
            Some(false) | None => return None,
        };
        Some(Self {
            has_worked,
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
    // Several examined nodes may have the details of the same service, and each file should be listed once.
    details
        .take(1)
        .flat_map(|detail| &detail.files)
        .filter(|file| !file.added.is_empty() || !file.removed.is_empty())
}

/// Describes each change, worded to follow "the update".
pub fn describe_edits(service: &Service, ctx: &CheckContext<'_>) -> Vec<String> {
    let mut edits = Vec::new();
    for file in changed_files(service, ctx) {
        let change = describe_change(
            quote_first_lines(&file.removed),
            quote_first_lines(&file.added),
        );
        edits.push(format!("{change} in {}", file.path));
    }
    for Edit { name, old, new } in &service.edits {
        // Mask each value together with its name, because that is how a withheld one is recognised.
        let entry = |value: &String| service.hidden.withheld.mask(&format!("{name}={value}"));
        edits.push(describe_change(
            old.as_ref().map(entry),
            new.as_ref().map(entry),
        ));
    }

    // Name the remaining changes, unless they were shown with their values above.
    let has_values = |key: &str| service.edits.iter().any(|edit| edit.name.starts_with(key));
    for changed in &service.changed {
        match changed {
            Changed::Image if has_values("image") => {}
            Changed::User if has_values("user") => {}
            Changed::Variable(name) if has_values(name) => {}
            Changed::Setting(key) if stack_key(key).is_some_and(has_values) => {}
            Changed::File(path) if changed_files(service, ctx).any(|file| file.path == *path) => {}
            Changed::Command => edits.push(describe_command_change(service)),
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
        // Edits of labels and resources are listed above with their values.
        if service.edits.is_empty() || !matches!(part, SpecPart::Labels | SpecPart::Resources) {
            edits.push(format!("changed {part}"));
        }
    }
    edits
}

fn describe_change(old: Option<String>, new: Option<String>) -> String {
    match (old, new) {
        (Some(old), Some(new)) if old == new => format!("changed {old}"),
        (Some(old), Some(new)) => format!("changed {old} to {new}"),
        (Some(old), None) => format!("removed {old}"),
        (None, new) => format!("added {}", new.unwrap_or_default()),
    }
}

fn quote_words(words: &[String]) -> Option<String> {
    (!words.is_empty()).then(|| format!("`{}`", words.join(" ")))
}

fn quote_first_lines(lines: &[String]) -> Option<String> {
    quote_words(&lines[..lines.len().min(MAX_QUOTED_LINES)])
}

fn quote_difference(words: &[String], without: &[String]) -> Option<String> {
    let difference: Vec<String> = words
        .iter()
        .filter(|word| !without.contains(word))
        .cloned()
        .collect();
    quote_words(&difference)
}

/// Quotes the words that differ, unless they are a whole script.
fn describe_command_change(service: &Service) -> String {
    // A secret is recognised by the word before it, which may be in the part that has not changed.
    let earlier = |key: &str, present: &[String]| {
        let changed = service
            .updated_in(Part::Command)
            .find(|it| it.name() == key);
        changed.map_or_else(|| present.to_vec(), Difference::old_words)
    };
    let before = harmless_command(
        &[
            earlier("entrypoint", &service.command),
            earlier("command", &service.args),
        ]
        .concat(),
    );
    let now = harmless_command(&[&service.command[..], &service.args].concat());
    let old = quote_difference(&before, &now);
    let new = quote_difference(&now, &before);

    match old.iter().chain(&new).map(String::len).max() {
        Some(..=MAX_QUOTED) => format!("{} in the command", describe_change(old, new)),
        _ => "changed the command".to_owned(),
    }
}

/// Whether the failures began with the update, according to the task history.
/// Returns `None` if the history has no task from before the update. A crash loop pushes those out within a minute.
fn tasks_blame_update(service: &Service, ctx: &CheckContext<'_>) -> Option<bool> {
    // `template` is a digest of the specification, so it tells the tasks of the present version from older ones.
    let known = ctx.tasks_of(service).filter(|task| task.template.is_some());
    let (new, old): (Vec<&Task>, Vec<&Task>) =
        known.partition(|task| task.template == service.template);
    let last_old = old.iter().max_by_key(|task| task.created)?;

    // Swarm keeps five tasks, so earlier crashes may be forgotten. One that was stopped before it could crash proves nothing.
    let crashed = new.iter().filter(|task| task.state == TaskState::Failed);
    let time_to_crash = crashed.map(|task| task_lifetime(task, ctx)).min();
    if old.len() == 1 && new.len() >= 4 && Some(task_lifetime(last_old, ctx)) < time_to_crash {
        return None;
    }

    let had_container = last_old.exit_code.is_some();
    let old_version_ran =
        matches!(last_old.state, TaskState::Running | TaskState::Shutdown) && had_container;
    // Only a failure shortly before the last old task changed its state counts. Earlier ones are unrelated.
    let old_version_failed = old.iter().any(|task| {
        task.state == TaskState::Failed
            && ctx.age_of(task.since) - ctx.age_of(last_old.since) <= MAX_FAILURE_DELAY
    });
    let new_tasks_end_soon = new
        .iter()
        .all(|task| task_lifetime(task, ctx) <= MAX_FAILURE_DELAY);
    Some(old_version_ran && !old_version_failed && new_tasks_end_soon)
}

/// Whether the failures began with the update, according to the engines' logs. These have a line for each task that failed.
fn logs_blame_update(
    service: &Service,
    started: Timestamp,
    ctx: &CheckContext<'_>,
) -> Option<bool> {
    let logs = ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| host.log.get().ok())
        .filter(|log| is_complete_since(log, started));
    let failures = logs.flat_map(|log| &log.lines).filter(|line| {
        line.is_task_failure()
            && line
                .fields
                .get("service.id")
                .is_some_and(|id| id == service.id.as_str())
    });

    // Failures from long before the update are unrelated.
    let first_delay = failures
        .filter_map(|line| line.at)
        .map(|failed| failed.duration_since(started))
        .filter(|delay| *delay > -MAX_FAILURE_DELAY)
        .min()?;
    Some((SignedDuration::ZERO..=MAX_FAILURE_DELAY).contains(&first_delay))
}

fn is_complete_since(log: &Log, time: Timestamp) -> bool {
    let first = log.lines.iter().find_map(|line| line.at);
    first.is_some_and(|first| first < time) && log.lost_since(Some(time)).is_none()
}

/// The first two changes, as one clause.
pub fn main_edits(service: &Service, ctx: &CheckContext<'_>) -> Option<String> {
    match describe_edits(service, ctx).as_slice() {
        [] => None,
        [first, second, _, ..] => Some(format!("{first} and {second}, and more")),
        few => Some(few.join(" and ")),
    }
}
