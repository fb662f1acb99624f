//! Finds paths in `/run/secrets` that a service reads, although it has no such secret.

use super::{Flaw, Setting, Workload};
use crate::Confidence;
use crate::ServiceChange;
use crate::UpdateOption;
use std::collections::BTreeSet;
use swarm_facts::only;

/// Where secrets are in a container.
const FOLDER: &str = "/run/secrets/";

/// A mention of a secret's file in the settings of a service.
#[derive(Clone, Copy)]
struct Reference<'a> {
    line: u32,
    /// The name of the variable, or "its command".
    place: &'a str,
    /// The path relative to [`FOLDER`].
    path: &'a str,
}

pub fn flaws(service: &Workload<'_>, _: &[Workload<'_>]) -> Vec<Flaw> {
    // A mount may bring files of any name.
    if service
        .mounts
        .iter()
        .any(|mount| mount.value.target.contains("/run/secrets"))
    {
        return Vec::new();
    }

    let mut reported = BTreeSet::new();
    let mut flaws = Vec::new();
    for reference in find_references(service) {
        let exists = service
            .secret_files
            .iter()
            .any(|file| file == reference.path);
        if !exists && reported.insert(reference.path) {
            flaws.push(missing_secret(service, reference));
        }
    }
    flaws
}

fn find_references<'a>(service: &Workload<'a>) -> Vec<Reference<'a>> {
    let mut references = Vec::new();
    for (variable, setting) in &service.env {
        references.extend(secret_paths(setting.value).map(|path| Reference {
            line: setting.line,
            place: variable,
            path,
        }));
    }
    for word in &service.command {
        references.extend(secret_paths(word).map(|path| Reference {
            line: service.name.line,
            place: "its command",
            path,
        }));
    }
    references
}

fn missing_secret(service: &Workload<'_>, reference: Reference<'_>) -> Flaw {
    let Reference { line, place, path } = reference;
    let name = service.name.value;
    let given = match service.secret_files {
        [] => "it has no secret".to_owned(),
        files => format!("its secrets are {}", files.join(", ")),
    };

    Flaw {
        summary: format!(
            "{name} reads {FOLDER}{path}, which does not exist in its containers ({given})"
        ),
        settings: vec![Setting {
            line,
            value: format!("{place} names {FOLDER}{path}"),
        }],
        confidence: Confidence::High,
        title: format!("Give {name} the secret that it reads"),
        edit: format!("list {path} under secrets of {name}, or correct the path"),
        update: (
            format!(
                "correct the path in {place}, or add the secret by its name in `docker secret ls`"
            ),
            update_option(service, reference),
        ),
    }
}

/// The option of `docker service update` that corrects the path, or else adds the secret.
fn update_option(service: &Workload<'_>, reference: Reference<'_>) -> Option<ServiceChange> {
    let Reference { place, path, .. } = reference;
    let normalize = |name: &str| name.to_ascii_lowercase().replace(['-', '_', '.'], "");
    let similar = service
        .secret_files
        .iter()
        .find(|file| normalize(file) == normalize(path));
    let is_whole_variable = service
        .env
        .get(place)
        .is_some_and(|setting| setting.value == format!("{FOLDER}{path}"));

    // A variable that holds nothing but the path can be pointed at the secret with a similar name, or at the only secret.
    if is_whole_variable && let Some(meant) = similar.or(only(service.secret_files.iter())) {
        return Some(ServiceChange::variable(place, format!("{FOLDER}{meant}")));
    }
    // If the path is only misspelt, there is no secret of that name to add.
    if similar.is_some() {
        return None;
    }
    Some(UpdateOption::SecretAdd.with(path))
}

fn secret_paths(text: &str) -> impl Iterator<Item = &str> {
    text.split(FOLDER).skip(1).filter_map(leading_file_name)
}

/// Returns `None` if the name continues with a variable, a wildcard or a subfolder, which only the container can resolve.
fn leading_file_name(rest: &str) -> Option<&str> {
    let end = rest
        .find(|c: char| !(c.is_ascii_alphanumeric() || "-_.".contains(c)))
        .unwrap_or(rest.len());
    let (name, after) = rest.split_at(end);
    let name = name.trim_end_matches('.');
    (!name.is_empty() && !after.starts_with(['$', '{', '*', '/', '?', '['])).then_some(name)
}
