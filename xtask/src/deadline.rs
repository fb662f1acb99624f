//! The time by which the stories of a run have to end, on a host that may be slower than their estimates assume.

use std::time::{Duration, Instant};

#[derive(Clone, Copy, Debug)]
pub(crate) struct Deadline {
    at: Instant,
    /// Work takes this many times as long as its estimate.
    slowness: f64,
}

impl Deadline {
    pub(crate) fn after(time: Duration) -> Self {
        Self {
            at: Instant::now() + time,
            slowness: 1.0,
        }
    }

    /// Learns the speed of the host from work that has ended. That may have ended early, so no estimate is shortened.
    pub(crate) fn knowing(self, estimate: Duration, taken: Duration) -> Self {
        Self {
            slowness: taken.div_duration_f64(estimate).max(1.0),
            ..self
        }
    }

    pub(crate) fn has_room_for(self, estimate: Duration) -> bool {
        Instant::now() + estimate.mul_f64(self.slowness) <= self.at
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    #[test]
    fn a_slow_host_has_room_for_less_and_a_fast_one_for_no_more() {
        let deadline = Deadline::after(HOUR * 3);
        assert!(deadline.has_room_for(HOUR * 2));

        let slow = deadline.knowing(HOUR, HOUR * 2);
        assert!(slow.has_room_for(HOUR));
        assert!(!slow.has_room_for(HOUR * 2));

        let fast = deadline.knowing(HOUR, HOUR / 10);
        assert!(!fast.has_room_for(HOUR * 4));
    }
}
