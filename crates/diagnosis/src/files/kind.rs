//! Recognises the kind of settings in a text.

use std::net::IpAddr;
use swarm_checks::engine::{has_mostly_daemon_options, is_daemon_option};

/// How many lines are enough to tell.
const MAX_LINES: usize = 20_000;

/// The kinds of configuration that can be examined without an engine. Any other file may be a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    /// The configuration of dockerd.
    DaemonJson,
    /// A file for `docker stack deploy`.
    Stack,
    /// The configuration of NiFi.
    NifiProperties,
    /// The hosts file of a node or a container.
    Hosts,
}

impl FileKind {
    /// Recognises a text that holds nothing but the settings.
    pub(super) fn of_text(text: &str) -> Option<Self> {
        let lines: Vec<&str> = text
            .lines()
            .map(str::trim)
            .filter(|line| is_significant(line))
            .take(MAX_LINES)
            .collect();
        let most_lines = |matches: fn(&str) -> bool| {
            lines.iter().filter(|line| matches(line)).count() * 2 > lines.len()
        };

        if lines.first().is_some_and(|first| first.starts_with('{'))
            && let Some(kind) = kind_of_json(text)
        {
            Some(kind)
        } else if is_stack(&lines) {
            Some(Self::Stack)
        } else if most_lines(is_nifi_property) {
            Some(Self::NifiProperties)
        } else if most_lines(is_hosts_entry) {
            Some(Self::Hosts)
        } else {
            None
        }
    }
}

/// False for empty lines, for comments (also `!` in a properties file), and for the directives and separators of YAML.
pub(super) fn is_significant(line: &str) -> bool {
    !line.is_empty()
        && !line.starts_with(['#', '!', '%'])
        && !line.starts_with("//")
        && line != "---"
}

fn kind_of_json(text: &str) -> Option<FileKind> {
    let Ok(object) = serde_json::from_str::<serde_json::Map<_, _>>(text) else {
        // A daemon.json with a syntax error is recognised by its first key.
        // The error may be that the key has single or typographic quotes, or none.
        let mut words = text
            .split_once('{')?
            .1
            .split(['"', '\'', '“', '”', ':'])
            .map(str::trim);
        let first_key =
            words.find(|word| !word.is_empty() && !word.contains(char::is_whitespace))?;
        return is_daemon_option(first_key).then_some(FileKind::DaemonJson);
    };

    if object
        .get("services")
        .is_some_and(serde_json::Value::is_object)
    {
        return Some(FileKind::Stack);
    }
    has_mostly_daemon_options(&object).then_some(FileKind::DaemonJson)
}

fn is_stack(lines: &[&str]) -> bool {
    lines.first().is_some_and(|first| begins_stack(first))
        && lines.iter().any(|line| yaml_key(line) == Some("services"))
}

/// Whether the line has a key with which a stack file may begin.
pub(super) fn begins_stack(line: &str) -> bool {
    const TOP_KEYS: [&str; 8] = [
        "version", "name", "services", "networks", "volumes", "secrets", "configs", "include",
    ];
    yaml_key(line).is_some_and(|key| key.starts_with("x-") || TOP_KEYS.contains(&key))
}

pub(super) fn yaml_key(line: &str) -> Option<&str> {
    Some(line.split_once(':')?.0.trim_matches(['"', '\'', ' ']))
}

/// `docker service logs nifi` also begins its lines with `nifi.`, so the key must have no space or `@`.
pub(super) fn is_nifi_property(line: &str) -> bool {
    let key = line
        .strip_prefix("nifi.")
        .and_then(|rest| rest.split_once(['=', ':']));
    key.is_some_and(|(key, _)| !key.trim().contains([' ', '@']))
}

/// An access log also begins its lines with an address, so all other words must be names.
pub(super) fn is_hosts_entry(line: &str) -> bool {
    let is_name = |word: &&str| {
        word.chars()
            .all(|letter| letter.is_alphanumeric() || "-_.".contains(letter))
    };
    let words: Vec<&str> = line
        .split('#')
        .next()
        .unwrap_or_default()
        .split_whitespace()
        .collect();
    match &words[..] {
        [address, names @ ..] => {
            address.parse::<IpAddr>().is_ok() && !names.is_empty() && names.iter().all(is_name)
        }
        [] => false,
    }
}
