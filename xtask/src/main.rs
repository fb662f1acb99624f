//! The developer commands.
#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command prints"
)]
#![expect(
    clippy::disallowed_methods,
    reason = "the developer commands start cargo, apt-get and the tests"
)]

mod consumers;
mod deadline;
mod deny;
mod failed_starts;
mod features;
mod forward;
mod fuzz;
mod lab;
mod live;
mod long_tests;
mod metered;
mod new_check;
mod newest_engine;
mod record_release;
#[cfg(test)]
mod shipped;
mod skips;
mod test;
mod troubles;
mod turn;
mod vm;

use clap::Parser;
use forward::Forwarded;
use std::path::PathBuf;
use std::process::ExitCode;
use swarm_package::Architecture;
use turn::{Commit, Turn};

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
    /// Run the acceptance suite: make, name and repair each of the seven troubles; needs root
    Troubles(troubles::Troubles),
    /// Print the long live tests and the stories that `test` runs on a commit
    Turn {
        /// The id of the commit [default: that of this checkout]
        #[arg(value_parser = Commit::parse)]
        commit: Option<Commit>,
    },
    /// Run a program in the guest, and exit with 3 if the guest was starved meanwhile
    #[command(hide = true)]
    Metered {
        #[arg(last = true, required = true)]
        words: Vec<String>,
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
    Package(Forwarded),
    /// Write the pages that are generated from the code
    Generate(Forwarded),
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
    UpgradeBundle(Forwarded),
    /// Compare the known errors and the keys of daemon.json with a checkout of moby
    Upstream(Forwarded),
    /// Fail if Docker has released a newer engine than our tables know
    NewestEngine(newest_engine::NewestEngine),
    /// Give damaged input to whatever reads input: logs, certificates, answers of the engine, bundles
    Fuzz {
        /// Beginning of the name of the targets, such as logs [default: all]
        target: Option<String>,
        /// How long each target runs
        #[arg(long, default_value_t = 60)]
        seconds: u64,
    },
    /// Inject faults into real swarms; the doctor must report each first
    Faults(Forwarded),
    /// Back up random swarms, lose all their managers, and restore them
    Drills(Forwarded),
    /// Recover swarms from a lost quorum, while former managers return at random times
    Recoveries(Forwarded),
    /// Manage swarms of real engines on this host
    #[command(subcommand)]
    Lab(lab::Command),
}

fn main() -> ExitCode {
    xtask::finish(run(Xtask::parse()))
}

fn run(command: Xtask) -> anyhow::Result<ExitCode> {
    match command {
        Xtask::Lab(command) => return command.run(),
        Xtask::Test(test) => test.run()?,
        Xtask::Live { name } => live::live(&name.unwrap_or_default())?,
        Xtask::Troubles(troubles) => return troubles.run(),
        Xtask::Turn { commit } => {
            let commit = commit.map_or_else(Commit::current, Ok)?;
            let stories = troubles::Suite::build()?.stories;
            print!("{}", Turn::of_commit(commit, &stories).plan());
        }
        Xtask::Metered { words } => return metered::metered(&words),
        Xtask::Install => test::install(false)?,
        Xtask::Dist { arch } => drop(xtask::dist::dist(arch)?),
        Xtask::NewCheck { id } => new_check::new_check(&id)?,
        Xtask::RecordFixture { folder, node, lab } => {
            new_check::record_fixture(&folder, &node, &lab)?
        }
        Xtask::RecordRelease { name, binary } => record_release::record_release(&name, &binary)?,
        Xtask::NewestEngine(newest) => newest.run()?,
        Xtask::Fuzz { target, seconds } => fuzz::fuzz(target.as_deref(), seconds)?,
        Xtask::Faults(_) | Xtask::Drills(_) | Xtask::Recoveries(_) => {
            forward::to_program("xtask-bench")?
        }
        Xtask::Generate(_) | Xtask::UpgradeBundle(_) | Xtask::Upstream(_) => {
            forward::to_program("xtask-maintain")?
        }
        Xtask::Package(_) => forward::to_packager()?,
    }
    Ok(ExitCode::SUCCESS)
}
