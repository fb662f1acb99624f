//! Keeps `cargo run` and `cargo test` on one build.

use anyhow::{Result, ensure};
use std::collections::BTreeSet;

/// Fails if a dev-dependency turns on a feature in a crate of the program. Cargo would then compile most crates twice.
pub(crate) fn ensure_shared() -> Result<()> {
    // Macros get their own copy of a crate, which would hide a difference.
    let program = crates_with_features("no-proc-macro,normal")?;
    let tests = crates_with_features("no-proc-macro,normal,dev")?;
    let rebuilt: Vec<_> = program.difference(&tests).collect();
    ensure!(rebuilt.is_empty(), "the tests add features to {rebuilt:#?}; turn them on in Cargo.toml too");
    Ok(())
}

fn crates_with_features(edges: &str) -> Result<BTreeSet<String>> {
    let output = crate::cargo()
        .args(["tree", "--edges", edges, "--prefix", "none", "--format", "{p} {f}"])
        .output()?;
    ensure!(output.status.success(), "cargo tree failed: {}", String::from_utf8_lossy(&output.stderr));
    let tree = String::from_utf8(output.stdout)?;
    Ok(tree.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect())
}
