//! Replaces the scalars and comments of a YAML file, and keeps its structure and its line numbers.

use super::yaml::{Yaml, parse as parse_yaml};
use saphyr_parser::{Event, Parser, ScalarStyle, Span};
use std::borrow::Cow;
use swarm_redaction::redact as redact_text;

/// How many earlier items of a list are remembered.
const MAX_ITEMS: usize = 16;

/// Passes each value and each comment to a callback, which may replace it. `edit_value` also gets the enclosing lists and mappings.
///
/// Returns `None` if the text is not valid YAML, or if the result would have another structure.
pub(super) fn rewrite_values(
    text: &str,
    edit_value: impl FnMut(&[Level], &str) -> Option<String>,
    edit_comment: impl Fn(&str) -> String + Copy,
) -> Option<Cow<'_, str>> {
    let clean = apply_replacements(text, &find_replacements(text, edit_value, edit_comment)?);
    if clean == text {
        return Some(Cow::Borrowed(text));
    }
    same_shape(&parse_yaml(text).ok()?, &parse_yaml(&clean).ok()?).then_some(Cow::Owned(clean))
}

/// A value that is replaced: its bytes in the file, and the text that takes its place.
struct Replacement {
    start: usize,
    end: usize,
    value: String,
}

/// A list or mapping that has not ended yet.
pub(super) enum Level {
    Mapping {
        key: Option<String>,
        expects_key: bool,
    },
    List {
        /// The previous item, if it is a scalar.
        previous: Option<String>,
        /// The last scalar items. In a command, they show which item is a password.
        recent_items: Vec<String>,
    },
}

impl Level {
    pub(super) fn current_key(&self) -> Option<&str> {
        match self {
            Self::Mapping { key, .. } => key.as_deref(),
            Self::List { .. } => None,
        }
    }

    pub(super) fn recent_items(&self) -> Option<&[String]> {
        match self {
            Self::Mapping { .. } => None,
            Self::List { recent_items, .. } => Some(recent_items),
        }
    }

    fn expects_key(&self) -> bool {
        matches!(
            self,
            Self::Mapping {
                expects_key: true,
                ..
            }
        )
    }
}

/// The replacements in file order, or `None` if the text is not valid YAML.
fn find_replacements(
    text: &str,
    mut edit_value: impl FnMut(&[Level], &str) -> Option<String>,
    edit_comment: impl Fn(&str) -> String + Copy,
) -> Option<Vec<Replacement>> {
    let byte_offset = super::yaml::byte_offsets(text);
    let mut levels: Vec<Level> = Vec::new();
    let mut replacements = Vec::new();
    let mut previous_scalar_end = 0;

    for event in Parser::new_from_str(text) {
        let (event, span) = event.ok()?;
        match event {
            Event::Scalar(value, style, ..) => {
                let start = value_start(
                    text,
                    previous_scalar_end,
                    byte_offset(span.start.index()),
                    style,
                );
                let end = byte_offset(span.end.index());
                replace_comments(
                    text,
                    previous_scalar_end,
                    start,
                    edit_comment,
                    &mut replacements,
                );
                previous_scalar_end = end;

                let replacement = if levels.last().is_some_and(Level::expects_key) {
                    redact_key(&value)
                } else {
                    edit_value(&levels, &value)
                };
                if let Some(replacement) = replacement {
                    let original = text.get(start..end).unwrap_or_default().trim_end();
                    let end = start + original.len();
                    let value =
                        quote_over_lines(&replacement, original.matches('\n').count(), span);
                    replacements.push(Replacement { start, end, value });
                }
                advance(&mut levels, Some(value.into_owned()));
            }
            Event::Alias(_) => advance(&mut levels, None),
            Event::MappingStart(..) => levels.push(Level::Mapping {
                key: None,
                expects_key: true,
            }),
            Event::SequenceStart(..) => levels.push(Level::List {
                previous: None,
                recent_items: Vec::new(),
            }),
            Event::MappingEnd | Event::SequenceEnd => {
                levels.pop();
                advance(&mut levels, None);
            }
            _ => {}
        }
    }
    replace_comments(
        text,
        previous_scalar_end,
        text.len(),
        edit_comment,
        &mut replacements,
    );
    Some(replacements)
}

/// The key without its secret, or `None` if it has none. Only a key with `=` can have one: YAML reads `- PASSWORD=a: b` as a mapping,
/// whose key has half of the secret.
fn redact_key(key: &str) -> Option<String> {
    if !key.contains('=') {
        return None;
    }
    let clean = redact_text(key);
    (clean != key).then(|| clean.into_owned())
}

/// The offset at which a value begins: after any anchor and tag, and at the `|` or `>` of a block.
///
/// `start` is the offset that the parser reports. For a block, that is after the `|` or `>`, which is searched back to `previous_end`.
pub(super) fn value_start(
    text: &str,
    previous_end: usize,
    start: usize,
    style: ScalarStyle,
) -> usize {
    if matches!(style, ScalarStyle::Literal | ScalarStyle::Folded) {
        let header = text
            .get(previous_end..start)
            .and_then(|before| before.rfind(['|', '>']));
        return header.map_or(start, |index| previous_end + index);
    }

    // Skip each anchor (`&name`) and tag (`!!str`).
    let mut start = start;
    while let Some(rest) = text
        .get(start..)
        .filter(|rest| rest.starts_with(['&', '!']))
    {
        let property_end = rest.find(char::is_whitespace).unwrap_or(rest.len());
        let value = rest[property_end..].trim_start();
        start = text.len() - value.len();
    }
    start
}

/// Records that a key, a value or an item has ended. `scalar` is its text, if it has one.
fn advance(levels: &mut [Level], scalar: Option<String>) {
    match levels.last_mut() {
        Some(Level::Mapping { key, expects_key }) => {
            if *expects_key {
                *key = scalar;
            }
            *expects_key = !*expects_key;
        }
        Some(Level::List {
            previous,
            recent_items,
        }) => {
            recent_items.extend(scalar.clone());
            if recent_items.len() > MAX_ITEMS {
                recent_items.remove(0);
            }
            *previous = scalar;
        }
        None => {}
    }
}

/// Replaces the comments between two scalars, because people comment passwords out.
fn replace_comments(
    text: &str,
    start: usize,
    end: usize,
    edit_comment: impl Fn(&str) -> String + Copy,
    replacements: &mut Vec<Replacement>,
) {
    let Some(between) = text.get(start..end) else {
        return;
    };
    let mut index = start;
    for line in between.split_inclusive('\n') {
        let starts_line = index == 0 || text[..index].ends_with('\n');
        // In YAML, a `#` begins a comment only after white space or at the start of a line.
        let comment_start = line
            .find('#')
            .filter(|&hash| line[..hash].ends_with([' ', '\t']) || (hash == 0 && starts_line));
        if let Some(hash) = comment_start {
            let comment = line[hash..].trim_end();
            replacements.push(Replacement {
                start: index + hash,
                end: index + hash + comment.len(),
                value: edit_comment(comment),
            });
        }
        index += line.len();
    }
}

/// The text in double quotes, on as many lines as the value has in the file.
fn quote_over_lines(value: &str, line_breaks: usize, span: Span) -> String {
    let mut quoted = serde_json::Value::from(value).to_string();
    // Remove the closing quote, so that the line breaks go inside the string.
    quoted.pop();
    // After a backslash at the end of a line, YAML skips the line break and the indentation.
    let escaped_line_break = format!("\\\n{}", " ".repeat(span.start.col() + 1));
    quoted.push_str(&escaped_line_break.repeat(line_breaks));
    quoted.push('"');
    quoted
}

fn apply_replacements(text: &str, replacements: &[Replacement]) -> String {
    let mut clean = String::with_capacity(text.len());
    let mut copied_until = 0;
    for Replacement { start, end, value } in replacements {
        clean.push_str(text.get(copied_until..*start).unwrap_or_default());
        clean.push_str(value);
        copied_until = *end;
    }
    clean.push_str(text.get(copied_until..).unwrap_or_default());
    clean
}

/// Whether two documents have the same keys, lists and lines.
fn same_shape(old: &Yaml, new: &Yaml) -> bool {
    // A scalar may move: the text of a block begins below its `|`, but its quoted replacement begins beside the key.
    let is_scalar = old.entries().is_empty() && old.items().is_empty();
    if !is_scalar && old.line != new.line {
        return false;
    }
    if old.entries().len() != new.entries().len() || old.items().len() != new.items().len() {
        return false;
    }

    for ((old_key, old_line, old_value), (new_key, new_line, new_value)) in
        old.entries().iter().zip(new.entries())
    {
        // A key with `=` may have been redacted.
        let is_same_key = old_key == new_key || old_key.contains('=');
        if !is_same_key || old_line != new_line || !same_shape(old_value, new_value) {
            return false;
        }
    }
    old.items()
        .iter()
        .zip(new.items())
        .all(|(old, new)| same_shape(old, new))
}
