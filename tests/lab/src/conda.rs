//! Programs that Debian lacks, from conda-forge. They need `micromamba` on the host.

use crate::node::Node;
use crate::program::run;
use crate::{cache, image};
use anyhow::{Context, Result};
use std::fs;
use std::path::PathBuf;
use std::process::Command;

/// The program of the package with the same name. It must need no library but libc.
pub fn from_conda(name: &str) -> Result<PathBuf> {
    cache::item(name, |new| {
        let prefix = new.with_extension("prefix");
        let create = [
            "create",
            "--yes",
            "--quiet",
            "--channel",
            "conda-forge",
            name,
            "--prefix",
        ];
        run(Command::new("micromamba").args(create).arg(&prefix))
            .with_context(|| format!("micromamba failed to install {name}"))?;
        Ok(fs::copy(prefix.join("bin").join(name), new).map(drop)?)
    })
}

/// The root file system of an image with such a program, as a tar file in the cache.
fn image_root(name: &str) -> Result<PathBuf> {
    cache::item(&format!("{name}.tar"), |new| {
        let root = new.with_extension("root");
        image::unpack("bookworm", "libc6 dash", &root)?;
        fs::copy(from_conda(name)?, root.join("usr/bin").join(name))?;
        image::pack(&root, new)
    })
}

impl Node {
    /// Imports such a program as an image.
    pub fn import_from_conda(&self, name: &str, image: &str) -> Result<()> {
        self.import_root(&image_root(name)?, image)
    }
}
