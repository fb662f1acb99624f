//! Messages that no check can judge from their text: those with several meanings, exit codes, answers of proxies.
//!
//! The rows are in `messages/`. The first row that matches a line is taken.

use super::paste::Entry;
use super::{Advice, Answer, Meaning};
use checks::{Severity, shell_quote};
use regex::{Captures, Regex, RegexBuilder};
use serde::{Deserialize, Deserializer};
use std::sync::LazyLock;

const FILES: [&str; 3] = [
    include_str!("messages/swarm.toml"),
    include_str!("messages/task.toml"),
    include_str!("messages/network.toml"),
];

/// A message and what it means. In its texts `{name}` stands for a group of the pattern, or for NAME where the paste has no value.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Message {
    /// A name for the row.
    pub id: String,
    /// One of them has to match.
    patterns: Vec<Pattern>,
    /// What the line must not have.
    unless: Option<Pattern>,
    /// What the command before the line has to match, and what it must not match.
    after: Option<Pattern>,
    not_after: Option<Pattern>,
    /// A paste that selects this row.
    pub sample: String,
    /// The check that judges it on a node; it gives the message its place among the conditions.
    pub check: String,
    #[serde(default)]
    severity: Level,
    /// The row is taken only where no check knows more about the line.
    #[serde(default)]
    general: bool,
    /// The message is a symptom of many causes, so other lines of a paste come first.
    #[serde(default)]
    vague: bool,
    says: String,
    /// What to do about a message with one meaning.
    fix: Option<String>,
    #[serde(default)]
    commands: Vec<String>,
    /// Its meanings, the most common first.
    #[serde(default, rename = "meaning")]
    meanings: Vec<Meaning>,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Level {
    Info,
    Warning,
    #[default]
    Error,
}

/// A regular expression that ignores letter case.
#[derive(Debug)]
struct Pattern(Regex);

impl<'de> Deserialize<'de> for Pattern {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let regex = RegexBuilder::new(&String::deserialize(from)?).case_insensitive(true).build();
        regex.map(Self).map_err(serde::de::Error::custom)
    }
}

/// All rows.
///
/// # Errors
/// If a file of the program is not valid.
pub fn messages() -> Result<&'static [Message], &'static toml::de::Error> {
    #[derive(Deserialize)]
    struct File {
        message: Vec<Message>,
    }
    static ROWS: LazyLock<Result<Vec<Message>, toml::de::Error>> = LazyLock::new(|| {
        let files = FILES.into_iter().map(toml::from_str::<File>).collect::<Result<Vec<_>, _>>()?;
        Ok(files.into_iter().flat_map(|file| file.message).collect())
    });
    ROWS.as_deref()
}

/// The answer of the first row that matches, among the general rows or among the others.
pub(super) fn look_up(rows: &[Message], entry: &Entry, general: bool) -> Option<Answer> {
    rows.iter().filter(|row| row.general == general).find_map(|row| row.answer(entry))
}

impl Message {
    fn answer(&self, entry: &Entry) -> Option<Answer> {
        let groups = self.patterns.iter().find_map(|pattern| pattern.0.captures(&entry.text))?;
        let has = |pattern: &Option<Pattern>, text: &str| pattern.as_ref().map(|it| it.0.is_match(text));
        if has(&self.unless, &entry.text) == Some(true)
            || has(&self.after, &entry.command) == Some(false)
            || has(&self.not_after, &entry.command) == Some(true)
        {
            return None;
        }
        let text = |template: &String| filled(template, &groups, entry, str::to_owned);
        let commands =
            |all: &[String]| all.iter().map(|it| filled(it, &groups, entry, shell_quote)).collect();
        let meaning = |it: &Meaning| Meaning {
            cause: text(&it.cause),
            commands: commands(&it.commands),
            fix: it.fix.as_ref().map(text),
        };
        let advice = |fix| Advice { text: text(fix), commands: commands(&self.commands) };
        let severity = match self.severity {
            Level::Info => Severity::Info,
            Level::Warning => Severity::Warning,
            Level::Error => Severity::Error,
        };
        Some(Answer {
            row: Some(self.id.clone()),
            is_vague: self.vague,
            meanings: self.meanings.iter().map(meaning).collect(),
            advice: self.fix.iter().map(advice).collect(),
            ..Answer::new(super::meta(&self.check)?, severity, text(&self.says), entry)
        })
    }
}

/// The template with its values, in one pass. Braces of Go templates and of YAML stay.
fn filled(template: &str, groups: &Captures<'_>, entry: &Entry, quote: fn(&str) -> String) -> String {
    let mut parts = template.split('{');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let is_name = |name: &str| !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_lowercase());
        match part.split_once('}').filter(|(name, _)| is_name(name) && !text.ends_with('{')) {
            Some((name, rest)) => {
                let of_table = entry.service.as_deref().filter(|_| name == "service");
                let value = groups.name(name).map(|group| group.as_str()).or(of_table);
                text += &value.map_or_else(|| name.to_uppercase(), quote);
                text += rest;
            }
            None => text.extend(["{", part]),
        }
    }
    text
}
