//! A worker that gossips under another address than the one its connection to the managers comes from.

use crate::links::gossip::gossip_members::{self, Event};
use crate::{CheckContext, Confidence, Evidence, Finding, Subject};
use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_facts::host::Protocol;
use swarm_facts::link::{Attempt, Outcome, Probe};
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

    /// Its entry in the node list.
    pub fn entry(&self) -> String {
        format!(
            "{}: Status.State: ready; Status.Addr: {}",
            self.node.name, self.present
        )
    }
}

/// The workers whose sessions come from addresses that gossip does not have, while gossip lost an address that no entry of
/// the node list has. On hosts with two networks the two addresses always differ; gossip answers at the one it knows.
pub fn moved_workers<'a>(
    host: &'a Host,
    ctx: &CheckContext<'a>,
) -> Result<Vec<MovedWorker<'a>>, Gap> {
    let nodes = ctx.snapshot.nodes.get()?;
    let lost = ready_outside_gossip(nodes, host.networks.get()?);
    if lost.is_empty() {
        return Ok(Vec::new());
    }
    let (probes, log) = (host.probes.get()?, host.log.get()?);
    let mut in_use: BTreeSet<IpAddr> = nodes.iter().flat_map(Node::addresses).collect();
    in_use.extend(host.info.get().ok().and_then(|info| info.swarm.node_addr));

    // The log may go back to an earlier swarm.
    let created = ctx
        .snapshot
        .cluster
        .get()
        .ok()
        .and_then(|cluster| cluster.created);
    let mut events = last_events(&log.lines);
    events.retain(|event| event.line.at.is_none() || event.line.at >= created);
    // The log names every node that was ever removed; the moved one is the last that gossip lost.
    let is_gone = |event: &&GossipEvent<'_>| {
        !in_use.contains(&event.addr) && !accepts_gossip(event.addr, probes)
    };
    let Some(gone) = events.iter().rfind(is_gone) else {
        return Ok(Vec::new());
    };

    let mut moved = Vec::new();
    for (node, present) in lost {
        // A worker that left under its present address before may have come back under another.
        let mut own_events = events.iter().filter(|event| event.addr == present);
        if accepts_gossip(present, probes)
            && own_events.all(|event| !event.joined && event.at < gone.at)
        {
            moved.push(MovedWorker {
                node,
                old: gone.addr,
                present,
                log,
                line: gone.line,
            });
        }
    }
    // With two candidates it is not known which of them moved, unless gossip knew as many members by that one address: all
    // virtual machines of a hypervisor may have it.
    Ok(if moved.len() > gone.members.len() {
        Vec::new()
    } else {
        moved
    })
}

/// The ready workers whose address is no peer of the ingress network.
fn ready_outside_gossip<'a>(nodes: &'a [Node], networks: &[Network]) -> Vec<(&'a Node, IpAddr)> {
    let ingress = networks.iter().find(|network| network.ingress);
    let Some(Network {
        peers: Some(peers), ..
    }) = ingress
    else {
        return Vec::new();
    };
    let mut outside = Vec::new();
    for node in nodes
        .iter()
        .filter(|node| node.manager.is_none() && node.state == NodeState::Ready)
    {
        let Some(addr) = node.addr else { continue };
        if !addr.is_loopback()
            && !addr.is_unspecified()
            && peers.iter().all(|peer| peer.addr != addr)
        {
            outside.push((node, addr));
        }
    }
    outside
}

fn accepts_gossip(addr: IpAddr, probes: &[Probe]) -> bool {
    let gossip = Attempt::Connect {
        protocol: Protocol::Tcp,
        port: GOSSIP_PORT,
    };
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
    /// Its position among the lines.
    at: usize,
    line: &'a Line,
}

fn last_events(lines: &[Line]) -> Vec<GossipEvent<'_>> {
    let mut events: Vec<GossipEvent<'_>> = Vec::new();
    for (at, line) in lines.iter().enumerate() {
        let Some(Event {
            member,
            addr,
            joined,
        }) = gossip_members::event(&line.message)
        else {
            continue;
        };
        let known = events
            .iter()
            .position(|other| other.addr == addr)
            .map(|at| events.remove(at));
        let mut members = known.map(|event| event.members).unwrap_or_default();
        members.insert(member);
        events.push(GossipEvent {
            addr,
            joined,
            members,
            at,
            line,
        });
    }
    events
}
