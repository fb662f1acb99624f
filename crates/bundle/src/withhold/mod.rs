//! Removes possible secrets before a bundle is written. Variables, labels, arguments and options keep only their harmless parts.

mod lines;
mod output;
mod results;
mod shown;
mod values;

pub(super) use lines::drop_unused_lines;
pub use output::{common_words_of_route, names_of_swarm};
pub(super) use output::{keep_matched_words, public_names};
pub use results::leave_unknown;
pub(super) use results::note_changes;

use crate::json_list;
use std::collections::BTreeSet;
use swarm_facts::app::PROGRAMS;
use swarm_facts::artifact::{self, Artifact as _};
use swarm_facts::bundle::Bundle;
use swarm_facts::json_strings::edit_json;
use swarm_facts::redact::{edit_text, is_stack_file};
use swarm_facts::stack::{Compose, MOUNTED_FILES};
use swarm_facts::{FactGroup, Snapshot};
use swarm_redaction::{Harmless, Withheld};
use values::Values;

/// What stays of the output of applications.
#[derive(PartialEq)]
enum Output {
    MatchedWords,
    UsableLines,
}

/// The bundle as it is written: without the values that may be secrets, with only the matched words of the output of
/// applications, and with a note on each result that depends on what is gone.
pub fn withheld(bundle: &Bundle) -> Bundle {
    withhold(bundle, &Output::MatchedWords)
}

/// Like [`withheld`], but lines of output stay whole. This suits a service log, whose readers can read those lines anyway.
#[doc(hidden)]
pub fn without_secrets(bundle: &Bundle) -> Bundle {
    withhold(bundle, &Output::UsableLines)
}

fn withhold(bundle: &Bundle, output: &Output) -> Bundle {
    let before = Snapshot::from_bundle(bundle);
    let mut stored = bundle.clone();

    let Values {
        harmless, shown, ..
    } = withhold_values(&mut stored, &before);
    let mut public = output::words_in(shown.strings());
    let words = shown.remaining(harmless.withheld().clone());
    // If there is any word to mask, every artifact with messages is edited, whatever its text is.
    let needs_masking = |_artifact_text: &str| !words.is_empty();
    swarm_facts::messages::edit_all(&mut stored, &needs_masking, &|text| words.mask(text));
    drop_unused_lines(&mut stored);
    if *output == Output::MatchedWords {
        public.extend(names_of_swarm(&before));
        keep_matched_words(&mut stored, &public);
    }

    let keep_name = str::to_owned;
    note_changes(
        &before,
        &changed_groups(bundle, &stored),
        &mut stored,
        &keep_name,
    );
    stored
}

/// The groups with an artifact that differs.
pub(super) fn changed_groups(old: &Bundle, new: &Bundle) -> BTreeSet<FactGroup> {
    let mut changed = BTreeSet::new();
    for entry in &old.manifest.entries {
        if old.artifacts.get(&entry.artifact) != new.artifacts.get(&entry.artifact) {
            changed.insert(entry.need);
        }
    }
    changed
}

/// Returns the words that [`withheld`] would remove from this bundle and its messages.
pub fn withheld_words(mut bundle: Bundle, snapshot: &Snapshot) -> Withheld {
    // The tasks add only the values of older versions, which nothing but the error of a task on a node can quote.
    let mut tasks = snapshot.tasks.items().iter();
    if tasks.all(|task| task.error.is_empty() || task.node.is_none()) {
        bundle.artifacts.remove(artifact::Tasks::PATH);
    }
    keep_one_task_per_version(&mut bundle, snapshot);
    let Values {
        harmless, shown, ..
    } = withhold_values(&mut bundle, snapshot);
    shown.remaining(harmless.withheld().clone())
}

/// The task list is by far the largest artifact, and the tasks of one version have the same values.
fn keep_one_task_per_version(bundle: &mut Bundle, snapshot: &Snapshot) {
    #[derive(serde::Deserialize)]
    struct Listed<'a> {
        #[serde(rename = "ID")]
        id: &'a str,
    }

    let mut versions = BTreeSet::new();
    let tasks = snapshot.tasks.items().iter();
    let first = tasks.filter(|task| versions.insert((&task.service, &task.template)));
    let ids = BTreeSet::from_iter(first.map(|task| task.id.as_str()));
    if let Some(list) = bundle.artifacts.get_mut(artifact::Tasks::PATH)
        && snapshot.tasks.peek().is_some()
        && let Some(tasks) = json_list::items::<Listed<'_>>(list)
    {
        let kept = tasks.into_iter().filter(|(task, _)| ids.contains(task.id));
        *list = json_list::joined(kept.map(|(_, text)| text));
    }
}

/// Creates the filter that a bundle of this swarm applies to values.
pub fn harmless(snapshot: &Snapshot) -> Harmless {
    Harmless::new(known_names(snapshot), is_setting)
}

/// The names of hosts that stay in the values of a bundle.
pub(super) fn hosts_in_values(bundle: &Bundle, snapshot: &Snapshot) -> Vec<String> {
    let mut bundle = bundle.clone();
    keep_one_task_per_version(&mut bundle, snapshot);
    withhold_values(&mut bundle, snapshot)
        .harmless
        .hosts()
        .map(str::to_owned)
        .collect()
}

/// Removes possible secrets from each artifact, according to its format. Returns the record of removed and of visible words.
fn withhold_values(bundle: &mut Bundle, snapshot: &Snapshot) -> Values {
    let mut values = Values::new(harmless(snapshot));
    let env_files = env_file_paths(snapshot);

    for (name, content) in &mut bundle.artifacts {
        let name = name.as_str();
        values.is_every_string_a_value = name == artifact::DaemonJson::PATH;
        let is_json_with_values = values.is_every_string_a_value
            || [artifact::Apps::PATH, artifact::EngineProcess::PATH].contains(&name)
            || name.starts_with("engine/")
            || name.starts_with("stack/");

        if is_stack_file(name) {
            edit_text(content, |text| {
                swarm_facts::parse::withhold_compose(text, &mut values.harmless)
            });
            // Words that remain visible in the stack file need no masking in messages.
            values.shown.note_file(&String::from_utf8_lossy(content));
        } else if name.starts_with(MOUNTED_FILES) {
            let mut entries = bundle.manifest.entries.iter();
            let is_env =
                entries.any(|entry| entry.artifact == name && env_files.contains(&entry.origin));
            if is_env {
                edit_text(content, |text| {
                    withhold_env_file(text, &mut values.harmless)
                });
            } else {
                edit_text(content, |text| values.harmless.file(text));
            }
        } else if is_json_with_values {
            edit_text(content, |text| edit_json(text, &mut values));
        } else if [artifact::Clients::PATH, artifact::Interfaces::PATH].contains(&name) {
            // These artifacts are not changed. Their words are only recorded as visible.
            edit_text(content, |text| edit_json(text, &mut values.shown));
        }
    }
    values
}

fn env_file_paths(snapshot: &Snapshot) -> Vec<String> {
    let mut paths = Vec::new();
    if let Ok(stack) = snapshot.stack.get()
        && let Ok(compose) = &stack.parsed
    {
        for service in &compose.services {
            paths.extend(service.env_files.iter().map(|file| stack.path(&file.value)));
        }
    }
    paths
}

fn withhold_env_file(text: &str, harmless: &mut Harmless) -> String {
    let lines: Vec<_> = text.split('\n').map(|line| harmless.entry(line)).collect();
    lines.join("\n")
}

/// Whether checks read the setting of an application with this name. Short options such as `n` and `js` do not count.
pub(super) fn is_setting(name: &str) -> bool {
    name.len() > 2 && PROGRAMS.iter().any(|program| program.wants(name))
}

/// The names and IDs that appear elsewhere in the bundle, and so are not secret in a value.
pub(super) fn known_names(snapshot: &Snapshot) -> Vec<String> {
    let mut names: Vec<String> = PROGRAMS
        .iter()
        .map(|program| program.name.to_owned())
        .collect();

    for service in snapshot.services.items() {
        names.extend(
            service
                .names()
                .chain(service.stack())
                .chain([service.id.as_str()])
                .map(str::to_owned),
        );
        names.extend(service.hostname.clone());
        names.extend(
            service
                .hosts
                .iter()
                .flat_map(|line| line.split_whitespace())
                .map(str::to_owned),
        );
        names.extend(
            service
                .placement
                .constraints
                .iter()
                .map(|constraint| constraint_value(constraint)),
        );
    }

    for node in snapshot.nodes.items() {
        names.extend([node.name.to_string(), node.id.to_string()]);
    }
    for host in &snapshot.hosts {
        names.push(host.name.to_string());
        names.extend(
            host.networks
                .items()
                .iter()
                .map(|network| network.name.clone()),
        );
        for container in host.containers.items() {
            names.extend([container.service_name.clone(), container.hostname.clone()]);
        }
    }

    if let Ok(stack) = snapshot.stack.get()
        && let Ok(compose) = &stack.parsed
    {
        names.extend(names_in_stack_file(compose));
    }
    names
}

/// Returns `eu` for `node.labels.zone == eu`. Checks compare this value with the labels of nodes, so it must not be withheld
/// from those labels.
fn constraint_value(constraint: &str) -> String {
    let value = constraint.rsplit('=').next().unwrap_or_default();
    value.trim().to_owned()
}

fn names_in_stack_file(compose: &Compose) -> Vec<String> {
    let mut names = Vec::new();
    for service in &compose.services {
        names.extend(
            service
                .aliases
                .iter()
                .chain(&service.hosts)
                .chain([&service.name.value])
                .cloned(),
        );
        names.extend(
            service
                .hostname
                .iter()
                .map(|hostname| hostname.value.clone()),
        );
        names.extend(
            service
                .constraints
                .iter()
                .map(|constraint| constraint_value(&constraint.value)),
        );
    }

    for resource in &compose.resources {
        names.extend(resource.name.clone());
        names.push(resource.key.value.clone());
    }
    names
}
