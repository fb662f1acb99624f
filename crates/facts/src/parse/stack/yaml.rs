//! A YAML tree with line numbers. Aliases and merge keys are resolved, within limits on size and depth.

use super::scalar::{is_bool, is_number};
use crate::compose::stack::{Refused, WithLine};
use crate::node::engine::ParseError;
use saphyr_parser::{Event, Marker, Parser, ScalarStyle, ScanError};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;

/// The most values that a file may hold once its aliases are followed. A real stack has some hundreds.
const MAX_VALUES: usize = 1_000_000;
/// The most bytes of text that a file may hold once its aliases are followed.
const MAX_BYTES: usize = 16 << 20;
/// The deepest nesting of lists and mappings.
const MAX_DEPTH: usize = 200;
const TOO_DEEP: &str = "it has more than 200 levels of lists and mappings";
/// The parser's error for its own limit, which it may meet first.
const RECURSION_ERROR: &str = "recursion limit exceeded";
/// The most lines that [`normalise_whitespace`] corrects.
const MAX_CORRECTED_LINES: usize = 256;
/// The tags that Compose gives a meaning.
const COMPOSE_TAGS: [&str; 2] = ["reset", "override"];
/// The parser numbers anchors from 1, and gives this number to a value without one.
const NO_ANCHOR: usize = 0;
/// The parser's errors for a line between brackets that is not indented enough.
const INDENTATION_ERRORS: [&str; 2] = [
    "invalid indentation",
    "invalid indentation in flow construct",
];

/// A value and the line it begins on.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Yaml {
    pub(super) line: u32,
    pub(super) kind: YamlValue,
}

/// How a scalar is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Style {
    /// Without quotes.
    Plain,
    /// In quotes, as a block, or with the tag `!!str`.
    Quoted,
    /// With a variable, which was replaced by its value.
    Replaced,
}

/// What a value is.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum YamlValue {
    /// Without quotes, the text may stand for a number, a boolean or null.
    Scalar(String, Style),
    List(Vec<Yaml>),
    /// Keys in their order, each with its line.
    Map(Vec<(String, u32, Yaml)>),
}

impl Yaml {
    pub(super) fn null(line: u32) -> Self {
        Self {
            line,
            kind: YamlValue::Scalar(String::new(), Style::Plain),
        }
    }

    /// The text of a scalar that is not null.
    pub(super) fn text(&self) -> Option<&str> {
        match &self.kind {
            YamlValue::Scalar(text, _) => (!self.is_null()).then_some(text.as_str()),
            _ => None,
        }
    }

    /// Like [`Self::text`], with the line.
    pub(super) fn located_text(&self) -> Option<WithLine<String>> {
        self.parse_located()
    }

    pub(super) fn parse_located<T: FromStr>(&self) -> Option<WithLine<T>> {
        Some(WithLine::new(self.line, self.text()?.parse().ok()?))
    }

    pub(super) fn is_map(&self) -> bool {
        matches!(self.kind, YamlValue::Map(_))
    }

    pub(super) fn is_null(&self) -> bool {
        matches!(&self.kind, YamlValue::Scalar(text, Style::Plain) if is_null(text))
    }

    /// Whether it stands without quotes and reads as a number.
    pub(super) fn is_number(&self) -> bool {
        matches!(&self.kind, YamlValue::Scalar(text, Style::Plain) if text.parse::<f64>().is_ok())
    }

    /// The value of a key.
    pub(super) fn get(&self, key: &str) -> Option<&Yaml> {
        self.entries()
            .iter()
            .find(|(name, _, _)| name == key)
            .map(|(_, _, value)| value)
    }

    /// The value under these nested keys.
    pub(super) fn get_path(&self, keys: &[&str]) -> Option<&Yaml> {
        keys.iter().try_fold(self, |value, key| value.get(key))
    }

    pub(super) fn text_of(&self, key: &str) -> Option<&str> {
        self.get(key)?.text()
    }

    pub(super) fn located_text_of(&self, key: &str) -> Option<WithLine<String>> {
        self.get(key)?.located_text()
    }

    pub(super) fn entries_of(&self, key: &str) -> &[(String, u32, Yaml)] {
        self.get(key).map(Self::entries).unwrap_or_default()
    }

    pub(super) fn items_of(&self, key: &str) -> &[Yaml] {
        self.get(key).map(Self::items).unwrap_or_default()
    }

    /// The keys and values of a mapping.
    pub(super) fn entries(&self) -> &[(String, u32, Yaml)] {
        match &self.kind {
            YamlValue::Map(entries) => entries,
            _ => &[],
        }
    }

    /// The values of a list.
    pub(super) fn items(&self) -> &[Yaml] {
        match &self.kind {
            YamlValue::List(items) => items,
            _ => &[],
        }
    }
}

/// What a file holds once its aliases are followed.
#[derive(Default)]
struct Size {
    values: usize,
    bytes: usize,
}

impl Size {
    fn check_limits(&self) -> Result<(), &'static str> {
        if self.bytes > MAX_BYTES {
            Err("it is larger than 16 MiB once its aliases are followed")
        } else if self.values > MAX_VALUES {
            Err("it holds more than 1,000,000 values once its aliases are followed")
        } else {
            Ok(())
        }
    }

    /// Counts a value and everything in it.
    fn add(&mut self, value: &Yaml) {
        self.values += 1;
        match &value.kind {
            YamlValue::Scalar(text, _) => self.bytes += text.len(),
            YamlValue::List(items) => items.iter().for_each(|item| self.add(item)),
            YamlValue::Map(entries) => {
                for (key, _, value) in entries {
                    self.bytes += key.len();
                    self.add(value);
                }
            }
        }
    }
}

fn is_null(text: &str) -> bool {
    matches!(text, "" | "~" | "null" | "Null" | "NULL")
}

/// Mistakes that do not stop the parser.
#[derive(Default)]
pub(super) struct Notes {
    /// The keys that a mapping holds twice.
    pub(super) repeated: Vec<WithLine<String>>,
    /// The keys and merges that docker refuses in every version.
    pub(super) faults: Vec<Refused>,
    /// The keys whose value begins with `!` or `&`, and so is read as a tag or an anchor.
    pub(super) swallowed: Vec<WithLine<String>>,
}

/// A list or mapping that has not ended.
struct OpenCollection {
    line: u32,
    anchor: usize,
    items: Vec<Yaml>,
    is_mapping: bool,
}

impl OpenCollection {
    fn finish(self, notes: &mut Notes) -> Result<Yaml, ParseError> {
        let kind = if self.is_mapping {
            YamlValue::Map(build_mapping(self.items, notes)?)
        } else {
            YamlValue::List(self.items)
        };
        Ok(Yaml {
            line: self.line,
            kind,
        })
    }
}

/// Indents each line between brackets that docker accepts but our parser finds not indented enough, such as a `]` below the key of its list.
pub(super) fn normalise_whitespace(text: &str) -> Cow<'_, str> {
    correct_whitespace(text).unwrap_or(Cow::Borrowed(text))
}

fn correct_whitespace(text: &str) -> Result<Cow<'_, str>, ParseError> {
    let mut text = Cow::Borrowed(text);
    let mut corrected = BTreeSet::new();
    // The parser stops at its first error, so each round corrects one place and parses again.
    while let Some(error) = Parser::new_from_str(&text).find_map(Result::err) {
        let line = error.marker().line();
        if !INDENTATION_ERRORS.contains(&error.info()) || !corrected.insert(line) {
            break;
        }
        if corrected.len() > MAX_CORRECTED_LINES {
            return Err(limit_on_line(
                saturate_to_u32(line),
                format!("more than {MAX_CORRECTED_LINES} lines between brackets are not indented"),
            ));
        }

        let lines_before = text.split_inclusive('\n').take(line.saturating_sub(1));
        let start = lines_before.clone().map(str::len).sum();
        let indentation = |line: &str| line.len() - line.trim_start_matches([' ', '-']).len();
        let deepest = lines_before.map(indentation).max().unwrap_or(0);
        text.to_mut().insert_str(start, &" ".repeat(deepest + 1));
    }
    Ok(text)
}

/// Reads the first document of a text.
pub(super) fn parse(text: &str) -> Result<Yaml, ParseError> {
    parse_with_notes(text, &mut Notes::default())
}

/// Reads the first document of a text, and notes the mistakes in its mappings.
///
/// Each event either opens a collection or completes a value. A complete value is counted against the limits, stored under its
/// anchor, and added to the innermost open collection. If none is open, the value is the document.
pub(super) fn parse_with_notes(text: &str, notes: &mut Notes) -> Result<Yaml, ParseError> {
    let mut open: Vec<OpenCollection> = Vec::new();
    let mut anchors: BTreeMap<usize, Yaml> = BTreeMap::new();
    let mut size = Size::default();
    let mut last_line_checked_for_tab = 0;
    let text = correct_whitespace(text)?;
    let lines: Vec<&str> = text.lines().collect();

    for event in Parser::new_from_str(&text) {
        let (event, span) = event.map_err(|error| convert_error(&error, &lines))?;
        let line = saturate_to_u32(span.start.line());
        let (value, anchor) = match event {
            Event::Scalar(text, style, anchor, tag) => {
                // Docker refuses a tab after a line that ends with an unquoted value. Each line is checked only once.
                let is_plain_text = style == ScalarStyle::Plain && !is_null(&text);
                if is_plain_text
                    && line > last_line_checked_for_tab
                    && line_ends_with(&lines, span.start, &text)
                {
                    last_line_checked_for_tab = line;
                    notes.faults.extend(find_tab_on_next_line(line, &lines));
                }

                let has_unknown_tag = tag.as_ref().is_some_and(|tag| {
                    !tag.is_yaml_core_schema() && !COMPOSE_TAGS.contains(&tag.suffix.as_str())
                });
                let is_bare_anchor =
                    anchor != NO_ANCHOR && style == ScalarStyle::Plain && is_null(&text);
                if (has_unknown_tag || is_bare_anchor)
                    && let Some(parent) = open
                        .last()
                        .filter(|it| it.is_mapping && it.items.len() % 2 == 1)
                {
                    notes
                        .swallowed
                        .extend(parent.items.last().and_then(Yaml::located_text));
                }

                let has_string_tag =
                    tag.is_some_and(|tag| tag.is_yaml_core_schema() && tag.suffix == "str");
                let style = if style == ScalarStyle::Plain && !has_string_tag {
                    Style::Plain
                } else {
                    Style::Quoted
                };
                let kind = YamlValue::Scalar(text.into_owned(), style);
                (Yaml { line, kind }, anchor)
            }
            Event::Alias(id) => {
                let mut value = anchors
                    .get(&id)
                    .cloned()
                    .ok_or_else(|| error_at(span.start, "an alias of what is not complete yet"))?;
                value.line = line;
                size.add(&value);
                (value, NO_ANCHOR)
            }
            Event::SequenceStart(anchor, _) | Event::MappingStart(anchor, _) => {
                let is_mapping = matches!(event, Event::MappingStart(..));
                if open.len() == MAX_DEPTH {
                    return Err(limit_on_line(line, TOO_DEEP));
                }
                open.push(OpenCollection {
                    line,
                    anchor,
                    items: Vec::new(),
                    is_mapping,
                });
                continue;
            }
            Event::SequenceEnd | Event::MappingEnd => {
                let Some(collection) = open.pop() else {
                    continue;
                };
                let anchor = collection.anchor;
                (collection.finish(notes)?, anchor)
            }
            Event::DocumentEnd | Event::StreamEnd => break,
            Event::Nothing | Event::StreamStart | Event::DocumentStart(_) => continue,
        };

        size.values += 1;
        size.check_limits()
            .map_err(|message| limit_on_line(line, message))?;

        if anchor != NO_ANCHOR {
            // The stored copy takes memory too, so it counts against the limits.
            anchors.insert(anchor, value.clone());
            size.add(&value);
        }
        match open.last_mut() {
            Some(parent) => parent.items.push(value),
            None => return Ok(value),
        }
    }
    Ok(Yaml::null(1))
}

fn line_at<'a>(lines: &[&'a str], position: Marker) -> Option<&'a str> {
    lines.get(position.line().saturating_sub(1)).copied()
}

fn line_ends_with(lines: &[&str], position: Marker, text: &str) -> bool {
    line_at(lines, position).is_some_and(|line| line.trim_end().ends_with(text))
}

/// Converts an error of the parser. For an unknown anchor it adds the name, which the parser's message lacks.
fn convert_error(error: &ScanError, lines: &[&str]) -> ParseError {
    let position = *error.marker();
    if error.info() == RECURSION_ERROR {
        return limit_on_line(saturate_to_u32(position.line()), TOO_DEEP);
    }
    if error.info().ends_with("unknown anchor")
        && let Some(line) = line_at(lines, position)
    {
        // The position is that of the `*` in an alias such as `*defaults`.
        let name: String = line
            .chars()
            .skip(position.col() + 1)
            .take_while(|char| !" ,]}".contains(*char))
            .collect();
        return error_at(
            position,
            &format!("the anchor &{name} is not defined earlier in this file"),
        );
    }
    error_at(position, error.info())
}

/// Reports the first line after `line` that has more than spaces, if it starts with a tab.
///
/// After an unquoted value, docker looks for its continuation there, and refuses the tab even if nothing or a comment follows it.
fn find_tab_on_next_line(line: u32, lines: &[&str]) -> Option<Refused> {
    // Line numbers start at 1, so `line` is also the index of the next line.
    let mut following = (line + 1..).zip(lines.get(line as usize..)?);
    let (next_number, next) = following.find(|(_, next)| !next.trim_matches(' ').is_empty())?;
    next.starts_with('\t')
        .then(|| Refused::new(next_number, &[], "the line starts with a tab; use spaces"))
}

/// Builds a mapping from alternating keys and values. Entries merged with `<<` never replace an existing key.
fn build_mapping(
    items: Vec<Yaml>,
    notes: &mut Notes,
) -> Result<Vec<(String, u32, Yaml)>, ParseError> {
    let mut entries: Vec<(String, u32, Yaml)> = Vec::new();
    let mut merged: Vec<Yaml> = Vec::new();
    let mut positions: BTreeMap<String, usize> = BTreeMap::new();
    let mut has_merge = false;

    let mut items = items.into_iter();
    while let (Some(key), Some(value)) = (items.next(), items.next()) {
        let YamlValue::Scalar(name, style) = key.kind else {
            return Err(error_on_line(key.line, "a key that is a list or a mapping"));
        };
        if style == Style::Plain && (is_number(&name) || is_bool(&name) || is_null(&name)) {
            let what = format!("the key {name} must be a string; put it in quotes");
            notes.faults.push(Refused::new(key.line, &[], what));
        }

        if style == Style::Plain && name == "<<" {
            if has_merge {
                notes.repeated.push(WithLine::new(key.line, name));
            }
            has_merge = true;
            merged.extend(mappings_to_merge(value, key.line, notes));
        } else if let Some(&index) = positions.get(&name) {
            // Older versions of docker take the last of two values, and newer ones refuse the file.
            notes.repeated.push(WithLine::new(key.line, name.clone()));
            entries[index] = (name, key.line, value);
        } else {
            positions.insert(name.clone(), entries.len());
            entries.push((name, key.line, value));
        }
    }

    for (name, line, value) in merged.into_iter().flat_map(|map| map.entries().to_vec()) {
        if !positions.contains_key(&name) {
            positions.insert(name.clone(), entries.len());
            entries.push((name, line, value));
        }
    }
    Ok(entries)
}

/// Unpacks the value of a merge key `<<`, which is one mapping or a list of them.
fn mappings_to_merge(value: Yaml, line: u32, notes: &mut Notes) -> Vec<Yaml> {
    let mappings = match value.kind {
        YamlValue::List(list) => list,
        _ => vec![value],
    };
    if !mappings.iter().all(Yaml::is_map) {
        let message = "the merge key << takes only a mapping or a list of mappings";
        notes.faults.push(Refused::new(line, &[], message));
    }
    mappings
}

fn error_at(position: Marker, message: &str) -> ParseError {
    ParseError {
        line: saturate_to_u32(position.line()),
        column: saturate_to_u32(position.col()).saturating_add(1),
        what: message.to_owned(),
        is_limit: false,
    }
}

pub(super) fn error_on_line(line: u32, message: impl Into<String>) -> ParseError {
    ParseError {
        line,
        column: 0,
        what: message.into(),
        is_limit: false,
    }
}

pub(super) fn limit_on_line(line: u32, message: impl Into<String>) -> ParseError {
    ParseError {
        is_limit: true,
        ..error_on_line(line, message)
    }
}

fn saturate_to_u32(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

/// Turns the positions of the parser, which counts characters, into offsets in the text.
pub(super) fn byte_offsets(text: &str) -> impl Fn(usize) -> usize {
    let offsets: Vec<usize> = text.char_indices().map(|(at, _)| at).collect();
    move |index| offsets.get(index).copied().unwrap_or(text.len())
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn merges_what_is_anchored_and_keeps_what_is_there() {
        let yaml =
            parse("x: &x\n  a: 1\n  b: 2\ny:\n  <<: *x\n  b: 3\nz:\n  <<: [*x, {c: 4}]\n").unwrap();
        let text = |map: &str, key: &str| yaml.get(map)?.get(key)?.text().map(str::to_owned);
        assert_eq!(text("y", "a").as_deref(), Some("1"));
        assert_eq!(text("y", "b").as_deref(), Some("3"));
        assert_eq!(text("z", "c").as_deref(), Some("4"));
        assert_eq!(yaml.get("y").unwrap().get("a").unwrap().line, 2);
    }

    #[test]
    fn a_bomb_of_aliases_ends() {
        let mut text = String::from("a0: &a0 [x, x, x, x, x, x, x, x, x]\n");
        for n in 1..20 {
            let alias = format!("*a{}, ", n - 1).repeat(9);
            text.push_str(&format!("a{n}: &a{n} [{}]\n", alias.trim_end_matches(", ")));
        }
        assert!(parse(&text).unwrap_err().what.contains("1,000,000 values"));
        assert!(parse("a: &a [*a]").is_err());
        assert!(parse(&"[".repeat(10_000)).is_err());
    }

    #[test]
    fn brackets_may_close_at_any_column() {
        let yaml =
            parse("a:\n  b:\n    c: [\n      x,\n    ]\n    d: {\n  e: 1\n}\n  f: [1,\n2]\n")
                .unwrap();
        let b = yaml.get("a").and_then(|a| a.get("b")).unwrap();
        assert_eq!(b.get("c").unwrap().items().len(), 1);
        assert_eq!(
            b.get("d")
                .and_then(|d| d.get("e"))
                .and_then(super::Yaml::text),
            Some("1")
        );
        assert!(parse("a:\n    b: 1\n  c: 2\n").is_err());
    }

    #[test]
    fn says_where_it_is_no_yaml() {
        let fault = parse("services:\n  web:\n\timage: x\n").unwrap_err();
        assert_eq!(fault.line, 3);
    }

    #[test]
    fn a_key_that_stands_twice_counts_as_it_stood_last() {
        let twice = parse("a: 1\nb: 2\na: 3\n").unwrap();
        assert_eq!(twice.get("a").and_then(super::Yaml::text), Some("3"));
        assert_eq!(twice.entries().len(), 2);
    }
}
