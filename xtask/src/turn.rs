//! The long tests take turns: the id of a commit chooses as many of them as fit into a budget.

use crate::long_tests::{self, Kind, LongTest};
use anyhow::{Context, Result};
use std::path::Path;
use std::time::Duration;
use std::{env, fmt};
use swarm_harness::sweep::TURN;

/// What the long tests may add to a run. The rest of it takes about 43 minutes on two cores.
const BUDGET: Duration = Duration::from_secs(9 * 60);

/// The part of it that live tests may take. They start too early for a slow host to leave them out, as it does with stories.
/// A test that needs more runs only with `--all`.
const LIVE_BUDGET: Duration = Duration::from_secs(100);

/// Only so many digits of an id count, so that its short form gives the same turn.
const DIGITS: usize = 7;

/// The first digits of the id of a commit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Commit(u64);

impl Commit {
    pub(crate) fn parse(id: &str) -> Result<Self> {
        let is_hexadecimal = id.bytes().all(|byte| byte.is_ascii_hexdigit());
        let digits = id.get(..DIGITS).filter(|_| is_hexadecimal);
        let digits = digits.with_context(|| {
            format!("{id:?} is not the id of a commit; give at least {DIGITS} hexadecimal digits")
        })?;
        Ok(Self(u64::from_str_radix(digits, 16)?))
    }

    /// The commit whose turn this run takes.
    pub(crate) fn current() -> Result<Self> {
        let variable = |name| env::var(name).ok().filter(|value| !value.is_empty());
        if let Some(id) = variable(TURN) {
            return Self::parse(&id).with_context(|| format!("cannot use {TURN}"));
        }
        // In a container of GitHub, git refuses the checkout because another user owns it.
        if let Some(id) = head_of(&xtask::root()).or_else(|| variable("GITHUB_SHA")) {
            return Self::parse(&id);
        }
        let fallback = Self::default();
        println!("git names no commit here, so this is turn {fallback}; set {TURN} for another");
        Ok(fallback)
    }
}

impl fmt::Display for Commit {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:0DIGITS$x}", self.0)
    }
}

fn head_of(checkout: &Path) -> Option<String> {
    let mut git = xtask::command("git");
    // An unpacked archive may lie inside another repository.
    git.env("GIT_CEILING_DIRECTORIES", checkout.parent()?);
    git.current_dir(checkout)
        .args(["rev-parse", "--verify", "HEAD"]);
    let output = git.output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// The long tests of one run, and those that it leaves out.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Turn {
    /// Without one, every test is chosen.
    pub(crate) commit: Option<Commit>,
    chosen: Vec<LongTest>,
    left_out: Vec<LongTest>,
}

impl Turn {
    pub(crate) fn with_every_test(stories: &[String]) -> Self {
        Self {
            commit: None,
            chosen: long_tests::all(stories),
            left_out: Vec::new(),
        }
    }

    /// Shuffles the long tests, and takes each one that still fits, but only one story of each trouble.
    pub(crate) fn of_commit(commit: Commit, stories: &[String]) -> Self {
        let mut tests = long_tests::all(stories);
        fastrand::Rng::with_seed(commit.0).shuffle(&mut tests);

        let (mut chosen, mut left_out) = (Vec::new(), Vec::new());
        for test in tests {
            if fits(&test, &chosen) {
                chosen.push(test);
            } else {
                left_out.push(test);
            }
        }

        left_out.sort_by(|one, other| one.name.cmp(&other.name));
        Self {
            commit: Some(commit),
            chosen,
            left_out,
        }
    }

    /// Whether a live test runs: it is not a long one, or this is its turn.
    pub(crate) fn includes_live_test(&self, name: &str) -> bool {
        let is_it = |test: &LongTest| test.kind == Kind::Live && name.starts_with(&test.name);
        !self.left_out.iter().any(is_it)
    }

    pub(crate) fn stories(&self) -> Vec<String> {
        let stories = self.chosen.iter().filter(|test| test.kind == Kind::Story);
        stories.map(|story| story.name.clone()).collect()
    }

    /// The chosen tests with their costs.
    pub(crate) fn plan(&self) -> String {
        let mut text = self.heading();
        for test in &self.chosen {
            text += &format!("   {}, adds about {} s\n", label(test), test.cost.as_secs());
        }
        text
    }

    /// Says of each long test whether it ran. `finished` has the tests that passed or failed.
    pub(crate) fn summary(&self, finished: &[(Kind, String)]) -> String {
        let mut text = self.heading();
        for test in &self.chosen {
            let has_run = finished
                .iter()
                .any(|(kind, name)| *kind == test.kind && name.starts_with(&test.name));
            let state = if has_run { "ran" } else { "chosen, not run" };
            text += &format!("   {state}: {}\n", label(test));
        }
        for test in &self.left_out {
            text += &format!("   left to other commits: {}\n", label(test));
        }
        text
    }

    fn heading(&self) -> String {
        let chosen = self.chosen.len();
        let all = chosen + self.left_out.len();
        match self.commit {
            Some(commit) => format!("== long tests: {chosen} of {all}, with {TURN}={commit}\n"),
            None => format!("== long tests: all {all}\n"),
        }
    }
}

fn fits(test: &LongTest, chosen: &[LongTest]) -> bool {
    let together = || chosen.iter().chain([test]);
    let live_tests = together().filter(|test| test.kind == Kind::Live);
    let trouble = |story: &LongTest| story.name.split("::").next().map(str::to_owned);
    let repeats_trouble = chosen.iter().any(|other| {
        [other.kind, test.kind] == [Kind::Story; 2] && trouble(other) == trouble(test)
    });
    !repeats_trouble && cost(together()) <= BUDGET && cost(live_tests) <= LIVE_BUDGET
}

fn cost<'a>(tests: impl IntoIterator<Item = &'a LongTest>) -> Duration {
    tests.into_iter().map(|test| test.cost).sum()
}

fn label(test: &LongTest) -> String {
    match test.kind {
        Kind::Live => format!("live test {}", test.name),
        Kind::Story => format!("story {}", test.name),
    }
}

#[cfg(test)]
mod tests;
