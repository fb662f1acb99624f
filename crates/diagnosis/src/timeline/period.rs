//! A stretch of time.

use swarm_facts::{SignedDuration, Timestamp};

/// `end` is `None` while the period lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Period {
    pub(super) start: Timestamp,
    pub(super) end: Option<Timestamp>,
}

/// Adds seconds to a time. They may be negative.
pub(super) fn after(at: Timestamp, seconds: i64) -> Timestamp {
    at.saturating_add(SignedDuration::from_secs(seconds))
        .unwrap_or(at)
}

impl Period {
    pub(super) fn at(at: Timestamp) -> Self {
        Self {
            start: at,
            end: Some(at),
        }
    }

    /// The end, or the latest possible time while the period lasts.
    pub(super) fn last(self) -> Timestamp {
        self.end.unwrap_or(Timestamp::MAX)
    }

    /// Extends the period by some seconds at each end. Negative seconds shorten it.
    pub(super) fn widened(self, before: i64, later: i64) -> Self {
        Self {
            start: after(self.start, -before),
            end: self.end.map(|end| after(end, later)),
        }
    }

    pub(super) fn contains(self, at: Timestamp) -> bool {
        self.start <= at && at <= self.last()
    }

    pub(super) fn overlaps(self, other: Self) -> bool {
        self.start <= other.last() && other.start <= self.last()
    }

    /// The period that covers both.
    pub(super) fn with(self, other: Self) -> Self {
        Self {
            start: self.start.min(other.start),
            end: self.end.zip(other.end).map(|(one, other)| one.max(other)),
        }
    }
}

/// Groups the items whose periods overlap or are at most `gap_secs` apart. Each group comes with its whole period.
pub(super) fn group_by_time<T>(
    mut items: Vec<T>,
    gap_secs: i64,
    period_of: impl Fn(&T) -> Period,
) -> Vec<(Period, Vec<T>)> {
    items.sort_by_cached_key(|item| period_of(item).start);
    let mut groups: Vec<(Period, Vec<T>)> = Vec::new();
    for item in items {
        let period = period_of(&item);
        match groups
            .last_mut()
            .filter(|(whole, _)| whole.widened(0, gap_secs).overlaps(period))
        {
            Some((whole, members)) => {
                *whole = whole.with(period);
                members.push(item);
            }
            None => groups.push((period, vec![item])),
        }
    }
    groups
}

/// Groups the items whose periods overlap. Each group comes with its whole period.
pub(super) fn group_overlapping<T>(
    items: Vec<T>,
    period_of: impl Fn(&T) -> Period,
) -> Vec<(Period, Vec<T>)> {
    group_by_time(items, 0, period_of)
}
