//! A block that no parser accepts never passes if it has a line that settings have. The parser says where it fails.

use super::kind::{
    FileKind, can_only_be_hosts_entry, first_other_key, first_significant_line, has_own_option,
    has_time, is_nifi_property, is_options_but_for_commas, is_own_option,
};
use serde::Deserialize;
use serde_json::{Deserializer, Map, Value};
use swarm_checks::engine::is_daemon_option;
use swarm_facts::parse::{redact_compose, stack_error};

/// Where the parser fails. Lines count from the start of the block.
pub(super) struct Refusal {
    pub(super) line: u32,
    pub(super) why: String,
    /// Whether the parser fails before the settings end, or their program skips such a line. Only then is the block judged.
    pub(super) is_inside: bool,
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
            can_only_be_hosts_entry(line).then_some(Self::Hosts)
        }
    }

    /// Why the parser of this kind refuses a block.
    pub(super) fn refusal(self, block: &str) -> Refusal {
        match self {
            Self::Stack => refusal_of_stack(block),
            Self::DaemonJson => refusal_of_json(block),
            Self::NifiProperties | Self::Hosts => Refusal {
                line: self.first_other_line(block).unwrap_or(1),
                why: "it is no entry".into(),
                is_inside: is_nifi_property(first_significant_line(block)),
            },
        }
    }
}

fn refusal_of_stack(block: &str) -> Refusal {
    // The parser's error may quote a value.
    let error = stack_error(&redact_compose(block));
    let (line, why) = error.map_or((1, "it is no valid YAML".into()), |it| (it.line, it.what));

    let up_to_error = Vec::from_iter(block.lines().take(line as usize));
    let is_indented = |line: &&str| line.starts_with([' ', '\t']);
    let is_inside = up_to_error.iter().any(|it| it.starts_with("services:"))
        && up_to_error.last().is_some_and(is_indented);
    Refusal {
        line,
        why,
        is_inside,
    }
}

fn refusal_of_json(block: &str) -> Refusal {
    let mut parser = Deserializer::from_str(block);
    let object = Map::<String, Value>::deserialize(&mut parser);
    let is_inside = object.is_err() && (has_own_option(block) || is_options_but_for_commas(block));

    let (line, why) = match object.and_then(|object| parser.end().map(|()| object)) {
        Ok(object) => {
            let key = first_other_key(&object).unwrap_or_default();
            let index = block
                .lines()
                .position(|line| line.contains(&format!("{key:?}")));
            (index.unwrap_or(0) + 1, "dockerd has no such option".into())
        }
        // The message for a value of the wrong type quotes it.
        Err(error) if error.is_data() => (error.line(), "it is no object".into()),
        Err(error) => {
            let message = error.to_string();
            let why = message.split(" at line ").next().unwrap_or_default();
            (error.line(), why.to_owned())
        }
    };
    Refusal {
        line: line as u32,
        why,
        is_inside,
    }
}

/// Whether a key of JSON in the line is an option of dockerd. dockerd logs its options too, but with a time.
fn has_option(line: &str) -> bool {
    if line.starts_with('{')
        && let Ok(object) = serde_json::from_str::<Map<_, _>>(line)
    {
        return !has_time(line) && object.keys().any(|key| is_daemon_option(key));
    }
    // The quotes or the colon may be wrong.
    let first_word = line
        .split([' ', ':'])
        .next()
        .unwrap_or_default()
        .trim_matches(['"', '\'']);
    if is_own_option(first_word) {
        return true;
    }
    let entries = match line.split_once('{') {
        _ if line.starts_with(['"', '“']) => line,
        Some((_, entries)) if !has_time(line) => entries,
        // A line of a chat has a time too.
        Some((before, _)) => return has_own_option(&line[before.len()..]),
        None => return false,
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
