//! Starts the program outside a lab: in a pid and a network namespace of its own, where it sees nothing of this host.

use std::process::Command;

pub(crate) use swarm_harness::isolated;

/// The doctor in new namespaces.
pub(crate) fn doctor() -> Command {
    isolated(env!("CARGO_BIN_EXE_swarm-doctor"))
}
