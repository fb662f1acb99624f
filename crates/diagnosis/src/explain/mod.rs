//! `explain` for a text: what the messages in a log, in an error or in the output of a command mean.
//!
//! `paste` reads the text, `rows` looks its messages up in the catalogue, `by_checks` asks the checks about them, and `order` puts the
//! root cause first. Nothing is stated that the text does not say, and no step is destructive.

mod by_checks;
mod journal;
mod order;
mod paste;
mod rows;
mod similar;

pub(crate) use by_checks::{MAX_ENGINES, PastedLog, blank, engine_logs};

use paste::{Entry, Paste};
use std::borrow::Borrow;
use std::cmp::Reverse;
use swarm_catalogue::{ErrorSource, KnownErrors, Meaning, Row};
use swarm_checks::built_in;
use swarm_checks::engine::{Known, known_line};
use swarm_facts::log::{Level, Line, Program};
use swarm_model::conditions::{Layer, Role};
use swarm_model::{Condition, Effect, Meta, Severity};
use swarm_terminal::error::ExpectedError;

// For programs that were written against earlier releases.
#[doc(hidden)]
pub use self::ExplainedError as Answer;

/// The most different messages that are looked up.
const MESSAGES: usize = 400;
/// The most bytes that these messages have together.
const MESSAGE_BYTES: usize = 256 << 10;
/// The check that names a state file as the reason why dockerd does not start.
const DAMAGED: &str = "swarm/state-damaged";
/// The check that reads the last lines of a program.
const CRASHING: &str = "service/crashing-container";

/// What a text says.
#[derive(Debug, Default)]
pub struct Explained {
    /// The root cause first.
    pub answers: Vec<ExplainedError>,
    /// How many lines healthy nodes log, too.
    pub routine: usize,
    /// The errors that nothing knows.
    pub unknown: Vec<String>,
    /// How many different messages were not looked up.
    pub skipped: usize,
    /// How many lines at the start of a very long text were not read.
    pub unread_lines: usize,
    /// Whether a message is cut off.
    pub is_cut: bool,
}

/// One problem.
#[derive(Debug)]
pub struct ExplainedError {
    /// The check that judges it on a node.
    pub check: Option<&'static Meta>,
    /// The row of the catalogue that it is from, if it is not from the check.
    pub row: Option<&'static Row>,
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
    /// It sends the reader to another text for the reason.
    is_pointer: bool,
    /// Whether it holds only if the engine wrote a line that any program may have written.
    is_assumed: bool,
    /// The level that its line names, where that is not one of the engine.
    own_level: Option<Level>,
    /// The level that its line names, in whatever format.
    level: Option<Level>,
    /// Whether dockerd wrote its line.
    is_of_engine: bool,
}

/// One thing to do.
#[derive(Debug)]
pub struct Advice {
    /// The instruction.
    pub text: String,
    /// Its commands.
    pub commands: Vec<String>,
}

impl Advice {
    /// An instruction that says what it costs. Anyone may have written the text, so it gets no command that widens access.
    fn new(mut text: String, effect: Effect, mut commands: Vec<String>) -> Self {
        if effect == Effect::GrantsAccess {
            commands.clear();
        }
        if let Some(warning) = effect.warning() {
            text = format!("{}. {warning}", text.trim_end_matches('.'));
        }
        Self { text, commands }
    }
}

impl ExplainedError {
    fn new(
        check: Option<&'static Meta>,
        severity: Severity,
        summary: String,
        entry: &Entry,
    ) -> Self {
        Self {
            check,
            row: None,
            severity,
            summary,
            line: entry.numbers.first().copied().unwrap_or(1),
            quote: entry.quote.clone(),
            meanings: Vec::new(),
            advice: Vec::new(),
            is_withheld: false,
            follows: false,
            over: None,

            is_vague: false,
            is_pointer: false,
            is_assumed: false,
            own_level: entry.own_level,
            level: entry.named_level(),
            is_of_engine: entry
                .logged
                .as_ref()
                .is_some_and(|line| line.program == swarm_facts::log::Program::Engine),
        }
    }

    /// The id of its check, or else of its row.
    pub fn id(&self) -> &'static str {
        self.check
            .map(|check| &*check.id)
            .or(self.row.map(|row| &*row.id))
            .unwrap_or_default()
    }

    /// How much it weighs in a log of the engine in which the checks have found no outage. Healthy engines log warnings,
    /// and go on after errors. What is fatal for another program is no outage of the node.
    pub(crate) fn weight_in_engine_log(&self) -> Option<Severity> {
        match self.level? {
            _ if self.is_vague => None,
            Level::Fatal if self.is_of_engine => Some(self.severity),
            Level::Fatal | Level::Error => Some(self.severity.min(Severity::Warning)),
            _ => None,
        }
    }

    /// Whether the program went on after its line.
    fn is_mild(&self) -> bool {
        self.level.is_some_and(|level| level < Level::Error)
    }

    fn role(&self) -> Role {
        self.check.map_or(Role::NONE, |check| check.role)
    }

    /// The answer for a message that a check judges only together with other facts.
    fn of_sign(check: &'static Meta, entry: &Entry) -> Self {
        let severity = if entry.level() >= Level::Error {
            check.severity
        } else {
            Severity::Info
        };
        Self {
            is_vague: true,
            ..Self::new(Some(check), severity, sign_of(check), entry)
        }
    }
}

fn sign_of(check: &Meta) -> String {
    format!("this can be a sign that {}", check.title)
}

fn meta(id: &str) -> Option<&'static Meta> {
    built_in()
        .map(|check| &check.meta)
        .find(|meta| meta.id == id)
}

/// Explains a text.
///
/// # Errors
/// If it is empty.
pub fn explain(text: &[u8], errors: KnownErrors) -> Result<Explained, ExpectedError> {
    let bug = |error: &dyn std::error::Error| {
        ExpectedError::usage(format!("a bug in swarm-doctor: {error}"))
    };
    if text.trim_ascii().is_empty() {
        return Err(ExpectedError::usage("the text to explain is empty"));
    }
    let paste = Paste::read(text).map_err(|error| bug(error))?;
    let entries = most_important(&paste);
    let skipped = paste.entries.len() - entries.len();
    let mut explained = Explained {
        skipped,
        unread_lines: paste.unread_lines,
        ..Explained::default()
    };

    let is_start = |entry: &Entry| entry.logged.as_ref().is_some_and(Line::is_engine_start);
    let of_engine = entries
        .iter()
        .any(|entry| is_start(entry) || rows::is_of_engine(entry, errors));
    let asked = Asked { errors, of_engine };
    let mut of_log = asked.possible(by_checks::of_log(&paste, errors));
    for entry in entries {
        let is_here = |answer: &mut ExplainedError| entry.numbers.first() == Some(&answer.line);
        let of_log: Vec<_> = of_log.extract_if(.., is_here).collect();
        explained.add(entry, asked, of_log);
    }
    explained.answers.append(&mut of_log);
    if explained.answers.iter().all(|answer| answer.is_vague) {
        explained.add_wrapped(&paste, errors);
    }
    if let [entry] = paste.entries.as_slice()
        && explained.answers.is_empty()
        && explained.routine == 0
    {
        explained.answers.extend(rows::of_fragment(entry, errors));
        if !explained.answers.is_empty() {
            explained.unknown.clear();
        }
    }
    explained.drop_vague_twins();
    explained.mark_over(&paste);
    explained.add_unknown_end(&paste);
    let mut answers = order::ordered(explained.answers);
    if let Some(first) = answers.first_mut() {
        order::sort_meanings(first, &paste);
    }
    Ok(Explained {
        answers,
        ..explained
    })
}

/// As many entries as the budget allows, in the order of the text. The gravest and the latest are kept.
fn most_important(paste: &Paste) -> Vec<&Entry> {
    let mut entries: Vec<&Entry> = paste.entries.iter().collect();
    entries.sort_by_cached_key(|entry| {
        Reverse((
            entry.logged.is_some() && entry.level() >= Level::Warning,
            entry.level(),
            entry.numbers.last(),
        ))
    });
    let mut entries: Vec<&Entry> = within_budget(entries.into_iter()).collect();
    entries.sort_by_cached_key(|entry| entry.numbers.first());
    entries
}

fn within_budget<E: Borrow<Entry>>(entries: impl Iterator<Item = E>) -> impl Iterator<Item = E> {
    let mut bytes = 0;
    entries.take(MESSAGES).take_while(move |entry| {
        bytes += entry.borrow().text.len();
        bytes <= MESSAGE_BYTES
    })
}

/// What holds for all messages of a paste.
#[derive(Clone, Copy)]
struct Asked {
    errors: KnownErrors,
    /// Whether a line shows that it is from dockerd. Other programs log in the same format.
    of_engine: bool,
}

impl Asked {
    /// Without the answers that take the last words of any program for those of dockerd.
    fn possible(self, mut answers: Vec<ExplainedError>) -> Vec<ExplainedError> {
        answers
            .retain(|answer| self.of_engine || !answer.role().shows.contains(&Condition::Engine));
        answers
    }
}

/// The answers of the source that knows most about a message.
fn best(
    entry: &Entry,
    asked: Asked,
    of_log: Vec<ExplainedError>,
    is_routine: bool,
) -> Vec<ExplainedError> {
    let errors = asked.errors;
    let is_exact = |answer: &ExplainedError| !answer.is_vague;
    let is_error = entry.level() >= Level::Warning && !(is_routine && entry.logged.is_some());
    let output = rows::of_output(entry, errors);
    if output.as_ref().is_some_and(is_exact) {
        return Vec::from_iter(output);
    }
    // A routine error of the engine may pass on the answer of a registry, which no later line has.
    let counts = |explained_error: &ExplainedError| {
        is_error
            || explained_error
                .row
                .is_some_and(|row| row.place() == Some(ErrorSource::Pull))
    };
    let named = (entry.level() >= Level::Warning).then(|| rows::of_named_place(entry, errors));
    if let Some(named) = named.flatten().filter(counts) {
        return vec![named];
    }
    if let Some(cut) = output
        .is_none()
        .then(|| rows::of_cut(entry, errors))
        .flatten()
    {
        return vec![cut];
    }
    // What the checks conclude from the whole log is worth more than a symptom.
    if of_log.iter().any(is_exact) || !of_log.is_empty() && output.is_none() {
        return of_log;
    }
    if output.is_some() || entry.level() < Level::Info {
        return Vec::from_iter(output);
    }
    let mut of_checks = asked.possible(by_checks::of_entry(entry, errors));
    // The checks take the message for a line of the log, where the same words may be the last ones of dockerd.
    if rows::is_of_running_engine(entry, errors) {
        let ends_engine = |explained_error: &ExplainedError| {
            explained_error.role().shows.contains(&Condition::Engine)
                || explained_error.id() == DAMAGED
        };
        of_checks.retain(|answer| !ends_engine(answer));
    }
    if of_checks
        .iter()
        .any(|answer| is_exact(answer) && !answer.advice.is_empty())
    {
        return of_checks;
    }
    match is_error
        .then(|| rows::of_any_place(entry, errors))
        .flatten()
    {
        Some(answer) => vec![answer],
        None if is_routine => Vec::new(),
        None if of_checks.is_empty() && is_error => {
            let guesses = [rows::of_inner_error, rows::of_similar, rows::of_known_step];
            Vec::from_iter(guesses.iter().find_map(|guess| guess(entry, errors)))
        }
        None => of_checks,
    }
}

impl Explained {
    /// Adds the first error that shows only when lines that a terminal has wrapped are joined again.
    fn add_wrapped(&mut self, paste: &Paste, errors: KnownErrors) {
        for joined in within_budget(paste.unwrapped()) {
            let Some(answer) = rows::of_wrapped(&joined, errors) else {
                continue;
            };
            // Joined lines add nothing to one that has an answer and all the words of the row.
            if paste
                .entries
                .iter()
                .any(|entry| self.has_answer_for(entry) && rows::selects(entry, &answer, errors))
            {
                continue;
            }
            let parts = paste
                .entries
                .iter()
                .filter(|part| joined.text.contains(&part.text));
            let quotes: Vec<_> = parts.map(|part| &part.quote).collect();
            self.unknown.retain(|quote| !quotes.contains(&quote));
            self.answers.push(answer);
            return;
        }
    }

    fn has_answer_for(&self, entry: &Entry) -> bool {
        self.answers
            .iter()
            .any(|answer| entry.numbers.contains(&answer.line))
    }

    /// Drops a vague answer where a specific one has the same id.
    fn drop_vague_twins(&mut self) {
        let specific: Vec<_> = self
            .answers
            .iter()
            .filter(|answer| !answer.is_vague)
            .map(ExplainedError::id)
            .collect();
        // Several services may have failed, each in its own way.
        let is_of_task = |answer: &ExplainedError| {
            answer.row.is_some() && answer.role().layer() >= Some(Layer::Task)
        };
        self.answers.retain(|answer| {
            !answer.is_vague || is_of_task(answer) || !specific.contains(&answer.id())
        });
    }

    /// Adds what is known about a message, from the source that knows most.
    fn add(&mut self, entry: &Entry, asked: Asked, of_log: Vec<ExplainedError>) {
        let as_line = || {
            Some(Line {
                message: entry.text.clone(),
                ..paste::parsed("level=error msg=error")?
            })
        };
        let known = entry
            .logged
            .clone()
            .or_else(as_line)
            .filter(|line| line.program != Program::Kernel)
            .and_then(|line| known_line(&line, asked.errors));
        let is_routine = match known {
            // A command that ends with an error has failed, whatever the same words mean in a log.
            _ if entry.logged.is_none() && entry.is_answer() => false,
            Some(Known::RoutineUnlessRepeated) => entry.numbers.len() < 3,
            known => known == Some(Known::Routine),
        };
        let mut answers = best(entry, asked, of_log, is_routine);
        // Debug lines, and the command line of a unit, have the words of errors without any error.
        let may_be_sign = entry.level() >= Level::Info && !entry.text.contains("ExecStart=");
        if answers.is_empty()
            && may_be_sign
            && let Some(Known::JudgedBy(check)) = known
        {
            answers.extend(meta(check).map(|check| ExplainedError::of_sign(check, entry)));
        }
        answers.retain(|answer| !entry.is_foreign || !answer.check.is_some_and(rows::is_of_gossip));
        let level = entry
            .logged
            .as_ref()
            .map(|line| line.level)
            .or(entry.own_level);
        let is_error = level >= Some(Level::Error) || entry.logged.is_none() && entry.is_answer();
        if answers.is_empty() && is_routine {
            self.routine += entry.numbers.len();
        } else if answers.is_empty() && is_error {
            self.unknown.push(entry.quote.clone());
        }
        self.is_cut |=
            entry.text.ends_with('…') || entry.logged.as_ref().is_some_and(|line| line.truncated);
        for answer in answers {
            if !self
                .answers
                .iter()
                .any(|it| it.id() == answer.id() && it.summary == answer.summary)
            {
                self.answers.push(answer);
            }
        }
    }

    /// Makes a fatal line that nothing knows an answer, where a warning or an exit code would else pass for the cause.
    fn add_unknown_end(&mut self, paste: &Paste) {
        let is_minor = |explained_error: &ExplainedError| {
            explained_error.is_pointer
                || explained_error.severity == Severity::Info
                || explained_error.is_mild() && explained_error.own_level.is_some()
        };
        if self.answers.is_empty() || !self.answers.iter().all(is_minor) {
            return;
        }
        let is_end = |entry: &&Entry| {
            entry.own_level == Some(Level::Fatal) && self.unknown.contains(&entry.quote)
        };
        let Some(entry) = paste.entries.iter().rfind(is_end) else {
            return;
        };
        self.unknown.retain(|quote| *quote != entry.quote);
        let summary = format!(
            "a program fails with an error that the doctor does not know: {}",
            entry.text
        );
        let text = "Look these words up for that program.".to_owned();
        let advice = vec![Advice {
            text,
            commands: Vec::new(),
        }];
        self.answers.push(ExplainedError {
            advice,
            ..ExplainedError::new(meta(CRASHING), Severity::Error, summary, entry)
        });
    }

    /// Marks what kept dockerd from running, where it serves its API further down.
    fn mark_over(&mut self, paste: &Paste) {
        let last = |entry: &Entry| entry.numbers.last().copied();
        let ready = paste
            .entries
            .iter()
            .filter(|entry| entry.text.starts_with("API listen on"))
            .filter_map(last)
            .max();
        for answer in self
            .answers
            .iter_mut()
            .filter(|answer| answer.role().shows.contains(&Condition::Engine))
        {
            let entry = paste
                .entries
                .iter()
                .find(|entry| entry.numbers.first() == Some(&answer.line));
            answer.over =
                ready.filter(|ready| entry.and_then(last).is_some_and(|last| last < *ready));
        }
    }
}
