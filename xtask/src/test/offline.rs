//! The tests that need no engine. For root they run in a network namespace with only a loopback interface, so that none can
//! come to depend on the network of its host.

use crate::skips;
use anyhow::{Context, Result, ensure};
use std::process::Command;

/// The tests that go through the fixtures. They run in one process, which judges each fixture once.
const SWEEPS: [&str; 7] = [
    "agreement::",
    "anonymous::",
    "contract::",
    "harm::effects::",
    "remedies::",
    "side_effects::",
    "withheld::",
];
/// The name of each test in `tests/scenarios` has one of these.
const SCENARIOS: [&str; 2] = ["/fires", "/near-miss"];
/// The variable that makes the slow sweeps take all scenarios; see `tests/it/support`.
const ALL_SCENARIOS: &str = "SWARM_DOCTOR_ALL_SCENARIOS";

/// The three parts of `cargo test --workspace`. The tests have to be built first: no crate can be fetched in the namespace.
pub(super) struct Offline {
    pub(super) all_scenarios: bool,
}

impl Offline {
    pub(super) fn scenarios(&self) -> Result<()> {
        self.test(&["--test", "scenarios", "--", "--quiet"])
    }

    pub(super) fn sweeps(&self) -> Result<()> {
        self.test(&[&["--lib", "--test", "it", "--"][..], &SWEEPS].concat())
    }

    /// All other tests. Some of them wait for sockets and processes with a time limit.
    pub(super) fn other_tests(&self) -> Result<()> {
        let mut arguments = vec!["--"];
        for name in SWEEPS.into_iter().chain(SCENARIOS) {
            arguments.extend(["--skip", name]);
        }
        self.test(&arguments)
    }

    fn test(&self, arguments: &[&str]) -> Result<()> {
        let mut cargo = isolated_cargo()?;
        cargo
            .args(["test", "--workspace", "--no-fail-fast"])
            .args(arguments);
        cargo.env(swarm_lab::SKIPS, skips::file());
        if self.all_scenarios {
            cargo.env(ALL_SCENARIOS, "1");
        }
        let status = cargo.status().context("failed to start cargo")?;
        ensure!(status.success(), "cargo test ended with {status}");
        Ok(())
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
