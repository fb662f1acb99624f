//! Where an engine keeps its files.

use swarm_facts::{Fact, Host};

/// The data root, from the path at which the state file was read or looked for. Falls back on Docker's default.
pub fn data_root_of(host: &Host) -> String {
    let source = match &host.swarm_state {
        Fact::Seen(seen) => &seen.source,
        Fact::Unseen(gap) => &gap.source,
    };
    source
        .origin
        .strip_suffix("/swarm/docker-state.json")
        .unwrap_or("/var/lib/docker")
        .to_owned()
}
