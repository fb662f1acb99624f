//! A bundle that is written keeps the values of environments, labels, arguments and options only in forms that cannot be a secret.

mod lines;
mod results;
mod shown;
mod values;

pub(super) use lines::drop_unused;
pub use results::leave_unknown;
pub(super) use results::note_changes;

use std::collections::BTreeSet;
use swarm_facts::Snapshot;
use swarm_facts::app::PROGRAMS;
use swarm_facts::artifact::{self, Artifact as _};
use swarm_facts::bundle::{Bundle, Entry};
use swarm_facts::json_strings::edited;
use swarm_facts::redact::{edit_text, is_stack_file};
use swarm_facts::stack::MOUNTED_FILES;
use swarm_redaction::{Harmless, Withheld};
use values::Values;

/// The bundle as it is written: without the values that may be secrets, and with a note on each result that depends on one.
pub fn withheld(bundle: &Bundle) -> Bundle {
    let before = Snapshot::from_bundle(bundle);
    let mut stored = bundle.clone();
    let Values {
        harmless, shown, ..
    } = withhold_values(&mut stored, &before);
    let words = shown.remaining(harmless.withheld().clone());
    swarm_facts::messages::edit_all(&mut stored, &|_| !words.is_empty(), &|text| {
        words.mask(text)
    });
    drop_unused(&mut stored);
    let differs = |entry: &&Entry| {
        bundle.artifacts.get(&entry.artifact) != stored.artifacts.get(&entry.artifact)
    };
    let changed = bundle
        .manifest
        .entries
        .iter()
        .filter(differs)
        .map(|entry| entry.need)
        .collect::<BTreeSet<_>>();
    note_changes(&before, &changed, &mut stored, &str::to_owned);
    stored
}

/// What [`withheld`] would take out of this bundle and its messages.
pub fn withheld_words(mut bundle: Bundle, snapshot: &Snapshot) -> Withheld {
    // The task list is by far the largest artifact, and only the error of a task can quote its older values.
    if snapshot
        .tasks
        .items()
        .iter()
        .all(|task| task.error.is_empty())
    {
        bundle.artifacts.remove(artifact::Tasks::PATH);
    }
    let Values {
        harmless, shown, ..
    } = withhold_values(&mut bundle, snapshot);
    shown.remaining(harmless.withheld().clone())
}

/// What keeps of a value the parts that a bundle of this swarm would.
pub fn harmless(snapshot: &Snapshot) -> Harmless {
    Harmless::new(names(snapshot), is_setting)
}

/// The names of hosts that stay in the values of a bundle.
pub(super) fn hosts_in_values(bundle: &Bundle, snapshot: &Snapshot) -> Vec<String> {
    withhold_values(&mut bundle.clone(), snapshot)
        .harmless
        .hosts()
        .map(str::to_owned)
        .collect()
}

fn withhold_values(bundle: &mut Bundle, snapshot: &Snapshot) -> Values {
    let mut values = Values::new(harmless(snapshot));
    let compose = snapshot
        .stack
        .get()
        .ok()
        .and_then(|stack| stack.parsed.as_ref().ok());
    let env_files = compose
        .iter()
        .flat_map(|it| &it.services)
        .flat_map(|service| &service.env_files);
    let env_files: Vec<String> = env_files
        .filter_map(|file| Some(snapshot.stack.get().ok()?.path(&file.value)))
        .collect();
    for (name, content) in &mut bundle.artifacts {
        let name = name.as_str();
        values.everywhere = name == artifact::DaemonJson::PATH;
        let of_programs = [artifact::Apps::PATH, artifact::EngineProcess::PATH].contains(&name);
        if is_stack_file(name) {
            edit_text(content, |text| {
                swarm_facts::parse::withhold_compose(text, &mut values.harmless)
            });
            values
                .shown
                .note(&[], &String::from_utf8_lossy(content), None);
        } else if name.starts_with(MOUNTED_FILES) {
            let mut entries = bundle.manifest.entries.iter();
            let is_env =
                entries.any(|entry| entry.artifact == name && env_files.contains(&entry.origin));
            edit_text(content, |text| {
                if is_env {
                    text.split('\n')
                        .map(|line| values.harmless.entry(line))
                        .collect::<Vec<_>>()
                        .join("\n")
                } else {
                    values.harmless.file(text)
                }
            });
        } else if values.everywhere
            || of_programs
            || name.starts_with("engine/")
            || name.starts_with("stack/")
        {
            edit_text(content, |text| edited(text, &mut values));
        } else if [artifact::Clients::PATH, artifact::Interfaces::PATH].contains(&name) {
            edit_text(content, |text| edited(text, &mut values.shown));
        }
    }
    values
}

/// Whether checks read the setting of an application with this name.
pub(super) fn is_setting(name: &str) -> bool {
    name.len() > 2 && PROGRAMS.iter().any(|program| program.wants(name))
}

/// The names and ids that stand elsewhere in the bundle, and so are no secret in a value.
pub(super) fn names(snapshot: &Snapshot) -> Vec<String> {
    let mut names: Vec<String> = PROGRAMS
        .iter()
        .map(|program| program.name.to_owned())
        .collect();
    // A constraint is compared with the labels of nodes.
    let wanted = |constraint: &str| {
        constraint
            .rsplit('=')
            .next()
            .unwrap_or_default()
            .trim()
            .to_owned()
    };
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
        names.extend(service.placement.constraints.iter().map(|it| wanted(it)));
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
    if let Some(compose) = snapshot
        .stack
        .get()
        .ok()
        .and_then(|stack| stack.parsed.as_ref().ok())
    {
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
            names.extend(service.constraints.iter().map(|it| wanted(&it.value)));
        }
        names.extend(
            compose
                .resources
                .iter()
                .flat_map(|resource| resource.name.iter().chain([&resource.key.value]))
                .cloned(),
        );
    }
    names
}
