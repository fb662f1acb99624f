//! Whether the engine found IPVS in the kernel.

use swarm_facts::join_progress::since_start;
use swarm_facts::log::{Line, Log};

/// The engine logs this when the kernel has no IPVS after the engine tried to load the module.
const UNKNOWN_FAMILY: &str = "Could not get ipvs family information from the kernel";

/// Finds the last line since the engine's start that reports IPVS as missing.
pub fn unknown_family(log: &Log) -> Option<&Line> {
    since_start(log)
        .iter()
        .rev()
        .find(|line| line.message.starts_with(UNKNOWN_FAMILY))
}
