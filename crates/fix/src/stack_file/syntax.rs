//! A YAML document with the place of each value in its text.

use super::Obstacle;
use saphyr_parser::{Event, Marker, Parser, ScalarStyle};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::ops::Range;

/// The most bytes that aliases may repeat.
const MAX_REPEATED: usize = 1 << 20;
const MAX_DEPTH: usize = 32;

pub(super) struct Node {
    pub(super) place: Range<usize>,
    pub(super) kind: NodeKind,
    /// The items of a list, or the keys and values of a mapping by turns.
    pub(super) children: Vec<Node>,
    /// With aliases followed and merge keys merged. Each scalar is a string or null.
    pub(super) value: Value,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum NodeKind {
    Scalar,
    Alias,
    List { in_brackets: bool },
    Map { in_brackets: bool },
}

pub(super) fn parse(text: &str) -> Result<Node, Obstacle> {
    let content = text.trim_start_matches('\u{feff}');
    // The parser counts characters. These are the offset of each, and the number of the first in each line.
    let skipped = text.len() - content.len();
    let offsets: Vec<usize> = content.char_indices().map(|(at, _)| skipped + at).collect();
    let breaks = content
        .chars()
        .enumerate()
        .filter(|(_, char)| *char == '\n');
    let starts: Vec<usize> = std::iter::once(0)
        .chain(breaks.map(|(number, _)| number + 1))
        .collect();
    let offset = |marker: Marker| {
        let start = starts.get(marker.line().saturating_sub(1));
        start
            .and_then(|start| offsets.get(start + marker.col()))
            .copied()
            .unwrap_or(text.len())
    };
    let (mut open, mut anchors, mut repeated) = (
        Vec::<(Node, usize)>::new(),
        BTreeMap::<usize, Value>::new(),
        0,
    );
    for event in Parser::new_from_str(content) {
        let (event, span) = event.map_err(|error| Obstacle::Malformed(error.marker().line()))?;
        let (start, end) = (after_anchor(text, offset(span.start)), offset(span.end));
        let node = |end: usize, kind, value| Node {
            place: start..end.max(start),
            kind,
            children: Vec::new(),
            value,
        };
        let (done, anchor) = match event {
            Event::Scalar(scalar, style, anchor, _) => {
                let is_null = style == ScalarStyle::Plain && ["", "~", "null"].contains(&&*scalar);
                let is_written =
                    !is_null || !scalar.is_empty() && text[start..].starts_with(&*scalar);
                let end = match style {
                    _ if !is_written => start,
                    ScalarStyle::SingleQuoted | ScalarStyle::DoubleQuoted => {
                        start + quoted_length(&text[start..])
                    }
                    _ => text[..end].trim_end().len(),
                };
                let mut scalar = node(
                    end,
                    NodeKind::Scalar,
                    if is_null { Value::Null } else { scalar.into() },
                );
                // A value that is left out belongs right after the colon of its key.
                if let Some(key) = open.last().and_then(|(parent, _)| parent.children.last())
                    && !is_written
                {
                    let at = key.place.end + usize::from(text[key.place.end..].starts_with(':'));
                    scalar.place = at..at;
                }
                (scalar, anchor)
            }
            Event::Alias(anchor) => {
                let value = anchors.get(&anchor).cloned().unwrap_or_default();
                repeated += value.to_string().len();
                (node(end, NodeKind::Alias, value), 0)
            }
            Event::SequenceStart(anchor, _) | Event::MappingStart(anchor, _)
                if open.len() < MAX_DEPTH =>
            {
                // A list that is not indented begins after its first dash.
                let kind = match event {
                    Event::SequenceStart(..) => NodeKind::List {
                        in_brackets: text[start..].starts_with('['),
                    },
                    _ => NodeKind::Map {
                        in_brackets: text[start..].starts_with('{'),
                    },
                };
                open.push((node(start, kind, Value::Null), anchor));
                continue;
            }
            Event::SequenceStart(..) | Event::MappingStart(..) => return Err(Obstacle::TooLarge),
            Event::SequenceEnd | Event::MappingEnd => {
                let Some((mut done, anchor)) = open.pop() else {
                    continue;
                };
                done.place.end = if done.is_in_brackets() {
                    start + 1
                } else {
                    done.children.last().map_or(start, |last| last.place.end)
                };
                done.value = done.resolved();
                (done, anchor)
            }
            _ => continue,
        };
        if repeated > MAX_REPEATED {
            return Err(Obstacle::TooLarge);
        }
        anchors.extend((anchor > 0).then(|| (anchor, done.value.clone())));
        match open.last_mut() {
            Some((parent, _)) => parent.children.push(done),
            None => return Ok(done),
        }
    }
    Err(Obstacle::Malformed(1))
}

/// Where a value itself begins. The parser's span includes its anchor.
fn after_anchor(text: &str, start: usize) -> usize {
    let rest = text[start..]
        .strip_prefix('&')
        .and_then(|anchor| anchor.split_once(char::is_whitespace));
    rest.map_or(start, |(_, value)| text.len() - value.trim_start().len())
}

/// The length of the quoted scalar at the start of a text. The parser's own span includes the comment after it.
fn quoted_length(text: &str) -> usize {
    let (bytes, mut at) = (text.as_bytes(), 1);
    while at < bytes.len() {
        match (bytes[0], &bytes[at..]) {
            (b'"', [b'\\', ..]) | (b'\'', [b'\'', b'\'', ..]) => at += 2,
            (quote, [next, ..]) if quote == *next => return at + 1,
            _ => at += 1,
        }
    }
    text.len()
}

impl Node {
    pub(super) fn is_in_brackets(&self) -> bool {
        matches!(
            self.kind,
            NodeKind::List { in_brackets: true } | NodeKind::Map { in_brackets: true }
        )
    }

    /// Each item of a list, or each key of a mapping with its value.
    pub(super) fn entries(&self) -> Vec<&[Self]> {
        self.children
            .chunks(if matches!(self.kind, NodeKind::Map { .. }) {
                2
            } else {
                1
            })
            .collect()
    }

    /// The entry with this key or index, unless it is only inherited.
    pub(super) fn position(&self, key: &str) -> Option<usize> {
        match self.kind {
            NodeKind::Map { .. } => self
                .entries()
                .iter()
                .rposition(|entry| entry[0].value == key),
            _ => key
                .parse()
                .ok()
                .filter(|index| *index < self.children.len()),
        }
    }

    pub(super) fn child(&self, key: &str) -> Option<&Self> {
        self.entries()[self.position(key)?].last()
    }

    fn resolved(&self) -> Value {
        if matches!(self.kind, NodeKind::List { .. }) {
            return self
                .children
                .iter()
                .map(|item| item.value.clone())
                .collect();
        }
        let mut entries = Map::new();
        for pair in self.children.chunks_exact(2) {
            let (key, value) = (pair[0].value.as_str().unwrap_or_default(), &pair[1].value);
            if key != "<<" {
                entries.insert(key.to_owned(), value.clone());
                continue;
            }
            let merged = value
                .as_array()
                .map_or(std::slice::from_ref(value), Vec::as_slice);
            for (key, value) in merged.iter().filter_map(Value::as_object).flatten() {
                entries.entry(key).or_insert_with(|| value.clone());
            }
        }
        entries.into()
    }
}
