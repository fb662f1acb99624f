//! The last resort of a swarm without a quorum: `--force-new-cluster`.

use super::init_flags::init_flags;
use crate::members::managers::Managers;
use crate::{Change, Remedy, Step};
use swarm_facts::{Host, NodeName};

/// The title and the impact of forcing a new cluster on a manager.
pub fn forced_cluster(node: &NodeName) -> Remedy {
    remedy!("swarm/continue-without-managers", node)
}

/// The complete remedy, for a user who has asked to force a new cluster. Returns `None` unless the host is a manager.
pub fn on_request(host: &Host) -> Option<Remedy> {
    if host.certified_manager() != Ok(true) {
        return None;
    }

    let own_votes = 1;
    let managers = Managers::seen_from(host, own_votes).ok()?;
    let step = Step::new(
        host,
        Change::ForceNewCluster {
            lost: managers
                .others
                .iter()
                .map(|manager| manager.label.to_string())
                .collect(),
            flags: init_flags(host),
        },
    );
    Some(forced_cluster(&host.name).then([step]))
}
