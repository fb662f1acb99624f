//! Changes one value in the text of a YAML document. The result is parsed again, and accepted only if nothing else has changed.

use super::Obstacle;
use super::syntax::{Node, NodeKind, parse};
use crate::api::items;
use serde_json::{Value, json};
use std::ops::Range;

pub(super) struct Document {
    pub(super) text: String,
    root: Node,
}

/// A byte range of the text, and the text that replaces it.
type Splice = (Range<usize>, String);

impl Document {
    pub(super) fn parse(text: String) -> Result<Self, Obstacle> {
        Ok(Self {
            root: parse(&text)?,
            text,
        })
    }

    /// The value at a path of keys and indexes.
    pub(super) fn get(&self, path: &[String]) -> Option<&Value> {
        path.iter().try_fold(&self.root.value, |value, key| {
            value
                .get(key)
                .or_else(|| value.get(key.parse::<usize>().ok()?))
        })
    }

    /// Sets a value, or removes it with `Null`. The index after the last item adds to a list.
    pub(super) fn set(&mut self, path: &[String], new: &Value) -> Result<(), Obstacle> {
        let mut wanted = self.root.value.clone();
        put(&mut wanted, path, &as_parsed(new));
        if wanted == self.root.value {
            return Ok(());
        }
        // A value such as `${TAG}` is set outside this file, so it is not overwritten.
        if self.get(path).is_some_and(has_variable) {
            return Err(Obstacle::Variable);
        }

        let text = self.apply_splice(self.find_splice(path, new)?);
        let edited = Self::parse(text).map_err(|_| Obstacle::Layout)?;
        if edited.root.value != wanted {
            // The edit did not have exactly the intended effect. If the file has anchors (`&name`), one of them is the likely reason.
            return Err(if self.text.contains('&') {
                Obstacle::Anchor
            } else {
                Obstacle::Layout
            });
        }

        *self = edited;
        Ok(())
    }

    fn apply_splice(&self, (range, mut replacement): Splice) -> String {
        if self.text.contains("\r\n") {
            replacement = replacement.replace('\n', "\r\n");
        }
        [
            &self.text[..range.start],
            &replacement,
            &self.text[range.end..],
        ]
        .concat()
    }

    /// Chooses the edit of the text: it removes an entry, replaces a value, or adds the missing part of the path.
    fn find_splice(&self, path: &[String], new: &Value) -> Result<Splice, Obstacle> {
        // Follow the path as far as the document has it.
        let mut node = &self.root;
        let mut remaining_path = path;
        while let [key, below @ ..] = remaining_path
            && let Some(child) = node.child(key)
        {
            if below.is_empty() && new.is_null() {
                return Ok(self.splice_to_remove(node, node.position(key).unwrap_or_default()));
            }
            node = child;
            remaining_path = below;
        }

        match (node.kind, remaining_path) {
            // The whole path exists.
            (_, []) => Ok(self.splice_to_replace(node, new)),
            // The path leads into an alias such as `*defaults`, whose text is shared with other places.
            (NodeKind::Alias, _) => Err(Obstacle::Anchor),
            // The path ends early at a scalar, such as the empty value of `deploy:`.
            (NodeKind::Scalar, _) => {
                Ok(self.splice_to_replace(node, &nest_under(remaining_path, new)))
            }
            (NodeKind::List { .. }, _) => Ok(self.splice_to_add(node, json!([new]))),
            (NodeKind::Map { .. }, _) => {
                Ok(self.splice_to_add(node, nest_under(remaining_path, new)))
            }
        }
    }

    fn splice_to_replace(&self, node: &Node, new: &Value) -> Splice {
        let Range { start, end } = node.span;
        let written = format_inline(new);
        match node.kind {
            // A block is replaced by an inline value such as `[a, b]`. The block may begin in the same column as its key, but a
            // bracket must not. So the new value goes directly after the key's colon. If something else follows that colon,
            // such as a comment, the value goes on the block's first line and is indented further.
            NodeKind::List { in_brackets: false } | NodeKind::Map { in_brackets: false } => {
                let line = self.line_start(start);
                match self.text[..line].trim_end() {
                    before if before.ends_with(':') => (before.len()..end, format!(" {written}")),
                    _ => (line..end, format!("{}  {written}", self.indent(node))),
                }
            }
            // The value was left out, so there is no space after the colon yet.
            _ if start == end => (start..end, format!(" {written}")),
            // A value in double quotes keeps them.
            NodeKind::Scalar if self.text[start..].starts_with('"') => {
                (start..end, as_parsed(new).to_string())
            }
            _ => (start..end, written),
        }
    }

    /// Appends one entry to a list or mapping. `new` has that entry in the form `[item]` or `{key: value}`.
    fn splice_to_add(&self, parent: &Node, new: Value) -> Splice {
        if !parent.is_in_brackets() {
            let end = self.line_end(parent.span.end);
            let indent = self.indent(parent);
            let lines = format_block(&new)
                .iter()
                .flat_map(|line| ["\n", &indent, line])
                .collect();
            return (end..end, lines);
        }

        let with_brackets = format_inline(&new);
        let without_brackets = &with_brackets[1..with_brackets.len() - 1];
        match parent.children.last() {
            Some(last) => (
                last.span.end..last.span.end,
                format!(", {without_brackets}"),
            ),
            None => {
                let after_bracket = parent.span.start + 1;
                (after_bracket..after_bracket, without_brackets.to_owned())
            }
        }
    }

    fn splice_to_remove(&self, parent: &Node, index: usize) -> Splice {
        let ranges: Vec<_> = parent
            .entries()
            .iter()
            .map(|entry| entry[0].span.start..entry[entry.len() - 1].span.end)
            .collect();

        // If the only entry of a block were removed, the block would read as null. So write `[]` or `{}`.
        if ranges.len() == 1 {
            let empty = if parent.value.is_array() {
                json!([])
            } else {
                json!({})
            };
            return self.splice_to_replace(parent, &empty);
        }

        // The entry takes its line break or one of its commas with it.
        let entry = &ranges[index];
        let range = if !parent.is_in_brackets() {
            self.previous_line_end(entry.start)..self.line_end(entry.end)
        } else if index == 0 {
            entry.start..ranges[1].start
        } else {
            ranges[index - 1].end..entry.end
        };
        (range, String::new())
    }

    /// The indentation of the keys or dashes of a block.
    fn indent(&self, block: &Node) -> String {
        let first = block.children.first().unwrap_or(block).span.start;
        let before = &self.text[self.line_start(first)..first];
        let dash = if block.value.is_array() {
            before.rfind('-')
        } else {
            None
        };
        " ".repeat(dash.unwrap_or(before.len()))
    }

    fn line_start(&self, offset: usize) -> usize {
        self.text[..offset].rfind('\n').map_or(0, |end| end + 1)
    }

    fn previous_line_end(&self, offset: usize) -> usize {
        let line_break = self.line_start(offset).saturating_sub(1);
        self.line_end(self.line_start(line_break))
    }

    fn line_end(&self, offset: usize) -> usize {
        self.text[offset..]
            .find(['\r', '\n'])
            .map_or(self.text.len(), |length| offset + length)
    }
}

/// Wraps a value in one mapping for each key, as in `{a: {b: value}}`.
fn nest_under(keys: &[String], value: &Value) -> Value {
    keys.iter()
        .rev()
        .fold(value.clone(), |inner, key| json!({key: inner}))
}

/// Makes the change of [`Document::set`] in a parsed value.
pub(super) fn put(into: &mut Value, path: &[String], new: &Value) {
    let [key, below @ ..] = path else {
        into.clone_from(new);
        return;
    };

    let is_removal = new.is_null() && below.is_empty();
    match into {
        Value::Array(list) => {
            let index = key
                .parse::<usize>()
                .ok()
                .filter(|index| *index < list.len());
            match index {
                Some(index) if is_removal => {
                    list.remove(index);
                }
                Some(index) => put(&mut list[index], below, new),
                // The item to remove does not exist.
                None if new.is_null() => {}
                None => list.push(new.clone()),
            }
        }
        Value::Object(entries) if is_removal => {
            entries.remove(key);
        }
        // The value to remove does not exist.
        _ if new.is_null() && into.get(key).is_none() => {}
        Value::Object(_) => put(&mut into[key], below, new),
        // The path continues below a scalar or null, so a mapping takes its place.
        _ => {
            *into = json!({});
            put(into, path, new);
        }
    }
}

/// The value as our parser would read it from a stack file: scalars are strings, and a dollar sign is doubled.
pub(super) fn as_parsed(value: &Value) -> Value {
    match value {
        Value::Null => Value::Null,
        Value::String(text) => text.replace('$', "$$").into(),
        Value::Array(list) => list.iter().map(as_parsed).collect(),
        Value::Object(entries) => entries
            .iter()
            .map(|(key, value)| (key, as_parsed(value)))
            .collect(),
        other => other.to_string().into(),
    }
}

/// Whether the value refers to a shell variable, such as `${TAG}`. `$$` is only an escaped dollar sign.
pub(super) fn has_variable(value: &Value) -> bool {
    value.to_string().replace("$$", "").contains('$')
}

/// Formats a list or mapping with one entry on each line.
pub(super) fn format_block(value: &Value) -> Vec<String> {
    let mut lines: Vec<String> = items(value)
        .map(|item| format!("- {}", format_inline(item)))
        .collect();
    for (key, inner) in value.as_object().into_iter().flatten() {
        let key = format_inline(&json!(key));
        let below = format_block(inner);
        if inner.is_object() && !below.is_empty() {
            lines.push(format!("{key}:"));
            lines.extend(below.iter().map(|line| format!("  {line}")));
        } else {
            lines.push(format!("{key}: {}", format_inline(inner)));
        }
    }
    lines
}

fn format_inline(value: &Value) -> String {
    match value {
        Value::String(text) if needs_no_quotes(text) => text.clone(),
        Value::String(_) => as_parsed(value).to_string(),
        Value::Array(list) => format!(
            "[{}]",
            list.iter()
                .map(format_inline)
                .collect::<Vec<_>>()
                .join(", ")
        ),
        Value::Object(entries) => {
            let pairs = entries.iter().map(|(key, value)| {
                format!("{}: {}", format_inline(&json!(key)), format_inline(value))
            });
            format!("{{{}}}", pairs.collect::<Vec<_>>().join(", "))
        }
        other => other.to_string(),
    }
}

/// Whether every version of YAML reads this text as a string without quotes, also between brackets.
fn needs_no_quotes(text: &str) -> bool {
    const KEYWORDS: [&str; 9] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];

    let starts_like_word = text.starts_with(|char: char| char.is_ascii_alphabetic() || char == '/');
    // Although they begin with a digit, `256M`, `30s` and `10.0.0.1` cannot be read as numbers. `...` would end the document.
    let has_unit = text.ends_with(['M', 's']);
    let looks_like_ipv4 = text.matches('.').count() == 3 && text != "...";
    let has_plain_characters = text
        .chars()
        .all(|char| char.is_ascii_alphanumeric() || "_-./=".contains(char));
    let is_keyword = KEYWORDS.contains(&text.to_ascii_lowercase().as_str());

    (starts_like_word || has_unit || looks_like_ipv4) && has_plain_characters && !is_keyword
}
