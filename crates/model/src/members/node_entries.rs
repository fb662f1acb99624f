//! Entries of the node list that belong to the same host.

use crate::links::local_addresses::is_docker_bridge;
use swarm_facts::swarm::{LocalState, Node, NodeState, RemoteManager};
use swarm_facts::{Gap, Host};

/// The ready entry that replaced a down entry: a node that leaves and joins again gets a new id under the same hostname.
pub fn replacing_entry<'a>(node: &Node, nodes: &'a [Node]) -> Option<&'a Node> {
    if node.state != NodeState::Down {
        return None;
    }

    nodes.iter().find(|other| {
        other.id != node.id && other.name == node.name && other.state == NodeState::Ready
    })
}

/// Whether a node's promotion to manager is still pending. The old entry of a manager that has joined again looks the same,
/// so it is excluded. A manager that is only down stays in raft.
pub fn is_promoted(node: &Node, nodes: &[Node]) -> bool {
    node.wants_manager && node.manager.is_none() && replacing_entry(node, nodes).is_none()
}

/// Whether a manager that this worker knows is really the worker's own entry, from before it joined again.
pub fn is_former_self(manager: &RemoteManager, host: &Host) -> Result<bool, Gap> {
    let swarm = &host.info.get()?.swarm;
    let interfaces = host.interfaces.get()?;
    let addr = manager.addr.ip();

    let is_on_bridge = interfaces
        .iter()
        .any(|interface| interface.holds(addr) && is_docker_bridge(interface));
    // Every host has loopback and the addresses of Docker's bridges, so these do not show that the entry is this host's.
    let is_on_every_host = addr.is_loopback() || is_on_bridge;
    let is_worker = swarm.state == LocalState::Active && !swarm.control_available;
    let has_our_address = swarm.node_addr == Some(addr) && manager.node_id != swarm.node_id;
    // The node can only have joined again through a manager at another address.
    let has_other_manager = swarm.managers.iter().any(|other| other.addr.ip() != addr);

    Ok(is_worker && has_our_address && has_other_manager && !is_on_every_host)
}
