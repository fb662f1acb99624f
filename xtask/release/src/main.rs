//! `cargo xtask package`: for each architecture the static binary, a .deb, an .rpm, a tar archive and an image, with their checksums.
//! The same sources and binary give the same bytes.
#![expect(clippy::print_stdout, reason = "a command prints")]
#![expect(
    clippy::disallowed_methods,
    reason = "git, cargo and rustc describe what is packed"
)]

mod archive;
mod image;
mod notices;
mod rpm;

use anyhow::Context;
use clap::Parser;
use sha2::{Digest, Sha256};
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use swarm_package::{Architecture, Source, VERSION, debian, tree};
use xtask::dist;

#[derive(Parser)]
#[command(bin_name = "cargo xtask")]
enum Xtask {
    /// Build the files of a release: static binaries, .deb, .rpm, tar.gz, images, checksums
    Package {
        /// A static binary that is there already
        #[arg(long, value_name = "PATH")]
        binary: Vec<PathBuf>,
        /// Only for this processor [default: x86_64 and aarch64]
        #[arg(long, conflicts_with = "binary", value_parser = Architecture::named)]
        arch: Vec<Architecture>,
    },
}

fn main() -> ExitCode {
    let Xtask::Package { binary, arch } = Xtask::parse();
    xtask::finish(package(binary, &arch).map(|()| ExitCode::SUCCESS))
}

/// Packs static binaries. Where none is named, it builds them for these architectures, or else for all.
fn package(mut binaries: Vec<PathBuf>, wanted: &[Architecture]) -> anyhow::Result<()> {
    if binaries.is_empty() {
        let wanted = if wanted.is_empty() {
            &Architecture::ALL
        } else {
            wanted
        };
        wanted.iter().copied().try_for_each(dist::ensure_tools)?;
        binaries = wanted
            .iter()
            .copied()
            .map(dist::dist)
            .collect::<anyhow::Result<_>>()?;
    }
    let folder = xtask::root().join("target/package");
    if folder.exists() {
        std::fs::remove_dir_all(&folder)?;
    }
    std::fs::create_dir_all(&folder)?;
    let mut made = Vec::new();
    for binary in binaries {
        let notices = notices::notices(Architecture::of_binary(&binary)?)?;
        let source = Source {
            binary,
            notices,
            time: time()?,
            folder: folder.clone(),
        };
        let program = folder.join(format!(
            "swarm-doctor-{VERSION}-{}",
            source.architecture()?.name
        ));
        std::fs::copy(&source.binary, &program)?;
        // The bare binary has no place for its notices.
        let notices = folder.join(format!(
            "swarm-doctor-{VERSION}-{}-notices.txt",
            source.architecture()?.name
        ));
        let with_heading = |(name, text): &(&str, Vec<u8>)| {
            [format!("\n======== {name}\n\n").as_bytes(), text].concat()
        };
        std::fs::write(
            &notices,
            source
                .notices
                .iter()
                .flat_map(with_heading)
                .collect::<Vec<u8>>(),
        )?;
        made.extend([
            program,
            notices,
            debian::package(&source, debian::Compression::Xz)?,
            rpm::package(&source)?,
            archive::archive(&source)?,
            image::image(&source)?,
        ]);
    }
    let mut sums = String::new();
    for path in &made {
        let content = std::fs::read(path)?;
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        sums.push_str(&format!("{}  {name}\n", digest(&content)));
        println!(
            "{}: {:.1} MiB",
            path.display(),
            content.len() as f64 / f64::from(1 << 20)
        );
    }
    std::fs::write(folder.join("SHA256SUMS"), sums)?;
    Ok(())
}

/// `SOURCE_DATE_EPOCH`, else the time of the last commit.
fn time() -> anyhow::Result<u64> {
    if let Ok(seconds) = std::env::var("SOURCE_DATE_EPOCH") {
        return seconds
            .parse()
            .context("SOURCE_DATE_EPOCH is not a number of seconds");
    }
    let output = Command::new("git")
        .current_dir(xtask::root())
        .args(["log", "-1", "--format=%ct"])
        .output()?;
    String::from_utf8(output.stdout)?
        .trim()
        .parse()
        .context("git has no commit to take the time from")
}

fn digest(content: &[u8]) -> String {
    Sha256::digest(content)
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect()
}
