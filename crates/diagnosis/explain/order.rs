//! The order of the answers: the root cause of the whole paste first.

use super::Answer;
use super::paste::Paste;
use catalogue::{Meaning, Place};
use facts::Order as _;
use facts::log::Level;
use model::conditions::Layer;
use model::{Condition, Severity};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// An answer with all conditions that its own ones need. A run stops at a condition that it sees hold; a paste shows none.
struct Placed {
    answer: Answer,
    below: BTreeSet<Condition>,
}

/// Sorts the answers, and marks those that may follow from the first.
pub(super) fn ordered(answers: Vec<Answer>) -> Vec<Answer> {
    let all: Vec<_> = answers.into_iter().map(Placed::of).collect();
    let has_end = all.iter().any(|it| it.answer.level == Some(Level::Fatal) && !is_pointer(&it.answer));
    let rank = |placed: &Placed| {
        let Placed { answer, .. } = placed;
        let follows = all.iter().any(|other| other.leads_to(placed));
        let effects = all.iter().filter(|other| placed.leads_to(other));
        // A program that goes on after a common error, such as a missing file, logs it below the level of errors.
        // Next to a fatal line, that holds for any warning.
        let is_survived = answer.is_mild() && (has_end || answer.is_vague && answer.own_level.is_some());
        let is_weak = is_survived || is_pointer(answer) || answer.is_assumed;
        let own = if is_weak { answer.severity.min(Severity::Warning) } else { answer.severity };
        let severity = effects.map(|other| other.answer.severity).fold(own, Severity::max);
        let layer = answer.role().layer().unwrap_or(Layer::Task);
        let doubts =
            (follows, is_notice(answer), is_survived, is_pointer(answer), answer.is_assumed, answer.is_vague);
        let position = (layer, generality(answer), answer.line);
        (Reverse(severity), doubts, answer.own_level != Some(Level::Fatal), Reverse(own), position)
    };
    let ranks: Vec<_> = all.iter().map(rank).collect();
    let mut ranked: Vec<_> = ranks.into_iter().zip(all).collect();
    ranked.order_by_key(|(rank, _)| *rank);
    if let Some(((_, first), others)) = ranked.split_first_mut() {
        others.iter_mut().for_each(|(_, other)| other.answer.follows = first.leads_to(other));
    }
    ranked.into_iter().map(|(_, placed)| placed.answer).collect()
}

/// Puts the meanings first for which another line speaks.
pub(super) fn sort_meanings(answer: &mut Answer, paste: &Paste) {
    let is_shown = |meaning: &Meaning| {
        meaning.shown_by.as_ref().is_some_and(|it| paste.entries.iter().any(|entry| it.matches(&entry.text)))
    };
    let shown = answer.row.into_iter().flat_map(|row| &row.meanings).map(is_shown);
    let mut ranked: Vec<_> = shown.zip(answer.meanings.drain(..)).collect();
    ranked.order_by_key(|(is_shown, _)| !is_shown);
    answer.meanings = ranked.into_iter().map(|(_, meaning)| meaning).collect();
}

/// Whether it is a warning of a command that went on, such as that about ignored options. A failure comes before it.
fn is_notice(answer: &Answer) -> bool {
    let is_of_command =
        answer.row.is_some_and(|row| row.place() == Some(Place::Output) && row.meanings.is_empty());
    is_of_command && answer.severity == Severity::Warning
}

/// Whether it shows only that something failed, as an exit code does, and sends the reader to another text for the reason.
fn is_pointer(answer: &Answer) -> bool {
    let is_sign = answer.row.is_none() && answer.advice.is_empty();
    answer.is_vague && (is_sign || answer.is_pointer)
}

/// The position of its row among the symptoms, where specific rows come first: a lookup that failed, then the 502 that follows.
fn generality(answer: &Answer) -> Option<usize> {
    let row = answer.row?;
    Place::Symptom.rows().iter().position(|other| other.id == row.id)
}

impl Placed {
    fn of(answer: Answer) -> Self {
        let (mut below, mut next) = (BTreeSet::new(), answer.role().shows.to_vec());
        while let Some(condition) = next.pop() {
            next.extend(condition.needs().iter().filter(|need| below.insert(**need)));
        }
        Self { answer, below }
    }

    /// Whether it needs a condition that the other one breaks.
    fn needs(&self, other: &Self) -> bool {
        let (own, role) = (self.answer.role(), other.answer.role());
        role.broken().any(|it| self.below.contains(&it))
            || role.explains.iter().any(|it| own.shows.contains(it))
    }

    fn leads_to(&self, other: &Self) -> bool {
        let (cause, effect) = (&self.answer, &other.answer);
        // A symptom with many causes does not explain a message that names its own.
        let is_enough = effect.is_vague || !cause.is_vague && cause.severity >= effect.severity;
        let is_known = !cause.is_assumed || is_pointer(effect);
        cause.severity > Severity::Info && is_known && is_enough && other.needs(self) && !self.needs(other)
    }
}
