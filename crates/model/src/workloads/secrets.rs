//! A secret is a file in the containers of the services that list it.

use super::{Flaw, Setting, Workload};
use crate::Confidence;
use crate::remedy::shell_quote;
use std::collections::BTreeSet;

/// Where secrets are in a container.
const FOLDER: &str = "/run/secrets/";

/// The files in that folder that the environment or the command names, and that the service is not given.
pub fn flaws(service: &Workload<'_>, _: &[Workload<'_>]) -> Vec<Flaw> {
    // A mount may bring files of any name.
    if service
        .mounts
        .iter()
        .any(|mount| mount.value.target.contains("/run/secrets"))
    {
        return Vec::new();
    }
    let env = service
        .env
        .iter()
        .map(|(variable, it)| (it.line, *variable, it.value));
    let texts = env.chain(
        service
            .command
            .iter()
            .map(|word| (service.name.line, "its command", word.as_str())),
    );
    let named = texts.flat_map(|(line, place, text)| {
        text.split(FOLDER)
            .skip(1)
            .filter_map(file)
            .map(move |path| (line, place, path))
    });
    let mut seen = BTreeSet::new();
    let missing = named.filter(|(.., path)| {
        service.secret_files.iter().all(|own| own != path) && seen.insert(*path)
    });
    let name = service.name.value;
    let flaw = |(line, place, path): (u32, &str, &str)| {
        let given = match service.secret_files {
            [] => "it has no secret".to_owned(),
            own => format!("its secrets are {}", own.join(", ")),
        };
        let is_whole = service
            .env
            .get(place)
            .is_some_and(|it| it.value == format!("{FOLDER}{path}"));
        let letters = |name: &str| name.to_ascii_lowercase().replace(['-', '_', '.'], "");
        let alike = service
            .secret_files
            .iter()
            .find(|own| letters(own) == letters(path));
        let option = match (alike, service.secret_files) {
            (Some(own), _) | (_, [own]) if is_whole => Some(format!(
                "--env-add {}",
                shell_quote(&format!("{place}={FOLDER}{own}"))
            )),
            // The path is misspelt, and no secret has its name.
            (Some(_), _) => None,
            (None, _) => Some(format!("--secret-add {}", shell_quote(path))),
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
                option,
            ),
        }
    };
    missing.map(flaw).collect()
}

/// The name of the file at the start of what follows the folder; `None` where it is known only in the container.
fn file(rest: &str) -> Option<&str> {
    let end = rest
        .find(|c: char| !(c.is_ascii_alphanumeric() || "-_.".contains(c)))
        .unwrap_or(rest.len());
    let (name, after) = rest.split_at(end);
    let name = name.trim_end_matches('.');
    (!name.is_empty() && !after.starts_with(['$', '{', '*', '/', '?', '['])).then_some(name)
}
