//! The setting that an error quotes. The error is only a claim, so nothing from it goes into a command.

use std::path::Path;
use swarm_facts::connection::{FileLine, ServerSetting, quoted};
use swarm_facts::service::{Changed, Service};
use swarm_model::CheckContext;
use swarm_model::paths::ClientService;
use swarm_model::tasks::last_update::changed_files;

/// A shorter word may be in an error by chance.
const MIN_DISTINCT: usize = 5;

pub(in crate::service) struct Suspect {
    /// The service that has the setting.
    pub(in crate::service) owner: String,
    /// The variable, the mount or the file.
    pub(in crate::service) name: String,
    /// What it has to do with the error.
    pub(in crate::service) text: String,
}

pub(in crate::service) fn quoted_by(
    error: &str,
    client_service: &ClientService<'_>,
) -> Option<Suspect> {
    let (service, client) = (
        client_service.service?,
        client_service.log_source.map(|(client, _)| client),
    );
    let mut words = quoted(error);
    let in_mount = words.first().and_then(|word| mount(word, service));
    words.extend(distinct_words(error));
    // An error also says which server answered, and which file was read.
    words.retain(|word| {
        client_service
            .dependencies
            .iter()
            .all(|known| known.host != *word && known.to_string() != *word)
            && service.configs.iter().all(|config| config.path != *word)
    });
    let in_file = || {
        client?
            .quoted_setting
            .as_ref()
            .map(|at| (at.path.clone(), source(at, error)))
    };
    let holder = words
        .iter()
        .find_map(|word| variable(word, service))
        .or_else(in_file)
        .or_else(|| words.iter().find_map(|word| argument(word, service)));
    let (names, texts): (Vec<_>, Vec<_>) = holder.into_iter().chain(in_mount).unzip();
    if let Some(name) = names.into_iter().next() {
        return Some(Suspect {
            owner: service.name.clone(),
            name,
            text: texts.join(", and "),
        });
    }
    let ServerSetting { service: owner, at } = client?.server_setting.clone()?;
    let text = format!(
        "{owner} sets {} in line {} of {}",
        at.written, at.line, at.path
    );
    Some(Suspect {
        owner,
        name: at.path,
        text,
    })
}

/// The words that are no prose even without quotes, such as `--verbose` and `Europe/Paris`.
fn distinct_words(error: &str) -> impl Iterator<Item = &str> {
    let error = error.split(", client: ").next().unwrap_or(error);
    let words = error
        .rsplit([' ', '"', '\'', '`', '(', ')', ','])
        .map(|word| word.trim_end_matches([':', '.']));
    words.filter(|word| {
        word.len() >= MIN_DISTINCT
            && word.contains(['-', '/', '_', '=', ':'])
            && !word.starts_with('/')
    })
}

fn has_part(value: &str, word: &str) -> bool {
    value == word
        || !value.starts_with('/')
            && !value.contains(' ')
            && value
                .split([':', '/', '@', '?', '&', '=', ','])
                .any(|part| part == word)
}

fn is_below(path: &str, folder: &str) -> bool {
    folder.len() > 1 && folder.starts_with('/') && Path::new(path).starts_with(folder)
}

fn variable(word: &str, service: &Service) -> Option<(String, String)> {
    let holders = service
        .env
        .iter()
        .filter(|(_, value)| has_part(value, word) || is_below(word, value));
    let (name, _) = holders.min_by_key(|(_, value)| *value != word)?;
    let duplicate = if service.duplicate_variables.contains(name) {
        ", which is set more than once"
    } else {
        ""
    };
    Some((
        name.clone(),
        format!("that value comes from {name}{duplicate}"),
    ))
}

fn argument(word: &str, service: &Service) -> Option<(String, String)> {
    // A program begins its errors with its own name.
    let line = service.command.iter().chain(&service.args).enumerate();
    let mut arguments = line.filter(|(at, argument)| *at > 0 || argument.starts_with('-'));
    arguments.find(|(_, argument)| has_part(argument, word))?;
    Some((
        "the command".to_owned(),
        "that value comes from the command".to_owned(),
    ))
}

/// The mount that has a path, or that misses it by a letter.
fn mount(path: &str, service: &Service) -> Option<(String, String)> {
    if let Some(mount) = service
        .mounts
        .iter()
        .find(|mount| is_below(path, &mount.target))
    {
        let access = if mount.read_only { "read-only " } else { "" };
        return Some((
            mount.target.clone(),
            format!("{} is a {access}mount of {}", mount.target, mount.source),
        ));
    }
    let is_near = |target: &str| {
        Path::new(path)
            .ancestors()
            .any(|folder| strsim::osa_distance(&folder.to_string_lossy(), target) == 1)
    };
    let mount = service
        .mounts
        .iter()
        .find(|mount| mount.target.len() >= MIN_DISTINCT && is_near(&mount.target))?;
    Some((
        mount.target.clone(),
        format!("{} is mounted at {}", mount.source, mount.target),
    ))
}

/// Whether the last update changed something that the error names.
pub(super) fn was_edited(
    error: &str,
    suspect: Option<&Suspect>,
    service: &Service,
    ctx: &CheckContext<'_>,
) -> bool {
    let is_named = |name: &String| {
        name.len() > 3 && error.contains(name)
            || suspect.is_some_and(|suspect| suspect.name == *name)
    };
    let mut lines =
        changed_files(service, ctx).flat_map(|file| file.removed.iter().chain(&file.added));
    service
        .changed
        .iter()
        .any(|changed| matches!(changed, Changed::Variable(name) | Changed::File(name) if is_named(name)))
        || quoted(error).first().is_some_and(|word| lines.any(|line| line.contains(word)))
}

fn source(
    FileLine {
        path,
        line,
        written,
        ..
    }: &FileLine,
    error: &str,
) -> String {
    if quoted(error)
        .iter()
        .any(|word| strsim::osa_distance(word, written) == 1)
    {
        return format!("line {line} of {path} spells it {written}");
    }
    format!("that value comes from {written} in line {line} of {path}")
}
