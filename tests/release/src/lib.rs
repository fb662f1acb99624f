//! What a release promises, recorded from its binary as one set in `fixtures/releases/`: files that it wrote or read, and
//! `interface.txt` with one line for each command, option, check id, exit code, JSON key, metric and route.
//!
//! The tests get the same lines from the present program. It keeps a promise as long as it has the line.

mod help;
mod keys;
mod live;
mod offline;
mod sets;

pub use help::interface as help_interface;
pub use live::{FAULTS, Fault, interface as live_interface, is_live};
pub use offline::{SAMPLES, interface as offline_interface};
pub use sets::{entries, promised, sets};

/// Lines of `interface.txt`.
pub type Interface = std::collections::BTreeSet<String>;

/// Runs the program with these arguments in the folder of a set.
pub type Doctor<'a> = &'a dyn Fn(&[&str]) -> anyhow::Result<swarm_harness::Output>;

/// The channel whose state a set has in `notify/`.
pub const NOTIFY_URL: &str = "http://127.0.0.1:9788/hook";
