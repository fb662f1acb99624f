//! The catalogue of known errors: what a text means and what to do about it, as rows in `errors/*.toml`.
//! `docs/rules/errors.md` describes the format.
//!
//! Start at [`KnownErrors::find`]. It looks up a text among the [`Row`]s of one [`ErrorSource`], and returns an [`ErrorMatch`],
//! which fills the row's cause and remedy with values from the text. [`claim`] decides which of those values may go into a
//! command. A check that only needs to classify a line calls [`shows`] with a [`ErrorClass`].

pub mod claim;
mod command;
mod effect;
pub mod engine_version;
mod error_class;
mod found;
mod near;
pub mod package_manager;
mod place;
pub mod port_value;
pub mod programs;
pub mod quote;
mod row;
mod service_change;
mod severity;
mod update_option;
mod verify;
mod workaround;

pub use command::{Command, Examined};
pub use effect::{Effect, Risk};
pub use error_class::ErrorClass;
pub use found::{ErrorMatch, fill, has_placeholder};
pub use place::ErrorSource;
pub use quote::shell_quote;
pub use row::{Meaning, Node, Row, When};
pub use service_change::ServiceChange;
pub use severity::Severity;
pub use swarm_rows::{Pattern, embedded};
pub use update_option::UpdateOption;
pub use workaround::workaround;

use std::collections::BTreeMap;
use std::sync::LazyLock;
use swarm_facts::only;
use swarm_rows::Text;

/// The user's rows, followed by the built-in ones. The first row that matches a text explains it.
#[derive(Clone, Copy, Debug, Default)]
pub struct KnownErrors {
    /// The rows of the user.
    pub own: &'static [&'static Row],
}

impl KnownErrors {
    /// Without rows of a user.
    pub const BUILT_IN: Self = Self { own: &[] };

    /// The rows that match a text from this place, in their order. Rows with a `when` are left out: they need other facts, and
    /// [`ErrorMatch::when`] switches to them.
    pub fn matching(self, place: ErrorSource, text: &str) -> impl Iterator<Item = &'static Row> {
        let text = Text::of(text);
        self.rows(place)
            .filter(move |row| row.when.is_none() && row.matches(&text))
    }

    /// Finds the first row that matches a text from this place.
    pub fn find(self, place: ErrorSource, text: &str) -> Option<ErrorMatch> {
        self.matching(place, text)
            .next()
            .map(|row| ErrorMatch::of(row, text))
    }

    /// Looks up a program's line among the rows for pasted text. Its values are only claims.
    pub fn find_as_pasted(self, line: &str) -> Option<ErrorMatch> {
        let row = [ErrorSource::Output, ErrorSource::Symptom]
            .into_iter()
            .find_map(|place| self.matching(place, line).next())?;
        Some(ErrorMatch::in_program_output(row, line))
    }

    /// Identifies a text whose end was cut off. Returns `None` unless exactly one row fits.
    ///
    /// A row fits if one of its phrases starts with the last clauses of the text, or if one of its samples contains the text.
    pub fn begun(self, place: ErrorSource, text: &str) -> Option<ErrorMatch> {
        let lower = text.to_ascii_lowercase();
        let tails = clause_tails(&lower);
        // Many messages start with the same words, so a few letters after those are not enough to search the samples.
        let last_clause = text.rsplit(": ").next().unwrap_or_default();
        let is_distinctive =
            text.len() >= MIN_LENGTH_FOR_SAMPLES && last_clause.len() >= MIN_LAST_CLAUSE_LENGTH;

        let rows = self
            .rows(place)
            .filter(|row| row.when.is_none())
            .filter(|row| {
                has_phrase_starting_with(row, &tails)
                    || (is_distinctive && has_sample_containing(row, &lower))
            });
        only(rows).map(match_without_values)
    }

    /// Identifies a fragment of a message by the samples that contain it. Returns `None` unless exactly one row fits.
    pub fn around(self, place: ErrorSource, text: &str) -> Option<ErrorMatch> {
        let lower = text.to_ascii_lowercase();
        let rows = self
            .rows(place)
            .filter(|row| row.when.is_none() && self.depends_on_fragment(place, row, &lower));
        only(rows).map(match_without_values)
    }

    /// Whether a sample of the row would no longer match it without the fragment.
    fn depends_on_fragment(self, place: ErrorSource, row: &Row, fragment: &str) -> bool {
        let matches_row = |text: &str| self.matching(place, text).any(|other| other.id == row.id);
        row.samples.iter().any(|sample| {
            let sample = sample.to_ascii_lowercase();
            sample.contains(fragment)
                && matches_row(&sample)
                && !matches_row(&sample.replace(fragment, ""))
        })
    }

    /// The first row that matches any of several texts.
    pub fn find_among(self, place: ErrorSource, texts: &[&str]) -> Option<ErrorMatch> {
        let known: Vec<ErrorMatch> = texts
            .iter()
            .filter_map(|text| self.find(place, text))
            .collect();
        self.rows(place)
            .find_map(|row| known.iter().find(|found| found.row.id == row.id))
            .cloned()
    }

    fn rows(self, place: ErrorSource) -> impl Iterator<Item = &'static Row> {
        // A search in `Program` (errors that a program may survive) also covers `ProgramExit` (fatal errors), which comes first.
        let fatal_errors = (place == ErrorSource::Program).then_some(ErrorSource::ProgramExit);
        let own = self
            .own
            .iter()
            .copied()
            .filter(move |row| row.place() == Some(place) || row.place() == fatal_errors);
        let built_in = fatal_errors
            .into_iter()
            .chain([place])
            .flat_map(ErrorSource::rows);
        own.chain(built_in)
    }
}

/// The end of a cut-off text needs this many bytes to be compared with the phrases of the rows.
const MIN_TAIL_LENGTH: usize = 14;
/// A cut-off text needs this many bytes to be looked for in the samples of the rows.
const MIN_LENGTH_FOR_SAMPLES: usize = 2 * MIN_TAIL_LENGTH;
/// For the search in the samples, this many bytes also have to follow the last colon.
const MIN_LAST_CLAUSE_LENGTH: usize = 6;

/// The match for a text that is only a part of the row's message, from which no placeholder is filled.
fn match_without_values(row: &'static Row) -> ErrorMatch {
    ErrorMatch::of(row, "")
}

/// For `a: b: c`, returns those of `a: b: c`, `b: c` and `c` that are long enough to identify a message.
fn clause_tails(text: &str) -> Vec<&str> {
    let later_clauses = text
        .match_indices(": ")
        .map(|(colon, _)| &text[colon + ": ".len()..]);
    std::iter::once(text)
        .chain(later_clauses)
        .map(|tail| tail.trim_start_matches('-'))
        .filter(|tail| tail.len() >= MIN_TAIL_LENGTH)
        .collect()
}

fn has_phrase_starting_with(row: &Row, prefixes: &[&str]) -> bool {
    let mut phrases = row.patterns.iter().flat_map(|pattern| &pattern.phrases);
    phrases.any(|phrase| prefixes.iter().any(|prefix| phrase.starts_with(prefix)))
}

fn has_sample_containing(row: &Row, lowercase_text: &str) -> bool {
    row.samples
        .iter()
        .any(|sample| sample.to_ascii_lowercase().contains(lowercase_text))
}

/// Whether a text matches a sign of this kind. Signs are the rows in `errors/sign.toml`.
pub fn has_error(kind: ErrorClass, text: &str) -> bool {
    find_sign(kind, text).is_some()
}

/// Like [`shows`], but returns the match with its values.
pub fn match_signature(kind: ErrorClass, text: &str) -> Option<ErrorMatch> {
    find_sign(kind, text).map(|row| ErrorMatch::of(row, text))
}

/// Finds the first of these kinds that the text shows.
pub fn first_sign(kinds: &[ErrorClass], text: &str) -> Option<(ErrorClass, ErrorMatch)> {
    kinds
        .iter()
        .find_map(|kind| Some((*kind, match_signature(*kind, text)?)))
}

impl ErrorClass {
    /// The cause that the first sign of this kind has.
    pub fn cause(self) -> &'static str {
        self.signs().first().map_or("", |row| &row.cause)
    }

    /// The signs of this kind. They are indexed, because checks ask for them for every line of a log.
    fn signs(self) -> &'static [&'static Row] {
        static SIGNS: LazyLock<BTreeMap<Option<ErrorClass>, Vec<&Row>>> = LazyLock::new(|| {
            let mut signs = BTreeMap::<_, Vec<_>>::new();
            for row in ErrorSource::Sign.rows() {
                signs.entry(row.kind).or_default().push(row);
            }
            signs
        });
        SIGNS.get(&Some(self)).map_or(&[], Vec::as_slice)
    }
}

fn find_sign(kind: ErrorClass, text: &str) -> Option<&'static Row> {
    if text.is_empty() {
        return None;
    }
    let text = Text::of(text);
    kind.signs().iter().copied().find(|row| row.matches(&text))
}

/// Whether a container's log line is about a cluster member's own address, or about joining or losing its cluster. The
/// collector keeps such lines.
pub fn is_about_member(line: &str) -> bool {
    let text = Text::of(line);
    let is_about_address = |row: &&Row| {
        matches!(
            row.kind,
            Some(ErrorClass::BindFailed | ErrorClass::MemberSetting)
        )
    };
    let cluster_rows = [ErrorSource::AppCluster, ErrorSource::Nifi]
        .into_iter()
        .flat_map(ErrorSource::rows);
    let mut rows = ErrorSource::Sign
        .rows()
        .iter()
        .filter(is_about_address)
        .chain(cluster_rows);
    // The patterns in `over` match the line that shows an error to have ended.
    rows.any(|row| row.matches(&text) || row.over.iter().any(|pattern| pattern.is_in(&text)))
}
