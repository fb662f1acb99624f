//! The other nodes, from everything this one knows of them.

use crate::link::Peer;
use crate::swarm::{MANAGER_PORT, NodeState};
use crate::{Host, NodeId, NodeName, Snapshot};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

/// The other nodes: from the node list, the managers the engine names or the node remembers, and gossip.
/// Addresses of this node, present or past, are left out.
pub fn peers_of(snapshot: &Snapshot) -> Vec<Peer> {
    let own_id = snapshot.hosts.first().and_then(Host::own_id);
    let own_addresses = self_addresses(snapshot);
    let mut peers: BTreeMap<IpAddr, Peer> = BTreeMap::new();
    let mut add =
        |addr: IpAddr, id: Option<&NodeId>, name: Option<&NodeName>, port: Option<u16>| {
            let own =
                own_addresses.contains(&addr) || id.is_some_and(|id| Some(id) == own_id.as_ref());
            if own || addr.is_unspecified() || addr.is_loopback() {
                return;
            }
            let peer = peers.entry(addr).or_insert(Peer {
                addr,
                name: None,
                node_id: None,
                manager_port: None,
            });
            peer.node_id = peer
                .node_id
                .take()
                .or(id.filter(|id| !id.as_str().is_empty()).cloned());
            peer.name = peer
                .name
                .take()
                .or(name.filter(|name| !name.as_str().is_empty()).cloned());
            peer.manager_port = peer.manager_port.or(port);
        };
    for node in snapshot.nodes.items() {
        // Raft's address is what the managers dial; the other is where the connection came from.
        let manager: Option<SocketAddr> = node.manager.as_ref().and_then(|manager| manager.addr);
        let addr = manager.map(|addr| addr.ip()).or(node.addr);
        // The leader dials back to one that is to become a manager before it takes it in.
        let port = manager
            .map(|addr| addr.port())
            .or(node.wants_manager.then_some(MANAGER_PORT));
        if let Some(addr) = addr {
            add(addr, Some(&node.id), Some(&node.name), port);
        }
    }
    for host in &snapshot.hosts {
        let reported = host
            .info
            .get()
            .map(|info| info.swarm.managers.clone())
            .unwrap_or_default();
        let remembered = host
            .remembered_managers
            .get()
            .map(|managers| managers.value.clone())
            .unwrap_or_default();
        for manager in reported.iter().chain(&remembered) {
            add(
                manager.addr.ip(),
                Some(&manager.node_id),
                None,
                Some(manager.addr.port()),
            );
        }
        // The manager of a join that has not come to its end.
        if let Ok(state) = host.swarm_state.get()
            && let Some(state) = state.value.as_ref().filter(|state| state.join_in_progress)
            && let Ok(manager) = state.remote_addr.parse::<SocketAddr>()
        {
            add(manager.ip(), None, None, Some(manager.port()));
        }
        for network in host.networks.items() {
            for peer in network.peers.iter().flatten() {
                add(peer.addr, None, None, None);
            }
        }
    }
    peers.into_values().collect()
}

/// The number of nodes up to which each probes all others.
const FULL: usize = 64;
/// The number of others that a node probes in a larger swarm, besides the managers.
const SAMPLE: u64 = 32;

/// Whether each node of a swarm of this size probes all others.
pub fn is_probed_whole(nodes: usize) -> bool {
    nodes <= FULL
}

/// Whether two workers probe each other in a swarm of this size. Both ends come to the same answer, and the chosen pairs
/// connect all nodes over a few others, so that the cost grows with the nodes and not with their square.
pub fn are_paired(one: IpAddr, other: IpAddr, nodes: usize) -> bool {
    if is_probed_whole(nodes) {
        return true;
    }
    let bits = |addr: IpAddr| match addr {
        IpAddr::V4(addr) => u128::from(addr.to_bits()),
        IpAddr::V6(addr) => addr.to_bits(),
    };
    let both = [bits(one.min(other)), bits(one.max(other))];
    // FNV-1a, and the last step of MurmurHash3, because addresses differ in their last bits only.
    let hash = both
        .iter()
        .flat_map(|bits| bits.to_be_bytes())
        .fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
            (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
        });
    let hash = (hash ^ (hash >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd);
    (hash >> 33) % (nodes as u64) < SAMPLE
}

/// The other nodes that this one probes, and the rest: of a large swarm it probes the managers, the nodes that are not ready,
/// and some of the others.
pub fn sample_of(snapshot: &Snapshot) -> (Vec<Peer>, Vec<Peer>) {
    let peers = peers_of(snapshot);
    let nodes = peers.len() + 1;
    let own = snapshot
        .hosts
        .first()
        .and_then(|host| host.info.get().ok()?.swarm.node_addr);
    let Some(own) = own else {
        return (peers, Vec::new());
    };
    let listed = snapshot
        .nodes
        .get()
        .map(|nodes| nodes.value.as_slice())
        .unwrap_or_default();
    let failed: BTreeSet<IpAddr> = listed
        .iter()
        .filter(|node| node.state != NodeState::Ready)
        .filter_map(|node| node.addr)
        .collect();
    peers.into_iter().partition(|peer| {
        peer.manager_port.is_some()
            || failed.contains(&peer.addr)
            || are_paired(own, peer.addr, nodes)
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
            let addr = state.advertise_addr.as_str();
            let ip = addr
                .parse::<SocketAddr>()
                .map(|a| a.ip())
                .or_else(|_| addr.parse());
            own.extend(ip.ok());
        }
        let interfaces = host.interfaces.get();
        own.extend(
            interfaces
                .iter()
                .flat_map(|i| i.iter())
                .flat_map(|i| i.addresses.iter().map(|a| a.addr)),
        );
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
            (0..NODES)
                .filter(move |other| *other != node && are_paired(addr(node), addr(*other), 1000))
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
        assert!((0..NODES).all(|node| others(node).all(|other| are_paired(
            addr(other),
            addr(node),
            1000
        ))));
        assert!(are_paired(addr(1), addr(2), 64));
    }
}
