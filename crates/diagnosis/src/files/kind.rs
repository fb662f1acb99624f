//! Decides what kind of settings a file holds, by its name or by a parser that accepts all of it.

use super::refused::has_option;
use jsonc_parser::{ParseOptions, parse_to_serde_value};
use serde_json::{Map, Value};
use std::net::IpAddr;
use std::path::Path;
use swarm_checks::engine::{is_daemon_option, resembles_daemon_option};
use swarm_facts::app::logical_lines;
use swarm_facts::parse::stack_error;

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
            ("hosts", _) | (_, Some("hosts")) => Self::Settings(FileKind::Hosts),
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
            // Such names are in use for other files too, such as an inventory of Ansible.
            Self::Settings(FileKind::Hosts) if !text.lines().any(is_hosts_entry) => None,
            Self::Settings(FileKind::NifiProperties) if !has_nifi_property(text) => None,
            Self::Settings(kind) => Some(*kind),
            Self::Text => None,
            Self::Json | Self::Nothing if text.trim() == "{}" => Some(FileKind::DaemonJson),
            Self::Json => FileKind::parsed(text)
                .or_else(|| is_faulty_daemon_json(text).then_some(FileKind::DaemonJson)),
            Self::Nothing => FileKind::parsed(text),
        }
    }
}

impl FileKind {
    /// The kind whose parser accepts the whole text.
    pub(super) fn parsed(text: &str) -> Option<Self> {
        let consists_of_entries = |kind: Self| kind.first_other_line(text).is_none();

        if text.contains("services") && stack_error(text).is_none() {
            Some(Self::Stack)
        } else if is_object_of_options(text) {
            Some(Self::DaemonJson)
        } else if consists_of_entries(Self::NifiProperties) && has_nifi_property(text) {
            Some(Self::NifiProperties)
        } else {
            (consists_of_entries(Self::Hosts) && text.lines().any(names_localhost))
                .then_some(Self::Hosts)
        }
    }

    /// The number of the first line that is no entry of a hosts file, or else no property.
    pub(super) fn first_other_line(self, text: &str) -> Option<u32> {
        let is_entry = |line: &str| match self {
            Self::Hosts => host_names(line).is_some(),
            _ => is_property(line),
        };
        let (number, _) =
            logical_lines(text).find(|(_, line)| is_significant(line) && !is_entry(line))?;
        Some(number as u32 + 1)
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

/// Also reads JSON with the mistakes that people make, such as a comment or a comma too many. The checks then name them.
pub(super) fn parse_json(text: &str) -> Option<Value> {
    parse_to_serde_value(&text.replace(['“', '”'], "\""), &ParseOptions::default()).ok()
}

/// A comment above the brace need not be a part of the file.
fn is_object_of_options(text: &str) -> bool {
    text.trim_start().starts_with('{')
        && matches!(parse_json(text), Some(Value::Object(it)) if !it.is_empty() && first_other_key(&it).is_none())
}

/// For a `.json`. With a whole object in a line, it is a log.
fn is_faulty_daemon_json(text: &str) -> bool {
    let has_option = match parse_json(text) {
        // Other programs have `debug` or `features` too, and so does docker's client. None has `log-driver`.
        Some(Value::Object(object)) => object
            .keys()
            .any(|key| key.contains('-') && is_daemon_option(key)),
        Some(_) => false,
        None => text.lines().any(has_option),
    };
    has_option && !text.lines().any(|line| record(line).is_some())
}

/// The object that fills a line.
pub(super) fn record(line: &str) -> Option<Map<String, Value>> {
    line.starts_with('{')
        .then(|| serde_json::from_str(line).ok())?
}

/// The first key that is no option of dockerd, not even a misspelled one.
pub(super) fn first_other_key(object: &Map<String, Value>) -> Option<&str> {
    let mut entries = object.iter();
    let (key, _) = entries.find(|(key, value)| !resembles_daemon_option(key, value))?;
    Some(key)
}

/// Whether a line has a time of day, as those of a log do.
pub(super) fn has_time(line: &str) -> bool {
    line.as_bytes()
        .array_windows()
        .any(|it| matches!(it, [b'0'..=b'9', b':', b'0'..=b'5', b'0'..=b'9', b':']))
}

/// `docker service logs nifi` also begins its lines with `nifi.`, and an error may begin with `Error:`.
fn is_property(line: &str) -> bool {
    let is_of_nifi = line.starts_with("nifi.");
    let is_one_word = |(_, value): &(&str, &str)| !value.trim().contains(' ');
    let entry = line.split_once('=').filter(|(key, _)| !key.contains(':'));
    let entry = entry.or_else(|| {
        line.split_once([':', ' '])
            .filter(|it| is_of_nifi && is_one_word(it))
    });
    entry.is_some_and(|(key, _)| {
        !key.trim().contains([' ', '@', ':']) && (is_of_nifi || !has_time(line))
    })
}

pub(super) fn is_nifi_property(line: &str) -> bool {
    line.starts_with("nifi.") && is_property(line) && !line.starts_with("nifi.properties")
}

fn has_nifi_property(text: &str) -> bool {
    text.lines().map(str::trim).any(is_nifi_property)
}

fn is_hosts_entry(line: &str) -> bool {
    host_names(line).is_some_and(|names| !names.is_empty())
}

/// Each whole hosts file does. The output of `getent hosts` has the same form, but only the names that were asked for.
fn names_localhost(line: &str) -> bool {
    host_names(line).is_some_and(|names| names.contains(&"localhost"))
}

/// The names after the address, if the line has nothing else.
fn host_names(line: &str) -> Option<Vec<&str>> {
    let is_name = |word: &&str| {
        word.contains(char::is_alphabetic)
            && word
                .chars()
                .all(|it| it.is_alphanumeric() || "-_.".contains(it))
    };
    let mut words = line.split('#').next()?.split_whitespace();
    // An address of IPv6 may name its interface after a percent sign.
    words.next()?.split('%').next()?.parse::<IpAddr>().ok()?;
    words.map(|word| Some(word).filter(is_name)).collect()
}
