//! The commands of `cargo xtask` that keep pages, fixtures and known errors in step with the code.
#![expect(clippy::print_stdout, reason = "a command prints")]

mod check_page;
mod errors_page;
mod generate;
mod upgrade;
mod upstream;

use clap::Parser;
use std::path::PathBuf;
use std::process::ExitCode;

#[derive(Parser)]
#[command(bin_name = "cargo xtask")]
enum Xtask {
    /// Write the pages that are generated from the code
    Generate {
        /// Only list the pages that differ
        #[arg(long)]
        check: bool,
    },
    /// Rewrite bundles of an older format in place
    UpgradeBundle {
        /// Bundles (.tar.zst) or unpacked bundles (folders)
        #[arg(required = true, value_name = "PATH")]
        paths: Vec<PathBuf>,
    },
    /// Compare the known errors and the keys of daemon.json with a checkout of moby
    Upstream {
        /// The checkout, with its vendor folder
        #[arg(value_name = "DIR")]
        checkout: PathBuf,
    },
}

fn main() -> ExitCode {
    xtask::finish(match Xtask::parse() {
        Xtask::Generate { check } => generate::generate(check).map(|()| ExitCode::SUCCESS),
        Xtask::UpgradeBundle { paths } => upgrade::upgrade_all(&paths).map(|()| ExitCode::SUCCESS),
        Xtask::Upstream { checkout } => upstream::upstream(&checkout),
    })
}
