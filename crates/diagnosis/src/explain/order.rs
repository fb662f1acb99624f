//! The order of the answers: the root cause of the whole paste first.

use super::ExplainedError;
use super::paste::Paste;
use std::cmp::Reverse;
use swarm_catalogue::{ErrorSource, Meaning};
use swarm_facts::log::Level;
use swarm_model::Severity;
use swarm_model::conditions::Layer;

/// The sort key of an answer. The first field that differs decides, and `false` comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// The highest severity of the answer and of the answers that may follow from it.
    worst_effect: Reverse<Severity>,
    is_consequence: bool,
    is_command_warning: bool,
    /// The program carried on after the message.
    is_survived: bool,
    only_shows_failure: bool,
    assumes_engine_wrote_it: bool,
    /// The message has several possible causes.
    is_vague: bool,
    is_not_fatal: bool,
    severity: Reverse<Severity>,
    layer: Layer,
    /// `None`, for an answer that is not a catalogued symptom, comes first.
    generality: Option<usize>,
    line: u32,
}

/// Sorts the answers, and marks those that may follow from the first.
pub(super) fn ordered(answers: Vec<ExplainedError>) -> Vec<ExplainedError> {
    let ranks: Vec<Rank> = answers
        .iter()
        .map(|answer| rank(answer, &answers))
        .collect();
    let mut ranked: Vec<_> = ranks.into_iter().zip(answers).collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    let mut answers: Vec<ExplainedError> = ranked.into_iter().map(|(_, answer)| answer).collect();
    mark_consequences(&mut answers);
    answers
}

/// Marks the answers that may follow from the first.
pub(super) fn mark_consequences(answers: &mut [ExplainedError]) {
    if let Some((first, others)) = answers.split_first_mut() {
        first.follows = false;
        for other in others {
            other.follows = leads_to(first, other);
        }
    }
}

fn rank(answer: &ExplainedError, answers: &[ExplainedError]) -> Rank {
    let has_fatal_line = answers
        .iter()
        .any(|other| other.level == Some(Level::Fatal) && !only_shows_failure(other));
    // A message below the error level did not end the program if another line is fatal, or if it is a common error that
    // programs log and carry on after, such as a missing file.
    let is_common_error = answer.is_vague && answer.program_level.is_some();
    let is_survived = answer.is_below_error_level() && (has_fatal_line || is_common_error);
    let is_weak = is_survived || only_shows_failure(answer) || answer.assumes_engine_wrote_it;
    let severity = if is_weak {
        answer.severity.min(Severity::Warning)
    } else {
        answer.severity
    };

    let effects = answers.iter().filter(|other| leads_to(answer, other));
    Rank {
        worst_effect: Reverse(
            effects
                .map(|effect| effect.severity)
                .fold(severity, Severity::max),
        ),
        is_consequence: answers.iter().any(|other| leads_to(other, answer)),
        is_command_warning: is_command_warning(answer),
        is_survived,
        only_shows_failure: only_shows_failure(answer),
        assumes_engine_wrote_it: answer.assumes_engine_wrote_it,
        is_vague: answer.is_vague,
        is_not_fatal: answer.program_level != Some(Level::Fatal),
        severity: Reverse(severity),
        layer: answer.links().layer().unwrap_or(Layer::Task),
        generality: generality(answer),
        line: answer.line,
    }
}

/// Moves the meanings that another line of the paste supports to the front.
pub(super) fn sort_meanings(answer: &mut ExplainedError, paste: &Paste) {
    let is_shown = |meaning: &Meaning| {
        meaning.shown_by.as_ref().is_some_and(|pattern| {
            paste
                .entries
                .iter()
                .any(|entry| pattern.matches(&entry.text))
        })
    };
    answer
        .meanings
        .sort_by_cached_key(|meaning| !is_shown(meaning));
}

/// Whether the line with which `docker info` describes a worker supports this meaning.
pub(super) fn needs_worker(meaning: &Meaning) -> bool {
    let pattern = meaning.shown_by.as_ref();
    pattern.is_some_and(|pattern| pattern.matches("Is Manager: false"))
}

/// Whether the answer is a warning of a command that carried on, such as the one about ignored options.
fn is_command_warning(answer: &ExplainedError) -> bool {
    // A row that lists possible causes describes a failure, and not a mere notice.
    let is_of_command = answer
        .row
        .is_some_and(|row| row.place() == Some(ErrorSource::Output) && row.meanings.is_empty());
    is_of_command && answer.severity == Severity::Warning
}

/// Whether the answer only shows that something failed, as an exit code does.
fn only_shows_failure(answer: &ExplainedError) -> bool {
    let is_bare_hint = answer.row.is_none() && answer.advice.is_empty();
    answer.is_vague && (is_bare_hint || answer.has_reason_elsewhere)
}

/// The position of the answer's row among the symptoms. Specific rows come first: a failed lookup, then the 502 that follows.
fn generality(answer: &ExplainedError) -> Option<usize> {
    let row = answer.row?;
    ErrorSource::Symptom
        .rows()
        .iter()
        .position(|other| other.id == row.id)
}

/// Whether `cause` can explain `effect`, and not also the other way round.
fn leads_to(cause: &ExplainedError, effect: &ExplainedError) -> bool {
    // A symptom with many causes does not explain a message that names its own.
    let is_specific_enough =
        effect.is_vague || (!cause.is_vague && cause.severity >= effect.severity);
    // An answer that only guesses who wrote its line can explain nothing but a bare failure, such as an exit code.
    let is_certain_enough = !cause.assumes_engine_wrote_it || only_shows_failure(effect);
    cause.severity > Severity::Info
        && is_certain_enough
        && is_specific_enough
        && effect.links().can_follow_from(cause.links())
        && !cause.links().can_follow_from(effect.links())
}
