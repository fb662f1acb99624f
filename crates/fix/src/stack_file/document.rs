//! Changes one value in the text of a YAML document. The result is parsed again, and counts only if nothing else has changed.

use super::Obstacle;
use super::syntax::{Node, NodeKind, parse};
use serde_json::{Value, json};
use std::ops::Range;

pub(super) struct Document {
    pub(super) text: String,
    root: Node,
}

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
        if self.get(path).is_some_and(has_variable) {
            return Err(Obstacle::Variable);
        }
        let (place, written) = self.splice(path, new)?;
        let written = if self.text.contains("\r\n") {
            written.replace('\n', "\r\n")
        } else {
            written
        };
        let edited =
            Self::parse([&self.text[..place.start], &written, &self.text[place.end..]].concat())
                .map_err(|_| Obstacle::Layout)?;
        if edited.root.value != wanted {
            return Err(if self.text.contains('&') {
                Obstacle::Anchor
            } else {
                Obstacle::Layout
            });
        }
        *self = edited;
        Ok(())
    }

    /// The part of the text to replace, and its replacement.
    fn splice(&self, path: &[String], new: &Value) -> Result<(Range<usize>, String), Obstacle> {
        let (mut node, mut rest) = (&self.root, path);
        while let [key, below @ ..] = rest
            && let Some(child) = node.child(key)
        {
            if below.is_empty() && new.is_null() {
                return Ok(self.removal(node, node.position(key).unwrap_or_default()));
            }
            (node, rest) = (child, below);
        }
        let nested = |keys: &[String]| {
            keys.iter()
                .rev()
                .fold(new.clone(), |inner, key| json!({key: inner}))
        };
        match (node.kind, rest) {
            (NodeKind::Alias, [_, ..]) => Err(Obstacle::Anchor),
            (_, []) | (NodeKind::Scalar, _) => Ok(self.replacement(node, &nested(rest))),
            (NodeKind::List { .. }, _) => Ok(self.addition(node, json!([new]))),
            (NodeKind::Map { .. }, _) => Ok(self.addition(node, nested(rest))),
        }
    }

    fn replacement(&self, node: &Node, new: &Value) -> (Range<usize>, String) {
        let (Range { start, end }, written) = (node.place.clone(), inline(new));
        match node.kind {
            // Brackets have to stand further right than their key, and a dash does not.
            NodeKind::List { in_brackets: false } | NodeKind::Map { in_brackets: false } => {
                let line = self.line_start(start);
                match self.text[..line].trim_end() {
                    before if before.ends_with(':') => (before.len()..end, format!(" {written}")),
                    _ => (line..end, format!("{}  {written}", self.indent(node))),
                }
            }
            _ if start == end => (start..end, format!(" {written}")),
            NodeKind::Scalar if self.text[start..].starts_with('"') => {
                (start..end, as_parsed(new).to_string())
            }
            _ => (start..end, written),
        }
    }

    /// Adds the only entry of `new` to a list or mapping.
    fn addition(&self, parent: &Node, new: Value) -> (Range<usize>, String) {
        if !parent.is_in_brackets() {
            let (at, indent) = (self.line_end(parent.place.end), self.indent(parent));
            return (
                at..at,
                block(&new)
                    .iter()
                    .flat_map(|line| ["\n", &indent, line])
                    .collect(),
            );
        }
        let written = inline(&new);
        let (at, comma) = parent
            .children
            .last()
            .map_or((parent.place.start + 1, ""), |last| (last.place.end, ", "));
        (at..at, format!("{comma}{}", &written[1..written.len() - 1]))
    }

    fn removal(&self, parent: &Node, index: usize) -> (Range<usize>, String) {
        let places: Vec<_> = parent
            .entries()
            .iter()
            .map(|entry| entry[0].place.start..entry[entry.len() - 1].place.end)
            .collect();
        let own = &places[index];
        let place = match index {
            _ if places.len() == 1 => {
                return self.replacement(
                    parent,
                    &if parent.value.is_array() {
                        json!([])
                    } else {
                        json!({})
                    },
                );
            }
            _ if !parent.is_in_brackets() => {
                self.line_end(self.line_start(self.line_start(own.start).saturating_sub(1)))
                    ..self.line_end(own.end)
            }
            0 => own.start..places[1].start,
            _ => places[index - 1].end..own.end,
        };
        (place, String::new())
    }

    /// The blanks before the keys or dashes of a block.
    fn indent(&self, block: &Node) -> String {
        let first = block.children.first().unwrap_or(block).place.start;
        let before = &self.text[self.line_start(first)..first];
        let dash = if block.value.is_array() {
            before.rfind('-')
        } else {
            None
        };
        " ".repeat(dash.unwrap_or(before.len()))
    }

    fn line_start(&self, at: usize) -> usize {
        self.text[..at].rfind('\n').map_or(0, |end| end + 1)
    }

    fn line_end(&self, at: usize) -> usize {
        self.text[at..]
            .find(['\r', '\n'])
            .map_or(self.text.len(), |length| at + length)
    }
}

/// What [`Document::set`] does, to the parsed document.
pub(super) fn put(into: &mut Value, path: &[String], new: &Value) {
    let [key, below @ ..] = path else {
        return into.clone_from(new);
    };
    let is_removal = new.is_null() && below.is_empty();
    match into {
        Value::Array(list) => match key
            .parse::<usize>()
            .ok()
            .filter(|index| *index < list.len())
        {
            Some(index) if is_removal => drop(list.remove(index)),
            Some(index) => put(&mut list[index], below, new),
            None => list.extend((!new.is_null()).then(|| new.clone())),
        },
        Value::Object(entries) if is_removal => drop(entries.remove(key)),
        _ if new.is_null() && into.get(key).is_none() => {}
        Value::Object(_) => put(&mut into[key], below, new),
        _ => {
            *into = json!({});
            put(into, path, new);
        }
    }
}

/// The value as the parser reads it from a file, where a dollar sign is doubled.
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

pub(super) fn has_variable(value: &Value) -> bool {
    value.to_string().replace("$$", "").contains('$')
}

/// A list or mapping with one entry on each line.
pub(super) fn block(value: &Value) -> Vec<String> {
    let mut lines = Vec::from_iter(
        value
            .as_array()
            .into_iter()
            .flatten()
            .map(|item| format!("- {}", inline(item))),
    );
    for (key, inner) in value.as_object().into_iter().flatten() {
        let (key, below) = (inline(&json!(key)), block(inner));
        if inner.is_object() && !below.is_empty() {
            lines.push(format!("{key}:"));
            lines.extend(below.iter().map(|line| format!("  {line}")));
        } else {
            lines.push(format!("{key}: {}", inline(inner)));
        }
    }
    lines
}

fn inline(value: &Value) -> String {
    match value {
        Value::String(text) if needs_no_quotes(text) => text.clone(),
        Value::String(_) => as_parsed(value).to_string(),
        Value::Array(list) => format!(
            "[{}]",
            list.iter().map(inline).collect::<Vec<_>>().join(", ")
        ),
        Value::Object(entries) => {
            let pairs = entries
                .iter()
                .map(|(key, value)| format!("{}: {}", inline(&json!(key)), inline(value)));
            format!("{{{}}}", pairs.collect::<Vec<_>>().join(", "))
        }
        other => other.to_string(),
    }
}

/// Whether each version of YAML reads it as a string, also between brackets.
fn needs_no_quotes(text: &str) -> bool {
    const KEYWORDS: [&str; 9] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];
    let is_no_number = text.starts_with(|char: char| char.is_ascii_alphabetic() || char == '/')
        || text.ends_with(['M', 's'])
        || text.matches('.').count() == 3 && text.len() > 3;
    is_no_number
        && text
            .chars()
            .all(|char| char.is_ascii_alphanumeric() || "_-./=".contains(char))
        && !KEYWORDS.contains(&text.to_ascii_lowercase().as_str())
}
