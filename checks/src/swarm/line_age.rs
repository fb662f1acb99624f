//! The age of log lines, for checks that count recent events.

use swarm_facts::log::Line;
use swarm_facts::{SignedDuration, Timestamp};

/// Whether the line is at most `max_age` old, in whole seconds. A line without a time is never recent.
pub(super) fn is_recent(line: &Line, now: Timestamp, max_age: SignedDuration) -> bool {
    line.at
        .is_some_and(|at| now.duration_since(at).as_secs() <= max_age.as_secs())
}

/// The exact age of the line in seconds. A line without a time counts as infinitely old.
pub(super) fn seconds_ago(line: &Line, now: Timestamp) -> f64 {
    line.at
        .map_or(f64::INFINITY, |at| now.duration_since(at).as_secs_f64())
}
