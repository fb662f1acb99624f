//! The processors that releases are built for.

use anyhow::{Context as _, Result};
use std::io::Read as _;
use std::path::Path;
use std::process::Command;

/// One kind of processor, by each of its names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Architecture {
    /// For Rust, RPM and `uname -m`.
    pub name: &'static str,
    /// For Debian and in images.
    pub debian: &'static str,
    /// `e_machine` in the header of a program.
    elf: u16,
}

impl Architecture {
    /// Those of a release.
    pub const ALL: [Self; 2] = [
        Self {
            name: "x86_64",
            debian: "amd64",
            elf: 62,
        },
        Self {
            name: "aarch64",
            debian: "arm64",
            elf: 183,
        },
    ];

    /// The one with either of these names.
    pub fn named(name: &str) -> Result<Self> {
        Self::ALL
            .into_iter()
            .find(|known| [known.name, known.debian].contains(&name))
            .context("releases are for x86_64 and aarch64")
    }

    /// The one that a program was built for.
    pub fn of_binary(path: &Path) -> Result<Self> {
        let mut header = [0; 20];
        std::fs::File::open(path)
            .and_then(|mut file| file.read_exact(&mut header))
            .with_context(|| format!("failed to read {}", path.display()))?;
        let found = Self::ALL.into_iter().find(|known| {
            header.starts_with(b"\x7fELF") && header.ends_with(&known.elf.to_le_bytes())
        });
        found.with_context(|| {
            format!(
                "{} is not a Linux program for x86_64 or aarch64",
                path.display()
            )
        })
    }

    /// Whether this host has it.
    pub fn is_native(self) -> bool {
        self.name == std::env::consts::ARCH
    }

    /// The command that runs a static program, under qemu-user if this host has another processor.
    pub fn command(self, binary: &Path) -> Command {
        if self.is_native() {
            return Command::new(binary);
        }
        let mut emulator = Command::new(format!("qemu-{}", self.name));
        emulator.arg(binary);
        emulator
    }
}
