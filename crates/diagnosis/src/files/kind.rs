//! Decides what kind of settings a file holds, by its name or by a parser that accepts all of it.

use serde_json::{Map, Value};
use std::net::IpAddr;
use std::path::Path;
use swarm_checks::engine::{is_daemon_option, resembles_daemon_option};
use swarm_facts::app::logical_lines;
use swarm_facts::parse::{is_stack, is_top_key};

/// The keys under which a line of JSON in a log has its message, and that of the docker command's own file.
const FOREIGN_KEYS: [&str; 7] = [
    "msg", "message", "MESSAGE", "log", "level", "error", "auths",
];
/// The usual options without a dash in their name. The others, such as `group`, are keys of many programs.
const PLAIN_OPTIONS: [&str; 7] = ["bip", "debug", "dns", "hosts", "iptables", "ipv6", "mtu"];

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
            // Such names are in use for other files too, such as an inventory of Ansible.
            Self::Settings(FileKind::Hosts) if !text.lines().any(is_hosts_entry) => None,
            Self::Settings(FileKind::NifiProperties) if !has_nifi_property(text) => None,
            Self::Settings(kind) => Some(*kind),
            Self::Text => None,
            Self::Json => match serde_json::from_str::<Value>(text) {
                Ok(value) if value["services"].is_object() => Some(FileKind::Stack),
                Ok(_) => Self::Nothing.kind(text),
                Err(_) if is_json_log(text) => None,
                Err(_) if has_key(text, |key| key == "services") => Some(FileKind::Stack),
                Err(_) => (has_key(text, is_daemon_option)
                    || text.split('"').any(is_daemon_option))
                .then_some(FileKind::DaemonJson),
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
            (consists_of(&lines, |line| count_names(line).is_some())
                && lines.iter().any(|it| is_hosts_entry(it)))
            .then_some(Self::Hosts)
        }
    }

    /// The kind of a text that no parser accepts, and that begins as such a file does.
    pub(super) fn damaged(text: &str) -> Option<Self> {
        let first = text.lines().map(str::trim).find(|it| is_significant(it))?;
        let is_in_braces = first.starts_with('{') && !is_json_log(text);

        if (is_in_braces
            || (begins_stack(first)
                && (key_of(first) != Some("name") || has_services_at_top(text))))
            && has_key(text, |key| key == "services")
        {
            Some(Self::Stack)
        } else if is_in_braces
            && has_key(text, is_daemon_option)
            && serde_json::from_str::<Value>(text).is_err()
        {
            Some(Self::DaemonJson)
        } else {
            is_nifi_property(first).then_some(Self::NifiProperties)
        }
    }

    /// The start of a damaged text that its parser accepts, if only lines of another kind follow.
    pub(super) fn valid_start(self, text: &str) -> Option<&str> {
        let end = match self {
            Self::DaemonJson => {
                let mut values = serde_json::Deserializer::from_str(text).into_iter::<Value>();
                values.next()?.ok()?;
                values.byte_offset()
            }
            Self::Stack => {
                let is_inside = |line: &&str| {
                    line.starts_with(' ') || !is_significant(line.trim()) || begins_stack(line)
                };
                text.split_inclusive('\n')
                    .take_while(is_inside)
                    .map(str::len)
                    .sum()
            }
            Self::NifiProperties | Self::Hosts => return None,
        };
        let (start, rest) = text.split_at(end);
        let goes_on = |line: &str| match self {
            Self::Stack => line.starts_with([' ', '\t']) || begins_stack(line),
            _ => line.trim_start().starts_with(['{', '}', ',', '"']),
        };
        let lines_to_test = if self == Self::Stack { usize::MAX } else { 1 };
        let is_over = !rest.trim_start().lines().take(lines_to_test).any(goes_on);
        (is_over && Self::parsed(start) == Some(self)).then_some(start)
    }

    /// The kind of settings that have such a line.
    pub(super) fn shown_by(line: &str) -> Option<Self> {
        // Markdown quotes with `>`.
        let line = line.trim_start_matches(['>', ' ', '\t']).trim_end();
        let is_plain = line.starts_with(['"', '“'])
            && key_of(line).is_some_and(|it| PLAIN_OPTIONS.contains(&it));
        let has_option =
            || !has_time(line) && (is_plain || has_key(line, is_own_option) || are_options(line));
        let after_services = line.strip_prefix("services:").map(str::trim_start);
        if after_services.is_some_and(|rest| rest.is_empty() || rest.starts_with('#')) {
            Some(Self::Stack)
        } else if is_nifi_property(line) {
            Some(Self::NifiProperties)
        } else if (line.starts_with(['"', '“']) || line.contains('{')) && has_option() {
            Some(Self::DaemonJson)
        } else {
            is_hosts_entry(line).then_some(Self::Hosts)
        }
    }

    /// Whether a text with such a line is a whole document of another program, such as Traefik's routes.
    pub(super) fn is_look_alike(self, text: &str) -> bool {
        match self {
            Self::DaemonJson => serde_json::from_str::<Value>(text).is_ok(),
            Self::Stack => {
                let first = text.lines().find(|it| is_significant(it.trim()));
                let is_section = |key: &str| key.bytes().all(|it| it.is_ascii_lowercase());
                first.and_then(key_of).is_some_and(is_section) && !has_services_at_top(text)
            }
            Self::NifiProperties | Self::Hosts => false,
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

/// Whether the text is one JSON object with options of dockerd.
fn are_options(text: &str) -> bool {
    serde_json::from_str::<Map<_, _>>(text).is_ok_and(|object| {
        let (known, other): (Vec<_>, Vec<_>) = object
            .iter()
            .partition(|(key, value)| resembles_daemon_option(key, value));
        let has_own_option = known.iter().any(|(key, _)| key.contains('-'));
        !FOREIGN_KEYS.iter().any(|key| object.contains_key(*key))
            && (has_own_option || (!known.is_empty() && other.len() <= 1))
    })
}

/// Whether it is a series of objects that are no options. The very first line may be cut, or a banner.
fn is_json_log(text: &str) -> bool {
    let is_record = |object: Map<String, Value>| {
        object
            .iter()
            .any(|(key, value)| !resembles_daemon_option(key, value))
            && object.keys().all(|key| !is_own_option(key))
    };
    let lines = text
        .trim_start()
        .lines()
        .take(3)
        .filter(|line| line.starts_with('{'));
    let series = serde_json::Deserializer::from_str(text).into_iter::<Map<_, _>>();
    let mut series = Vec::from_iter(series.take(2).map_while(Result::ok));
    lines.flat_map(serde_json::from_str).any(is_record)
        || (series.len() == 2 && series.pop().is_some_and(is_record))
}

/// Other programs have `debug` too, but no `live-restore`.
fn is_own_option(key: &str) -> bool {
    key.contains('-') && is_daemon_option(key)
}

pub(super) fn begins_stack(line: &str) -> bool {
    key_of(line).is_some_and(is_top_key)
}

fn has_services_at_top(text: &str) -> bool {
    text.lines().any(|line| line.starts_with("services:"))
}

fn has_key(text: &str, is_wanted: fn(&str) -> bool) -> bool {
    text.split(['\n', '{', ','])
        .filter_map(key_of)
        .any(is_wanted)
}

/// The key of a line of YAML or JSON, without its quotes.
fn key_of(line: &str) -> Option<&str> {
    let (key, _) = line.split_once(':')?;
    Some(key.trim().trim_matches(['"', '\'', '“', '”']))
}

/// Whether a line has a time of day, as those of a log do.
fn has_time(line: &str) -> bool {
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

fn is_nifi_property(line: &str) -> bool {
    line.starts_with("nifi.") && is_property(line) && !line.starts_with("nifi.properties")
}

fn has_nifi_property(text: &str) -> bool {
    text.lines().map(str::trim).any(is_nifi_property)
}

fn is_hosts_entry(line: &str) -> bool {
    count_names(line).is_some_and(|count| count > 0)
}

/// The names after the address in a line of hosts. An access log also begins its lines with an address, but has other words.
fn count_names(line: &str) -> Option<usize> {
    let is_name = |word: &str| {
        word.contains(char::is_alphabetic)
            && word
                .chars()
                .all(|it| it.is_alphanumeric() || "-_.".contains(it))
    };
    let mut words = line
        .split_whitespace()
        .take_while(|it| !it.starts_with('#'));
    // An address of IPv6 may name its interface after a percent sign.
    words.next()?.split('%').next()?.parse::<IpAddr>().ok()?;
    words.try_fold(0, |count, word| {
        is_name(word.split('#').next()?).then_some(count + 1)
    })
}
