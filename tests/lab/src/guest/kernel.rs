//! The kernel of the guest, with its modules.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::program::run;
use crate::{cache, debian};

/// The user-mode Linux of later suites has neither iptables nor nftables for IPv4.
const SUITE: &str = "trixie";
const PACKAGE: &str = "user-mode-linux";
const LIBRARIES: &str = "usr/lib/x86_64-linux-gnu";

/// The folder in the cache with the program `linux`, and the modules in `usr/lib/uml/modules`.
pub(super) fn fetch() -> Result<PathBuf> {
    let name = format!("{PACKAGE}-{SUITE}");
    let folder = cache::item(&name, |root| {
        debian::unpack(SUITE, PACKAGE, root)?;
        let program = root.join("linux");
        fs::rename(root.join("usr/bin/linux.uml"), &program)?;
        // It gets the C library of its own suite, because that of the host may be too old.
        let libraries = cache::place(&name).join(LIBRARIES);
        let mut patch = Command::new("patchelf");
        patch
            .arg("--set-interpreter")
            .arg(libraries.join("ld-linux-x86-64.so.2"));
        run(patch.arg("--set-rpath").arg(&libraries).arg(program)).map(drop)
    });
    folder.with_context(|| format!("failed to fetch {PACKAGE} of Debian {SUITE}"))
}
