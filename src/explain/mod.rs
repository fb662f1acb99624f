//! `explain` for a text: what the messages in a log, in an error or in the output of a command mean.
//!
//! `paste` reads the text. `messages` has what only this command knows, and `trial` asks the checks about each `place`
//! that a message may be from. Nothing is stated that the
//! text does not say, and `harm` keeps destructive steps out.

mod harm;
mod journal;
mod messages;
mod order;
mod paste;
mod place;
mod trial;

use crate::error::ExpectedError;
use checks::conditions::Layer;
use checks::engine::{Known, known_line};
use checks::{Meta, Severity, built_in};
use facts::log::{Level, Line, Program};
use paste::{Entry, Paste};
use place::Place;
use serde::Deserialize;
use std::cmp::Reverse;

pub use harm::is_destructive;
pub use messages::{Message, messages};

/// The most different messages that are looked up.
const MESSAGES: usize = 400;

/// What a text says.
#[derive(Debug, Default)]
pub struct Explained {
    /// The root cause first.
    pub answers: Vec<Answer>,
    /// How many lines healthy nodes log, too.
    pub routine: usize,
    /// The errors of the engine that nothing knows.
    pub unknown: Vec<String>,
    /// How many different messages were not looked up.
    pub skipped: usize,
    /// Whether a message is cut off.
    pub is_cut: bool,
}

/// One problem.
#[derive(Debug)]
pub struct Answer {
    /// The check that judges it on a node.
    pub check: &'static Meta,
    /// The row of [`messages`] that it is from, if it is not from the check.
    pub row: Option<String>,
    /// How bad it is.
    pub severity: Severity,
    /// What is wrong, with the values of the text.
    pub summary: String,
    /// The number of the first line that shows it.
    pub line: u32,
    /// The message in that line.
    pub quote: String,
    /// What it can mean, the most common first.
    pub meanings: Vec<Meaning>,
    /// What to do, in order.
    pub advice: Vec<Advice>,
    /// Whether a destructive step was left out.
    pub is_withheld: bool,
    /// Whether it may be a consequence of the first answer.
    pub follows: bool,
    /// The line in which dockerd is ready again, for a problem that kept it from running.
    pub over: Option<u32>,
    is_vague: bool,
}

/// One meaning of a message.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Meaning {
    /// The cause, as a sentence.
    pub cause: String,
    /// What shows whether it is this one.
    pub commands: Vec<String>,
    /// What to do then.
    pub fix: Option<String>,
}

/// One thing to do.
#[derive(Debug)]
pub struct Advice {
    /// The instruction.
    pub text: String,
    /// Its commands.
    pub commands: Vec<String>,
}

impl Answer {
    fn new(check: &'static Meta, severity: Severity, summary: String, entry: &Entry) -> Self {
        Self {
            check,
            row: None,
            severity,
            summary,
            line: entry.numbers.first().copied().unwrap_or(1),
            quote: entry.text.clone(),
            meanings: Vec::new(),
            advice: Vec::new(),
            is_withheld: false,
            follows: false,
            over: None,
            is_vague: false,
        }
    }

    /// The answer for a message that a check judges only together with other facts.
    fn of_sign(check: &'static Meta, entry: &Entry) -> Self {
        let severity = if entry.level() >= Level::Error { check.severity } else { Severity::Info };
        Self { is_vague: true, ..Self::new(check, severity, sign_of(check), entry) }
    }
}

fn sign_of(check: &Meta) -> String {
    format!("this can be a sign that {}", check.title)
}

fn meta(id: &str) -> Option<&'static Meta> {
    built_in().map(|check| &check.meta).find(|meta| meta.id == id)
}

/// Explains a text.
///
/// # Errors
/// If it is empty.
pub fn explain(text: &[u8]) -> Result<Explained, ExpectedError> {
    let bug = |error: &dyn std::error::Error| ExpectedError::usage(format!("a bug in swarm-doctor: {error}"));
    if text.trim_ascii().is_empty() {
        return Err(ExpectedError::usage("the text to explain is empty"));
    }
    let rows = messages().map_err(|error| bug(error))?;
    let paste = Paste::read(text).map_err(|error| bug(error))?;
    let mut entries: Vec<&Entry> = paste.entries.iter().collect();
    let mut explained = Explained { skipped: entries.len().saturating_sub(MESSAGES), ..Explained::default() };
    entries.sort_by_key(|it| {
        Reverse((it.logged.is_some() && it.level() >= Level::Warning, it.level(), it.numbers.last()))
    });
    entries.truncate(MESSAGES);
    entries.sort_by_key(|entry| entry.numbers.first());
    let mut of_log = trial::of_log(&paste);
    for entry in entries {
        let is_here = |answer: &mut Answer| entry.numbers.first() == Some(&answer.line);
        let of_log: Vec<_> = of_log.extract_if(.., is_here).collect();
        explained.add(entry, rows, of_log);
    }
    explained.answers.append(&mut of_log);
    let specific: Vec<_> =
        explained.answers.iter().filter(|it| !it.is_vague).map(|it| &it.check.id).collect();
    // Several services may have failed, each in its own way.
    let is_of_task = |it: &Answer| it.row.is_some() && it.check.role.layer() >= Some(Layer::Task);
    explained.answers.retain(|it| !it.is_vague || is_of_task(it) || !specific.contains(&&it.check.id));
    explained.mark_over(&paste);
    Ok(Explained { answers: order::ordered(explained.answers), ..explained })
}

impl Explained {
    /// Adds what is known about a message, from the source that knows most.
    fn add(&mut self, entry: &Entry, rows: &[Message], of_log: Vec<Answer>) {
        let as_line =
            || Some(Line { message: entry.text.clone(), ..paste::parsed("level=error msg=error")? });
        let known = entry
            .logged
            .clone()
            .or_else(as_line)
            .filter(|line| line.program != Program::Kernel)
            .and_then(|line| known_line(&line));
        let is_routine = match known {
            Some(Known::RoutineUnlessRepeated) => entry.numbers.len() < 3,
            known => known == Some(Known::Routine),
        };
        let mut answers: Vec<Answer> = messages::look_up(rows, entry, false).into_iter().collect();
        // What the checks conclude from the whole log is worth more than a symptom.
        if !of_log.is_empty() && answers.iter().all(|answer| answer.is_vague) {
            answers = of_log;
        }
        if answers.is_empty() && entry.level() >= Level::Info {
            let is_error = entry.level() >= Level::Warning && !(is_routine && entry.logged.is_some());
            let general = is_error.then(|| messages::look_up(rows, entry, true)).flatten();
            answers = trial::of_entry(entry, &Place::of(entry, general.is_some(), is_routine));
            if (general.is_some() || is_routine)
                && answers.iter().all(|it| it.is_vague || it.advice.is_empty())
            {
                answers = general.into_iter().collect();
            }
        }
        // The command line of a unit names sockets and options without any error.
        if let (true, Some(Known::JudgedBy(check))) =
            (answers.is_empty() && !entry.text.contains("ExecStart="), known)
        {
            answers.extend(meta(check).map(|check| Answer::of_sign(check, entry)));
        }
        let is_error = entry.logged.as_ref().is_some_and(|line| line.level >= Level::Error);
        if answers.is_empty() && is_routine {
            self.routine += entry.numbers.len();
        } else if answers.is_empty() && is_error {
            self.unknown.push(entry.text.clone());
        }
        self.is_cut |= entry.text.ends_with('…') || entry.logged.as_ref().is_some_and(|line| line.truncated);
        for answer in answers {
            if !self.answers.iter().any(|it| it.check.id == answer.check.id && it.summary == answer.summary) {
                self.answers.push(answer);
            }
        }
    }

    /// Marks what kept dockerd from running, where it serves its API further down.
    fn mark_over(&mut self, paste: &Paste) {
        let last = |entry: &Entry| entry.numbers.last().copied();
        let ready =
            paste.entries.iter().filter(|it| it.text.starts_with("API listen on")).filter_map(last).max();
        for answer in
            self.answers.iter_mut().filter(|it| it.check.role.shows.contains(&checks::Condition::Engine))
        {
            let entry = paste.entries.iter().find(|entry| entry.numbers.first() == Some(&answer.line));
            answer.over = ready.filter(|ready| entry.and_then(last).is_some_and(|last| last < *ready));
        }
    }
}
