//! A block that no parser accepts never passes if it has a line that settings have. The parser says where it fails.

use super::kind::{
    FileKind, are_options, has_time, is_broken_daemon_json, is_hosts_entry, is_nifi_property,
    is_significant,
};
use serde_json::{Deserializer, Map, Value};
use swarm_checks::engine::is_daemon_option;
use swarm_facts::parse::{redact_compose, stack_error};

/// Where the parser fails. Lines count from the start of the block.
pub(super) struct Refusal<'a> {
    pub(super) line: u32,
    pub(super) why: String,
    pub(super) judged: Judged<'a>,
}

/// What can be judged all the same.
pub(super) enum Judged<'a> {
    Nothing,
    /// The fault lies within the settings, or their program skips the line.
    All,
    /// The block begins with a whole object of JSON.
    Object(&'a str),
}

impl FileKind {
    /// The kind of settings that have such a line.
    pub(super) fn marked_by(line: &str) -> Option<Self> {
        // Markdown quotes with `>`, a diff marks new lines with `+`, and `cat -n` and `grep -n` number theirs.
        let line = line.trim_start_matches(['>', '+', ' ', '\t']);
        let line = match line.split_once(['\t', ':']) {
            Some((number, rest)) if number.parse::<u32>().is_ok() => rest.trim(),
            _ => line.trim_end(),
        };

        let value = line
            .split_once(':')
            .map_or("", |(_, value)| value.trim_start());
        let opens_mapping = value.is_empty() || value.starts_with(['{', '#']);
        if key_of(line) == Some("image") || (key_of(line) == Some("services") && opens_mapping) {
            Some(Self::Stack)
        } else if is_nifi_property(line) {
            Some(Self::NifiProperties)
        } else if has_option(line) {
            Some(Self::DaemonJson)
        } else {
            is_hosts_entry(line).then_some(Self::Hosts)
        }
    }

    /// Why the parser of this kind refuses a block.
    pub(super) fn refusal(self, block: &str) -> Refusal<'_> {
        let first = block.lines().map(str::trim).find(|it| is_significant(it));
        let first = first.unwrap_or_default();
        match self {
            Self::Stack => refusal_of_stack(block),
            Self::DaemonJson => refusal_of_json(block, first.starts_with('{')),
            Self::NifiProperties | Self::Hosts => Refusal {
                line: self.first_other_line(block).unwrap_or(1),
                why: "it is no entry".into(),
                judged: if is_nifi_property(first) {
                    Judged::All
                } else {
                    Judged::Nothing
                },
            },
        }
    }
}

fn refusal_of_stack(block: &str) -> Refusal<'_> {
    // The parser's error may quote a value.
    let error = stack_error(&redact_compose(block));
    let (line, why) = error.map_or((1, "it is no valid YAML".into()), |it| (it.line, it.what));

    let up_to_error = Vec::from_iter(block.lines().take(line as usize));
    let is_indented = |line: &&str| line.starts_with([' ', '\t']);
    let is_within = up_to_error.iter().any(|it| it.starts_with("services:"))
        && up_to_error.last().is_some_and(is_indented);
    let judged = if is_within {
        Judged::All
    } else {
        Judged::Nothing
    };
    Refusal { line, why, judged }
}

fn refusal_of_json(block: &str, begins_with_brace: bool) -> Refusal<'_> {
    let mut objects = Deserializer::from_str(block).into_iter::<Map<String, Value>>();
    let judged = match objects.next() {
        Some(Ok(object)) if are_options(&object) => Judged::Object(&block[..objects.byte_offset()]),
        _ if begins_with_brace && is_broken_daemon_json(block) => Judged::All,
        _ => Judged::Nothing,
    };

    let (line, why) = match serde_json::from_str::<Value>(block) {
        Ok(_) => (1, "it has keys that dockerd does not know".into()),
        Err(error) => {
            let message = error.to_string();
            let why = message.split(" at line ").next().unwrap_or_default();
            (error.line() as u32, why.to_owned())
        }
    };
    Refusal { line, why, judged }
}

/// Whether a key of JSON in the line is an option of dockerd. dockerd logs its options too, but with a time.
fn has_option(line: &str) -> bool {
    if line.starts_with('{')
        && let Ok(object) = serde_json::from_str::<Map<_, _>>(line)
    {
        return !has_time(line) && object.keys().any(|key| is_daemon_option(key));
    }
    // The quotes or the colon may be wrong. Other programs have `debug` too, but no `live-restore`.
    let first_word = line
        .split([' ', ':'])
        .next()
        .unwrap_or_default()
        .trim_matches(['"', '\'']);
    if first_word.contains('-') && is_daemon_option(first_word) {
        return true;
    }
    let entries = match line.split_once('{') {
        _ if line.starts_with(['"', '“']) => line,
        Some((_, entries)) if !has_time(line) => entries,
        _ => return false,
    };
    entries
        .split(['{', ','])
        .filter_map(key_of)
        .any(is_daemon_option)
}

/// The key of a line of YAML or JSON, without its quotes.
pub(super) fn key_of(line: &str) -> Option<&str> {
    let (key, _) = line.split_once(':')?;
    Some(key.trim().trim_matches(['"', '\'', '“', '”']))
}
