//! The last resort of a swarm without a quorum: `--force-new-cluster`.

use crate::{Remedy, Step, Target};
use facts::NodeName;

/// The title and the impact of forcing a new cluster on a manager.
pub fn forced_cluster(node: &NodeName) -> Remedy {
    remedy!("swarm/continue-without-managers", node)
}

/// The steps on the manager that remains.
pub fn force_steps(node: Target, lost: Vec<String>, flags: String) -> [Step; 2] {
    let restart = step!("swarm/restart-new-leader", node.clone());
    [Step::ForceNewCluster { node, lost, flags }, restart]
}
