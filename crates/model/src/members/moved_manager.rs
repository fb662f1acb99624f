//! Managers whose session comes from another address than the one that raft dials.

use crate::CheckContext;
use crate::links::local_addresses::{is_docker_bridge, is_routable};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use swarm_facts::link::Outcome;
use swarm_facts::swarm::{Node, NodeState};
use swarm_facts::{Gap, Host, Sourced};

/// A manager that raft does not reach at the address it dials, while the manager itself has a session from elsewhere.
pub struct MovedManager<'a> {
    /// Its entry.
    pub node: &'a Node,
    /// The address that raft dials.
    pub raft: SocketAddr,
    /// The address that its session comes from.
    pub session: IpAddr,
}

/// Both facts are needed: raft does not reach the old address, and the node is ready by a session from the new one. A
/// manager that is down shows the source address of its last session, which NAT or a second network may have given it.
pub fn moved_managers<'a>(host: &Host, nodes: &'a [Node]) -> Vec<MovedManager<'a>> {
    let moved = |node: &'a Node| {
        let raft = unreachable_at(node)?;
        let session = session_address(node).filter(|addr| *addr != raft.ip())?;
        let ready = node.state == NodeState::Ready;
        (ready && !answers(host, raft.ip())).then_some(MovedManager {
            node,
            raft,
            session,
        })
    };
    nodes.iter().filter_map(moved).collect()
}

/// The manager whose address one of the interfaces has, although the host advertises an address that it does not have.
pub fn supplanted(host: &Host) -> Option<IpAddr> {
    let (swarm, interfaces) = (&host.info.get().ok()?.swarm, host.interfaces.get().ok()?);
    let holds = |addr: IpAddr| {
        interfaces
            .iter()
            .any(|interface| interface.holds(addr) && !is_docker_bridge(interface))
    };
    swarm.node_addr.filter(|own| !holds(*own))?;
    let others = swarm
        .managers
        .iter()
        .filter(|manager| manager.node_id != swarm.node_id);
    others
        .map(|it| it.addr.ip())
        .find(|addr| is_routable(*addr) && holds(*addr))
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
fn answers(host: &Host, addr: IpAddr) -> bool {
    let Ok(probes) = host.probes.get() else {
        return false;
    };
    probes.iter().any(|probe| {
        probe.peer.addr == addr && matches!(probe.outcome, Outcome::Open | Outcome::Refused { .. })
    })
}

/// The one address that is connected to this host's manager port and belongs to no node of the list, where exactly one
/// manager is unreachable and nothing answers at its address. A hint and no more: a monitoring program connects as well.
pub fn unlisted_caller(
    host: &Host,
    ctx: &CheckContext<'_>,
) -> Result<Option<Sourced<IpAddr>>, Gap> {
    let nodes = ctx.snapshot.nodes.get()?;
    let lost: Vec<SocketAddr> = nodes.iter().filter_map(unreachable_at).collect();
    let [raft] = lost.as_slice() else {
        return Ok(None);
    };
    if answers(host, raft.ip()) {
        return Ok(None);
    }
    let callers = match host.manager_connections.get() {
        Err(gap) if !gap.why.is_inconclusive() => return Ok(None),
        callers => callers?,
    };
    let interfaces = host.interfaces.get()?;
    let own = |addr: IpAddr| {
        addr.is_loopback() || interfaces.iter().any(|interface| interface.holds(addr))
    };
    let listed: BTreeSet<IpAddr> = nodes.iter().flat_map(Node::addresses).collect();
    let unlisted: Vec<_> = callers
        .iter()
        .filter(|addr| !listed.contains(addr) && !own(**addr))
        .collect();
    Ok(match unlisted.as_slice() {
        [one] => Some(Sourced {
            value: **one,
            source: callers.source.clone(),
        }),
        _ => None,
    })
}
