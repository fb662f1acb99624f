//! Managers whose session comes from another address than the one that raft dials.

use crate::CheckContext;
use crate::links::local_addresses::{is_docker_bridge, is_routable};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use swarm_facts::host::Interface;
use swarm_facts::swarm::{Node, NodeState};
use swarm_facts::{Gap, Host, Sourced};

/// A manager that raft does not reach at the address it dials, while the manager itself has a session from elsewhere.
pub struct MovedManager<'a> {
    pub node: &'a Node,
    /// The address that raft dials.
    pub raft: SocketAddr,
    /// The address that its session comes from.
    pub session: IpAddr,
}

pub fn moved_managers<'a>(host: &Host, nodes: &'a [Node]) -> Vec<MovedManager<'a>> {
    nodes
        .iter()
        .filter_map(|node| detect_move(host, node))
        .collect()
}

fn detect_move<'a>(host: &Host, node: &'a Node) -> Option<MovedManager<'a>> {
    // A manager that is down still shows the source of its last session, which may differ only because of NAT or a second network.
    // So the node has to be ready.
    if node.state != NodeState::Ready {
        return None;
    }

    let raft_addr = unreachable_at(node)?;
    let session_addr = session_address(node)?;
    // If a host still answers at the address that raft dials, the manager may simply have two addresses.
    let has_moved = session_addr != raft_addr.ip() && !host_answers_at(host, raft_addr.ip());
    has_moved.then_some(MovedManager {
        node,
        raft: raft_addr,
        session: session_addr,
    })
}

/// The address of another manager that this host now has, if it has also lost its own advertised address.
pub fn supplanted_manager(host: &Host) -> Option<IpAddr> {
    let swarm = &host.info.get().ok()?.swarm;
    let interfaces = host.interfaces.get().ok()?;
    if is_on_uplink(swarm.node_addr?, interfaces) {
        return None;
    }

    swarm
        .managers
        .iter()
        .filter(|manager| manager.node_id != swarm.node_id)
        .map(|manager| manager.addr.ip())
        .find(|addr| is_routable(*addr) && is_on_uplink(*addr, interfaces))
}

fn is_on_uplink(addr: IpAddr, interfaces: &[Interface]) -> bool {
    interfaces
        .iter()
        .any(|interface| interface.holds(addr) && !is_docker_bridge(interface))
}

/// The address at which raft dials a manager that does not answer.
fn unreachable_at(node: &Node) -> Option<SocketAddr> {
    let manager = node
        .manager
        .as_ref()
        .filter(|manager| !manager.leader && !manager.reachable)?;
    manager.addr
}

/// The source address of its session. Engines 17.09 to 18.x write 0.0.0.0 for every manager (moby#35437).
fn session_address(node: &Node) -> Option<IpAddr> {
    node.addr
        .filter(|addr| !addr.is_unspecified() && !addr.is_loopback())
}

/// Whether a host answers at the address: an open port, a refused connection or an ICMP echo reply.
fn host_answers_at(host: &Host, addr: IpAddr) -> bool {
    let Ok(probes) = host.probes.get() else {
        return false;
    };
    probes
        .iter()
        .any(|probe| probe.peer.addr == addr && probe.outcome.is_answered())
}

/// Guesses the new address of the only unreachable manager: the only address that is connected to this host's manager port and
/// belongs to no listed node. This is just a hint, because a monitoring program may connect as well.
pub fn unlisted_caller(
    host: &Host,
    ctx: &CheckContext<'_>,
) -> Result<Option<Sourced<IpAddr>>, Gap> {
    let nodes = ctx.snapshot.nodes.get()?;
    let unreachable_addrs: Vec<SocketAddr> = nodes.iter().filter_map(unreachable_at).collect();
    let [raft_addr] = unreachable_addrs.as_slice() else {
        return Ok(None);
    };
    // A host still answers at the old address, so nothing suggests that the manager has moved.
    if host_answers_at(host, raft_addr.ip()) {
        return Ok(None);
    }

    let callers = match host.manager_connections.get() {
        // Only a fact that should have been readable makes the check inconclusive.
        Err(gap) if !gap.why.is_inconclusive() => return Ok(None),
        callers => callers?,
    };

    let interfaces = host.interfaces.get()?;
    let is_local = |addr: IpAddr| {
        addr.is_loopback() || interfaces.iter().any(|interface| interface.holds(addr))
    };
    let listed: BTreeSet<IpAddr> = nodes.iter().flat_map(Node::addresses).collect();
    let unlisted: Vec<_> = callers
        .iter()
        .filter(|addr| !listed.contains(addr) && !is_local(**addr))
        .collect();

    Ok(match unlisted.as_slice() {
        [caller] => Some(Sourced {
            value: **caller,
            source: callers.source.clone(),
        }),
        _ => None,
    })
}
