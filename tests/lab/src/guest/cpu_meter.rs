//! Whether a guest gets enough CPU time from its host. Its clock is the real one, so on a crowded host its engines miss their
//! heartbeats, and a trial says nothing about the doctor.
//!
//! A thread that no other thread of the guest can interrupt reads the clock for a moment, every two seconds. Where the clock
//! jumps, the host has run something else.

use std::process::Command;
use std::sync::{Mutex, MutexGuard, Once, PoisonError};
use std::time::{Duration, Instant};
use std::{error, fmt, thread};

use crate::program::run;

/// A swarm of two nodes lasts with half a core, and falls apart with a sixth.
const MIN_SHARE: f64 = 0.4;
const SAMPLE_INTERVAL: Duration = Duration::from_secs(2);
const SAMPLE_LENGTH: Duration = Duration::from_millis(30);
/// Reading the clock never takes this long.
const MIN_JUMP: Duration = Duration::from_micros(500);

/// The sums over all samples of this process.
static TOTAL: Mutex<Samples> = Mutex::new(Samples {
    length: Duration::ZERO,
    lost: Duration::ZERO,
});

#[derive(Clone, Copy, Debug, Default)]
struct Samples {
    length: Duration,
    /// The part of it in which the guest did not run.
    lost: Duration,
}

/// Measures from its start on. Outside a guest it never finds anything.
#[derive(Debug)]
pub struct CpuMeter {
    start: Samples,
}

/// The guest got too little CPU time. What happened meanwhile is neither a pass nor a miss.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Starved {
    /// The part of one core that it got.
    share: f64,
}

impl CpuMeter {
    /// Starts to measure.
    #[must_use]
    pub fn start() -> Self {
        static SAMPLER: Once = Once::new();
        if super::in_guest() {
            SAMPLER.call_once(|| drop(thread::spawn(take_samples)));
        }
        Self { start: *total() }
    }

    /// Fails if the guest was starved since the start.
    pub fn check(&self) -> Result<(), Starved> {
        let now = *total();
        Samples {
            length: now.length - self.start.length,
            lost: now.lost - self.start.lost,
        }
        .check()
    }
}

impl Samples {
    fn check(self) -> Result<(), Starved> {
        if self.length.is_zero() {
            return Ok(());
        }
        let share = 1.0 - self.lost.div_duration_f64(self.length);
        if share < MIN_SHARE {
            Err(Starved { share })
        } else {
            Ok(())
        }
    }
}

impl fmt::Display for Starved {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "the guest was starved: it got {:.0} % of a core from its host",
            self.share * 100.0
        )
    }
}

impl error::Error for Starved {}

fn total() -> MutexGuard<'static, Samples> {
    TOTAL.lock().unwrap_or_else(PoisonError::into_inner)
}

#[expect(
    clippy::print_stderr,
    reason = "there is no caller to give the error to"
)]
fn take_samples() {
    let thread = nix::unistd::gettid().to_string();
    if let Err(error) = run(Command::new("chrt").args(["--fifo", "--pid", "1", &thread])) {
        return eprintln!("cannot tell whether the guest is starved: {error:#}");
    }
    loop {
        thread::sleep(SAMPLE_INTERVAL);
        let mut sample = Samples::default();
        let mut last = Instant::now();
        while sample.length < SAMPLE_LENGTH {
            let step = last.elapsed();
            last += step;
            sample.length += step;
            if step > MIN_JUMP {
                sample.lost += step;
            }
        }
        let mut total = total();
        total.length += sample.length;
        total.lost += sample.lost;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn losing(lost: u64, of: u64) -> Result<(), Starved> {
        Samples {
            length: Duration::from_millis(of),
            lost: Duration::from_millis(lost),
        }
        .check()
    }

    #[test]
    fn half_a_core_is_enough_and_a_quarter_is_not() {
        assert_eq!(losing(0, 0), Ok(()));
        assert_eq!(losing(50, 100), Ok(()));
        let starved = losing(75, 100).unwrap_err();
        assert_eq!(
            starved.to_string(),
            "the guest was starved: it got 25 % of a core from its host"
        );
    }
}
