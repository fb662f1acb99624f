//! The tests that need no engine. For root they run in a network namespace with only a loopback interface, so that none can
//! come to depend on the network of its host.

use crate::skips;
use crate::turn::Commit;
use anyhow::Result;
use std::process::Command;
use swarm_harness::sweep::{BREADTH, Breadth, TURN};

/// The tests that go through the fixtures. They run in one process, which judges each fixture once.
const SWEEPS: [&str; 13] = [
    "agreement::",
    "anonymous::",
    "contract::",
    "harm::",
    "laws::",
    "releases::commands_",
    "schemas::the_report_of_every_fixture",
    "remedies::",
    "scenarios::",
    "screen::",
    "side_effects::",
    "vitals::",
    "withheld::",
];

/// Builds the tests beforehand, because no crate can be fetched in the namespace.
pub(super) fn build() -> Result<()> {
    xtask::run(
        xtask::cargo()
            .args(["test", "--no-run"])
            .args(xtask::SHARED_BUILD),
    )
}

/// The two parts of `cargo test` in all packages.
pub(super) struct Offline {
    pub(super) breadth: Breadth,
    /// The commit whose turn the slow sweeps take.
    pub(super) commit: Option<Commit>,
}

impl Offline {
    pub(super) fn sweeps(&self) -> Result<()> {
        self.test(&[&["--tests", "--"][..], &SWEEPS].concat())
    }

    /// All other tests. Some of them wait for sockets and processes with a time limit.
    pub(super) fn other_tests(&self) -> Result<()> {
        let mut arguments = vec!["--"];
        for name in SWEEPS {
            arguments.extend(["--skip", name]);
        }
        self.test(&arguments)
    }

    fn test(&self, arguments: &[&str]) -> Result<()> {
        let mut cargo = isolated_cargo()?;
        cargo
            .args(["test", "--no-fail-fast"])
            .args(xtask::SHARED_BUILD)
            .args(arguments);
        cargo.env(swarm_harness::SKIPS, skips::file());
        cargo.env(BREADTH, self.breadth.name());
        cargo.envs(self.commit.map(|commit| (TURN, commit.to_string())));
        xtask::run(&mut cargo)
    }
}

/// Cargo with only a loopback interface; where this host does not allow that, plain cargo and a note of the skip.
fn isolated_cargo() -> Result<Command> {
    let is_possible = with_loopback_only("true")
        .status()
        .is_ok_and(|status| status.success());
    if is_possible {
        return Ok(with_loopback_only("cargo"));
    }
    skips::note(
        "loopback",
        "no network namespace without root and `ip`, so the tests see this host's network",
    )?;
    Ok(xtask::cargo())
}

fn with_loopback_only(program: &str) -> Command {
    let mut unshare = xtask::command("unshare");
    unshare.args([
        "--net",
        "sh",
        "-c",
        r#"ip link set lo up && exec "$@""#,
        "sh",
        program,
    ]);
    unshare
}
