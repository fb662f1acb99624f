//! The matcher: a regular expression that ignores letter case and line breaks. It is compiled only when a text has its words.

use super::literal::Literal;
use regex::{Regex, RegexBuilder};
use regex_syntax::hir::{Hir, HirKind};
use serde::Deserialize;
use std::sync::OnceLock;

/// A text, prepared for many patterns: as it is and, if it has several lines, unwrapped; each also in lower case.
pub(super) struct Text<'t> {
    given: (String, &'t str),
    unwrapped: Option<(String, String)>,
}

impl<'t> Text<'t> {
    pub(super) fn of(text: &'t str) -> Self {
        let unwrapped = text.contains('\n').then(|| text.split_whitespace().collect::<Vec<_>>().join(" "));
        Self {
            given: (text.to_ascii_lowercase(), text),
            unwrapped: unwrapped.map(|form| (form.to_ascii_lowercase(), form)),
        }
    }
}

/// A regular expression of a row.
#[derive(Debug, Deserialize)]
#[serde(try_from = "String")]
pub struct Pattern {
    /// As it is written.
    pub written: String,
    /// Each match has one of these, in lower case. Empty where no words are certain.
    pub phrases: Vec<String>,
    /// The length of its shortest match.
    pub(super) length: usize,
    /// What it is, if it needs no regular expression.
    literal: Option<Literal>,
    regex: OnceLock<Result<Regex, regex::Error>>,
}

impl TryFrom<String> for Pattern {
    type Error = String;

    fn try_from(written: String) -> Result<Self, String> {
        // Most patterns are words, and parsing them all would take a twentieth of a run.
        if let Some(literal) = Literal::parse(&written) {
            let (phrases, length) = (vec![literal.words.to_ascii_lowercase()], literal.words.len());
            return Ok(Self { written, phrases, length, literal: Some(literal), regex: OnceLock::new() });
        }
        let hir = regex_syntax::parse(&written).map_err(|error| match error {
            regex_syntax::Error::Parse(error) => format!("not a regular expression: {}", error.kind()),
            other => format!("not a regular expression: {other}"),
        })?;
        let phrases = phrases(&hir).unwrap_or_default();
        let length = hir.properties().minimum_len().unwrap_or(0);
        Ok(Self { written, phrases, length, literal: None, regex: OnceLock::new() })
    }
}

impl Pattern {
    /// The compiled expression; `None` for plain words.
    pub(super) fn regex(&self) -> Option<&Result<Regex, regex::Error>> {
        let compile =
            || RegexBuilder::new(&self.written).case_insensitive(true).dot_matches_new_line(true).build();
        self.literal.is_none().then(|| self.regex.get_or_init(compile))
    }

    /// The form of the text that matches.
    fn form<'t>(&self, text: &'t Text) -> Option<&'t str> {
        let matches = |lower: &str, form: &str| {
            if let Some(literal) = &self.literal {
                return literal.is_in(form, lower);
            }
            (self.phrases.is_empty() || self.phrases.iter().any(|it| facts::log::has_part(lower, it)))
                && self.regex().is_none_or(|regex| regex.as_ref().is_ok_and(|regex| regex.is_match(form)))
        };
        if matches(&text.given.0, text.given.1) {
            return Some(text.given.1);
        }
        text.unwrapped.as_ref().filter(|(lower, form)| matches(lower, form)).map(|(_, form)| form.as_str())
    }

    /// Whether it matches a text.
    pub fn matches(&self, text: &str) -> bool {
        self.is_in(&Text::of(text))
    }

    pub(super) fn is_in(&self, text: &Text) -> bool {
        self.form(text).is_some()
    }

    /// What its named groups match in a text.
    pub(super) fn values<'a>(&'a self, text: &'a Text) -> Vec<(&'a str, &'a str)> {
        let Some((form, Ok(regex))) = self.form(text).and_then(|form| Some((form, self.regex()?))) else {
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
        HirKind::Concat(parts) => {
            parts.iter().filter_map(phrases).max_by_key(|all| all.iter().map(String::len).min())
        }
        HirKind::Alternation(cases) => Some(cases.iter().map(phrases).collect::<Option<Vec<_>>>()?.concat()),
        _ => None,
    }
}
