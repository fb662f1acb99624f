//! Parses YAML into a tree that keeps the byte range of each value.

use super::Obstacle;
use saphyr_parser::{Event, Marker, Parser, ScalarStyle};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::ops::Range;

/// The most bytes that aliases may repeat.
const MAX_REPEATED: usize = 1 << 20;
const MAX_DEPTH: usize = 32;
/// The parser numbers anchors from 1.
const NO_ANCHOR: usize = 0;
const BYTE_ORDER_MARK: char = '\u{feff}';

pub(super) struct Node {
    /// The byte range of the value in the text.
    pub(super) span: Range<usize>,
    pub(super) kind: NodeKind,
    /// The items of a list, or the alternating keys and values of a mapping.
    pub(super) children: Vec<Node>,
    /// The value with aliases and merge keys resolved. Each scalar is a string or null.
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
    let content = text.trim_start_matches(BYTE_ORDER_MARK);
    let positions = Positions::new(text, content);
    let mut builder = TreeBuilder {
        text,
        ..TreeBuilder::default()
    };

    for event in Parser::new_from_str(content) {
        let (event, span) = event.map_err(|error| Obstacle::Malformed(error.marker().line()))?;
        let start = after_anchor(text, positions.byte_offset(span.start));
        builder.add_event(event, start..positions.byte_offset(span.end))?;

        if let Some(root) = builder.root.take() {
            return Ok(root);
        }
    }
    // The text has no document, which is reported as an error in its first line.
    Err(Obstacle::Malformed(1))
}

/// Converts the parser's lines and columns, which count characters, to byte offsets.
struct Positions {
    /// The byte offset of each character.
    offsets: Vec<usize>,
    /// The index of the first character of each line.
    line_starts: Vec<usize>,
    text_length: usize,
}

impl Positions {
    /// `content` is `text` without its byte order mark.
    fn new(text: &str, content: &str) -> Self {
        let skipped = text.len() - content.len();
        let mut offsets = Vec::new();
        let mut line_starts = vec![0];
        for (offset, char) in content.char_indices() {
            offsets.push(skipped + offset);
            if char == '\n' {
                line_starts.push(offsets.len());
            }
        }
        Self {
            offsets,
            line_starts,
            text_length: text.len(),
        }
    }

    fn byte_offset(&self, marker: Marker) -> usize {
        self.line_starts
            .get(marker.line().saturating_sub(1))
            .and_then(|start| self.offsets.get(start + marker.col()))
            .copied()
            .unwrap_or(self.text_length)
    }
}

#[derive(Default)]
struct TreeBuilder<'a> {
    text: &'a str,
    /// The lists and mappings that have not ended yet, each with its anchor.
    open: Vec<(Node, usize)>,
    anchors: BTreeMap<usize, Value>,
    /// The number of bytes that aliases have repeated so far.
    repeated: usize,
    /// Set once the document is complete.
    root: Option<Node>,
}

impl TreeBuilder<'_> {
    fn add_event(&mut self, event: Event<'_>, span: Range<usize>) -> Result<(), Obstacle> {
        let start = span.start;
        match event {
            Event::Scalar(scalar, style, anchor, _) => {
                let node = self.scalar_node(&scalar, style, span);
                self.attach(node, anchor);
            }
            Event::Alias(anchor) => self.add_alias(anchor, span)?,
            // For a list that is not indented, the parser points behind the first dash. In `- {a: b}` that is a bracket, but
            // it belongs to the item. So a list looks only for `[`, and a mapping only for `{`.
            Event::SequenceStart(anchor, _) => {
                let in_brackets = self.text[start..].starts_with('[');
                self.open_collection(NodeKind::List { in_brackets }, start, anchor)?;
            }
            Event::MappingStart(anchor, _) => {
                let in_brackets = self.text[start..].starts_with('{');
                self.open_collection(NodeKind::Map { in_brackets }, start, anchor)?;
            }
            Event::SequenceEnd | Event::MappingEnd => self.close_collection(start),
            _ => {}
        }
        Ok(())
    }

    fn scalar_node(&self, scalar: &str, style: ScalarStyle, span: Range<usize>) -> Node {
        let source = &self.text[span.start..];
        let is_null = style == ScalarStyle::Plain && matches!(scalar, "" | "~" | "null");
        // The parser also reports a null for a key without a value, as in `deploy:`. The text then has no such word.
        let is_left_out = is_null && (scalar.is_empty() || !source.starts_with(scalar));
        if is_left_out {
            let offset = self.after_last_key().unwrap_or(span.start);
            return Node::new(offset..offset, NodeKind::Scalar, Value::Null);
        }

        let end = match style {
            ScalarStyle::SingleQuoted | ScalarStyle::DoubleQuoted => {
                span.start + quoted_length(source)
            }
            _ => self.text[..span.end].trim_end().len(),
        };
        let value = if is_null { Value::Null } else { scalar.into() };
        Node::new(span.start..end, NodeKind::Scalar, value)
    }

    /// The offset after the last key and its colon, which is where a missing value belongs.
    fn after_last_key(&self) -> Option<usize> {
        let (parent, _) = self.open.last()?;
        let end = parent.children.last()?.span.end;
        Some(if self.text[end..].starts_with(':') {
            end + 1
        } else {
            end
        })
    }

    fn add_alias(&mut self, anchor: usize, span: Range<usize>) -> Result<(), Obstacle> {
        let value = self.anchors.get(&anchor).cloned().unwrap_or_default();
        self.repeated += value.to_string().len();
        if self.repeated > MAX_REPEATED {
            return Err(Obstacle::TooLarge);
        }

        self.attach(Node::new(span, NodeKind::Alias, value), NO_ANCHOR);
        Ok(())
    }

    fn open_collection(
        &mut self,
        kind: NodeKind,
        start: usize,
        anchor: usize,
    ) -> Result<(), Obstacle> {
        if self.open.len() >= MAX_DEPTH {
            return Err(Obstacle::TooLarge);
        }
        self.open
            .push((Node::new(start..start, kind, Value::Null), anchor));
        Ok(())
    }

    fn close_collection(&mut self, offset: usize) {
        let Some((mut node, anchor)) = self.open.pop() else {
            return;
        };
        node.span.end = if node.is_in_brackets() {
            // Include the closing bracket.
            offset + 1
        } else {
            node.children.last().map_or(offset, |last| last.span.end)
        };
        node.value = node.value_of_children();
        self.attach(node, anchor);
    }

    /// Adds a complete node to its parent, or makes it the root.
    fn attach(&mut self, node: Node, anchor: usize) {
        if anchor != NO_ANCHOR {
            self.anchors.insert(anchor, node.value.clone());
        }
        match self.open.last_mut() {
            Some((parent, _)) => parent.children.push(node),
            None => self.root = Some(node),
        }
    }
}

/// The offset at which a value itself begins. The parser's span includes its anchor.
fn after_anchor(text: &str, start: usize) -> usize {
    let rest = text[start..]
        .strip_prefix('&')
        .and_then(|anchor| anchor.split_once(char::is_whitespace));
    rest.map_or(start, |(_, value)| text.len() - value.trim_start().len())
}

/// The length of the quoted scalar at the start of a text. The parser's own span includes the comment after it.
fn quoted_length(text: &str) -> usize {
    let bytes = text.as_bytes();
    let mut offset = 1;
    while offset < bytes.len() {
        match (bytes[0], &bytes[offset..]) {
            // Double quotes escape with a backslash, and single quotes by doubling.
            (b'"', [b'\\', ..]) | (b'\'', [b'\'', b'\'', ..]) => offset += 2,
            (quote, [next, ..]) if quote == *next => return offset + 1,
            _ => offset += 1,
        }
    }
    text.len()
}

impl Node {
    fn new(span: Range<usize>, kind: NodeKind, value: Value) -> Self {
        Self {
            span: span.start..span.end.max(span.start),
            kind,
            children: Vec::new(),
            value,
        }
    }

    pub(super) fn is_in_brackets(&self) -> bool {
        matches!(
            self.kind,
            NodeKind::List { in_brackets: true } | NodeKind::Map { in_brackets: true }
        )
    }

    /// Each item of a list, or each key of a mapping with its value.
    pub(super) fn entries(&self) -> Vec<&[Self]> {
        let nodes_per_entry = match self.kind {
            NodeKind::Map { .. } => 2,
            _ => 1,
        };
        self.children.chunks(nodes_per_entry).collect()
    }

    /// The position of the entry with this key or index. An entry that comes from a merge key has none.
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

    /// The item at this index, or the value of this key.
    pub(super) fn child(&self, key: &str) -> Option<&Self> {
        self.entries()[self.position(key)?].last()
    }

    fn value_of_children(&self) -> Value {
        if matches!(self.kind, NodeKind::List { .. }) {
            return self
                .children
                .iter()
                .map(|item| item.value.clone())
                .collect();
        }

        let mut entries = Map::new();
        for pair in self.children.as_chunks::<2>().0 {
            let key = pair[0].value.as_str().unwrap_or_default();
            let value = &pair[1].value;
            if key == "<<" {
                merge_into(&mut entries, value);
            } else {
                entries.insert(key.to_owned(), value.clone());
            }
        }
        entries.into()
    }
}

/// Applies a merge key, whose value is a mapping or a list of mappings. Existing entries win.
fn merge_into(entries: &mut Map<String, Value>, merged: &Value) {
    let mappings = match merged {
        Value::Array(list) => list.as_slice(),
        single => std::slice::from_ref(single),
    };
    for (key, value) in mappings.iter().filter_map(Value::as_object).flatten() {
        entries.entry(key).or_insert_with(|| value.clone());
    }
}
