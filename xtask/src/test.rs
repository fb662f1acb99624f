//! `cargo xtask test`: installs missing packages, then runs the stages of checks and tests.

mod guest;
mod install;
mod offline;
mod steps;

pub(crate) use install::install;

use crate::deadline::Deadline;
use crate::long_tests::Kind;
use crate::troubles::Suite;
use crate::turn::{Commit, Turn};
use crate::{consumers, deny, features, live, skips};
use anyhow::{Context, Result, bail};
use clap::{Args, ValueEnum};
use offline::Offline;
use std::thread;
use std::time::Duration;
use steps::Steps;
use swarm_harness::sweep::Breadth;

/// No story starts if it would end later in a run. The rest of the hour is for the build of xtask, and for a lab that
/// needs a second start.
const MAX_RUN_TIME: Duration = Duration::from_secs(52 * 60);

const LOWEST_PRIORITY: i32 = 19;

/// The options of `cargo xtask test`.
#[derive(Args)]
pub(crate) struct Test {
    /// Also run the stage `slow`, all long live tests and all stories, and let the sweeps take all scenarios
    #[arg(long, conflicts_with = "quick")]
    all: bool,
    /// Only what needs neither root nor an engine: format, lints, pages, tests except live ones
    #[arg(long)]
    quick: bool,
    /// Run only these stages
    #[arg(
        long,
        value_name = "STAGE",
        value_delimiter = ',',
        conflicts_with = "quick"
    )]
    only: Vec<Stage>,
}

/// A part of the run that can be selected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Stage {
    /// Format, generated pages, licenses, ruff and clippy
    Lints,
    /// Tests on real engines
    Live,
    /// Tests without an engine
    Offline,
    /// The optimised static binary, heavy report readers and many nodes
    Slow,
    /// The routing mesh and the acceptance suite, in a guest with IPVS
    Guest,
}

impl Test {
    /// Runs the selected stages. Only a failed installation or build ends the run early.
    pub(crate) fn run(&self) -> Result<()> {
        let deadline = (!self.all).then(|| Deadline::after(MAX_RUN_TIME));
        let commit = (!self.all).then(Commit::current).transpose()?;
        skips::clear()?;
        let steps = Steps::default();
        if self.prepare(&steps).is_some() {
            self.run_stages(&steps, commit, deadline);
        }
        steps.finish()
    }

    fn selects(&self, stage: Stage) -> bool {
        if !self.only.is_empty() {
            return self.only.contains(&stage);
        }
        match stage {
            Stage::Lints | Stage::Offline => true,
            Stage::Live | Stage::Guest => !self.quick,
            Stage::Slow => self.all,
        }
    }

    /// Installs programs while the doctor is built, because the installation mostly waits for downloads.
    fn prepare(&self, steps: &Steps) -> Option<()> {
        thread::scope(|scope| {
            let build = scope.spawn(|| steps.run("build of the doctor", xtask::build_doctor));
            if !self.quick {
                let heavy = self.all || self.selects(Stage::Slow);
                steps.run("installation", || install_programs(heavy))?;
            }
            build.join().ok()?.map(drop)
        })
    }

    /// The stories and the long live tests share one budget, so both stages need the names of the stories.
    fn choose_turn(steps: &Steps, commit: Option<Commit>) -> (Option<Suite>, Turn) {
        let suite = steps.run("build of the stories", Suite::build);
        let stories = suite.as_ref().map_or(&[][..], |suite| &suite.stories);
        let turn = match commit {
            Some(commit) => Turn::of_commit(commit, stories),
            None => Turn::with_every_test(stories),
        };
        print!("{}", turn.plan());
        (suite, turn)
    }

    fn run_stages(&self, steps: &Steps, commit: Option<Commit>, deadline: Option<Deadline>) {
        let offline = Offline {
            breadth: if self.all {
                Breadth::All
            } else {
                Breadth::Full
            },
            commit,
        };
        let has_labs = self.selects(Stage::Live) || self.selects(Stage::Guest);
        let long_tests = has_labs.then(|| Self::choose_turn(steps, commit));
        let mut finished = Vec::new();

        if self.selects(Stage::Live)
            && let Some((_, turn)) = &long_tests
        {
            let tests = live_tests_beside(turn, steps, || self.compute(&offline, steps));
            finished.extend(tests.into_iter().map(|name| (Kind::Live, name)));
        } else {
            self.compute(&offline, steps);
        }
        if self.selects(Stage::Offline) {
            steps.run("other offline tests", || offline.other_tests());
        }
        if self.selects(Stage::Slow) {
            slow_tests(steps);
        }
        // The guest comes last and has the machine to itself.
        if self.selects(Stage::Guest)
            && let Some((Some(suite), turn)) = &long_tests
        {
            let stories = guest::run(steps, suite, turn.stories(), deadline);
            finished.extend(stories.into_iter().map(|name| (Kind::Story, name)));
        }

        if let Some((_, turn)) = &long_tests {
            print!("{}", turn.summary(&finished));
        }
        steps.run("skipped tests", skips::report);
        if has_labs {
            steps.run("labs left behind", ensure_no_lab_is_left);
        }
    }

    fn short_lints(&self) -> Result<()> {
        cargo(&["fmt", "--all", "--check"])?;
        cargo(&["xtask", "generate", "--check"])?;
        features::ensure_shared()?;
        if self.quick {
            return Ok(());
        }
        consumers::ruff()?;
        deny::check()
    }

    /// The work that takes minutes of CPU time and has no time limits, so that a busy host cannot make it fail.
    fn compute(&self, offline: &Offline, steps: &Steps) {
        if self.selects(Stage::Lints) {
            steps.run("format, pages and dependencies", || self.short_lints());
            steps.run("clippy", clippy);
        }
        if self.selects(Stage::Offline) {
            steps.run("build of the offline tests", offline::build);
            steps.run("scenarios and sweeps", || offline.sweeps());
            if self.all {
                // A sample draws other random inputs, and a plain `cargo test` has to pass too.
                let sampled = Offline {
                    breadth: Breadth::Sample,
                    commit: None,
                };
                steps.run("sampled sweeps", || sampled.sweeps());
            }
            steps.run("cargo scenarios", || cargo(&["scenarios", "swarm/"]));
            steps.run("packager", || {
                cargo(&["test", "--package", "xtask-release"])
            });
        }
    }
}

/// Installs the programs that tests start; with `heavy` also a browser and validators.
fn install_programs(heavy: bool) -> Result<()> {
    install(heavy)?;
    consumers::fetch(heavy);
    consumers::python()
}

fn clippy() -> Result<()> {
    // `--all-targets` leaves out a test program with `test = false`.
    for targets in ["--all-targets", "--test=scenarios"] {
        cargo(&["clippy", "--workspace", targets, "--", "-D", "warnings"])?;
    }
    Ok(())
}

/// Runs the live tests, and other work at a low priority while they wait for their engines.
/// Returns the tests that passed or failed.
fn live_tests_beside(turn: &Turn, steps: &Steps, work: impl FnOnce() + Send) -> Vec<String> {
    let Some(mut tests) = steps.run("build of the live tests", live::build) else {
        work();
        return Vec::new();
    };
    tests.retain(|test| turn.includes_live_test(&test.name));

    thread::scope(|scope| {
        scope.spawn(|| {
            // The priority is that of this thread, and of the programs that it starts.
            if let Err(error) = rustix::process::setpriority_process(None, LOWEST_PRIORITY) {
                eprintln!("cannot lower the priority of the work beside the live tests: {error}");
            }
            work();
        });
        steps.run("live tests", || {
            live::run(&tests, live::Shown::Failures, turn.commit)
        });
    });

    let names = tests.into_iter().map(|test| test.name);
    names.filter(|name| !skips::is_noted(name)).collect()
}

fn slow_tests(steps: &Steps) {
    steps.run("optimised static binary", || cargo(&["xtask", "dist"]));
    steps.run("heavy validators", || {
        run_ignored("validators", "formats::")
    });
    steps.run("reports of many nodes", || {
        run_ignored("speed", "formats::")
    });
    steps.run("many nodes as one swarm", || {
        run_ignored("speed", "scale::")
    });
}

fn run_ignored(program: &str, module: &str) -> Result<()> {
    let mut arguments = vec!["test", "--test", program, module];
    arguments.extend(xtask::SHARED_BUILD);
    arguments.extend(["--", "--ignored", "--nocapture"]);
    cargo(&arguments)
}

/// A lab that remains after its tests is a leak: it is taken down, and the run fails.
fn ensure_no_lab_is_left() -> Result<()> {
    let left = swarm_lab::sweep()?;
    if !left.is_empty() {
        bail!("tests left labs behind: {}", left.join(", "));
    }
    Ok(())
}

/// Runs cargo, which has to succeed.
fn cargo(arguments: &[&str]) -> Result<()> {
    xtask::run(
        xtask::cargo()
            .args(arguments)
            .env(swarm_harness::SKIPS, skips::file()),
    )
    .with_context(|| format!("cargo {}", arguments.join(" ")))
}

#[cfg(test)]
mod tests {
    use super::Stage::{self, Guest, Lints, Live, Offline, Slow};
    use crate::Xtask;
    use clap::{Parser, ValueEnum};

    fn selected(line: &str) -> Vec<Stage> {
        let Xtask::Test(test) = Xtask::parse_from(line.split(' ')) else {
            panic!("{line}")
        };
        Stage::value_variants()
            .iter()
            .copied()
            .filter(|stage| test.selects(*stage))
            .collect()
    }

    #[test]
    fn the_options_select_the_stages() {
        assert_eq!(selected("xtask test"), [Lints, Live, Offline, Guest]);
        assert_eq!(selected("xtask test --all"), Stage::value_variants());
        assert_eq!(selected("xtask test --quick"), [Lints, Offline]);
        assert_eq!(
            selected("xtask test --all --only slow,offline"),
            [Offline, Slow]
        );
    }

    #[test]
    fn the_workflow_has_a_job_for_each_stage_of_a_plain_run() {
        let name = |stage: &Stage| stage.to_possible_value().unwrap().get_name().to_owned();
        let names: Vec<String> = selected("xtask test").iter().map(name).collect();
        let matrix = format!("stage: [{}]", names.join(", "));
        assert!(
            include_str!("../../.github/workflows/ci.yml").contains(&matrix),
            "{matrix}"
        );
    }
}
