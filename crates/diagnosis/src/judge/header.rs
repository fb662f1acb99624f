//! The header of a report: the examined node, its engine, and how the other nodes answered.

use super::particulars;
use crate::matrix::{Layer, Path, State, tested_rows};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_facts::bundle::Manifest;
use swarm_facts::link::{Attempt, Outcome, Peer, Probe};
use swarm_facts::swarm::LocalState;
use swarm_facts::{GapReason, Host, NodeName, Snapshot, TaskState, Timestamp};
use swarm_model::members::managers::lacks_leader;

/// The node that was examined, and when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Header {
    /// The examined host. Of several hosts, the one with the best view of the swarm.
    pub host: NodeName,
    /// The hosts that were judged together. Empty for a single host.
    pub members: Vec<NodeName>,
    /// The engine version, if known.
    pub engine: Option<String>,
    /// The highest API version that the engine supports.
    pub api: Option<String>,
    /// `manager (leader)`, `manager`, `worker`, or the state of a node that is neither.
    pub role: String,
    /// Whether each examined engine says that it is in no swarm.
    pub is_outside_swarm: bool,
    /// The node's id.
    pub node_id: Option<String>,
    /// The cluster's id.
    pub cluster_id: Option<String>,
    /// The address the node advertises.
    pub node_addr: Option<String>,
    /// The operating system.
    pub os: String,
    /// The kernel.
    pub kernel: String,
    /// When the facts were taken.
    pub taken: Timestamp,
    /// How long that took, in milliseconds.
    pub took_ms: u64,
    /// What each other node answered.
    pub peers: Vec<PeerAnswers>,
    /// What the run could see of the engine's host.
    pub vantage: swarm_facts::Vantage,
    /// The facts were taken without root.
    pub unprivileged: bool,
    /// How many nodes run tasks that were not examined from inside.
    pub other_task_nodes: usize,
    /// The names of those nodes.
    #[doc(hidden)]
    pub other_task_node_names: Vec<NodeName>,
    /// Whether only a worker without a running task was examined. Nothing there shows that the managers list it as Ready.
    #[doc(hidden)]
    pub is_idle_worker: bool,
    /// Whether a manager says that the swarm has no leader.
    #[doc(hidden)]
    pub lacks_leader: bool,
}

/// What one other node answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerAnswers {
    /// Its hostname, else its address.
    pub name: String,
    /// Its address.
    pub addr: String,
    /// Each probe with its outcome, such as (`2377/tcp`, `open`).
    pub answers: Vec<(String, String)>,
    /// The paths to it, one for each layer.
    pub paths: Vec<Path>,
    /// No path is broken that the swarm needs.
    pub all_open: bool,
    /// How many echoes were sent to the node over the overlays, if any.
    pub echoes: Option<u32>,
}

/// The head of a report, without the answers of other nodes.
pub(super) fn header(snapshot: &Snapshot, manifest: &Manifest) -> Header {
    let host = snapshot.hosts.first();
    let info = host.and_then(|host| host.info.get().ok());
    let version = host.and_then(|host| host.version.get().ok());
    let os = host.and_then(|host| host.os.get().ok());
    let vantage = host.map(Host::vantage).unwrap_or_default();

    // Through the API no node is examined from inside, which a note of the report already says.
    let other_task_nodes = if vantage == swarm_facts::Vantage::Api {
        Vec::new()
    } else {
        find_other_task_nodes(snapshot)
    };

    Header {
        host: manifest.host.clone(),
        members: Vec::new(),
        engine: version
            .map(|version| &version.engine)
            .or(info.map(|info| &info.server_version))
            .cloned(),
        api: version.map(|version| version.api.clone()),
        role: describe_role(snapshot),
        is_outside_swarm: info.is_some() && snapshot.hosts.iter().all(Host::is_outside_swarm),
        node_id: host.and_then(particulars::node_id),
        cluster_id: host.and_then(particulars::cluster_id),
        node_addr: info.and_then(|info| Some(info.swarm.node_addr?.to_string())),
        os: os.map(|os| os.pretty_name.clone()).unwrap_or_default(),
        kernel: os.map(|os| os.kernel.clone()).unwrap_or_default(),
        taken: manifest.taken,
        took_ms: manifest.took_ms,
        peers: Vec::new(),
        vantage,
        unprivileged: manifest.unprivileged,
        lacks_leader: lacks_leader(&swarm_model::CheckContext::new(snapshot)),
        is_idle_worker: snapshot.nodes.peek().is_none()
            && snapshot.hosts.iter().all(is_idle_worker),
        other_task_nodes: other_task_nodes.len(),
        other_task_node_names: other_task_nodes,
    }
}

fn is_idle_worker(host: &swarm_facts::Host) -> bool {
    let is_member = host
        .info
        .peek()
        .is_some_and(|info| info.swarm.state == LocalState::Active);
    let containers = host.containers.peek();
    is_member
        && host.is_manager() == Ok(false)
        && containers.is_some_and(|all| all.iter().all(|container| container.pid == 0))
}

/// The nodes that run a task and were not examined.
fn find_other_task_nodes(snapshot: &Snapshot) -> Vec<NodeName> {
    let examined: BTreeSet<_> = snapshot
        .hosts
        .iter()
        .filter_map(swarm_facts::Host::own_id)
        .collect();
    let running = snapshot
        .tasks
        .items()
        .iter()
        .filter(|task| task.state == TaskState::Running);
    let others: BTreeSet<_> = running
        .filter_map(|task| task.node.as_ref())
        .filter(|node| !examined.contains(node))
        .collect();
    let name_of = |id: &swarm_facts::NodeId| {
        let node = snapshot.nodes.items().iter().find(|node| node.id == *id);
        node.map_or_else(|| NodeName(id.to_string()), |node| node.name.clone())
    };
    let mut names: Vec<NodeName> = others.into_iter().map(name_of).collect();
    names.sort();
    names
}

fn describe_role(snapshot: &Snapshot) -> String {
    let Some(host) = snapshot.hosts.first() else {
        return "unknown".into();
    };
    let info = match host.info.get() {
        Ok(info) => info,
        Err(gap) => {
            // The engine has not answered. Missing state files then show that the node is in no swarm, except in a copy of
            // a log, which never has them.
            let is_copy = matches!(gap.why, GapReason::NotApplicable { .. });
            let lacks_swarm_state =
                !is_copy && host.swarm_state.get().is_ok_and(|state| state.is_none());
            let fallback = if lacks_swarm_state {
                "not in a swarm"
            } else {
                "unknown"
            };
            return role_in_certificate(host).unwrap_or_else(|| fallback.into());
        }
    };

    let own_node = snapshot
        .nodes
        .get()
        .ok()
        .and_then(|nodes| nodes.iter().find(|node| node.id == info.swarm.node_id));
    match info.swarm.state.as_str() {
        "active" if own_node.is_some_and(|node| node.is_leader()) => "manager (leader)".into(),
        "active" if info.swarm.control_available => "manager".into(),
        "active" => "worker".into(),
        "inactive" => "not in a swarm".into(),
        other => match role_in_certificate(host) {
            Some(role) => format!("{role} ({other})"),
            None => other.to_owned(),
        },
    }
}

/// The organisational unit of a node's certificate is `swarm-manager` or `swarm-worker`.
fn role_in_certificate(host: &Host) -> Option<String> {
    let certificate = host.certificate.get().ok()?.value.as_ref()?;
    Some(certificate.unit.trim_start_matches("swarm-").to_owned())
}

/// How many echoes a machine sent to each of the others over the overlays.
fn count_echoes(host: &Host) -> BTreeMap<IpAddr, u32> {
    let mut sent = BTreeMap::new();
    let overlays = host
        .overlays
        .get()
        .map(|overlays| overlays.value.as_slice())
        .unwrap_or_default();
    let planes = overlays
        .iter()
        .filter_map(|overlay| overlay.data_plane.as_ref().ok());
    for peer in planes.flat_map(|plane| &plane.peers) {
        if let Some(packets) = peer.packets {
            *sent.entry(peer.node).or_default() += packets;
        }
    }
    sent
}

/// What the other nodes answered.
pub(super) fn peers(snapshot: &Snapshot, thresholds: swarm_model::Thresholds) -> Vec<PeerAnswers> {
    let mut peers = Vec::new();
    for host in &snapshot.hosts {
        let echoes = count_echoes(host);
        for (probes, row) in tested_rows(host, thresholds) {
            let Some(first) = probes.first() else {
                continue;
            };
            // A swarm needs no pings, so they count only for a peer that answers nothing else.
            let is_answering = probes.iter().any(|probe| probe.outcome == Outcome::Open);
            let has_broken_path = row.paths.iter().any(|path| {
                path.state == State::Refuted && !(is_answering && path.layer == Layer::Icmp)
            });
            let probes_pass = probes.iter().all(|probe| {
                probe.outcome == Outcome::Open
                    || is_inconclusive(probe)
                    || (is_answering && probe.attempt == Attempt::Echo)
            });
            peers.push(PeerAnswers {
                name: peer_name(host, &first.peer),
                addr: row.addr,
                answers: probes.iter().map(describe_probe).collect(),
                paths: row.paths,
                all_open: probes_pass && !has_broken_path,
                echoes: echoes.get(&first.peer.addr).copied(),
            });
        }
    }
    peers
}

/// The name of another node: its hostname, else what /etc/hosts calls its address, else its address.
fn peer_name(host: &Host, peer: &Peer) -> String {
    if peer.name.is_some() {
        return peer.label();
    }
    let hosts = host
        .hosts_file
        .get()
        .map(|file| file.0.as_slice())
        .unwrap_or_default();
    let named = hosts
        .iter()
        .find(|line| line.addr == peer.addr)
        .and_then(|line| line.names.first());
    named.map_or_else(|| peer.label(), ToString::to_string)
}

/// Whether a probe says nothing about the peer: an echo that we may not send, or one for which this node had no resources.
fn is_inconclusive(probe: &Probe) -> bool {
    probe.outcome.is_untested()
        || (probe.attempt == Attempt::Echo && matches!(probe.outcome, Outcome::NotSent { .. }))
}

fn describe_probe(probe: &Probe) -> (String, String) {
    let attempt = match probe.attempt {
        Attempt::Echo => "icmp".to_owned(),
        Attempt::Connect { protocol, port } => format!("{port}/{protocol}"),
    };
    let outcome = match probe.outcome {
        Outcome::Open => "open",
        Outcome::Refused { .. } => "refused",
        Outcome::Filtered => "filtered",
        Outcome::Unreachable { .. } => "unreachable",
        Outcome::NotSent { .. } => "not sent",
    };
    (attempt, outcome.to_owned())
}
