//! The catalogue of known errors: what a text means and what to do about it, as rows in `errors/*.toml`.
//! `docs/rules/errors.md` describes the format.

pub mod claim;
mod command;
mod effect;
pub mod engine_version;
mod found;
mod kind;
mod near;
pub mod package_manager;
mod place;
pub mod programs;
pub mod quote;
mod row;
mod severity;
pub mod swarm_change;
mod verify;

pub use command::{Command, Examined};
pub use effect::{Effect, Risk};
pub use found::{ErrorMatch, fill, has_placeholder};
pub use kind::Kind;
pub use place::ErrorSource;
pub use quote::shell_quote;
pub use row::{Meaning, Node, Row, When};
pub use severity::Severity;
pub use swarm_rows::{Pattern, embedded};

use std::collections::BTreeMap;
use std::sync::LazyLock;
use swarm_facts::only;
use swarm_rows::Text;

// For programs that were written against earlier releases.
#[doc(hidden)]
pub use self::{ErrorMatch as Found, ErrorSource as Place};

/// The rows of a user, and behind them the built-in ones. The first row that matches a text explains it.
#[derive(Clone, Copy, Debug, Default)]
pub struct KnownErrors {
    /// The rows of the user.
    pub own: &'static [&'static Row],
}

impl KnownErrors {
    /// Without rows of a user.
    pub const BUILT_IN: Self = Self { own: &[] };

    /// The rows that match a text from this place, in their order.
    pub fn matching(self, place: ErrorSource, text: &str) -> impl Iterator<Item = &'static Row> {
        let text = Text::of(text);
        self.rows(place)
            .filter(move |row| row.when.is_none() && row.matches(&text))
    }

    /// What a text from this place means.
    pub fn find(self, place: ErrorSource, text: &str) -> Option<ErrorMatch> {
        self.matching(place, text)
            .next()
            .map(|row| ErrorMatch::of(row, text))
    }

    /// What a program's line means by the rows for pasted text. Its values are only claims.
    pub fn find_as_pasted(self, line: &str) -> Option<ErrorMatch> {
        let row = [ErrorSource::Output, ErrorSource::Symptom]
            .into_iter()
            .find_map(|place| self.matching(place, line).next())?;
        Some(ErrorMatch::new(row, line, true))
    }

    /// The one row whose words begin with the last clauses of a text that was cut off, or with a sample that has all of it.
    pub fn begun(self, place: ErrorSource, text: &str) -> Option<ErrorMatch> {
        const SHORTEST: usize = 14;
        let lower = text.to_ascii_lowercase();
        let starts = [0]
            .into_iter()
            .chain(lower.match_indices(": ").map(|(at, _)| at + 2));
        let ends = starts.map(|at| lower[at..].trim_start_matches('-'));
        let ends: Vec<&str> = ends.filter(|end| end.len() >= SHORTEST).collect();
        // A few letters after words that many messages begin with decide nothing.
        let is_telling =
            text.len() >= 2 * SHORTEST && text.rsplit(": ").next().is_some_and(|end| end.len() > 5);
        let rows = self.rows(place).filter(|row| {
            let mut phrases = row.patterns.iter().flat_map(|pattern| &pattern.phrases);
            let has_all =
                |sample: &String| is_telling && sample.to_ascii_lowercase().contains(&lower);
            row.when.is_none()
                && (phrases.any(|phrase| ends.iter().any(|end| phrase.starts_with(end)))
                    || row.samples.iter().any(has_all))
        });
        only(rows).map(|row| ErrorMatch::of(row, ""))
    }

    /// The one row with a sample that has all of a text, and that needs those words to select the row.
    pub fn around(self, place: ErrorSource, text: &str) -> Option<ErrorMatch> {
        let lower = text.to_ascii_lowercase();
        let rows = self.rows(place).filter(|row| {
            row.when.is_none()
                && row.samples.iter().any(|sample| {
                    let sample = sample.to_ascii_lowercase();
                    let is_selected =
                        |text: &str| self.matching(place, text).any(|it| it.id == row.id);
                    sample.contains(&lower)
                        && is_selected(&sample)
                        && !is_selected(&sample.replace(&lower, ""))
                })
        });
        only(rows).map(|row| ErrorMatch::of(row, ""))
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
        // The errors that end a program count wherever those count that it may survive.
        let before = (place == ErrorSource::Program).then_some(ErrorSource::ProgramExit);
        let own = self
            .own
            .iter()
            .copied()
            .filter(move |row| [Some(place), before].contains(&row.place()));
        own.chain(
            before
                .into_iter()
                .chain([place])
                .flat_map(ErrorSource::rows),
        )
    }
}

/// Whether a text is a sign of this kind.
pub fn shows(kind: Kind, text: &str) -> bool {
    row_of(kind, text).is_some()
}

/// The sign of this kind in a text.
pub fn match_signature(kind: Kind, text: &str) -> Option<ErrorMatch> {
    row_of(kind, text).map(|row| ErrorMatch::of(row, text))
}

/// The first of these kinds of which a text has a sign.
pub fn first_sign(kinds: &[Kind], text: &str) -> Option<(Kind, ErrorMatch)> {
    kinds
        .iter()
        .find_map(|kind| Some((*kind, match_signature(*kind, text)?)))
}

impl Kind {
    /// The cause that the first sign of this kind has.
    pub fn cause(self) -> &'static str {
        self.signs().first().map_or("", |row| &row.cause)
    }

    /// Its rows among the signs. Checks ask for them with each line of a log.
    fn signs(self) -> &'static [&'static Row] {
        static SIGNS: LazyLock<BTreeMap<Option<Kind>, Vec<&Row>>> = LazyLock::new(|| {
            let mut signs = BTreeMap::<_, Vec<_>>::new();
            ErrorSource::Sign
                .rows()
                .iter()
                .for_each(|row| signs.entry(row.kind).or_default().push(row));
            signs
        });
        SIGNS.get(&Some(self)).map_or(&[], Vec::as_slice)
    }
}

fn row_of(kind: Kind, text: &str) -> Option<&'static Row> {
    let text = Some(text).filter(|text| !text.is_empty()).map(Text::of)?;
    kind.signs().iter().copied().find(|row| row.matches(&text))
}

/// Whether a line of a container's log is about a member's own address, or says that it has its cluster or lacks it. The collector
/// keeps such lines.
pub fn is_about_member(line: &str) -> bool {
    let text = Text::of(line);
    let is_of_address =
        |row: &&Row| matches!(row.kind, Some(Kind::BindFailed | Kind::MemberSetting));
    let of_cluster = [ErrorSource::AppCluster, ErrorSource::Nifi]
        .into_iter()
        .flat_map(ErrorSource::rows);
    let mut rows = ErrorSource::Sign
        .rows()
        .iter()
        .filter(is_of_address)
        .chain(of_cluster);
    rows.any(|row| row.matches(&text) || row.over.iter().any(|pattern| pattern.is_in(&text)))
}
