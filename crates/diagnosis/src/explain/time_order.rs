//! Puts the lines of a log in the order of their times.

use super::log_text::KeptLine;
use super::paste::ORIGIN;
use std::collections::BTreeMap;
use swarm_facts::log::{Line, Log};
use swarm_facts::parse::log::{Reading, line_timestamp, merge, read};
use swarm_facts::{SignedDuration, Timestamp};

/// The timestamp for lines in a text that has none. Checks only compare it, and never print it.
pub(super) const UNDATED: Timestamp = Timestamp::constant(1_700_000_000, 0);

/// A text as a log.
pub(super) struct TimedLog {
    /// Its lines in the forms that the reader of logs knows. Those of a text that begins with its newest line are reversed.
    text: Vec<KeptLine>,
    /// Those of engines, their units and kernels, the oldest first. One without a time has that of the line before it.
    pub(super) lines: Vec<Line>,
    /// The position in `lines`, by the number of a line.
    turns: BTreeMap<u32, usize>,
}

impl TimedLog {
    /// `end` is the last time that the engine wrote.
    pub(super) fn of(mut text: Vec<KeptLine>, end: Option<Timestamp>) -> Self {
        // A syslog timestamp has no year, so the parser picks the latest year that puts it before this time.
        // The margin leaves room for lines after the engine's last one, and for stamps in another time zone.
        let written = end.and_then(|end| end.checked_add(SignedDuration::from_hours(48)).ok());
        let reading = Reading {
            written: written.unwrap_or(UNDATED),
            offset_seconds: 0,
            since: None,
        };
        let dated = text.iter().enumerate();
        let dated = Vec::from_iter(
            dated.filter_map(|(at, it)| Some((at, line_timestamp(&it.text, &reading)?))),
        );
        let steps_forward: i64 = dated
            .windows(2)
            .map(|pair| pair[1].1.cmp(&pair[0].1) as i64)
            .sum();
        // What was pasted below the log stays there.
        if let Some((last, _)) = dated.last().filter(|_| steps_forward < 0) {
            text[..=*last].reverse();
        }

        let mut timed = Self {
            text,
            lines: Vec::new(),
            turns: BTreeMap::new(),
        };
        let mut log = read(ORIGIN, &timed.text_with(|_| true), &reading);
        // A host without a hardware clock begins each boot in the past, and the journal has its boots in order.
        let is_boot =
            |it: &KeptLine| it.text.starts_with("-- Reboot") || it.text.starts_with("-- Boot ");
        if !timed.text.iter().any(is_boot) {
            log = merge(vec![log]);
        }
        timed.restore_numbers(&mut log);
        let mut last = log.lines.iter().find_map(|line| line.at).unwrap_or(UNDATED);
        for line in &mut log.lines {
            last = *line.at.get_or_insert(last);
        }
        timed.turns = log.lines.iter().map(|line| line.number).zip(0..).collect();
        // The line of another program shares the turn of the one before it. A pasted error without a time has none.
        let mut turn = 0;
        for line in timed
            .text
            .iter()
            .filter(|it| line_timestamp(&it.text, &reading).is_some())
        {
            turn = *timed.turns.entry(line.number).or_insert(turn);
        }
        timed.forget_turns_apart(&reading);
        timed.lines = log.lines;
        timed
    }

    /// Last words of dockerd that were pasted apart from the log, and above it, are not known to be older.
    fn forget_turns_apart(&mut self, reading: &Reading) {
        let has_time = |line: &KeptLine| line_timestamp(&line.text, reading).is_some();
        let first_dated = self.text.iter().position(has_time).unwrap_or(0);
        let is_apart = |pair: &[KeptLine]| {
            pair[0].text.is_empty() || pair[0].number.abs_diff(pair[1].number) > 1
        };
        let border = self
            .text
            .get(..=first_dated)
            .and_then(|it| it.windows(2).rposition(is_apart));
        for line in border.map_or(&[][..], |at| &self.text[..=at]) {
            self.turns.remove(&line.number);
        }
    }

    /// The text, with an empty line in place of each whose number is not wanted.
    pub(super) fn text_with(&self, is_wanted: impl Fn(u32) -> bool) -> String {
        let lines = self.text.iter();
        let texts = lines.map(|line| {
            if is_wanted(line.number) {
                &*line.text
            } else {
                ""
            }
        });
        texts.flat_map(|text| [text, "\n"]).collect()
    }

    /// Gives a log that was read from [`Self::text_with`] the numbers and the counts of the user's text.
    pub(super) fn restore_numbers(&self, log: &mut Log) {
        let kept = |number: u32| self.text.get((number as usize).checked_sub(1)?);
        for line in &mut log.lines {
            if let Some(kept) = kept(line.number) {
                line.number = kept.number;
                line.repeated = line.repeated.saturating_mul(kept.times);
            }
        }
        for lost in &mut log.lost {
            lost.number = kept(lost.number).map_or(lost.number, |kept| kept.number);
        }
    }

    /// When a line was written, as a position in the log. `None` if it is no part of the log.
    pub(super) fn turn_of(&self, number: u32) -> Option<usize> {
        self.turns.get(&number).copied()
    }
}
