//! `cargo xtask check`: the scenarios of some checks.

use anyhow::{Context, Result, ensure};

/// Runs the scenarios whose path below `fixtures/` begins with `id`; all of them without one.
pub(crate) fn check(id: Option<&str>, rewrite: bool) -> Result<()> {
    let id = id.unwrap_or_default();
    ensure!(
        crate::root().join("fixtures").join(id).is_dir(),
        "there is no check, category or scenario {id:?}"
    );
    let mut cargo = crate::cargo();
    // With the features of the whole workspace, so that nothing is built twice.
    cargo.args(["test", "--workspace", "--test", "scenarios", "--", "--quiet", id]);
    if rewrite {
        cargo.env("SWARM_DOCTOR_REWRITE", "1");
    }
    ensure!(cargo.status().context("failed to start cargo")?.success(), "scenarios failed");
    Ok(())
}
