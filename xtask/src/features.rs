//! Keeps `cargo run`, `cargo test` and the commands of `cargo xtask` on one build of the product.

use anyhow::{Result, ensure};
use std::collections::BTreeSet;

/// Fails if a test or a tool turns on a feature in a crate of the product. Cargo would compile that
/// crate twice, and everything that depends on it.
pub(crate) fn ensure_shared() -> Result<()> {
    // Macros have their own copy of a crate, which could hide a difference in the product's copy.
    for edges in ["no-proc-macro,normal", "build,normal"] {
        let of_product = crates_with_features(&[], edges)?;
        let of_all = crates_with_features(&xtask::SHARED_BUILD, &format!("{edges},dev"))?;

        let rebuilt: Vec<_> = of_product.difference(&of_all).collect();
        ensure!(
            rebuilt.is_empty(),
            "a test or a tool adds features to these crates of the product: {rebuilt:#?}"
        );
    }
    Ok(())
}

fn crates_with_features(packages: &[&str], edges: &str) -> Result<BTreeSet<String>> {
    let output = xtask::cargo()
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
