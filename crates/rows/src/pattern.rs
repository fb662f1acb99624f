//! The matcher: a regular expression that ignores letter case and line breaks. It is compiled only when a text has its words.

use crate::literal::{Literal, has_part};
use crate::text::{Form, Text};
use regex::{Regex, RegexBuilder};
use regex_syntax::hir::{Hir, HirKind};
use serde::Deserialize;
use std::sync::OnceLock;

/// A regular expression of a row.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "String")]
pub struct Pattern {
    /// The source text.
    pub written: String,
    /// Every match contains one of these lowercase phrases. Empty if no words are certain.
    pub phrases: Vec<String>,
    /// The length of its shortest match.
    pub length: usize,
    /// Set if the pattern needs no regular expression.
    literal: Option<Literal>,
    regex: OnceLock<Result<Regex, regex::Error>>,
}

impl TryFrom<String> for Pattern {
    type Error = String;

    fn try_from(written: String) -> Result<Self, String> {
        // Most patterns are plain words. Parsing them as regular expressions would take a twentieth of the time of a run.
        if let Some(literal) = Literal::parse(&written) {
            return Ok(Self {
                written,
                phrases: vec![literal.words.to_ascii_lowercase()],
                length: literal.words.len(),
                literal: Some(literal),
                regex: OnceLock::new(),
            });
        }

        let hir = regex_syntax::parse(&written).map_err(|error| match error {
            regex_syntax::Error::Parse(error) => {
                format!("not a regular expression: {}", error.kind())
            }
            other => format!("not a regular expression: {other}"),
        })?;
        let phrases = required_phrases(&hir).unwrap_or_default();
        let length = hir.properties().minimum_len().unwrap_or(0);
        Ok(Self {
            written,
            phrases,
            length,
            literal: None,
            regex: OnceLock::new(),
        })
    }
}

impl Pattern {
    /// The compiled expression; `None` for plain words.
    pub fn regex(&self) -> Option<&Result<Regex, regex::Error>> {
        if self.literal.is_some() {
            return None;
        }
        Some(self.regex.get_or_init(|| self.compile()))
    }

    fn compile(&self) -> Result<Regex, regex::Error> {
        RegexBuilder::new(&self.written)
            .case_insensitive(true)
            .dot_matches_new_line(true)
            .build()
    }

    /// The words of a literal pattern. They are in lower case, unless the pattern is case-sensitive.
    pub fn words(&self) -> Option<&str> {
        self.literal.as_ref().map(|literal| literal.words.as_str())
    }

    /// Returns the text as given if that matches, or else its unwrapped form if that does.
    fn matching_form<'t>(&self, text: &'t Text) -> Option<&'t str> {
        if self.is_in_form(&text.given) {
            return Some(&text.given.written);
        }
        text.unwrapped
            .as_ref()
            .filter(|form| self.is_in_form(form))
            .map(|form| &*form.written)
    }

    fn is_in_form(&self, form: &Form) -> bool {
        if let Some(literal) = &self.literal {
            return literal.is_in(form);
        }

        // The phrases rule out most texts cheaply, so that the expression need not be compiled.
        let may_match = self.phrases.is_empty()
            || self
                .phrases
                .iter()
                .any(|phrase| has_part(form.lower(), phrase));
        may_match && matches!(self.regex(), Some(Ok(regex)) if regex.is_match(&form.written))
    }

    /// Captures the group with this name in a line.
    pub fn value<'t>(&self, name: &str, line: &'t str) -> Option<&'t str> {
        let regex = self.regex()?.as_ref().ok()?;
        let group = regex.captures(line)?.name(name)?;
        Some(group.as_str())
    }

    pub fn matches(&self, text: &str) -> bool {
        self.is_in(&Text::of(text))
    }

    /// Like [`Self::matches`], for a prepared text.
    pub fn is_in(&self, text: &Text) -> bool {
        self.matching_form(text).is_some()
    }

    /// Captures all named groups, as pairs of name and value.
    pub fn values<'a>(&'a self, text: &'a Text) -> Vec<(&'a str, &'a str)> {
        let mut values = Vec::new();
        if let Some(form) = self.matching_form(text)
            && let Some(Ok(regex)) = self.regex()
            && let Some(captures) = regex.captures(form)
        {
            for name in regex.capture_names().flatten() {
                if let Some(group) = captures.name(name) {
                    values.push((name, group.as_str()));
                }
            }
        }
        values
    }
}

/// Finds phrases of which every match must contain at least one.
fn required_phrases(hir: &Hir) -> Option<Vec<String>> {
    match hir.kind() {
        // Texts are only lowercased as ASCII, so other letters cannot be compared.
        HirKind::Literal(words) if words.0.is_ascii() => {
            Some(vec![String::from_utf8_lossy(&words.0).to_ascii_lowercase()])
        }
        HirKind::Capture(group) => required_phrases(&group.sub),
        HirKind::Repetition(repeated) if repeated.min > 0 => required_phrases(&repeated.sub),
        // Every part must match, so the phrases of any one part would do. The part whose shortest phrase is longest
        // rules out the most texts.
        HirKind::Concat(parts) => parts
            .iter()
            .filter_map(required_phrases)
            .max_by_key(|phrases| phrases.iter().map(String::len).min()),
        // Any case may match, so one case without certain phrases leaves the whole without any.
        HirKind::Alternation(cases) => {
            let mut phrases = Vec::new();
            for case in cases {
                phrases.extend(required_phrases(case)?);
            }
            Some(phrases)
        }
        _ => None,
    }
}
