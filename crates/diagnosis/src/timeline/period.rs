//! A stretch of time.

use swarm_facts::{SignedDuration, Timestamp};

/// From a start to an end; it has none while it lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Period {
    pub(super) start: Timestamp,
    pub(super) end: Option<Timestamp>,
}

/// A time so many seconds later.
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

    pub(super) fn last(self) -> Timestamp {
        self.end.unwrap_or(Timestamp::MAX)
    }

    /// With so many more seconds before and after it.
    pub(super) fn widened(self, before: i64, later: i64) -> Self {
        Self {
            start: after(self.start, -before),
            end: self.end.map(|end| after(end, later)),
        }
    }

    pub(super) fn has(self, at: Timestamp) -> bool {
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

/// Puts together what overlaps, or follows within so many seconds.
pub(super) fn grouped<T>(
    mut items: Vec<T>,
    gap: i64,
    period: impl Fn(&T) -> Period,
) -> Vec<(Period, Vec<T>)> {
    items.sort_by_cached_key(|item| period(item).start);
    let mut groups: Vec<(Period, Vec<T>)> = Vec::new();
    for item in items {
        let own = period(&item);
        match groups
            .last_mut()
            .filter(|(whole, _)| whole.widened(0, gap).overlaps(own))
        {
            Some((whole, members)) => {
                *whole = whole.with(own);
                members.push(item);
            }
            None => groups.push((own, vec![item])),
        }
    }
    groups
}
