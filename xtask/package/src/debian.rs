//! The Debian package, built by dpkg-deb.

use super::tree::{Entry, entries};
use super::{AFTER_INSTALL, BEFORE_REMOVAL, Source, VERSION};
use anyhow::{Context, ensure};
use std::fs::Permissions;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::PathBuf;
use std::process::Command;

/// How the files in the package are compressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compression {
    /// For a release.
    Xz,
    /// For a lab, where compressing a debug build would take a minute.
    None,
}

/// Builds the package; returns its path.
pub fn package(source: &Source, compression: Compression) -> anyhow::Result<PathBuf> {
    let staged = tempfile::tempdir()?;
    std::fs::set_permissions(staged.path(), Permissions::from_mode(0o755))?;
    let mut bytes = 0;
    for (path, entry) in entries(source)? {
        let path = staged.path().join(path);
        let folder = path.parent().context("an entry has no folder")?;
        std::fs::create_dir_all(folder)?;
        match entry {
            Entry::File(mode, content) => {
                bytes += content.len();
                std::fs::write(&path, content)?;
                std::fs::set_permissions(&path, Permissions::from_mode(mode))?;
            }
            Entry::Link(to) => symlink(to, &path)?,
            Entry::Folder => std::fs::create_dir_all(&path)?,
        }
    }
    let control = staged.path().join("DEBIAN");
    std::fs::create_dir(&control)?;
    let architecture = source.architecture()?.debian;
    std::fs::write(
        control.join("control"),
        fields(architecture, bytes.div_ceil(1024)),
    )?;
    for (name, script) in [("postinst", AFTER_INSTALL), ("prerm", BEFORE_REMOVAL)] {
        std::fs::write(control.join(name), script)?;
        std::fs::set_permissions(control.join(name), Permissions::from_mode(0o755))?;
    }
    let path = source
        .folder
        .join(format!("swarm-doctor_{VERSION}_{architecture}.deb"));
    let output = Command::new("dpkg-deb")
        .args([
            "--root-owner-group",
            if compression == Compression::Xz {
                "-Zxz"
            } else {
                "-Znone"
            },
            "--build",
        ])
        .arg(staged.path())
        .arg(&path)
        .env("SOURCE_DATE_EPOCH", source.time.to_string())
        .output()
        .context("failed to start dpkg-deb")?;
    ensure!(
        output.status.success(),
        "dpkg-deb: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(path)
}

/// The control file; the size is in KiB.
fn fields(architecture: &str, size: usize) -> String {
    format!(
        "Package: swarm-doctor
Version: {VERSION}
Architecture: {architecture}
Maintainer: the authors of swarm-doctor
Installed-Size: {size}
Section: admin
Priority: optional
Description: diagnoses a Docker Swarm
 Names the root cause when a Docker Swarm is broken, shows the evidence, and says
 what to do on which node. One static program, read-only unless asked to fix.
"
    )
}
