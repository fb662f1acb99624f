//! The one reader of logs and other texts, of any size.
//!
//! Lines that differ only in times and IDs form a series, of which the first and the last few are kept. If the series take too
//! much memory, the oldest go that [matter](Relevance) least. Only the loss of a known error is a gap.

use super::journal::Records;
use super::lines::{MAX_LINE_BYTES, for_each_line};
use super::named_secrets::NamedSecrets;
use super::relevance::{Relevance, Sieve};
use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::io::{self, Read};
use std::ops::RangeInclusive;
use swarm_catalogue::KnownErrors;
use swarm_facts::parse::log::kind_on_host;

const KEPT_AT_EACH_END: usize = 8;
/// What a line takes beside its text, in bytes.
const LINE_OVERHEAD: usize = 64;
/// The series are sifted each time that so many bytes were added, or a quarter of those held.
const MIN_BYTES_TO_SIFT: usize = 128 << 10;

/// What is held of a text.
#[derive(Clone, Default)]
pub struct LogText {
    /// In the order of the text, without the empty ones.
    pub(super) lines: Vec<KeptLine>,
    /// Lines that name the secrets of the whole text.
    pub(super) secrets: String,
    /// The lines that are judged as settings, and so are no messages.
    pub(crate) settings: Vec<RangeInclusive<u32>>,
    /// What was not read, as sentences that name the limit.
    pub(crate) unread: Vec<String>,
    /// What was read, and is not listed.
    pub(super) left_out: Vec<String>,
}

#[derive(Clone, Debug)]
pub(super) struct KeptLine {
    pub(super) number: u32,
    /// How many lines of its series it stands for.
    pub(super) times: u32,
    pub(super) text: String,
}

impl LogText {
    /// Reads a text to its end. `see` gets each line with its number.
    ///
    /// # Errors
    /// Those of `from`.
    pub fn read(
        from: impl Read,
        errors: KnownErrors,
        mut see: impl FnMut(u32, &str),
    ) -> io::Result<Self> {
        let mut held = Held::default();
        let mut records = Records::default();
        let mut secrets = NamedSecrets::default();
        let first_cut = for_each_line(from, |number, line| {
            see(number, line);
            secrets.add(line);
            records.add(number, line, |number, line| held.add(number, line, errors));
        })?;
        records.finish(|number, line| held.add(number, line, errors));
        if held.sieve.is_some() {
            held.sift(errors);
        }

        let cut = first_cut.map(|number| {
            let limit = MAX_LINE_BYTES >> 10;
            format!("line {number} is longer than {limit} KiB, and its rest was not looked up")
        });
        let lost = held.last_lost.map(|number| {
            let limit = Relevance::Known.room() >> 20;
            format!(
                "its different error lines take more than {limit} MiB, so some up to line {number} were not looked up"
            )
        });
        let unlisted = held.last_unlisted.map(|number| {
            let limit = Relevance::Alarming.room() >> 10;
            format!(
                "its different lines with unknown errors take more than {limit} KiB, so some up to line {number} are not listed"
            )
        });
        let series = held.series.into_values();
        let mut lines = Vec::from_iter(series.flat_map(|it| it.first.into_iter().chain(it.last)));
        lines.sort_by_key(|line| line.number);
        Ok(Self {
            secrets: secrets.into_lines(lines.iter().map(|line| line.text.as_str())),
            lines,
            left_out: Vec::from_iter(unlisted),
            settings: Vec::new(),
            unread: cut.into_iter().chain(lost).collect(),
        })
    }

    pub(crate) fn has_zeros(&self) -> bool {
        self.lines.iter().any(|line| line.text.contains('\0'))
    }
}

#[derive(Default)]
struct Held {
    series: BTreeMap<u64, Series>,
    bytes: usize,
    bytes_when_sifted: usize,
    /// A short text needs none.
    sieve: Option<Sieve>,
    /// The last line with a known error that had no room.
    last_lost: Option<u32>,
    /// The same, for an error that nothing knows.
    last_unlisted: Option<u32>,
}

#[derive(Default)]
struct Series {
    first: Vec<KeptLine>,
    last: VecDeque<KeptLine>,
    relevance: Option<Relevance>,
}

impl Held {
    fn add(&mut self, number: u32, text: &str, errors: KnownErrors) {
        if text.trim_ascii().is_empty() {
            return;
        }
        let series = self.series.entry(kind_on_host(text)).or_default();
        self.bytes += series.push(number, text);
        if self.bytes - self.bytes_when_sifted > MIN_BYTES_TO_SIFT.max(self.bytes_when_sifted / 4) {
            self.sift(errors);
        }
    }

    /// Keeps the newest series of each relevance, as far as it has room.
    fn sift(&mut self, errors: KnownErrors) {
        let sieve = self.sieve.get_or_insert_with(|| Sieve::new(errors));
        let mut all = Vec::from_iter(std::mem::take(&mut self.series));
        all.sort_by_key(|(_, series)| series.first.first().map(|line| line.number));
        let mut new = Vec::from_iter(
            all.iter_mut()
                .map(|(_, it)| it)
                .filter(|it| it.relevance.is_none()),
        );
        let samples = Vec::from_iter(new.iter().filter_map(|series| series.first.first()));
        let relevances = sieve.relevances_of(&samples);
        for (series, relevance) in new.iter_mut().zip(relevances) {
            series.relevance = Some(relevance);
        }
        all.sort_by_key(|(_, series)| Reverse(series.last_number()));

        let mut taken = BTreeMap::<Relevance, usize>::new();
        self.bytes = 0;
        all.retain(|(_, series)| {
            let relevance = series.relevance.unwrap_or(Relevance::Known);
            let taken = taken.entry(relevance).or_default();
            *taken += series.bytes();
            let has_room = *taken <= relevance.room();
            if has_room {
                self.bytes += series.bytes();
            } else if relevance == Relevance::Known {
                self.last_lost = self.last_lost.max(series.last_number());
            } else if relevance == Relevance::Alarming {
                self.last_unlisted = self.last_unlisted.max(series.last_number());
            }
            has_room
        });
        self.series = all.into_iter().collect();
        self.bytes_when_sifted = self.bytes;
    }
}

impl Series {
    /// Returns by how many bytes it has grown.
    fn push(&mut self, number: u32, text: &str) -> usize {
        if self.last.len() == KEPT_AT_EACH_END
            && let Some(mut oldest) = self.last.pop_front()
            && let Some(carrier) = self.first.last_mut()
        {
            // Most lines of a busy log come here, so the buffer is reused.
            carrier.times = carrier.times.saturating_add(1);
            oldest.number = number;
            text.clone_into(&mut oldest.text);
            self.last.push_back(oldest);
            return 0;
        }

        let line = KeptLine {
            number,
            times: 1,
            text: text.to_owned(),
        };
        if self.first.len() < KEPT_AT_EACH_END {
            self.first.push(line);
        } else {
            self.last.push_back(line);
        }
        text.len() + LINE_OVERHEAD
    }

    fn last_number(&self) -> Option<u32> {
        Some(self.last.back().or(self.first.last())?.number)
    }

    fn bytes(&self) -> usize {
        let lines = self.first.iter().chain(&self.last);
        lines.map(|line| line.text.len() + LINE_OVERHEAD).sum()
    }
}
