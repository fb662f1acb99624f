//! The matcher: a regular expression that ignores letter case and line breaks. It is compiled only when a text has its words.

use crate::literal::{Literal, has_part};
use crate::text::{Form, Text};
use regex::{Regex, RegexBuilder};
use regex_syntax::hir::{Hir, HirKind};
use serde::Deserialize;
use std::sync::OnceLock;

/// A regular expression of a row.
#[derive(Debug, Deserialize)]
#[serde(try_from = "String")]
pub struct Pattern {
    /// As it is written.
    pub written: String,
    /// Each match has one of these, in lower case. Empty where no words are certain.
    pub phrases: Vec<String>,
    /// The length of its shortest match.
    pub length: usize,
    /// What it is, if it needs no regular expression.
    literal: Option<Literal>,
    regex: OnceLock<Result<Regex, regex::Error>>,
}

impl TryFrom<String> for Pattern {
    type Error = String;

    fn try_from(written: String) -> Result<Self, String> {
        // Most patterns are words, and parsing them all would take a twentieth of a run.
        if let Some(literal) = Literal::parse(&written) {
            let (phrases, length) = (
                vec![literal.words.to_ascii_lowercase()],
                literal.words.len(),
            );
            return Ok(Self {
                written,
                phrases,
                length,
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
        let phrases = phrases(&hir).unwrap_or_default();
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
        let compile = || {
            RegexBuilder::new(&self.written)
                .case_insensitive(true)
                .dot_matches_new_line(true)
                .build()
        };
        self.literal
            .is_none()
            .then(|| self.regex.get_or_init(compile))
    }

    /// What it matches, if that is only words. They are in lower case, unless the case counts.
    pub fn words(&self) -> Option<&str> {
        self.literal.as_ref().map(|literal| literal.words.as_str())
    }

    /// The form of the text that matches.
    fn form<'t>(&self, text: &'t Text) -> Option<&'t str> {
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
        let has_phrase = self.phrases.is_empty()
            || self
                .phrases
                .iter()
                .any(|phrase| has_part(form.lower(), phrase));
        has_phrase && matches!(self.regex(), Some(Ok(regex)) if regex.is_match(&form.written))
    }

    /// What the group with this name matches in a line.
    pub fn value<'t>(&self, name: &str, line: &'t str) -> Option<&'t str> {
        Some(
            self.regex()?
                .as_ref()
                .ok()?
                .captures(line)?
                .name(name)?
                .as_str(),
        )
    }

    /// Whether it matches a text.
    pub fn matches(&self, text: &str) -> bool {
        self.is_in(&Text::of(text))
    }

    /// Whether it matches a prepared text.
    pub fn is_in(&self, text: &Text) -> bool {
        self.form(text).is_some()
    }

    /// What its named groups match in a text.
    pub fn values<'a>(&'a self, text: &'a Text) -> Vec<(&'a str, &'a str)> {
        let Some((form, Ok(regex))) = self.form(text).and_then(|form| Some((form, self.regex()?)))
        else {
            return Vec::new();
        };
        let found = regex.captures(form);
        let value = |name| Some((name, found.as_ref()?.name(name)?.as_str()));
        regex.capture_names().flatten().filter_map(value).collect()
    }
}

/// Phrases of which each match has one.
fn phrases(hir: &Hir) -> Option<Vec<String>> {
    match hir.kind() {
        // Only ASCII letters are put in lower case.
        HirKind::Literal(words) if words.0.is_ascii() => {
            Some(vec![String::from_utf8_lossy(&words.0).to_ascii_lowercase()])
        }
        HirKind::Capture(group) => phrases(&group.sub),
        HirKind::Repetition(repeated) if repeated.min > 0 => phrases(&repeated.sub),
        HirKind::Concat(parts) => parts
            .iter()
            .filter_map(phrases)
            .max_by_key(|all| all.iter().map(String::len).min()),
        HirKind::Alternation(cases) => Some(
            cases
                .iter()
                .map(phrases)
                .collect::<Option<Vec<_>>>()?
                .concat(),
        ),
        _ => None,
    }
}
