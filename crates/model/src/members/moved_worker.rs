//! A worker that gossips under another address than the one its connection to the managers comes from.

use super::moved_manager::addresses;
use crate::links::gossip::gossip_members::{self, Event};
use crate::{CheckContext, Confidence, Evidence, Finding, Subject};
use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_facts::host::Protocol;
use swarm_facts::link::{Attempt, Outcome};
use swarm_facts::log::{Line, Log};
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
        finding.with(Evidence::log(self.log, self.line)).confidence(Confidence::Medium).also_affects(address)
    }

    /// Its entry in the node list.
    pub fn entry(&self) -> String {
        format!("{}: Status.State: ready; Status.Addr: {}", self.node.name, self.present)
    }
}

/// The workers whose sessions come from addresses that gossip does not have, while gossip lost an address that no entry of
/// the node list has. On hosts with two networks the two addresses always differ; gossip answers at the one it knows.
pub fn moved_workers<'a>(host: &'a Host, ctx: &CheckContext<'a>) -> Result<Vec<MovedWorker<'a>>, Gap> {
    let nodes = ctx.snapshot.nodes.get()?;
    let listed: BTreeSet<IpAddr> = nodes.iter().flat_map(addresses).collect();
    let networks = host.networks.get()?;
    let Some(peers) = networks.iter().find(|network| network.ingress).and_then(|n| n.peers.as_ref()) else {
        return Ok(Vec::new());
    };
    let in_gossip = |addr: IpAddr| peers.iter().any(|peer| peer.addr == addr);
    let lost: Vec<(&Node, IpAddr)> = nodes
        .iter()
        .filter(|node| node.manager.is_none() && node.state == NodeState::Ready)
        .filter_map(|node| Some((node, node.addr?)))
        .filter(|(_, addr)| !addr.is_loopback() && !addr.is_unspecified() && !in_gossip(*addr))
        .collect();
    if lost.is_empty() {
        return Ok(Vec::new());
    }
    let probes = host.probes.get()?;
    let gossip = Attempt::Connect { protocol: Protocol::Tcp, port: GOSSIP_PORT };
    let accepts = |addr: IpAddr| {
        probes.iter().any(|p| p.peer.addr == addr && p.attempt == gossip && p.outcome == Outcome::Open)
    };
    let log = host.log.get()?;
    let own: BTreeSet<IpAddr> =
        host.info.get().ok().and_then(|info| info.swarm.node_addr).into_iter().collect();
    // The log may go back to an earlier swarm.
    let created = ctx.snapshot.cluster.get().ok().and_then(|cluster| cluster.created);
    let mut events = last_events(&log.lines);
    events.retain(|event| event.line.at.is_none() || event.line.at >= created);
    let unlisted: Vec<&GossipEvent<'_>> = events
        .iter()
        .filter(|event| !listed.contains(&event.addr) && !own.contains(&event.addr))
        .filter(|event| !accepts(event.addr))
        .collect();
    // The log names every node that was ever removed; the moved one is the last that gossip lost.
    let Some(GossipEvent { addr: old, line, at, members, .. }) = unlisted.last() else {
        return Ok(Vec::new());
    };
    // A worker that left under its present address before may have come back under another.
    let left_before = |event: &GossipEvent<'_>| !event.joined && event.at < *at;
    let moved: Vec<_> = lost
        .into_iter()
        .filter(|(_, addr)| accepts(*addr))
        .filter(|(_, addr)| events.iter().filter(|event| event.addr == *addr).all(left_before))
        .collect();
    // With two candidates it is not known which of them moved, unless gossip knew as many members by that one address: all
    // virtual machines of a hypervisor may have it.
    if moved.len() > members.len() {
        return Ok(Vec::new());
    }
    Ok(moved.into_iter().map(|(node, present)| MovedWorker { node, old: *old, present, log, line }).collect())
}

/// The last line about an address that gossip added or lost: `Node 057fa7dc6f56/192.0.2.2, joined gossip cluster`.
struct GossipEvent<'a> {
    addr: IpAddr,
    joined: bool,
    /// The members that gossip has known by the address.
    members: BTreeSet<&'a str>,
    /// Its position among the lines.
    at: usize,
    line: &'a Line,
}

fn last_events(lines: &[Line]) -> Vec<GossipEvent<'_>> {
    let mut events: Vec<GossipEvent<'_>> = Vec::new();
    for (at, line) in lines.iter().enumerate() {
        let Some(Event { member, addr, joined }) = gossip_members::event(&line.message) else { continue };
        let known = events.iter().position(|other| other.addr == addr).map(|at| events.remove(at));
        let mut members = known.map(|event| event.members).unwrap_or_default();
        members.insert(member);
        events.push(GossipEvent { addr, joined, members, at, line });
    }
    events
}
