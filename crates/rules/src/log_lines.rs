//! Lines of the log that a rule looks for.

use regex::Regex;
use swarm_facts::log::{Line, Log};
use swarm_facts::{Gap, SignedDuration, Sourced, Timestamp};

/// Which lines a rule looks for, and how many of them within which time make a finding.
pub(super) struct LogLines {
    /// Matched against the message, followed by the error field if the line has one.
    pub(super) pattern: Regex,
    /// How many lines make a finding.
    pub(super) count: u64,
    /// The maximum age of a line when the facts are collected, if there is a limit.
    pub(super) window: Option<SignedDuration>,
}

impl LogLines {
    /// Returns the matching lines and their count, including repeats, if there are enough for a finding.
    ///
    /// If there are too few but the log is incomplete, the result is a gap.
    pub(super) fn find<'a>(
        &self,
        log: &'a Sourced<Log>,
        now: Timestamp,
    ) -> Result<Option<(Vec<&'a Line>, u64)>, Gap> {
        let since = self.window.and_then(|window| now.checked_sub(window).ok());
        let found: Vec<&Line> = log
            .lines
            .iter()
            .filter(|line| is_recent(line, since) && self.matches(line))
            .collect();
        let count = found
            .iter()
            .map(|line| u64::from(line.repeated.max(1)))
            .sum();

        if count < self.count {
            Log::gap_since(log, since)?;
            return Ok(None);
        }
        Ok(Some((found, count)))
    }

    fn matches(&self, line: &Line) -> bool {
        match line.error() {
            "" => self.pattern.is_match(&line.message),
            error => self.pattern.is_match(&format!("{} {error}", line.message)),
        }
    }
}

/// Without a time limit, every line counts. With one, a line that has no timestamp does not.
fn is_recent(line: &Line, since: Option<Timestamp>) -> bool {
    match since {
        Some(since) => line.at.is_some_and(|time| time >= since),
        None => true,
    }
}
