//! The setting that an error quotes. The error is only a claim, so nothing from it goes into a command.

use std::path::Path;
use swarm_facts::connection::{FileLine, quoted};
use swarm_facts::service::{Changed, Service};
use swarm_model::CheckContext;
use swarm_model::paths::ClientService;
use swarm_model::tasks::last_update::changed_files;

pub(super) struct Suspect {
    /// The variable, the mount or the file.
    pub(super) name: String,
    /// What it has to do with the error.
    pub(super) text: String,
}

pub(super) fn quoted_by(error: &str, caller: &ClientService<'_>) -> Option<Suspect> {
    let (word, service) = (*quoted(error).first()?, caller.service?);
    let is_below =
        |folder: &str| folder.len() > 1 && folder.starts_with('/') && Path::new(word).starts_with(folder);
    let mut suspects = Vec::new();
    if let Some((name, _)) = service.env.iter().find(|(_, value)| *value == word || is_below(value)) {
        let duplicate =
            if service.duplicate_variables.contains(name) { ", which is set more than once" } else { "" };
        suspects.push((name.clone(), format!("that value comes from {name}{duplicate}")));
    } else if let Some(at) = caller.read.and_then(|(client, _)| client.quoted_setting.as_ref()) {
        suspects.push((at.path.clone(), source(at)));
    }
    if let Some(mount) = service.mounts.iter().find(|mount| is_below(&mount.target)) {
        let access = if mount.read_only { "read-only " } else { "" };
        suspects
            .push((mount.target.clone(), format!("{} is a {access}mount of {}", mount.target, mount.source)));
    }
    let (names, texts): (Vec<_>, Vec<_>) = suspects.into_iter().unzip();
    Some(Suspect { name: names.into_iter().next()?, text: texts.join(", and ") })
}

/// Whether the last update changed something that the error names.
pub(super) fn was_edited(
    error: &str,
    suspect: Option<&Suspect>,
    service: &Service,
    ctx: &CheckContext<'_>,
) -> bool {
    let is_named = |name: &String| {
        name.len() > 3 && error.contains(name) || suspect.is_some_and(|suspect| suspect.name == *name)
    };
    let mut lines = changed_files(service, ctx).flat_map(|file| file.removed.iter().chain(&file.added));
    service
        .changed
        .iter()
        .any(|changed| matches!(changed, Changed::Variable(name) | Changed::File(name) if is_named(name)))
        || quoted(error).first().is_some_and(|word| lines.any(|line| line.contains(word)))
}

pub(super) fn source(at: &FileLine) -> String {
    format!("that value comes from {} in line {} of {}", at.written, at.line, at.path)
}
