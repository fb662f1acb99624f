//! A stalled host can let an engine time out while its lab starts. That says nothing about the doctor,
//! so the start is the one part of a live test that gets a second try.

use std::fs::OpenOptions;
use std::io::Write;
use std::path::Path;
use std::thread;

use anyhow::{Context, Result};

/// The variable with the file that lists failed starts, one line each. Without it there is no second
/// try, because nobody would learn of the first.
pub const FAILED_STARTS: &str = "SWARM_LAB_FAILED_STARTS";

/// Calls `start`. If that fails, adds the reason to `list` and calls it once more.
pub(crate) fn try_twice<T>(list: &Path, mut start: impl FnMut() -> Result<T>) -> Result<T> {
    let reason = match start() {
        Ok(lab) => return Ok(lab),
        Err(error) => format!("{error:#}").replace('\n', " "),
    };

    let line = format!(
        "{}: {reason}\n",
        thread::current().name().unwrap_or("a bench")
    );
    OpenOptions::new()
        .append(true)
        .open(list)?
        .write_all(line.as_bytes())?;

    start().context("the lab failed to start twice")
}

#[cfg(test)]
mod tests {
    use super::try_twice;

    #[test]
    fn only_a_failed_start_is_repeated_and_only_once() {
        for (failures, expected_starts) in [(0, 1), (1, 2), (2, 2)] {
            let list = tempfile::NamedTempFile::new().unwrap();
            let mut starts = 0;

            let result = try_twice(list.path(), || {
                starts += 1;
                anyhow::ensure!(starts > failures, "no answer:\nits log");
                Ok(())
            });

            assert_eq!(starts, expected_starts);
            assert_eq!(result.is_ok(), failures < 2);
            let listed = std::fs::read_to_string(list).unwrap();
            assert_eq!(listed.lines().count(), starts - 1);
        }
    }
}
