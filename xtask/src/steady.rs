//! Runs the live tests, several at a time, and gives failed ones a second try: a stalled host lets engines time out.

use anyhow::{Context, Result, anyhow, ensure};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;
use std::{env, fs, thread};

/// The arguments of cargo for the test programs that have live tests: those of the doctor, and those of the lab.
pub(crate) const PROGRAMS_WITH_LABS: &[&str] = &[
    "test",
    "--workspace",
    "--no-fail-fast",
    "--test",
    "it",
    "--test",
    "lifecycle",
    "--",
];

/// The tests that take minutes. They start first, so that none of them runs alone at the end.
const LONGEST: [&str; 8] = [
    "live::faults::",
    "live::crash::",
    "live::backup::",
    "live::blind::",
    "live::force_new_cluster::",
    "live::members::",
    "live::moved::",
    "live::request::",
];

/// A live test mostly waits for its engines.
const TESTS_PER_CORE: usize = 2;
const MAX_TESTS_AT_ONCE: usize = 8;

/// With more failures than this, a busy host is not the cause and nothing runs again.
const FEW: usize = 3;

/// One live test. Each gets a process of its own, because a test program starts its tests in alphabetical order.
pub(crate) struct LiveTest {
    name: String,
    program: PathBuf,
    /// The folder of its package, in which cargo would start it.
    folder: PathBuf,
}

/// Builds the live tests, and returns them in the order in which they start.
pub(crate) fn build() -> Result<Vec<LiveTest>> {
    let arguments = PROGRAMS_WITH_LABS
        .iter()
        .take_while(|argument| **argument != "--");
    let mut cargo = xtask::cargo();
    cargo
        .args(arguments)
        .args(["--no-run", "--message-format=json-render-diagnostics"]);
    let built = cargo
        .stderr(Stdio::inherit())
        .output()
        .context("failed to start cargo")?;
    ensure!(built.status.success(), "the tests do not build");
    let mut tests = Vec::new();
    for line in String::from_utf8(built.stdout)?.lines() {
        let message: Value = serde_json::from_str(line)?;
        if message["profile"]["test"] != true {
            continue;
        }
        let program = message["executable"]
            .as_str()
            .context("cargo names no test program")?;
        let manifest = message["manifest_path"]
            .as_str()
            .context("cargo names no manifest")?;
        let folder = Path::new(manifest)
            .parent()
            .context("a manifest has no folder")?;
        tests.extend(listed(Path::new(program), folder)?);
    }
    for module in LONGEST {
        ensure!(
            tests.iter().any(|test| test.name.starts_with(module)),
            "there is no test in {module}"
        );
    }
    tests.sort_by_key(|test| rank(&test.name));
    Ok(tests)
}

fn listed(program: &Path, folder: &Path) -> Result<Vec<LiveTest>> {
    let list = Command::new(program)
        .args(["--ignored", "--list", "live::"])
        .output()?;
    ensure!(
        list.status.success(),
        "{} does not list its tests",
        program.display()
    );
    let list = String::from_utf8(list.stdout)?;
    let names = list.lines().filter_map(|line| line.strip_suffix(": test"));
    let test = |name: &str| LiveTest {
        name: name.into(),
        program: program.into(),
        folder: folder.into(),
    };
    Ok(names.map(test).collect())
}

fn rank(name: &str) -> usize {
    LONGEST
        .iter()
        .position(|module| name.starts_with(module))
        .unwrap_or(LONGEST.len())
}

/// Runs each test once, and returns those that failed.
pub(crate) fn first_try(tests: &[LiveTest]) -> Result<Vec<&LiveTest>> {
    let next = AtomicUsize::new(0);
    let work = || -> Result<Vec<&LiveTest>> {
        let mut failed = Vec::new();
        while let Some(test) = tests.get(next.fetch_add(1, Ordering::Relaxed)) {
            if !test.passes()? {
                failed.push(test);
            }
        }
        Ok(failed)
    };
    let at_once = tests_at_once()?;
    println!("running {} live tests, {at_once} at a time", tests.len());
    let mut failed = Vec::new();
    thread::scope(|scope| -> Result<()> {
        let workers: Vec<_> = (0..at_once).map(|_| scope.spawn(work)).collect();
        for worker in workers {
            failed.extend(
                worker
                    .join()
                    .map_err(|_| anyhow!("a thread of the live tests panicked"))??,
            );
        }
        Ok(())
    })?;
    println!(
        "live: {} passed, {} failed",
        tests.len() - failed.len(),
        failed.len()
    );
    Ok(failed)
}

/// `RUST_TEST_THREADS` sets the number, as it does for `cargo test`.
fn tests_at_once() -> Result<usize> {
    if let Ok(number) = env::var("RUST_TEST_THREADS") {
        let number: std::num::NonZeroUsize = number
            .parse()
            .context("RUST_TEST_THREADS is not above zero")?;
        return Ok(number.get());
    }
    Ok((thread::available_parallelism()?.get() * TESTS_PER_CORE).min(MAX_TESTS_AT_ONCE))
}

/// Runs a few failed tests again, one at a time: a host that stalls for 30 s lets engines time out. Both results are printed.
pub(crate) fn second_try(failed: &[&LiveTest]) -> Result<()> {
    let names: Vec<&str> = failed.iter().map(|test| test.name.as_str()).collect();
    ensure!(
        failed.len() <= FEW,
        "too many live tests failed: {}",
        names.join(", ")
    );
    for test in failed {
        println!("== UNSTEADY, once more alone: {}", test.name);
        ensure!(test.passes()?, "{} failed again", test.name);
    }
    println!("== passed only on their second try: {}", names.len());
    for name in names {
        println!("   {name}");
    }
    Ok(())
}

impl LiveTest {
    /// Runs it, and prints its result and its time; after a failure also its output.
    fn passes(&self) -> Result<bool> {
        // A pipe would stay open as long as any process that the test leaves behind.
        let log = tempfile::NamedTempFile::new()?;
        let mut test = Command::new(&self.program);
        test.args(["--ignored", "--exact", &self.name])
            .current_dir(&self.folder);
        test.env(swarm_lab::SKIPS, crate::skips::file());
        test.stdout(log.as_file().try_clone()?)
            .stderr(log.as_file().try_clone()?);
        let began = Instant::now();
        let status = test
            .status()
            .with_context(|| format!("failed to start {}", self.program.display()))?;
        let seconds = began.elapsed().as_secs();
        let output = fs::read(log.path())?;
        let output = String::from_utf8_lossy(&output);
        if status.success() && output.contains(" 1 passed;") {
            println!("test {} ... ok, {seconds} s", self.name);
            return Ok(true);
        }
        println!("test {} ... FAILED, {seconds} s\n{output}", self.name);
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STAND_IN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/steady/stand-in.sh");

    fn stand_in(name: &str, folder: &Path) -> LiveTest {
        LiveTest {
            name: name.into(),
            program: STAND_IN.into(),
            folder: folder.into(),
        }
    }

    #[test]
    fn the_longest_tests_start_first() {
        let mut names = [
            "live::all_nodes::a",
            "live::crash::a",
            "live::faults::a",
            "live::quiet::a",
        ];
        names.sort_by_key(|name| rank(name));
        assert_eq!(
            names,
            [
                "live::faults::a",
                "live::crash::a",
                "live::all_nodes::a",
                "live::quiet::a"
            ]
        );
    }

    #[test]
    fn a_test_that_fails_once_passes_and_one_that_does_not_run_fails() {
        let folder = tempfile::tempdir().unwrap();
        let tests = ["steady", "unsteady", "absent"].map(|name| stand_in(name, folder.path()));
        let mut failed: Vec<&str> = first_try(&tests)
            .unwrap()
            .iter()
            .map(|test| test.name.as_str())
            .collect();
        failed.sort_unstable();
        assert_eq!(failed, ["absent", "unsteady"]);
        second_try(&[&tests[1]]).unwrap();
        assert_eq!(
            second_try(&[&tests[2]]).unwrap_err().to_string(),
            "absent failed again"
        );
    }

    #[test]
    fn only_a_few_tests_get_a_second_try() {
        let folder = tempfile::tempdir().unwrap();
        let test = stand_in("steady", folder.path());
        second_try(&[&test; FEW]).unwrap();
        assert!(second_try(&[&test; FEW + 1]).is_err());
    }
}
