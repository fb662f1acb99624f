//! The commands of `cargo xtask` that try the doctor on broken swarms of real engines.
#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command prints"
)]
#![expect(
    clippy::disallowed_methods,
    reason = "strip and cp prepare the files for QEMU"
)]

mod drills;
mod faults;
mod generated;
mod qemu;
mod recoveries;
mod shop;
mod sites;
mod swarms;

use clap::Parser;
use std::process::ExitCode;

#[derive(Parser)]
#[command(bin_name = "cargo xtask")]
enum Xtask {
    /// Inject faults into real swarms; the doctor must report each first
    Faults(Box<faults::Faults>),
    /// Back up random swarms, lose all their managers, and restore them
    Drills(drills::Drills),
    /// Recover swarms from a lost quorum, while former managers return at random times
    Recoveries(recoveries::Recoveries),
}

fn main() -> ExitCode {
    xtask::finish(match Xtask::parse() {
        Xtask::Faults(faults) => faults.run(),
        Xtask::Drills(drills) => drills.run(),
        Xtask::Recoveries(recoveries) => recoveries.run(),
    })
}
