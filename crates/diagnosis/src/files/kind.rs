//! Recognises the kind of a file by its content, and only as a last resort by its name.

use std::net::IpAddr;
use std::path::Path;
use swarm_checks::engine::is_daemon_option;
use swarm_facts::encoding::{decode, unix_lines};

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
    /// Recognises a file, in any encoding and with any line ends.
    pub fn recognise(path: &Path, content: &[u8]) -> Option<Self> {
        let text = unix_lines(&decode(content).0);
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
            && let Some(kind) = kind_of_json(&text)
        {
            Some(kind)
        } else if is_stack(&lines) {
            Some(Self::Stack)
        } else if most_lines(is_nifi_property) {
            Some(Self::NifiProperties)
        } else if most_lines(is_hosts_entry) {
            Some(Self::Hosts)
        } else {
            // dockerd would read a file of this name, however damaged it is.
            (path.file_name()? == "daemon.json").then_some(Self::DaemonJson)
        }
    }
}

/// False for empty lines, for comments (also `!` in a properties file), and for the directives and separators of YAML.
fn is_significant(line: &str) -> bool {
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
    // An object is a daemon.json if at least half of its keys are options, even if they are misspelled with `_` for `-`.
    let options = object
        .keys()
        .filter(|key| is_daemon_option(&key.replace('_', "-")))
        .count();
    (options * 2 >= object.len()).then_some(FileKind::DaemonJson)
}

fn is_stack(lines: &[&str]) -> bool {
    let Some(first) = lines.first().and_then(|line| yaml_key(line)) else {
        return false;
    };
    let starts_like_stack = first.starts_with("x-")
        || [
            "version", "name", "services", "networks", "volumes", "secrets", "configs", "include",
        ]
        .contains(&first);
    starts_like_stack && lines.iter().any(|line| yaml_key(line) == Some("services"))
}

fn yaml_key(line: &str) -> Option<&str> {
    Some(line.split_once(':')?.0.trim_matches(['"', '\'', ' ']))
}

/// `docker service logs nifi` also begins its lines with `nifi.`, so the key must have no space or `@`.
fn is_nifi_property(line: &str) -> bool {
    let key = line
        .strip_prefix("nifi.")
        .and_then(|rest| rest.split_once(['=', ':']));
    key.is_some_and(|(key, _)| !key.trim().contains([' ', '@']))
}

/// An access log also begins its lines with an address, so all other words must be names.
fn is_hosts_entry(line: &str) -> bool {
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
