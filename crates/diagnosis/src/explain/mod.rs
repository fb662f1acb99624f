//! `explain` for a text: what the messages in a log, in an error or in the output of a command mean.
//!
//! `log_text` reads the text, `paste` finds its messages, `rows` looks its messages up in the catalogue, `by_checks` asks the checks about them, and `order` puts the
//! root cause first. `verdict` makes one result of it for `explain` and `run FILE`. Nothing is stated that the text does not say,
//! and no step is destructive.

mod by_checks;
mod journal;
mod lines;
mod log_text;
mod named_secrets;
mod order;
mod paste;
mod relevance;
mod rows;
mod similar;
mod time_order;
mod verdict;
mod weight;

#[doc(hidden)]
pub use log_text::LogText;
#[doc(hidden)]
pub use verdict::{JudgedText, judge_text};

use crate::policy::Policy;
use paste::{Entry, Paste};
use relevance::Sieve;
use std::collections::BTreeSet;
use swarm_catalogue::{ErrorSource, KnownErrors, Meaning, Row};
use swarm_checks::built_in;
use swarm_checks::engine::{Known, known_line};
use swarm_facts::Timestamp;
use swarm_facts::log::{Level, Line, Program};
use swarm_model::conditions::{CausalLinks, Layer};
use swarm_model::{Condition, Effect, Meta, Severity};
use swarm_terminal::error::ExpectedError;

/// For fewer messages, it is quicker to look each one up.
const MIN_MESSAGES_TO_SIFT: usize = 40;
/// One kind of error is listed with at most so many different values.
const MAX_ANSWERS_OF_A_KIND: usize = 20;
/// A message that is harmless now and then stops being routine when it occurs this often.
const MIN_SUSPICIOUS_REPEATS: usize = 3;
/// The check that names a state file as the reason why dockerd does not start.
const STATE_DAMAGED_CHECK: &str = "swarm/state-damaged";
/// The check that reads the last lines of a program.
const CRASHING_CONTAINER_CHECK: &str = "service/crashing-container";

/// The explanation of a whole text.
#[derive(Debug, Default)]
pub struct Explained {
    /// The root cause first.
    pub answers: Vec<ExplainedError>,
    /// How many lines healthy nodes log, too.
    pub routine: usize,
    /// The errors that neither the catalogue nor a check knows.
    pub unknown: Vec<String>,
    /// What was not read, and why.
    pub unread: Vec<String>,
    /// What was read, and is not listed, as sentences that name the limit.
    #[doc(hidden)]
    pub left_out: BTreeSet<String>,
    /// Whether a message is cut off.
    pub is_cut: bool,
}

/// One problem that the text shows. This module calls it an answer.
#[derive(Debug)]
pub struct ExplainedError {
    /// The check that looks for this problem on a node.
    pub check: Option<&'static Meta>,
    /// The catalogue row that matched, unless the answer comes from a check.
    pub row: Option<&'static Row>,
    pub severity: Severity,
    /// What is wrong, with the values of the text.
    pub summary: String,
    /// The number of the first line that shows it.
    pub line: u32,
    /// The message in that line.
    pub quote: String,
    /// The possible causes, the most common first.
    pub meanings: Vec<Meaning>,
    /// What to do, in order.
    pub advice: Vec<Advice>,
    /// Whether a destructive step was left out.
    pub is_withheld: bool,
    /// Whether it may be a consequence of the first answer.
    pub follows: bool,
    /// The line in which dockerd is ready again, for a problem that kept it from running.
    pub over: Option<u32>,
    /// The message is a symptom with several possible causes.
    is_vague: bool,
    /// The message only says that something failed, and the reason is in another text.
    has_reason_elsewhere: bool,
    /// The answer assumes that the engine wrote the line, although any program may have.
    assumes_engine_wrote_it: bool,
    /// The log level, if the line is in the format of a program other than the engine.
    program_level: Option<Level>,
    /// Whether the engine logs with it that a task has failed.
    is_task_failure: bool,
    /// The log level, in any format.
    level: Option<Level>,
    /// When it was last written, as a position in the log.
    last_turn: Option<usize>,
    last_logged: Option<Timestamp>,
    /// What following its advice does.
    effect: Effect,
}

/// One thing to do.
#[derive(Debug)]
pub struct Advice {
    pub text: String,
    pub commands: Vec<String>,
}

impl Advice {
    /// Adds the effect's warning to the text. A pasted text is untrusted, so commands that widen access are dropped.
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
            has_reason_elsewhere: false,
            assumes_engine_wrote_it: false,
            program_level: entry.program_level,
            is_task_failure: entry.logged.as_ref().is_some_and(Line::is_task_failure),
            level: entry.named_level(),
            last_turn: entry.last_turn,
            last_logged: entry.last_logged,
            effect: Effect::Reads,
        }
    }

    /// The id of its check, or else of its row.
    pub fn id(&self) -> &'static str {
        self.check
            .map(|check| &*check.id)
            .or(self.row.map(|row| &*row.id))
            .unwrap_or_default()
    }

    /// Whether the line is logged below the error level, which suggests that the program went on.
    fn is_below_error_level(&self) -> bool {
        self.level.is_some_and(|level| level < Level::Error)
    }

    /// Whether the answer is too weak to be the reason why a program ended.
    fn is_minor(&self) -> bool {
        self.has_reason_elsewhere
            || self.severity == Severity::Info
            || (self.is_below_error_level() && self.program_level.is_some())
    }

    fn claims_engine_is_down(&self) -> bool {
        self.links().shows.contains(&Condition::Engine)
    }

    /// Whether the engine has ended with it, so that a later start shows it to be over.
    fn is_of_start(&self) -> bool {
        self.claims_engine_is_down()
            || (self.level == Some(Level::Fatal) && self.program_level.is_none())
            || self.row.and_then(Row::place) == Some(ErrorSource::EngineExit)
    }

    fn is_from_registry(&self) -> bool {
        self.row
            .is_some_and(|row| row.place() == Some(ErrorSource::Pull))
    }

    fn links(&self) -> CausalLinks {
        self.check.map_or(CausalLinks::NONE, |check| check.links)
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

fn find_check(id: &str) -> Option<&'static Meta> {
    built_in()
        .map(|check| &check.meta)
        .find(|meta| meta.id == id)
}

/// Explains a text.
///
/// # Errors
/// If it is empty.
pub fn explain(text: &[u8], errors: KnownErrors) -> Result<Explained, ExpectedError> {
    if text.trim_ascii().is_empty() {
        return Err(ExpectedError::usage("the text to explain is empty"));
    }
    let mut policy = Policy::default();
    policy.catalogue.errors = errors;
    let text = LogText::read(text, errors, |_, _| ())
        .map_err(|error| ExpectedError::usage(error.to_string()))?;
    Ok(judge_text(paste::ORIGIN, &text, &policy)?.explained)
}

/// Finds the known errors in a text. `is_engine_log` says whether dockerd wrote some of its lines.
fn look_up(paste: &Paste, is_engine_log: bool, errors: KnownErrors) -> Explained {
    let mut explained = Explained::default();

    let lookup = Lookup {
        errors,
        has_engine_lines: has_engine_lines(paste, errors),
    };
    let mut log_answers = lookup.keep_plausible(by_checks::explain_log(paste, errors));
    let sieve = (paste.entries.len() >= MIN_MESSAGES_TO_SIFT).then(|| Sieve::new(errors));
    let may_matter = |entry: &Entry| sieve.as_ref().is_none_or(|sieve| sieve.may_explain(entry));
    for entry in &paste.entries {
        let is_about_entry =
            |answer: &mut ExplainedError| entry.numbers.first() == Some(&answer.line);
        let about_entry = Vec::from_iter(log_answers.extract_if(.., is_about_entry));
        if !about_entry.is_empty() || may_matter(entry) {
            explained.add(entry, lookup, about_entry);
        }
    }
    explained.answers.append(&mut log_answers);

    for run in paste.runs() {
        if let Some(joined) = Entry::joined(run).filter(may_matter) {
            explained.add_wrapped(run, &joined, errors);
        }
    }
    // A single message that is neither explained nor routine may be a few words out of a known one.
    if let [entry] = paste.entries.as_slice()
        && explained.answers.is_empty()
        && explained.routine == 0
    {
        explained
            .answers
            .extend(rows::explain_fragment(entry, errors));
        if !explained.answers.is_empty() {
            explained.unknown.clear();
        }
    }

    explained.drop_vague_duplicates();
    if is_engine_log {
        weight::weigh(&mut explained.answers, paste);
    }
    explained.add_unknown_fatal_line(paste);
    explained.answers = order::ordered(explained.answers);
    if let Some(first) = explained.answers.first_mut() {
        order::sort_meanings(first, paste);
    }
    explained
}

/// Whether a line shows that it is from dockerd. Other programs log in the same format.
fn has_engine_lines(paste: &Paste, errors: KnownErrors) -> bool {
    let is_start = |entry: &Entry| entry.logged.as_ref().is_some_and(Line::is_engine_start);
    let mut entries = paste.entries.iter();
    entries.any(|entry| is_start(entry) || rows::is_from_engine(entry, errors))
}

/// The settings for looking up all messages of one paste.
#[derive(Clone, Copy)]
struct Lookup {
    errors: KnownErrors,
    has_engine_lines: bool,
}

impl Lookup {
    /// Drops answers that say dockerd is down, unless some line is known to be from dockerd.
    fn keep_plausible(self, mut answers: Vec<ExplainedError>) -> Vec<ExplainedError> {
        answers.retain(|answer| self.has_engine_lines || !answer.claims_engine_is_down());
        answers
    }
}

/// Returns the answers of the first source that knows the message. The sources are, from the most specific:
///
/// 1. the catalogue, for the output of a command, an error that names its origin, or a message that was cut off;
/// 2. `log_answers`, which the checks drew from the whole log;
/// 3. the checks, given this message alone;
/// 4. the catalogue, for an error of any origin;
/// 5. guesses from a part of the message, or from a similar one.
fn best_answers(
    entry: &Entry,
    lookup: Lookup,
    log_answers: Vec<ExplainedError>,
    is_routine: bool,
) -> Vec<ExplainedError> {
    let errors = lookup.errors;
    let is_specific = |answer: &ExplainedError| !answer.is_vague;
    let is_routine_log_line = is_routine && entry.logged.is_some();
    let is_error = entry.level() >= Level::Warning && !is_routine_log_line;

    let output_answer = rows::explain_output(entry, errors);
    if output_answer.as_ref().is_some_and(is_specific) {
        return Vec::from_iter(output_answer);
    }

    // Even a routine error counts if it passes on a registry's answer, because no later line repeats that answer.
    if entry.level() >= Level::Warning
        && let Some(answer) = rows::explain_in_named_place(entry, errors)
        && (is_error || answer.is_from_registry())
    {
        return vec![answer];
    }
    if output_answer.is_none()
        && let Some(answer) = rows::explain_truncated(entry, errors)
    {
        return vec![answer];
    }

    // By now `output_answer` is vague or missing. A specific answer from the whole log always wins over it,
    // and a vague one is used only if it is missing.
    if log_answers.iter().any(is_specific) || (!log_answers.is_empty() && output_answer.is_none()) {
        return log_answers;
    }
    if let Some(vague_answer) = output_answer {
        return vec![vague_answer];
    }
    let is_debug_line = entry.level() < Level::Info;
    if is_debug_line {
        return Vec::new();
    }

    let mut check_answers = lookup.keep_plausible(by_checks::explain_message(entry, errors));
    // The checks read the message as a log line, and may mistake the answer of a running engine for its exit message.
    if rows::is_from_running_engine(entry, errors) {
        check_answers
            .retain(|answer| !answer.claims_engine_is_down() && answer.id() != STATE_DAMAGED_CHECK);
    }
    let has_specific_advice = check_answers
        .iter()
        .any(|answer| is_specific(answer) && !answer.advice.is_empty());
    if has_specific_advice {
        return check_answers;
    }

    if is_error && let Some(answer) = rows::explain_in_any_place(entry, errors) {
        return vec![answer];
    }
    if is_routine {
        return Vec::new();
    }
    if check_answers.is_empty() && is_error {
        let guess = rows::explain_inner_error(entry, errors)
            .or_else(|| rows::explain_similar(entry, errors))
            .or_else(|| rows::name_failed_step(entry, errors))
            .or_else(|| rows::explain_cut_short(entry, errors));
        return Vec::from_iter(guess);
    }
    check_answers
}

/// Whether healthy nodes log this message, too.
fn is_routine(entry: &Entry, known: Option<&Known>) -> bool {
    match known {
        Some(Known::Routine) => true,
        Some(Known::RoutineUnlessRepeated) => entry.times < MIN_SUSPICIOUS_REPEATS,
        _ => false,
    }
}

impl Explained {
    /// Whether the order of the possible causes depends on the role of the node.
    #[doc(hidden)]
    pub fn depends_on_role(&self) -> bool {
        let first = self.answers.first();
        first.is_some_and(|first| first.meanings.iter().any(order::needs_worker))
    }

    /// Lists the causes that need a worker first on a worker, and last on a manager.
    #[doc(hidden)]
    pub fn rank_for_role(&mut self, is_manager: bool) {
        if let Some(first) = self.answers.first_mut() {
            first
                .meanings
                .sort_by_key(|meaning| order::needs_worker(meaning) == is_manager);
        }
    }

    /// Adds the error that shows only when lines that a terminal has wrapped are joined again.
    fn add_wrapped(&mut self, run: &[Entry], joined: &Entry, errors: KnownErrors) {
        let is_about =
            |answer: &ExplainedError, entry: &Entry| entry.numbers.contains(&answer.line);
        let mut specific = self.answers.iter().filter(|answer| !answer.is_vague);
        if specific.any(|answer| run.iter().any(|entry| is_about(answer, entry))) {
            return;
        }
        let Some(answer) = rows::explain_wrapped(joined, errors) else {
            return;
        };
        // Joining adds nothing if a single line matches the same row.
        if run
            .iter()
            .any(|entry| rows::selects(entry, &answer, errors))
        {
            return;
        }
        self.unknown
            .retain(|quote| run.iter().all(|part| part.quote != *quote));
        self.add_unless_repeated(answer);
    }

    /// Drops a vague answer if a specific one has the same id.
    fn drop_vague_duplicates(&mut self) {
        let specific: Vec<_> = self
            .answers
            .iter()
            .filter(|answer| !answer.is_vague)
            .map(ExplainedError::id)
            .collect();
        // The vague error of a task is kept, because it may be from another service than the specific one.
        let is_task_error = |answer: &ExplainedError| {
            answer.row.is_some() && answer.links().layer() >= Some(Layer::Task)
        };
        self.answers.retain(|answer| {
            !answer.is_vague || is_task_error(answer) || !specific.contains(&answer.id())
        });
    }

    /// Adds what is known about a message, from the source that knows most.
    fn add(&mut self, entry: &Entry, lookup: Lookup, log_answers: Vec<ExplainedError>) {
        let is_command_error = entry.logged.is_none() && entry.is_daemon_response();
        let known = entry
            .to_log_line()
            .filter(|line| line.program != Program::Kernel)
            .and_then(|line| known_line(&line, lookup.errors));
        // A command that ends with an error has failed, whatever the same words mean in a log.
        let is_routine = !is_command_error && is_routine(entry, known.as_ref());

        let mut answers = best_answers(entry, lookup, log_answers, is_routine);
        // Debug lines, and the command line of a unit, have the words of errors without any error.
        let may_be_sign = entry.level() >= Level::Info && !entry.text.contains("ExecStart=");
        if answers.is_empty()
            && may_be_sign
            && let Some(Known::JudgedBy(check)) = known
        {
            answers.extend(find_check(check).map(|check| ExplainedError::of_sign(check, entry)));
        }
        // Other programs use the same gossip library as the engine, but their messages say nothing about the swarm.
        if entry.is_foreign {
            answers.retain(|answer| !answer.check.is_some_and(rows::is_gossip_check));
        }

        let level = entry
            .logged
            .as_ref()
            .map(|line| line.level)
            .or(entry.program_level);
        // Unlike `Entry::level`, this does not count a line without a level, or any plain text would be an unknown error.
        let is_error = level >= Some(Level::Error) || is_command_error;
        if answers.is_empty() && is_routine {
            self.routine += entry.times;
        } else if answers.is_empty() && is_error {
            self.unknown.push(entry.quote.clone());
        }

        self.is_cut |=
            entry.text.ends_with('…') || entry.logged.as_ref().is_some_and(|line| line.truncated);
        for answer in answers {
            self.add_unless_repeated(answer);
        }
    }

    /// A repetition only makes the answer that is listed more recent. So does an answer for which its kind has no room.
    fn add_unless_repeated(&mut self, answer: ExplainedError) {
        let kind = |it: &ExplainedError| (it.id(), it.row.map(|row| &row.id));
        let is_of_kind = |it: &ExplainedError| kind(it) == kind(&answer);
        let is_same = |it: &ExplainedError| it.id() == answer.id() && it.summary == answer.summary;

        let mut listed = self.answers.iter().position(is_same);
        if listed.is_none()
            && self.answers.iter().filter(|it| is_of_kind(it)).count() >= MAX_ANSWERS_OF_A_KIND
        {
            self.left_out.insert(format!(
                "only the first {MAX_ANSWERS_OF_A_KIND} different errors of the kind {} are listed",
                answer.id()
            ));
            listed = self.answers.iter().position(is_of_kind);
        }
        let Some(listed) = listed.map(|at| &mut self.answers[at]) else {
            return self.answers.push(answer);
        };
        listed.last_turn = listed.last_turn.max(answer.last_turn);
        listed.last_logged = listed.last_logged.max(answer.last_logged);
    }

    /// Reports an unknown fatal line if all other answers are minor, so that a warning or an exit code is not taken for the cause.
    fn add_unknown_fatal_line(&mut self, paste: &Paste) {
        if self.answers.is_empty() || !self.answers.iter().all(ExplainedError::is_minor) {
            return;
        }
        let is_unknown_fatal = |entry: &&Entry| {
            entry.program_level == Some(Level::Fatal) && self.unknown.contains(&entry.quote)
        };
        let Some(entry) = paste.entries.iter().rfind(is_unknown_fatal) else {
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
            ..ExplainedError::new(
                find_check(CRASHING_CONTAINER_CHECK),
                Severity::Error,
                summary,
                entry,
            )
        });
    }
}
