//! The ports that a swarm needs on every node.

use swarm_facts::host::Protocol;
use swarm_facts::swarm::{GOSSIP_PORT, MANAGER_PORT};

/// Whether the swarm loses connections if the routing mesh takes this port. Gossip also uses UDP; the managers use TCP only.
pub fn is_swarm_port(port: u16, protocol: Option<Protocol>) -> bool {
    match protocol {
        Some(Protocol::Tcp) => port == GOSSIP_PORT || port == MANAGER_PORT,
        Some(Protocol::Udp) => port == GOSSIP_PORT,
        _ => false,
    }
}
