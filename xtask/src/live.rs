//! `cargo xtask live`: runs the live tests, or some of them, once.

use crate::{skips, steady};
use anyhow::{Result, ensure};
use std::process::Stdio;

/// Runs the live tests with this text in their name.
pub(crate) fn live(part: &str) -> Result<()> {
    let cargo = || {
        let mut cargo = xtask::cargo();
        cargo
            .args(steady::PROGRAMS_WITH_LABS)
            .arg("--ignored")
            .env(swarm_lab::SKIPS, skips::file());
        cargo
    };
    // Benchmarks are ignored tests as well, so the text alone would select too much.
    let listed = cargo()
        .args(["--list", "live::"])
        .stderr(Stdio::inherit())
        .output()?;
    ensure!(listed.status.success(), "the tests do not build");
    let listed = String::from_utf8_lossy(&listed.stdout);
    let names = listed
        .lines()
        .filter_map(|line| line.strip_suffix(": test"));
    let selected: Vec<&str> = names.filter(|name| name.contains(part)).collect();
    ensure!(
        !selected.is_empty(),
        "no live test has {part:?} in its name"
    );
    skips::clear()?;
    ensure!(
        cargo()
            .args(["--nocapture", "--exact"])
            .args(selected)
            .status()?
            .success(),
        "live tests failed"
    );
    skips::report()
}
