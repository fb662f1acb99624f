//! Tests that cannot run here. Each is printed, and noted in a file from which `cargo xtask test` counts them.

use std::fs::OpenOptions;
use std::io::Write;

/// The variable with the file in which skips are noted, one line each: the test, a tab, the reason.
pub const SKIPS: &str = "SWARM_DOCTOR_SKIPS";

/// Notes that the running test, or a part of it, is skipped. Call it on the thread of the test, which has its name.
///
/// # Panics
/// If the skip cannot be noted: it would pass in silence.
pub fn skip(reason: &str) {
    let thread = std::thread::current();
    let line = format!(
        "{}\t{}\n",
        thread.name().unwrap_or("unnamed"),
        reason.replace('\n', " ")
    );
    // Cargo would hide `eprintln!` in a test that passes.
    write!(std::io::stderr(), "skipped: {line}").expect("failed to print a skipped test");
    let Some(path) = std::env::var_os(SKIPS) else {
        return;
    };
    let file = OpenOptions::new().create(true).append(true).open(path);
    file.and_then(|mut file| file.write_all(line.as_bytes()))
        .expect("failed to note a skipped test");
}
