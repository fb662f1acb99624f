//! Keeps `cargo run` and `cargo test` on one build, and likewise `cargo xtask` and `cargo test --workspace`.

use anyhow::{Result, ensure};
use std::collections::BTreeSet;

/// Fails if a dev-dependency turns on a feature in a crate of the program or of xtask. Cargo would then compile most crates twice.
pub(crate) fn ensure_shared() -> Result<()> {
    // Macros get their own copy of a crate, which would hide a difference.
    let program = crates_with_features(&[], "no-proc-macro,normal")?;
    let tests = crates_with_features(&[], "no-proc-macro,normal,dev")?;
    let rebuilt: Vec<_> = program.difference(&tests).collect();
    ensure!(
        rebuilt.is_empty(),
        "the tests add features to {rebuilt:#?}; turn them on in Cargo.toml too"
    );
    let xtask = crates_with_features(&["--package", "xtask"], "no-proc-macro,normal")?;
    let workspace = crates_with_features(&["--workspace"], "no-proc-macro,normal,dev")?;
    let rebuilt: Vec<_> = xtask.difference(&workspace).collect();
    ensure!(
        rebuilt.is_empty(),
        "the tests add features to {rebuilt:#?}; turn them on in xtask/Cargo.toml too"
    );
    Ok(())
}

fn crates_with_features(packages: &[&str], edges: &str) -> Result<BTreeSet<String>> {
    let output = crate::cargo()
        .args([
            "tree", "--edges", edges, "--prefix", "none", "--format", "{p} {f}",
        ])
        .args(packages)
        .output()?;
    ensure!(
        output.status.success(),
        "cargo tree failed: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    let tree = String::from_utf8(output.stdout)?;
    Ok(tree
        .lines()
        .map(|line| line.trim_end_matches(" (*)").to_owned())
        .collect())
}
