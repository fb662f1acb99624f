//! Finds the setting whose value an error quotes. A program can log anything, so no text from the error goes into a command.

use super::failure::Manner;
use super::{Cause, Failure, Setting};
use std::path::Path;
use swarm_facts::connection::{FileLine, ServerSetting, quoted_words};
use swarm_facts::service::Service;
use swarm_model::paths::RunningWorkload;
use swarm_model::{CheckContext, Clause, ExplanationDepth, Target};

/// A shorter word may be in an error by chance.
const MIN_WORD_LENGTH: usize = 5;

/// A setting that may cause an error.
pub(super) struct Suspect {
    /// The service that has the setting.
    owner: String,
    /// The variable, the mount or the file.
    pub(super) name: String,
    /// A phrase that links the setting to the error.
    text: String,
}

impl Suspect {
    fn new(service: &Service, name: &str, text: String) -> Self {
        Self {
            owner: service.name.clone(),
            name: name.to_owned(),
            text,
        }
    }
}

pub(super) fn explain<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Option<Cause> {
    let workload = &failure.workload;
    let mut errors = failure.errors.iter();
    let (error, suspect) =
        errors.find_map(|error| Some((error, find_quoted_setting(error, workload)?)))?;

    // A failed request has no better advice than this. Any other known error keeps its own.
    let is_request = matches!(failure.manner, Manner::Requests(_));
    let remedy = if is_request || (failure.depth == ExplanationDepth::Symptom && !failure.has_place)
    {
        remedy!(
            "paths/check-setting",
            Target::AnyManager,
            name = suspect.owner,
            setting = suspect.name
        )
    } else {
        failure.advice.clone()
    };
    let is_named = error.contains(&suspect.name)
        || (failure.ended().is_some() && failure.is_repaired_by(&remedy));
    let mut cause = Cause::reason(failure.observed(), remedy);
    if is_request || !is_named {
        cause.clauses.push(Clause::Aside(suspect.text));
    }

    let server = ctx.resolve_service(&suspect.owner);
    let server = server.filter(|server| server.name != workload.name);
    Some(cause.placed_in(server, [Setting::InError((*error).into())]))
}

/// Names the variable whose value is one of the ports that a server listens on.
pub(in crate::service) fn port_setting(server: &Service, ports: &[u16]) -> Option<Clause> {
    let is_open = |value: &str| value.parse().is_ok_and(|port| ports.contains(&port));
    let (name, value) = server.env.iter().find(|(_, value)| is_open(value))?;
    Some(Clause::Aside(format!("it has {name}={value}")))
}

/// Searches the service's own values and mounts. Only if neither fits, tries the configuration of its server.
pub(super) fn find_quoted_setting(error: &str, workload: &RunningWorkload<'_>) -> Option<Suspect> {
    let service = workload.service?;
    let with_value = find_setting_with_value(error, service, workload);
    // `quoted_words` lists the last word first, and an error usually ends with its cause.
    let in_mount = quoted_words(error)
        .first()
        .and_then(|word| find_in_mounts(word, service));

    match (with_value, in_mount) {
        (Some(with_value), Some(mount)) => Some(Suspect {
            text: [with_value.text, mount.text].join(", and "),
            ..with_value
        }),
        (Some(suspect), None) | (None, Some(suspect)) => Some(suspect),
        (None, None) => find_in_server(workload),
    }
}

/// Looks for the words of the error in the variables, then in the files, then in the command.
fn find_setting_with_value(
    error: &str,
    service: &Service,
    workload: &RunningWorkload<'_>,
) -> Option<Suspect> {
    let mut words = quoted_words(error);
    words.extend(value_like_words(error));
    // An error also names the server that answered and the file that was read, and those values are not at fault.
    words.retain(|word| {
        workload
            .dependencies
            .iter()
            .all(|dependency| dependency.host != *word && dependency.to_string() != *word)
            && service.configs.iter().all(|config| config.path != *word)
    });

    if let Some(suspect) = words
        .iter()
        .find_map(|word| find_in_variables(word, service))
    {
        return Some(suspect);
    }
    if let Some((client, _)) = workload.log_source
        && let Some(line) = &client.quoted_setting
    {
        return Some(Suspect::new(
            service,
            &line.path,
            describe_file_line(line, error),
        ));
    }
    words.iter().find_map(|word| find_in_command(word, service))
}

fn find_in_server(workload: &RunningWorkload<'_>) -> Option<Suspect> {
    let (client, _) = workload.log_source?;
    let ServerSetting { service: owner, at } = client.server_setting.clone()?;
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

/// The words that look like values even without quotes, such as `--verbose` and `Europe/Paris`.
fn value_like_words(error: &str) -> impl Iterator<Item = &str> {
    // nginx appends details of the request after `, client: `.
    let error = error.split(", client: ").next().unwrap_or(error);
    let words = error
        .rsplit([' ', '"', '\'', '`', '(', ')', ','])
        .map(|word| word.trim_end_matches([':', '.']));
    words.filter(|word| {
        word.len() >= MIN_WORD_LENGTH
            && word.contains(['-', '/', '_', '=', ':'])
            && !word.starts_with('/')
    })
}

/// Whether the word is the whole value, or a part of a URL or list, such as `shop` in `postgres://db:5432/shop`.
fn has_part(value: &str, word: &str) -> bool {
    let is_path_or_prose = value.starts_with('/') || value.contains(' ');
    let mut parts = value.split([':', '/', '@', '?', '&', '=', ',']);
    value == word || (!is_path_or_prose && parts.any(|part| part == word))
}

fn is_below(path: &str, folder: &str) -> bool {
    // Every absolute path is below `/`, so that folder says nothing.
    folder != "/" && folder.starts_with('/') && Path::new(path).starts_with(folder)
}

fn find_in_variables(word: &str, service: &Service) -> Option<Suspect> {
    let variables_with_word = service
        .env
        .iter()
        .filter(|(_, value)| has_part(value, word) || is_below(word, value));
    // Prefer an exact match.
    let (name, _) = variables_with_word.min_by_key(|(_, value)| *value != word)?;
    let duplicate = if service.duplicate_variables.contains(name) {
        ", which is set more than once"
    } else {
        ""
    };
    Some(Suspect::new(
        service,
        name,
        format!("that value comes from {name}{duplicate}"),
    ))
}

fn find_in_command(word: &str, service: &Service) -> Option<Suspect> {
    // Skip the program's name, because a program begins its errors with it. A first word that starts with `-` is an option
    // for the image's entrypoint, and not a name.
    let line = service.command.iter().chain(&service.args).enumerate();
    let mut arguments = line.filter(|(index, argument)| *index > 0 || argument.starts_with('-'));
    if !arguments.any(|(_, argument)| has_part(argument, word)) {
        return None;
    }
    Some(Suspect::new(
        service,
        "the command",
        "that value comes from the command".to_owned(),
    ))
}

/// Finds the mount that contains a path, or would contain it but for a typo.
fn find_in_mounts(path: &str, service: &Service) -> Option<Suspect> {
    if let Some(mount) = service
        .mounts
        .iter()
        .find(|mount| is_below(path, &mount.target))
    {
        let access = if mount.read_only { "read-only " } else { "" };
        return Some(Suspect::new(
            service,
            &mount.target,
            format!("{} is a {access}mount of {}", mount.target, mount.source),
        ));
    }

    let is_one_typo_away = |target: &str| {
        Path::new(path)
            .ancestors()
            .any(|folder| strsim::osa_distance(&folder.to_string_lossy(), target) == 1)
    };
    let mount = service
        .mounts
        .iter()
        .find(|mount| mount.target.len() >= MIN_WORD_LENGTH && is_one_typo_away(&mount.target))?;
    Some(Suspect::new(
        service,
        &mount.target,
        format!("{} is mounted at {}", mount.source, mount.target),
    ))
}

fn describe_file_line(file_line: &FileLine, error: &str) -> String {
    let FileLine {
        path,
        line,
        written,
        ..
    } = file_line;
    // If the error quotes a word that is one typo away from the setting's name, the file has probably misspelled it.
    if quoted_words(error)
        .iter()
        .any(|word| strsim::osa_distance(word, written) == 1)
    {
        return format!("line {line} of {path} spells it {written}");
    }
    format!("that value comes from {written} in line {line} of {path}")
}
