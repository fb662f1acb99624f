//! The last resort of a swarm without a quorum: `--force-new-cluster`.

use crate::Remedy;
use swarm_facts::NodeName;

/// The title and the impact of forcing a new cluster on a manager.
pub fn forced_cluster(node: &NodeName) -> Remedy {
    remedy!("swarm/continue-without-managers", node)
}
