//! Puts the times of several nodes on one clock.

use swarm_facts::{Host, SignedDuration, Timestamp};

/// A clock that is off by less than this is not corrected, because the difference may be the delay of the probe.
const MIN_SKEW_MS: i64 = 500;

/// Converts a time from a clock that is `ahead_ms` ahead to the common clock.
pub(super) fn corrected(at: Timestamp, ahead_ms: Option<i64>) -> Timestamp {
    at.saturating_sub(SignedDuration::from_millis(ahead_ms.unwrap_or(0)))
        .unwrap_or(at)
}

/// By how many milliseconds each clock is ahead of the median one, according to the host that has measured the most clocks.
pub(super) fn skews(hosts: &[&Host]) -> Vec<Option<i64>> {
    let Some(observer) = hosts.iter().max_by_key(|host| clocks_measured_by(host)) else {
        return Vec::new();
    };
    let mut skews: Vec<Option<i64>> = hosts.iter().map(|host| ahead_of(observer, host)).collect();

    let median = median(skews.iter().flatten().copied().collect());
    for skew in skews.iter_mut().flatten() {
        let ahead = skew.saturating_sub(median);
        *skew = if ahead.saturating_abs() < MIN_SKEW_MS {
            0
        } else {
            ahead
        };
    }
    skews
}

fn clocks_measured_by(host: &Host) -> usize {
    host.clocks
        .items()
        .iter()
        .filter(|clock| clock.ahead_ms.is_some())
        .count()
}

/// By how many milliseconds the clock of `host` is ahead of the observer's, if the observer has measured it.
fn ahead_of(observer: &Host, host: &Host) -> Option<i64> {
    if std::ptr::eq(observer, host) {
        return Some(0);
    }
    let addr = host.info.peek()?.swarm.node_addr?;
    observer
        .clocks
        .items()
        .iter()
        .find(|clock| clock.addr == addr)?
        .ahead_ms
}

fn median(mut values: Vec<i64>) -> i64 {
    values.sort_unstable();
    values
        .get(values.len().saturating_sub(1) / 2)
        .copied()
        .unwrap_or(0)
}
