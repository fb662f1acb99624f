//! Finds workers whose address has changed: their session comes from the new address, while gossip knew them by the old one.

use crate::links::gossip::gossip_members;
use crate::links::reachability::tcp_connect;
use crate::{CheckContext, Confidence, Evidence, Finding, Subject};
use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_facts::link::{Outcome, Probe};
use swarm_facts::log::{Line, Log};
use swarm_facts::network::Network;
use swarm_facts::swarm::{GOSSIP_PORT, Node, NodeState};
use swarm_facts::{Gap, Host, NodeName, Sourced};

/// A worker that gossip has lost.
pub struct MovedWorker<'a> {
    pub node: &'a Node,
    /// The address by which gossip last knew it.
    pub old: IpAddr,
    /// The address that its connection to the managers comes from.
    pub present: IpAddr,
    log: &'a Sourced<Log>,
    line: &'a Line,
}

impl MovedWorker<'_> {
    /// Adds the gossip log line to the finding.
    pub fn add_evidence<'f>(&self, finding: &'f mut Finding) -> &'f mut Finding {
        // Findings about gossip peers name the old address.
        let address = Subject::Node(NodeName(self.old.to_string()));
        finding
            .with(Evidence::log(self.log, self.line))
            .confidence(Confidence::Medium)
            .also_affects(address)
    }

    /// The worker's entry in the node list, as evidence.
    pub fn entry(&self) -> String {
        format!(
            "{}: Status.State: ready; Status.Addr: {}",
            self.node.name, self.present
        )
    }
}

/// Matches workers that are missing from gossip with an address that gossip has lost, and that no listed node has.
///
/// A host with two networks may always use one address for gossip and another for its session. So a worker counts as moved only if
/// the old address has also stopped accepting gossip.
pub fn moved_workers<'a>(
    host: &'a Host,
    ctx: &CheckContext<'a>,
) -> Result<Vec<MovedWorker<'a>>, Gap> {
    let nodes = ctx.snapshot.nodes.get()?;
    let missing_workers = ready_outside_gossip(nodes, host.networks.get()?);
    if missing_workers.is_empty() {
        return Ok(Vec::new());
    }

    let probes = host.probes.get()?;
    let log = host.log.get()?;
    let mut in_use: BTreeSet<IpAddr> = nodes.iter().flat_map(Node::addresses).collect();
    in_use.extend(host.info.get().ok().and_then(|info| info.swarm.node_addr));

    // The log may go back to an earlier swarm, so drop the events from before this one was created.
    let created = ctx
        .snapshot
        .cluster
        .get()
        .ok()
        .and_then(|cluster| cluster.created);
    let mut events = last_events(&log.lines);
    events.retain(|event| event.line.at.is_none() || event.line.at >= created);

    // The log names every node that was ever removed; the moved one is the last that gossip lost.
    let lost_address = events
        .iter()
        .rfind(|event| !in_use.contains(&event.addr) && !accepts_gossip(event.addr, probes));
    let Some(lost_address) = lost_address else {
        return Ok(Vec::new());
    };

    let mut moved = Vec::new();
    for (node, present) in missing_workers {
        // A moved worker accepts gossip connections at its present address, although it is no member of gossip there.
        // If gossip ever knew the present address, that must have ended before the last event of the old address.
        let is_absent_since_loss = events
            .iter()
            .filter(|event| event.addr == present)
            .all(|event| !event.joined && event.position < lost_address.position);
        if accepts_gossip(present, probes) && is_absent_since_loss {
            moved.push(MovedWorker {
                node,
                old: lost_address.addr,
                present,
                log,
                line: lost_address.line,
            });
        }
    }

    // With several candidates it is unclear which one moved, unless gossip knew at least that many members by the old address. That
    // happens when all virtual machines of a hypervisor share one address.
    let is_ambiguous = moved.len() > lost_address.members.len();
    Ok(if is_ambiguous { Vec::new() } else { moved })
}

/// The ready workers whose address is no peer of the ingress network.
fn ready_outside_gossip<'a>(nodes: &'a [Node], networks: &[Network]) -> Vec<(&'a Node, IpAddr)> {
    let ingress = networks.iter().find(|network| network.ingress);
    let Some(peers) = ingress.and_then(|network| network.peers.as_ref()) else {
        return Vec::new();
    };

    nodes
        .iter()
        .filter(|node| node.manager.is_none() && node.state == NodeState::Ready)
        .filter_map(|node| Some((node, node.addr?)))
        .filter(|(_, addr)| !addr.is_loopback() && !addr.is_unspecified())
        .filter(|(_, addr)| peers.iter().all(|peer| peer.addr != *addr))
        .collect()
}

fn accepts_gossip(addr: IpAddr, probes: &[Probe]) -> bool {
    let gossip = tcp_connect(GOSSIP_PORT);
    probes.iter().any(|probe| {
        probe.peer.addr == addr && probe.attempt == gossip && probe.outcome == Outcome::Open
    })
}

/// The last line about an address that gossip added or lost: `Node 057fa7dc6f56/192.0.2.2, joined gossip cluster`.
struct GossipEvent<'a> {
    addr: IpAddr,
    joined: bool,
    /// The members that gossip has known by the address.
    members: BTreeSet<&'a str>,
    /// The index of the line in the log.
    position: usize,
    line: &'a Line,
}

/// The last event of each address, the oldest first.
fn last_events(lines: &[Line]) -> Vec<GossipEvent<'_>> {
    let mut events: Vec<GossipEvent<'_>> = Vec::new();
    for (position, line) in lines.iter().enumerate() {
        let Some(event) = gossip_members::parse_gossip_event(&line.message) else {
            continue;
        };

        let mut members = match events.iter().position(|earlier| earlier.addr == event.addr) {
            Some(index) => events.remove(index).members,
            None => BTreeSet::new(),
        };
        members.insert(event.member);
        events.push(GossipEvent {
            addr: event.addr,
            joined: event.joined,
            members,
            position,
            line,
        });
    }
    events
}
