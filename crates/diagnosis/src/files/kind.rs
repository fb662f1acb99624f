//! Decides what kind of settings a file holds, by its name or by a parser that accepts all of it.

use serde_json::{Map, Value};
use std::net::IpAddr;
use std::path::Path;
use swarm_checks::engine::{is_daemon_option, resembles_daemon_option};
use swarm_facts::app::logical_lines;
use swarm_facts::parse::{is_stack, is_top_key};

/// The keys under which a line of JSON in a log has its message.
const MESSAGE_KEYS: [&str; 5] = ["msg", "message", "MESSAGE", "log", "level"];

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

/// What the name of a file says.
pub(super) enum Named {
    Settings(FileKind),
    Text,
    /// Some JSON, which its content has to tell.
    Json,
    Nothing,
}

impl Named {
    pub(super) fn of(path: &Path) -> Self {
        let name = path
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .to_lowercase();
        let mut packings = [".gz", ".zst", ".xz"].into_iter();
        let name = packings
            .find_map(|it| name.strip_suffix(it))
            .unwrap_or(&name);
        match (name, name.rsplit_once('.').map(|(_, extension)| extension)) {
            ("daemon.json", _) => Self::Settings(FileKind::DaemonJson),
            ("hosts", _) => Self::Settings(FileKind::Hosts),
            (_, Some("yml" | "yaml")) => Self::Settings(FileKind::Stack),
            (_, Some("properties")) => Self::Settings(FileKind::NifiProperties),
            (_, Some("log" | "jsonl")) => Self::Text,
            (_, Some("json")) => Self::Json,
            _ => Self::Nothing,
        }
    }

    /// The kind of a file with this name and this text. `None` if it is no file of settings.
    pub(super) fn kind(&self, text: &str) -> Option<FileKind> {
        match self {
            Self::Settings(kind) => Some(*kind),
            Self::Text => None,
            Self::Json => match serde_json::from_str::<Value>(text) {
                Ok(value) if value["services"].is_object() => Some(FileKind::Stack),
                Ok(_) => Self::Nothing.kind(text),
                Err(_) if is_json_log(text) => None,
                Err(_) if text.contains("\"services\"") => Some(FileKind::Stack),
                Err(_) => Some(FileKind::DaemonJson),
            },
            Self::Nothing if text.trim() == "{}" => Some(FileKind::DaemonJson),
            Self::Nothing => FileKind::parsed(text),
        }
    }
}

impl FileKind {
    /// The kind whose parser accepts the whole text.
    pub(super) fn parsed(text: &str) -> Option<Self> {
        let consists_of = |lines: &[&str], is_entry: fn(&str) -> bool| {
            !lines.is_empty() && lines.iter().all(|line| is_entry(line))
        };
        let joined = Vec::from_iter(logical_lines(text).map(|(_, line)| line));
        let lines = Vec::from_iter(
            joined
                .iter()
                .map(|it| &**it)
                .filter(|it| is_significant(it)),
        );

        if text.contains("services") && is_stack(text) {
            Some(Self::Stack)
        } else if are_options(text) {
            Some(Self::DaemonJson)
        } else if consists_of(&lines, is_property) && has_nifi_property(text) {
            Some(Self::NifiProperties)
        } else {
            consists_of(&lines, is_hosts_entry).then_some(Self::Hosts)
        }
    }

    /// The kind of a text that no parser accepts, and that begins as such a file does.
    pub(super) fn damaged(text: &str) -> Option<Self> {
        let first = text.lines().map(str::trim).find(|it| is_significant(it))?;
        let is_in_braces = first.starts_with('{') && !is_json_log(text);
        let has_key = |is_key: fn(&str) -> bool| {
            let parts = text.split(['\n', '{', ',']);
            parts.filter_map(key_of).any(is_key)
        };

        if (is_in_braces || key_of(first).is_some_and(is_top_key))
            && has_key(|key| key == "services")
        {
            Some(Self::Stack)
        } else if is_in_braces
            && has_key(is_daemon_option)
            && serde_json::from_str::<Value>(text).is_err()
        {
            Some(Self::DaemonJson)
        } else {
            is_nifi_property(first).then_some(Self::NifiProperties)
        }
    }

    /// The kind of settings that have such a line, and that no log has.
    pub(super) fn shown_by(line: &str) -> Option<Self> {
        let line = line.trim();
        let is_option = line.starts_with('"')
            && key_of(line).is_some_and(|key| key.contains('-') && is_daemon_option(key));
        if line == "services:" {
            Some(Self::Stack)
        } else if is_option || (line.starts_with('{') && line.len() < 1 << 10 && are_options(line))
        {
            Some(Self::DaemonJson)
        } else {
            is_nifi_property(line).then_some(Self::NifiProperties)
        }
    }

    pub(super) fn noun(self) -> &'static str {
        match self {
            Self::DaemonJson => "a daemon.json",
            Self::Stack => "a stack",
            Self::NifiProperties => "a nifi.properties",
            Self::Hosts => "a hosts file",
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

/// Whether the text is one JSON object with an option of dockerd, and no line of a log.
fn are_options(text: &str) -> bool {
    serde_json::from_str::<Map<_, _>>(text).is_ok_and(|object| {
        !MESSAGE_KEYS.iter().any(|key| object.contains_key(*key))
            && object
                .iter()
                .any(|(key, value)| resembles_daemon_option(key, value))
    })
}

/// Whether its first line is a whole object of another kind.
fn is_json_log(text: &str) -> bool {
    let first = text.trim_start().lines().next().unwrap_or_default();
    serde_json::from_str::<Map<_, _>>(first).is_ok() && !are_options(first)
}

/// The key of a line of YAML or JSON, without its quotes.
fn key_of(line: &str) -> Option<&str> {
    let (key, _) = line.split_once(':')?;
    Some(key.trim().trim_matches(['"', '\'', '“', '”']))
}

/// `docker service logs nifi` also begins its lines with `nifi.`, so the key must have no space or `@`.
fn is_property(line: &str) -> bool {
    let key = line.split_once(['=', ':']).map(|(key, _)| key.trim());
    key.is_some_and(|key| key.contains('.') && !key.contains([' ', '@']))
}

fn is_nifi_property(line: &str) -> bool {
    line.starts_with("nifi.") && is_property(line)
}

pub(super) fn has_nifi_property(text: &str) -> bool {
    text.lines().map(str::trim).any(is_nifi_property)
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
