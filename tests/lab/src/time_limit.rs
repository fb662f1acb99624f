//! Time limits for programs.

use std::env;
use std::time::Duration;

/// A time limit on an idle host, multiplied by the slowdown factor of a guest.
#[must_use]
pub fn slowed(limit: Duration) -> Duration {
    let times = env::var("SWARM_LAB_SLOWNESS")
        .ok()
        .and_then(|times| times.parse().ok())
        .unwrap_or(1);
    limit.saturating_mul(times)
}

pub(crate) fn seconds(quiet: u64) -> Duration {
    slowed(Duration::from_secs(quiet))
}
