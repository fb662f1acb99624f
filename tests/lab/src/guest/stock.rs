//! The disk of a guest, with images that are loaded already. An import takes minutes in the guest, and seconds on the host.
//!
//! The host loads the images into each engine once, and keeps its data root. A new node in the guest starts with a copy.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use super::DISK;
use crate::engine::Engine;
use crate::lab::Lab;
use crate::program::run;
use crate::{cache, debian};

/// The folders on the disk with a data root for each engine, and with the storage of the lab's registry.
const ENGINES: &str = "engines";
const REGISTRY: &str = "registry";

/// Copies a data root. Layers never change, so the copy shares them; the engine writes to its databases in place.
const COPY_DATA_ROOT: &str = r#"cp --archive --link --no-target-directory "$1" "$2"
find "$2" \( -name snapshots -o -name overlay2 \) -prune -o -type f -name '*.db*' -print | while read -r database; do
    cp --archive "$database" "$database.own"
    mv "$database.own" "$database"
done"#;

/// The images that the nodes of a guest have besides [`IMAGE`](crate::IMAGE).
pub struct Images {
    /// A text that changes whenever the images do.
    pub recipe: String,
    /// Loads them into the only node of a lab, and into its registry if that is wanted.
    pub load: fn(&Lab) -> Result<()>,
}

impl Default for Images {
    fn default() -> Self {
        Self {
            recipe: String::new(),
            load: |_| Ok(()),
        }
    }
}

/// The disk with these images for these engines, in the cache.
pub(super) fn disk(wanted: &[String], images: &Images) -> Result<PathBuf> {
    let engines = Engine::find_all(wanted)?;
    let names: Vec<String> = engines.iter().map(name_of).collect();
    let name = debian::name_of("guest-disk", &format!("{names:?}\n{}", images.recipe));
    let disk = cache::item(&name, |disk| {
        let files = disk.with_extension("files");
        fs::create_dir_all(files.join(ENGINES))?;
        for number in 0..engines.len() {
            let engine = Vec::from_iter(wanted.get(number).map(String::as_str));
            let lab = Lab::builder().nodes(1).engines(&engine).up()?;
            (images.load)(&lab)?;
            take_images(&lab, &files)?;
        }
        let options = ["-q", "-t", "ext4", "-O", "^has_journal", "-m", "0", "-d"];
        run(Command::new("mke2fs")
            .args(options)
            .arg(&files)
            .arg(disk)
            .arg("16G"))
        .map(drop)
    });
    disk.context("failed to load the images of the guest")
}

/// Moves the images out of a lab, unless the disk has them from an earlier one.
fn take_images(lab: &Lab, files: &Path) -> Result<()> {
    let node = lab.node("node1");
    node.stop_engine()?;
    // Each node needs an identity and networks of its own.
    node.shell("cd /var/lib/docker; rm -rf engine-id network swarm", &[])?;
    let data_root = (
        node.dir.join("root/var/lib/docker"),
        files.join(ENGINES).join(name_of(node.engine())),
    );
    let storage = (lab.dir().join("registry/images"), files.join(REGISTRY));
    for (from, to) in [data_root, storage] {
        if from.exists() && !to.exists() {
            run(Command::new("mv").arg(from).arg(to))?;
        }
    }
    Ok(())
}

fn name_of(engine: &Engine) -> String {
    debian::name_of(engine.version(), engine.root())
}

fn data_root(engine: &Engine) -> PathBuf {
    Path::new(DISK).join(ENGINES).join(name_of(engine))
}

/// Whether nodes of this engine start with their images. That is so only in a guest, and not for servers.
pub(crate) fn has_images_for(engine: &Engine) -> bool {
    data_root(engine).is_dir()
}

/// Gives the root file system of a new node the images for its engine, if there are any.
pub(crate) fn copy_images(engine: &Engine, root: &Path) -> Result<()> {
    if has_images_for(engine) {
        let mut copy = Command::new("sh");
        run(copy
            .args(["-euc", COPY_DATA_ROOT, "sh"])
            .arg(data_root(engine))
            .arg(root.join("var/lib/docker")))?;
    }
    Ok(())
}

/// Gives the folder of a new registry the images that were pushed, if there are any.
pub(crate) fn copy_registry(folder: &Path) -> Result<()> {
    let storage = Path::new(DISK).join(REGISTRY);
    if storage.is_dir() {
        run(Command::new("cp")
            .args(["--archive", "--link"])
            .arg(storage)
            .arg(folder.join("images")))?;
    }
    Ok(())
}
