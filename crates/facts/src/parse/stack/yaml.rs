//! YAML with the line of everything in it: anchors followed, merge keys merged, and an end to both.

use super::schema::{is_bool, is_number};
use crate::engine::ParseError;
use crate::stack::{Refused, WithLine};
use saphyr_parser::{Event, Parser, ScalarStyle, Span};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The most values that a file may hold once its aliases are followed. A real stack has some hundreds.
const MAX_VALUES: usize = 100_000;
/// The most bytes of text, counted likewise.
const MAX_BYTES: usize = 16 << 20;
/// How deep lists and mappings may lie in one another.
const MAX_DEPTH: usize = 64;
/// How many lines [`indented`] moves.
const MAX_MOVED: usize = 256;
/// How the parser refuses a line of a list or mapping in brackets that stands too far left.
const TOO_FAR_LEFT: [&str; 2] = [
    "invalid indentation",
    "invalid indentation in flow construct",
];

/// How it refuses a tab after a colon, which docker accepts.
const TAB_AFTER_COLON: &str = "':' must be followed by a valid YAML whitespace";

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
    /// Text. Without quotes it may be a number, a truth value or nothing.
    Scalar(String, Style),
    List(Vec<Yaml>),
    /// Keys in their order, each with its line.
    Map(Vec<(String, u32, Yaml)>),
}

impl Yaml {
    /// The text of a scalar; `None` for what YAML takes for nothing, and for lists and mappings.
    pub(super) fn text(&self) -> Option<&str> {
        match &self.kind {
            YamlValue::Scalar(text, _) => (!self.is_null()).then_some(text.as_str()),
            _ => None,
        }
    }

    /// Whether YAML takes it for nothing.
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
    /// Counts a value with all in it.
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
}

/// A list or mapping that has not ended.
struct Open {
    line: u32,
    anchor: usize,
    items: Vec<Yaml>,
    mapping: bool,
}

/// The text with the lines between brackets as far right as YAML wants them. Docker's parser takes them at any column, such as
/// a `]` below the key of its list.
pub(super) fn indented(text: &str) -> Cow<'_, str> {
    let mut text = Cow::Borrowed(text);
    for _ in 0..MAX_MOVED {
        let error = Parser::new_from_str(&text).find_map(Result::err);
        let Some(error) = error.filter(|error| {
            TOO_FAR_LEFT.contains(&error.info()) || error.info() == TAB_AFTER_COLON
        }) else {
            break;
        };
        let before = error.marker().line().saturating_sub(1);
        let start: usize = text.split_inclusive('\n').take(before).map(str::len).sum();
        if error.info() == TAB_AFTER_COLON {
            let Some(colon) = text[start..].find(":\t").map(|at| start + at) else {
                break;
            };
            text.to_mut().replace_range(colon..colon + 2, ": ");
        } else {
            text.to_mut().insert_str(start, "    ");
        }
    }
    text
}

/// Reads the first document of a text.
pub(super) fn parse(text: &str) -> Result<Yaml, ParseError> {
    parse_noting(text, &mut Notes::default())
}

/// Reads the first document of a text, and notes the mistakes in its mappings.
pub(super) fn parse_noting(text: &str, notes: &mut Notes) -> Result<Yaml, ParseError> {
    let mut open: Vec<Open> = Vec::new();
    let mut anchors: BTreeMap<usize, Yaml> = BTreeMap::new();
    let (mut size, mut last_plain_line) = (Size::default(), 0);
    let text = indented(text);
    let lines: Vec<&str> = text.lines().collect();
    for event in Parser::new_from_str(&text) {
        let (event, span) = event.map_err(|error| {
            let mark = error.marker();
            let mut what = error.info().to_owned();
            if let Some(line) = lines.get(mark.line().saturating_sub(1))
                && what.ends_with("unknown anchor")
            {
                let name: String = line
                    .chars()
                    .skip(mark.col() + 1)
                    .take_while(|char| !" ,]}".contains(*char))
                    .collect();
                what = format!("the anchor &{name} is not defined earlier in this file");
            }
            fault(
                number(mark.line()),
                number(mark.col()).saturating_add(1),
                &what,
            )
        })?;
        let line = number(span.start.line());
        let (done, anchor) = match event {
            Event::Scalar(text, style, anchor, tag) => {
                if style == ScalarStyle::Plain
                    && !is_null(&text)
                    && line > last_plain_line
                    && lines
                        .get(span.start.line().saturating_sub(1))
                        .is_some_and(|own| own.trim_end().ends_with(&*text))
                {
                    last_plain_line = line;
                    notes.faults.extend(tab_after(line, &lines));
                }
                let is_text =
                    tag.is_some_and(|tag| tag.is_yaml_core_schema() && tag.suffix == "str");
                let style = if style == ScalarStyle::Plain && !is_text {
                    Style::Plain
                } else {
                    Style::Quoted
                };
                (
                    Yaml {
                        line,
                        kind: YamlValue::Scalar(text.into_owned(), style),
                    },
                    anchor,
                )
            }
            Event::Alias(id) => {
                let of = "an alias of what is not complete yet";
                let mut value = anchors.get(&id).cloned().ok_or_else(|| at(span, of))?;
                value.line = line;
                size.add(&value);
                (value, 0)
            }
            Event::SequenceStart(anchor, _) | Event::MappingStart(anchor, _) => {
                let mapping = matches!(event, Event::MappingStart(..));
                if open.len() == MAX_DEPTH {
                    return Err(at(span, "lists and mappings lie too deep in one another"));
                }
                open.push(Open {
                    line,
                    anchor,
                    items: Vec::new(),
                    mapping,
                });
                continue;
            }
            Event::SequenceEnd | Event::MappingEnd => {
                let Some(Open {
                    line,
                    anchor,
                    items,
                    mapping,
                }) = open.pop()
                else {
                    continue;
                };
                let kind = if mapping {
                    YamlValue::Map(mapped(items, notes)?)
                } else {
                    YamlValue::List(items)
                };
                (Yaml { line, kind }, anchor)
            }
            Event::DocumentEnd | Event::StreamEnd => break,
            Event::Nothing | Event::StreamStart | Event::DocumentStart(_) => continue,
        };
        size.values += 1;
        if size.bytes > MAX_BYTES {
            return Err(at(
                span,
                "it is larger than 16 MiB once its aliases are followed",
            ));
        }
        if size.values > MAX_VALUES {
            return Err(at(
                span,
                "it holds too many values once its aliases are followed",
            ));
        }
        if anchor > 0 {
            anchors.insert(anchor, done.clone());
            size.add(&done);
        }
        match open.last_mut() {
            Some(parent) => parent.items.push(done),
            None => return Ok(done),
        }
    }
    Ok(Yaml {
        line: 1,
        kind: YamlValue::Scalar(String::new(), Style::Plain),
    })
}

/// Docker reads on after a line that ends with an unquoted value, and refuses a tab there, even on an empty line or before a comment.
fn tab_after(line: u32, lines: &[&str]) -> Option<Refused> {
    let mut following = (line + 1..).zip(lines.get(line as usize..)?);
    let (line, next) = following.find(|(_, next)| !next.trim_matches(' ').is_empty())?;
    next.starts_with('\t').then(|| Refused {
        line,
        path: Vec::new(),
        what: "the line starts with a tab; use spaces".to_owned(),
    })
}

/// Keys and values by turns, as a mapping; what `<<` names is merged in and never replaces a key that is there.
fn mapped(items: Vec<Yaml>, notes: &mut Notes) -> Result<Vec<(String, u32, Yaml)>, ParseError> {
    let mut entries: Vec<(String, u32, Yaml)> = Vec::new();
    let mut merged: Vec<Yaml> = Vec::new();
    let mut seen: BTreeMap<String, usize> = BTreeMap::new();
    let mut has_merge = false;
    let mut items = items.into_iter();
    while let (Some(key), Some(value)) = (items.next(), items.next()) {
        let YamlValue::Scalar(name, style) = key.kind else {
            return Err(fault(key.line, 0, "a key that is a list or a mapping"));
        };
        if style == Style::Plain && (is_number(&name) || is_bool(&name) || is_null(&name)) {
            let what = format!("the key {name} must be a string; put it in quotes");
            notes.faults.push(Refused {
                line: key.line,
                path: Vec::new(),
                what,
            });
        }
        if style == Style::Plain && name == "<<" {
            if has_merge {
                notes.repeated.push(WithLine {
                    line: key.line,
                    value: name,
                });
            }
            has_merge = true;
            let maps = match value.kind {
                YamlValue::List(list) => list,
                _ => vec![value],
            };
            if maps
                .iter()
                .any(|map| !matches!(map.kind, YamlValue::Map(_)))
            {
                let what = "the merge key << takes only a mapping or a list of mappings".to_owned();
                notes.faults.push(Refused {
                    line: key.line,
                    path: Vec::new(),
                    what,
                });
            }
            merged.extend(maps);
        } else if let Some(at) = seen.insert(name.clone(), entries.len()) {
            // Older docker takes the last of two; newer refuses both.
            notes.repeated.push(WithLine {
                line: key.line,
                value: name.clone(),
            });
            let place = entries.get_mut(at);
            seen.insert(name.clone(), at);
            if let Some(place) = place {
                *place = (name, key.line, value);
            }
        } else {
            entries.push((name, key.line, value));
        }
    }
    for (name, line, value) in merged.into_iter().flat_map(|map| map.entries().to_vec()) {
        if !seen.contains_key(&name) {
            seen.insert(name.clone(), entries.len());
            entries.push((name, line, value));
        }
    }
    Ok(entries)
}

fn at(span: Span, what: &str) -> ParseError {
    fault(
        number(span.start.line()),
        number(span.start.col()).saturating_add(1),
        what,
    )
}

fn fault(line: u32, column: u32, what: &str) -> ParseError {
    ParseError {
        line,
        column,
        what: what.to_owned(),
    }
}

fn number(number: usize) -> u32 {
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
        assert!(parse(&text).unwrap_err().what.contains("too many"));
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
