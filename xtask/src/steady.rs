//! `cargo test`, with a second run of failed live tests: a stalled host lets engines time out.

use anyhow::Context;
use std::io::{BufRead, BufReader, Write};
use std::process::Stdio;

/// The arguments of cargo for the test programs that have live tests: those of the doctor, and those of the lab.
pub(crate) const PROGRAMS_WITH_LABS: &[&str] =
    &["test", "--workspace", "--no-fail-fast", "--test", "it", "--test", "lifecycle", "--"];

/// With more failures than this, a busy host is not the cause and nothing runs again.
const FEW: usize = 3;

/// How a run of cargo ended, and what it printed.
pub(crate) struct Outcome {
    pub(crate) passed: bool,
    lines: Vec<String>,
}

/// Whether the tests pass. A few failed live tests run a second time, one at a time: a host that stalls for
/// 30 s lets engines time out. Both results are printed, and the tests are added to `unsteady`.
pub(crate) fn passes(first: Outcome, unsteady: &mut Vec<String>) -> anyhow::Result<bool> {
    let Outcome { passed, lines } = first;
    let failed: Vec<&str> = ended(&lines, "FAILED").collect();
    if passed || !deserve_second_try(&failed) {
        return Ok(passed);
    }
    unsteady.extend(failed.iter().map(|test| (*test).to_owned()));
    println!("== UNSTEADY, once more alone: {}", failed.join(", "));
    let alone =
        [PROGRAMS_WITH_LABS, &["--include-ignored", "--test-threads", "1", "--exact"], &failed].concat();
    let Outcome { passed, lines } = run(&alone)?;
    // A failed test of another program is missing in the output.
    let passed = passed && ended(&lines, "ok").count() == failed.len();
    println!("== UNSTEADY, alone: {}", if passed { "passed" } else { "failed again" });
    Ok(passed)
}

/// An offline test does the same work on every host, so its first result stands.
fn deserve_second_try(failed: &[&str]) -> bool {
    (1..=FEW).contains(&failed.len()) && failed.iter().all(|test| test.starts_with("live::"))
}

/// The names of the tests with this result.
fn ended<'a>(lines: &'a [String], how: &'a str) -> impl Iterator<Item = &'a str> {
    lines.iter().filter_map(move |line| line.strip_prefix("test ")?.strip_suffix(how)?.strip_suffix(" ... "))
}

/// Runs cargo and forwards its output.
pub(crate) fn run(arguments: &[&str]) -> anyhow::Result<Outcome> {
    let mut child = crate::cargo()
        .args(arguments)
        .env(swarm_lab::SKIPS, crate::skips::file())
        .stdout(Stdio::piped())
        .spawn()
        .with_context(|| format!("failed to start cargo {}", arguments.join(" ")))?;
    let mut lines = Vec::new();
    for line in BufReader::new(child.stdout.take().context("no output")?).split(b'\n') {
        let line = line.context("failed to read what cargo writes")?;
        let mut out = std::io::stdout().lock();
        out.write_all(&line).and_then(|()| out.write_all(b"\n")).context("failed to write")?;
        lines.push(String::from_utf8_lossy(&line).into_owned());
    }
    Ok(Outcome { passed: child.wait()?.success(), lines })
}

#[cfg(test)]
mod tests {
    use super::deserve_second_try;

    #[test]
    fn only_a_few_live_tests_get_a_second_try() {
        assert!(deserve_second_try(&["live::gate::passes"]));
        assert!(!deserve_second_try(&["live::gate::passes", "policy::ignores"]));
        assert!(!deserve_second_try(&["live::a", "live::b", "live::c", "live::d"]));
        assert!(!deserve_second_try(&[]));
    }
}
