//! Tests that cannot run here. Cargo hides what a passing test prints, so they are also noted in a file.

use std::fs::OpenOptions;
use std::io::Write;

/// The variable with the file in which skips are noted, one line each: the test, a tab, the reason.
pub const SKIPS: &str = "SWARM_DOCTOR_SKIPS";

/// Notes that the running test, or a part of it, is skipped.
///
/// # Panics
/// If the skip cannot be noted: it would pass in silence.
#[expect(clippy::print_stdout, clippy::expect_used, reason = "a skip is never silent")]
pub fn skip(reason: &str) {
    println!("skipped: {reason}");
    let Some(path) = std::env::var_os(SKIPS) else { return };
    let thread = std::thread::current();
    let line = format!("{}\t{}\n", thread.name().unwrap_or("unnamed"), reason.replace('\n', " "));
    let file = OpenOptions::new().create(true).append(true).open(path);
    file.and_then(|mut file| file.write_all(line.as_bytes())).expect("failed to note a skipped test");
}
