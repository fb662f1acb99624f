//! Where an engine keeps its files.

use swarm_facts::{Fact, Host, Source};

/// The data root, from the path of the state file.
pub fn root(host: &Host) -> String {
    let source = |fact: &Fact<_>| -> Source {
        match fact {
            Fact::Seen(seen) => seen.source.clone(),
            Fact::Unseen(gap) => gap.source.clone(),
        }
    };
    let origin = source(&host.swarm_state).origin;
    origin
        .strip_suffix("/swarm/docker-state.json")
        .unwrap_or("/var/lib/docker")
        .to_owned()
}
