//! `cargo xtask test`: installs missing packages, then runs the stages of checks and tests.

mod install;
mod offline;
mod times;

pub(crate) use install::install;

use crate::{consumers, deny, features, skips, steady};
use anyhow::{Context, Result, anyhow, bail, ensure};
use clap::{Args, ValueEnum};
use offline::Offline;
use std::thread;
use times::Times;
use xtask::guest::STARVED;

const LOWEST_PRIORITY: i32 = 19;

/// The options of `cargo xtask test`.
#[derive(Args)]
pub(crate) struct Test {
    /// Also run the stage `slow`, and let the sweeps take all scenarios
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
    /// The routing mesh, in a guest with IPVS
    Guest,
}

impl Test {
    /// Runs the selected stages until one fails.
    pub(crate) fn run(&self) -> Result<()> {
        let times = Times::default();
        let result = self.run_stages(&times);
        times.print();
        result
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

    fn run_stages(&self, times: &Times) -> Result<()> {
        if !self.quick {
            times.measure("installation", || {
                prepare(self.all || self.selects(Stage::Slow))
            })?;
        }
        skips::clear()?;
        if self.selects(Stage::Lints) {
            times.measure("format, pages and dependencies", || self.short_lints())?;
        }
        let offline = Offline {
            all_scenarios: self.all,
        };
        if self.selects(Stage::Live) {
            live_tests_beside(times, || self.compute(&offline, times))?;
        } else {
            self.compute(&offline, times)?;
        }
        if self.selects(Stage::Offline) {
            times.measure("other offline tests", || offline.other_tests())?;
        }
        if self.selects(Stage::Slow) {
            slow_tests(times)?;
        }
        // The guest comes last and has the machine to itself.
        if self.selects(Stage::Guest) {
            times.measure("guest", guest)?;
        }
        skips::report()?;
        if self.selects(Stage::Live) || self.selects(Stage::Guest) {
            ensure_no_lab_is_left()?;
        }
        Ok(())
    }

    fn short_lints(&self) -> Result<()> {
        cargo(&["fmt", "--all", "--check"])?;
        cargo(&["xtask", "generate", "--check"])?;
        features::ensure_shared()?;
        if self.quick {
            return Ok(());
        }
        deny::check()
    }

    /// The work that takes minutes of CPU time and has no time limits, so that a busy host cannot make it fail.
    fn compute(&self, offline: &Offline, times: &Times) -> Result<()> {
        if self.selects(Stage::Lints) {
            let clippy = [
                "clippy",
                "--workspace",
                "--all-targets",
                "--",
                "-D",
                "warnings",
            ];
            times.measure("clippy", || cargo(&clippy))?;
        }
        if self.selects(Stage::Offline) {
            times.measure("build of the offline tests", || {
                cargo(&["test", "--workspace", "--no-run"])
            })?;
            times.measure("scenarios", || offline.scenarios())?;
            times.measure("sweeps", || offline.sweeps())?;
        }
        Ok(())
    }
}

/// Installs the programs that tests start; with `heavy` also a browser and validators.
fn prepare(heavy: bool) -> Result<()> {
    install(heavy)?;
    consumers::fetch(heavy);
    consumers::python()
}

/// Runs the live tests, and other work at a low priority while they wait for their engines.
fn live_tests_beside(times: &Times, work: impl FnOnce() -> Result<()> + Send) -> Result<()> {
    let tests = times.measure("build of the live tests", steady::build)?;
    let (failed, beside) = thread::scope(|scope| {
        let beside = scope.spawn(|| {
            // The priority is that of this thread, and of the programs that it starts.
            rustix::process::setpriority_process(None, LOWEST_PRIORITY)?;
            work()
        });
        (
            times.measure("live tests", || steady::first_try(&tests)),
            beside.join(),
        )
    });
    // A second try has the machine to itself.
    let live =
        failed.and_then(|failed| times.measure("second tries", || steady::second_try(&failed)));
    let beside = beside.map_err(|_| anyhow!("the thread beside the live tests panicked"))?;
    live.and(beside)
}

fn slow_tests(times: &Times) -> Result<()> {
    let ignored = |module| {
        cargo(&[
            "test",
            "--workspace",
            "--test",
            "it",
            module,
            "--",
            "--ignored",
            "--nocapture",
        ])
    };
    times.measure("optimised static binary", || cargo(&["xtask", "dist"]))?;
    times.measure("slow format tests", || ignored("formats::"))?;
    times.measure("many nodes as one swarm", || ignored("scale::"))
}

/// A healthy swarm with the routing mesh, and faults of the mesh.
fn guest() -> Result<()> {
    let missing = [swarm_lab::missing(), swarm_lab::missing_for_guest()].concat();
    if !missing.is_empty() {
        return skips::note("guest", &missing.join(", "));
    }
    let status = xtask::cargo()
        .args(["xtask", "faults", "--guest", "--ci", "mesh"])
        .status();
    let status = status.context("failed to start cargo")?;
    if status.code() == Some(STARVED.into()) {
        println!("== guest: neither passed nor failed, because the guest was starved of CPU time");
        return Ok(());
    }
    ensure!(status.success(), "the bench ended with {status}");
    Ok(())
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
    let status = xtask::cargo()
        .args(arguments)
        .env(swarm_lab::SKIPS, skips::file())
        .status();
    let status = status.context("failed to start cargo")?;
    ensure!(
        status.success(),
        "cargo {} ended with {status}",
        arguments.join(" ")
    );
    Ok(())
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
