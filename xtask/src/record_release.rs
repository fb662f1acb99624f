//! `cargo xtask record-release`: adds the set of a release to `fixtures/releases/`.

use std::path::Path;

pub(crate) fn record_release(name: &str, binary: &Path) -> anyhow::Result<()> {
    let folder = xtask::root().join("fixtures/releases").join(name);
    swarm_release::record(binary, &xtask::root().join("docs/rules"), &folder)?;
    println!("wrote {}", folder.display());
    Ok(())
}
