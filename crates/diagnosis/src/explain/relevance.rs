//! How much a line of a long text can matter, which is far quicker to tell than what it means.

use super::log_text::KeptLine;
use super::paste::{Entry, UNZONED};
use aho_corasick::{AhoCorasick, BuildError};
use swarm_catalogue::{ErrorClass, ErrorSource, KnownErrors, Pattern};
use swarm_facts::log::{Level, Line};
use swarm_facts::parse::log::read;

/// The words of most errors that the catalogue lacks.
const ALARMING_WORDS: [&str; 5] = ["error", "fatal", "panic", "exception", "failed"];
const CONTEXT_LINES: usize = 3;
/// A phrase of this length is in no line by chance.
const DISTINCTIVE_LENGTH: usize = 24;
/// The same, for a pattern that fits only once the prefix of the line is gone.
const DISTINCTIVE_LENGTH_IF_ANCHORED: usize = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Relevance {
    Other,
    /// Any other line of the engine, its unit or the kernel. Checks read these as the context of an error.
    Engine,
    /// It looks like an error that nothing knows, or stands beside a known one.
    Alarming,
    /// It has the words of a known error, or the engine starts or stops there.
    Known,
}

impl Relevance {
    /// How many bytes of such lines are held.
    pub(super) fn room(self) -> usize {
        match self {
            Self::Other => 64 << 10,
            Self::Alarming => 128 << 10,
            Self::Engine => 512 << 10,
            Self::Known => 2 << 20,
        }
    }
}

pub(super) struct Sieve {
    search: Result<AhoCorasick, BuildError>,
    /// The pattern of each phrase. The alarming words follow them.
    patterns: Vec<&'static Pattern>,
}

impl Sieve {
    pub(super) fn new(errors: KnownErrors) -> Self {
        // The rows of two places only classify a line, and are no errors.
        let places = ErrorSource::ALL.iter();
        let rows = places
            .filter(|place| ![ErrorSource::Context, ErrorSource::Sign].contains(place))
            .flat_map(|place| place.rows())
            .chain(errors.own.iter().copied())
            .filter(|row| row.kind != Some(ErrorClass::Routine));
        let (phrases, patterns): (Vec<&str>, Vec<_>) = rows
            .flat_map(|row| &row.patterns)
            .flat_map(|pattern| pattern.phrases.iter().map(move |it| (it.as_str(), pattern)))
            .unzip();
        let search = AhoCorasick::builder()
            .ascii_case_insensitive(true)
            .build(phrases.into_iter().chain(ALARMING_WORDS));
        Self { search, patterns }
    }

    /// Whether a message can get an answer of its own, or be listed as an unknown error.
    pub(super) fn may_explain(&self, entry: &Entry) -> bool {
        entry.named_level() >= Some(Level::Warning)
            || entry.is_task_error
            || entry.text.ends_with('…')
            || self.by_words(&entry.text) >= Relevance::Alarming
    }

    /// The relevance of lines in the order of their text. A line beside an error may be its prompt, or its wrapped rest.
    pub(super) fn relevances_of(&self, lines: &[&KeptLine]) -> Vec<Relevance> {
        let mut own = Vec::from_iter(lines.iter().map(|line| self.relevance_of(&line.text)));
        for (at, pair) in lines.array_windows().enumerate() {
            let [before, line] = pair;
            let may_be_wrapped = line.number == before.number + 1
                && !line.text.starts_with(|char: char| char.is_ascii_digit());
            if may_be_wrapped
                && own[at].max(own[at + 1]) < Relevance::Known
                && self.by_words(&format!(
                    "{} {}",
                    before.text.trim_end(),
                    line.text.trim_start()
                )) == Relevance::Known
            {
                own[at..=at + 1].fill(Relevance::Known);
            }
        }

        let near = |at: usize| {
            let around = at.saturating_sub(CONTEXT_LINES)..lines.len().min(at + CONTEXT_LINES + 1);
            around.filter(move |other| {
                lines[*other].number.abs_diff(lines[at].number) as usize <= CONTEXT_LINES
            })
        };
        let relevance = |at: usize| match own[at] {
            Relevance::Other if near(at).any(|it| own[it] == Relevance::Known) => {
                Relevance::Alarming
            }
            relevance => relevance,
        };
        (0..lines.len()).map(relevance).collect()
    }

    fn relevance_of(&self, line: &str) -> Relevance {
        let by_words = self.by_words(line);
        if by_words == Relevance::Known {
            return by_words;
        }
        match read("", line, &UNZONED).lines.first() {
            Some(line) if is_turning_point(line) => Relevance::Known,
            Some(_) => by_words.max(Relevance::Engine),
            None => by_words,
        }
    }

    fn by_words(&self, line: &str) -> Relevance {
        let Ok(search) = &self.search else {
            return Relevance::Known;
        };
        let text = line.replace("\\\"", "\"");
        let mut is_alarming = false;
        for found in search.find_overlapping_iter(&text) {
            let Some(pattern) = self.patterns.get(found.pattern().as_usize()) else {
                is_alarming = true;
                continue;
            };
            let distinctive = if pattern.written.contains(['^', '$']) {
                DISTINCTIVE_LENGTH_IF_ANCHORED
            } else {
                DISTINCTIVE_LENGTH
            };
            if found.len() >= distinctive || pattern.matches(&text) {
                return Relevance::Known;
            }
        }

        if is_alarming {
            Relevance::Alarming
        } else {
            Relevance::Other
        }
    }
}

fn is_turning_point(line: &Line) -> bool {
    line.is_engine_start() || line.is_engine_ready() || line.is_stop_signal()
}
