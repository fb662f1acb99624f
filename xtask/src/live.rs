//! Runs the tests on real engines, several at a time. Each test runs once.

use crate::failed_starts::FailedStarts;
use crate::turn::Commit;
use crate::{long_tests, skips};
use anyhow::{Context, Result, anyhow, ensure};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::time::Instant;
use std::{env, fs, thread};
use swarm_harness::sweep::TURN;

/// The test programs with live tests, each with the filter that selects them.
const PROGRAMS: [(&str, &str); 2] = [("live", ""), ("lifecycle", "live::")];

/// The tests that take minutes. They start first, so that none of them runs alone at the end.
const LONGEST: [&str; 12] = [
    "faults::",
    "vantages::",
    "harm::",
    "crash::",
    "costs::",
    "backup::",
    "blind::",
    "force_new_cluster::",
    "members::",
    "moved::",
    "request::",
    "secrets::repeated::",
];

/// A live test mostly waits for its engines.
const TESTS_PER_CORE: usize = 2;
const MAX_TESTS_AT_ONCE: usize = 8;

/// One live test. Each gets a process of its own, because a test program starts its tests in alphabetical order.
pub(crate) struct LiveTest {
    pub(crate) name: String,
    program: PathBuf,
    /// The folder of its package, in which cargo would start it.
    folder: PathBuf,
}

/// `cargo xtask live`: runs the live tests with this text in their name.
pub(crate) fn live(part: &str) -> Result<()> {
    let mut tests = build()?;
    tests.retain(|test| test.name.contains(part));
    ensure!(!tests.is_empty(), "no live test has {part:?} in its name");

    skips::clear()?;
    run(&tests, Shown::AllOutput, None).and(skips::report())
}

/// Which output of the tests is printed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shown {
    /// Everything, as it comes.
    AllOutput,
    /// The output of a failed test, when it ends.
    Failures,
}

/// Builds the doctor and the live tests, and returns the tests in the order in which they start.
pub(crate) fn build() -> Result<Vec<LiveTest>> {
    xtask::build_doctor()?;
    let mut tests = Vec::new();
    for (name, filter) in PROGRAMS {
        let (program, folder) = build_test_program(name)?;
        tests.extend(list_tests(&program, &folder, filter)?);
    }

    let long_tests = long_tests::LIVE.map(|(name, _)| name);
    for module in LONGEST.iter().chain(&long_tests) {
        ensure!(
            tests.iter().any(|test| test.name.starts_with(module)),
            "there is no test in {module}"
        );
    }
    tests.sort_by_key(|test| rank(&test.name));
    Ok(tests)
}

/// Returns the path of the program and the folder of its package.
pub(crate) fn build_test_program(name: &str) -> Result<(PathBuf, PathBuf)> {
    let mut cargo = xtask::cargo();
    cargo
        .args(["test", "--test", name])
        .args(xtask::SHARED_BUILD);
    cargo.args(["--no-run", "--message-format=json-render-diagnostics"]);
    let built = cargo
        .stderr(Stdio::inherit())
        .output()
        .context("failed to start cargo")?;
    ensure!(built.status.success(), "the tests do not build");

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
        return Ok((program.into(), folder.into()));
    }
    Err(anyhow!("cargo built no test program named {name}"))
}

/// The names of the ignored tests of a program.
pub(crate) fn list_names(program: &Path, filter: &str) -> Result<Vec<String>> {
    let list = Command::new(program)
        .args(["--ignored", "--list", filter])
        .output()?;
    ensure!(
        list.status.success(),
        "{} does not list its tests",
        program.display()
    );
    let list = String::from_utf8(list.stdout)?;
    let names = list.lines().filter_map(|line| line.strip_suffix(": test"));
    Ok(names.map(str::to_owned).collect())
}

fn list_tests(program: &Path, folder: &Path, filter: &str) -> Result<Vec<LiveTest>> {
    let test = |name| LiveTest {
        name,
        program: program.into(),
        folder: folder.into(),
    };
    Ok(list_names(program, filter)?.into_iter().map(test).collect())
}

fn rank(name: &str) -> usize {
    LONGEST
        .iter()
        .position(|module| name.starts_with(module))
        .unwrap_or(LONGEST.len())
}

/// Runs every test, whatever the others do. The error names each test that failed.
pub(crate) fn run(tests: &[LiveTest], shown: Shown, commit: Option<Commit>) -> Result<()> {
    let at_once = tests_at_once()?;
    println!("running {} live tests, {at_once} at a time", tests.len());

    let failed_starts = FailedStarts::new()?;
    let next = AtomicUsize::new(0);
    let (failures, failed) = mpsc::channel();
    let work = || {
        while let Some(test) = tests.get(next.fetch_add(1, Ordering::Relaxed)) {
            if let Err(error) = test.run(shown, commit, failed_starts.path()) {
                println!("test {} ... FAILED, {error:#}", test.name);
                failures.send(test.name.as_str()).ok();
            }
        }
    };
    thread::scope(|scope| {
        for _ in 0..at_once {
            scope.spawn(work);
        }
    });

    failed_starts.print()?;

    let mut failed: Vec<&str> = failed.try_iter().collect();
    failed.sort_unstable();
    println!(
        "live: {} passed, {} failed",
        tests.len() - failed.len(),
        failed.len()
    );
    ensure!(failed.is_empty(), "failed: {}", failed.join(", "));
    Ok(())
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

impl LiveTest {
    /// Runs the test. If it fails, the error has the output that was held back.
    fn run(&self, shown: Shown, commit: Option<Commit>, failed_starts: &Path) -> Result<()> {
        let mut test = Command::new(&self.program);
        test.args(["--ignored", "--exact", &self.name, "--nocapture"])
            .current_dir(&self.folder);
        test.env(swarm_harness::SKIPS, skips::file());
        test.env(swarm_lab::FAILED_STARTS, failed_starts);
        test.envs(commit.map(|commit| (TURN, commit.to_string())));
        if shown == Shown::AllOutput {
            return xtask::run(&mut test);
        }

        // A pipe would stay open as long as any process that the test leaves behind.
        let log = tempfile::NamedTempFile::new()?;
        test.stdout(log.as_file().try_clone()?)
            .stderr(log.as_file().try_clone()?);

        let began = Instant::now();
        let status = test
            .status()
            .with_context(|| format!("failed to start {}", self.program.display()))?;
        let seconds = began.elapsed().as_secs();
        let output = fs::read(log.path())?;
        let output = String::from_utf8_lossy(&output);

        ensure!(
            status.success() && output.contains(" 1 passed;"),
            "{seconds} s\n{output}"
        );

        println!("test {} ... ok, {seconds} s", self.name);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STAND_IN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/live/stand-in.sh");

    fn stand_in(name: &str, folder: &Path) -> LiveTest {
        LiveTest {
            name: name.into(),
            program: STAND_IN.into(),
            folder: folder.into(),
        }
    }

    #[test]
    fn the_longest_tests_start_first() {
        let mut names = ["all_nodes::a", "crash::a", "faults::a", "quiet::a"];
        names.sort_by_key(|name| rank(name));
        assert_eq!(names, ["faults::a", "crash::a", "all_nodes::a", "quiet::a"]);
    }

    #[test]
    fn each_test_runs_once_and_each_failure_is_named() {
        let folder = tempfile::tempdir().unwrap();
        let tests = ["unsteady", "absent", "steady"].map(|name| stand_in(name, folder.path()));

        let error = run(&tests, Shown::Failures, None).unwrap_err();

        assert_eq!(error.to_string(), "failed: absent, unsteady");
        let started = fs::read_to_string(folder.path().join("started")).unwrap();
        assert_eq!(started.lines().count(), tests.len());
    }
}
