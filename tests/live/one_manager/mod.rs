//! Short tests that need only one manager.

mod blind;
mod mounts;
mod releases;
mod ssh;

use crate::doctor::install;
use swarm_lab::Lab;

/// A swarm of one manager, `node1`, which has the doctor.
pub(crate) fn start_manager() -> Lab {
    let lab = Lab::builder().managers(1).up().unwrap();
    install(lab.node("node1"));
    lab
}
