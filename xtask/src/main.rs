//! The developer commands.
#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command prints"
)]
#![expect(
    clippy::disallowed_methods,
    reason = "the developer commands start cargo, apt-get and chroot"
)]

mod check_page;
mod consumers;
mod deny;
mod dist;
mod drills;
mod errors_page;
mod faults;
mod features;
mod fuzz;
mod generate;
mod generated;
mod guest;
mod lab;
mod live;
mod new_check;
mod package;
mod record_release;
mod recoveries;
mod shop;
mod sites;
mod skips;
mod steady;
mod swarms;
mod test;
mod upgrade;
mod upstream;
mod vm;

use clap::Parser;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use swarm_package::Architecture;

/// The developer commands of swarm-doctor.
#[derive(Parser)]
#[command(bin_name = "cargo xtask")]
enum Xtask {
    /// Install missing packages with apt, then run all checks and tests
    Test(test::Test),
    /// Run tests on real engines, which `cargo test` leaves out; needs root
    Live {
        /// Part of the name of a test, such as secrets [default: all]
        name: Option<String>,
    },
    /// Install the packages that labs and tests need, with apt
    Install,
    /// Build one stripped static binary
    Dist {
        /// The processor: x86_64 or aarch64
        #[arg(long, default_value = std::env::consts::ARCH, value_parser = Architecture::named)]
        arch: Architecture,
    },
    /// Build the files of a release: static binaries, .deb, .rpm, tar.gz, images, checksums
    Package {
        /// A static binary that is there already
        #[arg(long, value_name = "PATH")]
        binary: Vec<PathBuf>,
        /// Only for this processor [default: x86_64 and aarch64]
        #[arg(long, conflicts_with = "binary", value_parser = Architecture::named)]
        arch: Vec<Architecture>,
    },
    /// Write the pages that are generated from the code
    Generate {
        /// Only list the pages that differ
        #[arg(long)]
        check: bool,
    },
    /// Create a check with its fixtures, ready to fill in
    NewCheck {
        /// Its id, such as network/packet-loss
        id: String,
    },
    /// Record a bundle of a lab node as a fixture
    RecordFixture {
        /// Folder below fixtures/, such as healthy/my-swarm/node1
        folder: String,
        /// Node to record
        #[arg(long, default_value = "node1")]
        node: String,
        /// Name of the lab
        #[arg(long, default_value = "lab")]
        lab: String,
    },
    /// Record what a release promises, in a lab, into fixtures/releases
    RecordRelease {
        /// Its name, such as 0.2.0
        name: String,
        /// Its binary
        binary: PathBuf,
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
    /// Give damaged input to whatever reads input: logs, certificates, answers of the engine, bundles
    Fuzz {
        /// Beginning of the name of the targets, such as logs [default: all]
        target: Option<String>,
        /// How long each target runs
        #[arg(long, default_value_t = 60)]
        seconds: u64,
    },
    /// Inject faults into real swarms; the doctor must report each first
    Faults(Box<faults::Faults>),
    /// Back up random swarms, lose all their managers, and restore them
    Drills(drills::Drills),
    /// Recover swarms from a lost quorum, while former managers return at random times
    Recoveries(recoveries::Recoveries),
    /// Manage swarms of real engines on this host
    #[command(subcommand)]
    Lab(lab::Command),
}

fn main() -> ExitCode {
    let done = match Xtask::parse() {
        Xtask::Test(test) => test.run().map(|()| ExitCode::SUCCESS),
        Xtask::Live { name } => live::live(&name.unwrap_or_default()).map(|()| ExitCode::SUCCESS),
        Xtask::Install => test::install(false).map(|()| ExitCode::SUCCESS),
        Xtask::Dist { arch } => dist::dist(arch).map(|_| ExitCode::SUCCESS),
        Xtask::Package { binary, arch } => {
            package::package(binary, &arch).map(|()| ExitCode::SUCCESS)
        }
        Xtask::Generate { check } => generate::generate(check).map(|()| ExitCode::SUCCESS),
        Xtask::NewCheck { id } => new_check::new_check(&id).map(|()| ExitCode::SUCCESS),
        Xtask::RecordFixture { folder, node, lab } => {
            new_check::record_fixture(&folder, &node, &lab).map(|()| ExitCode::SUCCESS)
        }
        Xtask::RecordRelease { name, binary } => {
            record_release::record_release(&name, &binary).map(|()| ExitCode::SUCCESS)
        }
        Xtask::UpgradeBundle { paths } => upgrade::upgrade_all(&paths).map(|()| ExitCode::SUCCESS),
        Xtask::Upstream { checkout } => upstream::upstream(&checkout),
        Xtask::Fuzz { target, seconds } => {
            fuzz::fuzz(target.as_deref(), seconds).map(|()| ExitCode::SUCCESS)
        }
        Xtask::Faults(faults) => faults.run(),
        Xtask::Drills(drills) => drills.run(),
        Xtask::Recoveries(recoveries) => recoveries.run(),
        Xtask::Lab(command) => command.run(),
    };
    done.unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::FAILURE
    })
}

/// Cargo in the root of the checkout.
fn cargo() -> std::process::Command {
    command("cargo")
}

/// A program in the root of the checkout. It does not inherit what `cargo run` sets: build scripts would see a change and run again.
fn command(program: &str) -> std::process::Command {
    let mut command = std::process::Command::new(program);
    for (name, _) in std::env::vars_os() {
        if name.to_str().is_some_and(|name| {
            name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")
        }) {
            command.env_remove(name);
        }
    }
    command.current_dir(root());
    command
}

/// The root of the checkout.
fn root() -> PathBuf {
    let manifest = Path::new(env!("CARGO_MANIFEST_DIR"));
    manifest.parent().unwrap_or(manifest).to_owned()
}

/// The target directory of cargo.
fn target_directory() -> PathBuf {
    std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| root().join("target"), PathBuf::from)
}
