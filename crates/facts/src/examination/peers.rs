//! Finds the other nodes of the swarm, and chooses which of them to probe.

use crate::cluster::swarm::{MANAGER_PORT, Node, NodeState, saved_ip};
use crate::net::link::Peer;
use crate::{Host, NodeId, Snapshot};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

/// The other nodes: from the node list, the managers the engine names or the node remembers, and gossip.
/// Addresses of this node, present or past, are left out.
pub fn peers_of(snapshot: &Snapshot) -> Vec<Peer> {
    let own_id = snapshot.hosts.first().and_then(Host::own_id);
    let own_addresses = self_addresses(snapshot);

    let mut mentions: Vec<Peer> = snapshot
        .nodes
        .items()
        .iter()
        .filter_map(listed_peer)
        .collect();
    mentions.extend(snapshot.hosts.iter().flat_map(peers_known_to));

    // Merge the mentions of each address. For each field, the first value wins.
    let mut peers: BTreeMap<IpAddr, Peer> = BTreeMap::new();
    for Peer {
        addr,
        name,
        node_id,
        manager_port,
    } in mentions
    {
        let is_this_node = own_addresses.contains(&addr) || (own_id.is_some() && node_id == own_id);
        if is_this_node || addr.is_unspecified() || addr.is_loopback() {
            continue;
        }

        let peer = peers.entry(addr).or_insert(peer_at(addr));
        if peer.node_id.is_none() {
            peer.node_id = node_id.filter(|id| !id.as_str().is_empty());
        }
        if peer.name.is_none() {
            peer.name = name.filter(|name| !name.as_str().is_empty());
        }
        peer.manager_port = peer.manager_port.or(manager_port);
    }
    peers.into_values().collect()
}

fn peer_at(addr: IpAddr) -> Peer {
    Peer {
        addr,
        name: None,
        node_id: None,
        manager_port: None,
    }
}

fn manager_at(addr: SocketAddr, node_id: Option<NodeId>) -> Peer {
    Peer {
        addr: addr.ip(),
        name: None,
        node_id,
        manager_port: Some(addr.port()),
    }
}

fn listed_peer(node: &Node) -> Option<Peer> {
    // Managers dial the raft address, whereas `node.addr` is only where the node's connection came from.
    let (addr, manager_port) = match node.manager.as_ref().and_then(|manager| manager.addr) {
        Some(raft) => (raft.ip(), Some(raft.port())),
        // The leader dials a future manager before it admits that node.
        None => (node.addr?, node.wants_manager.then_some(MANAGER_PORT)),
    };
    Some(Peer {
        addr,
        name: Some(node.name.clone()),
        node_id: Some(node.id.clone()),
        manager_port,
    })
}

fn peers_known_to(host: &Host) -> Vec<Peer> {
    let mut peers = Vec::new();
    let reported = host
        .info
        .get()
        .map(|info| info.swarm.managers.as_slice())
        .unwrap_or_default();
    for manager in reported.iter().chain(host.remembered_managers.items()) {
        peers.push(manager_at(manager.addr, Some(manager.node_id.clone())));
    }

    // A node that is still joining may know only the manager through which it joins.
    if let Ok(state) = host.swarm_state.get()
        && let Some(state) = &state.value
        && state.join_in_progress
        && let Ok(manager) = state.remote_addr.parse()
    {
        peers.push(manager_at(manager, None));
    }

    for network in host.networks.items() {
        peers.extend(
            network
                .peers
                .iter()
                .flatten()
                .map(|peer| peer_at(peer.addr)),
        );
    }
    peers
}

/// The number of nodes up to which each probes all others.
const MAX_NODES_FOR_ALL_PAIRS: usize = 64;
/// The number of others that a node probes in a larger swarm, besides the managers.
const SAMPLE_SIZE: u64 = 32;

/// Whether each node of a swarm of this size probes all others.
pub fn is_probed_whole(nodes: usize) -> bool {
    nodes <= MAX_NODES_FOR_ALL_PAIRS
}

/// Whether two workers probe each other in a swarm of this size. Both get the same answer. The pairs connect all nodes within
/// a few hops, while the number of probes grows only linearly.
pub fn are_paired(first: IpAddr, second: IpAddr, nodes: usize) -> bool {
    // SAMPLE_SIZE of the `nodes` possible remainders pass, so each node gets about that many partners.
    is_probed_whole(nodes) || hash_pair(first, second) % (nodes as u64) < SAMPLE_SIZE
}

/// FNV-1a, followed by the last step of MurmurHash3, because addresses differ only in their last bits.
fn hash_pair(first: IpAddr, second: IpAddr) -> u64 {
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    for addr in [first.min(second), first.max(second)] {
        let bits = match addr {
            IpAddr::V4(addr) => u128::from(addr.to_bits()),
            IpAddr::V6(addr) => addr.to_bits(),
        };
        for byte in bits.to_be_bytes() {
            hash = (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3);
        }
    }
    (hash ^ (hash >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd) >> 33
}

/// Splits the peers into those that this node probes and the rest. In a large swarm, it probes the managers, the nodes that are
/// not ready, and a sample of the others.
pub fn sample_of(snapshot: &Snapshot) -> (Vec<Peer>, Vec<Peer>) {
    let peers = peers_of(snapshot);
    // The peers and this node.
    let swarm_size = peers.len() + 1;
    let own = snapshot
        .hosts
        .first()
        .and_then(|host| host.info.get().ok()?.swarm.node_addr);
    let Some(own) = own else {
        // The sample is chosen by this node's address, so without one, all peers are probed.
        return (peers, Vec::new());
    };

    let not_ready: BTreeSet<IpAddr> = snapshot
        .nodes
        .items()
        .iter()
        .filter(|node| node.state != NodeState::Ready)
        .filter_map(|node| node.addr)
        .collect();
    peers.into_iter().partition(|peer| {
        let is_manager = peer.manager_port.is_some();
        is_manager || not_ready.contains(&peer.addr) || are_paired(own, peer.addr, swarm_size)
    })
}

/// Every address this node has, advertises or is known by.
fn self_addresses(snapshot: &Snapshot) -> Vec<IpAddr> {
    let own_id = snapshot.hosts.first().and_then(Host::own_id);
    let mut own = Vec::new();
    for host in &snapshot.hosts {
        own.extend(host.info.get().ok().and_then(|info| info.swarm.node_addr));
        if let Ok(state) = host.swarm_state.get()
            && let Some(state) = &state.value
        {
            own.extend(saved_ip(&state.advertise_addr));
        }
        for interface in host.interfaces.items() {
            own.extend(interface.addresses.iter().map(|address| address.addr));
        }
    }
    for node in snapshot.nodes.items() {
        if Some(&node.id) == own_id.as_ref() {
            own.extend(node.addr);
        }
    }
    own
}

#[cfg(test)]
mod tests {
    use super::are_paired;
    use std::net::{IpAddr, Ipv4Addr};

    fn addr(node: u32) -> IpAddr {
        Ipv4Addr::from_bits(0x0a00_0001 + node).into()
    }

    #[test]
    fn in_a_large_swarm_each_node_is_probed_by_some_others_and_reached_over_them() {
        const NODES: u32 = 1000;
        let others = |node: u32| {
            (0..NODES).filter(move |second| {
                *second != node && are_paired(addr(node), addr(*second), 1000)
            })
        };
        let counts: Vec<usize> = (0..NODES).map(|node| others(node).count()).collect();
        assert!(
            counts.iter().all(|count| (10..60).contains(count)),
            "{counts:?}"
        );
        let mut reached = vec![0_u32];
        for _ in 0..3 {
            let next: Vec<u32> = reached.iter().flat_map(|node| others(*node)).collect();
            reached.extend(next);
            reached.sort_unstable();
            reached.dedup();
        }
        assert_eq!(reached.len(), 1000);
        assert!((0..NODES).all(|node| others(node).all(|second| are_paired(
            addr(second),
            addr(node),
            1000
        ))));
        assert!(are_paired(addr(1), addr(2), 64));
    }
}
