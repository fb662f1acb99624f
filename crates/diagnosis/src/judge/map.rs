//! The known part of the swarm: its nodes, and the state of the paths between them.

use crate::matrix::{Path, Row, State, tested_rows};
use std::collections::BTreeMap;
use swarm_facts::link::{Attempt, Outcome, Peer, Probe};
use swarm_facts::swarm::Node;
use swarm_facts::{Host, Snapshot};
use swarm_model::CheckContext;
use swarm_model::conditions::Observation;
use swarm_model::conditions::observe::{self, Observer};
use swarm_model::vitals::{Vital, sampled_links, untried_vips};

/// The nodes and the paths between them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Map {
    /// The nodes: managers first, then by name.
    pub spots: Vec<MapNode>,
    /// The paths that were looked at.
    pub links: Vec<Link>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MapNode {
    /// Its name in findings: the hostname, else the address.
    pub label: String,
    /// The node's address, if known.
    pub addr: Option<String>,
    pub role: Role,
    /// The node's state in the managers' list, if that list was read.
    pub state: Option<String>,
    /// The node's availability, unless it is `active`.
    pub availability: Option<String>,
    /// Whether the node itself was examined.
    pub looked_at: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    Leader,
    Manager,
    Worker,
    /// Not measured.
    Unknown,
}

/// The way from one node to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    /// The index of the sender in [`Map::spots`].
    pub from: usize,
    /// The index of the receiver.
    pub to: usize,
    /// The layers that were looked at.
    pub paths: Vec<Path>,
    /// How long an echo took, in microseconds.
    pub echo_us: Option<u64>,
}

impl Link {
    /// The state of the whole link. One broken layer breaks the link.
    pub fn state(&self) -> State {
        let any = |state| self.paths.iter().any(|path| path.state == state);
        if any(State::Refuted) {
            State::Refuted
        } else if any(State::Proven) {
            State::Proven
        } else {
            State::Unknown
        }
    }
}

/// The paths from an examined node to another one.
#[derive(Clone, Debug)]
pub(super) struct PathsTo {
    peer: Peer,
    paths: Vec<Path>,
    echo_us: Option<u64>,
}

/// Reports of larger swarms describe only the broken paths.
const MAX_FULLY_DESCRIBED_NODES: usize = 64;

/// In a larger swarm, each node records working paths to only this many peers, to bound the memory.
const SAMPLED_PATHS: usize = 3;

/// Measurements of single hosts, taken before most of their facts are dropped.
#[derive(Default)]
pub(super) struct HostMeasurements {
    /// The conditions that were seen to hold or to fail.
    pub(super) observed: Vec<Observation>,
    /// The measured health of links between nodes, and the VIPs that could not be tried.
    pub(super) links: Vec<Vital>,
}

/// Adds a host's measurements to `measured`, and returns its paths to each node that it knows.
pub(super) fn observe_host(
    host: &Host,
    ctx: &CheckContext<'_>,
    host_count: usize,
    measured: &mut HostMeasurements,
) -> Vec<PathsTo> {
    let HostMeasurements { observed, links } = measured;
    links.extend(sampled_links(host, ctx, host_count));
    links.extend(untried_vips(host));
    observed.extend(observe::host(host));

    let observer = Observer::on(host);
    let mut to_peers = Vec::new();
    for (probes, Row { mut paths, .. }) in tested_rows(host, ctx.thresholds) {
        let Some(peer) = probes.first().map(|probe| probe.peer.clone()) else {
            continue;
        };
        let name = ctx.name_of_peer(&peer);
        paths.retain(|path| matches!(path.state, State::Proven | State::Refuted));
        for path in &mut paths {
            // To save memory in a large swarm, only a sample of the working paths is recorded, and none keeps its texts.
            let is_routine = host_count > MAX_FULLY_DESCRIBED_NODES && path.state == State::Proven;
            if !is_routine || to_peers.len() < SAMPLED_PATHS {
                observed.extend(observer.probes(&name, path));
            }
            if is_routine {
                path.says = String::new();
                path.why = String::new();
            }
        }
        to_peers.push(PathsTo {
            peer,
            paths,
            echo_us: echo_time_us(probes),
        });
    }
    to_peers
}

/// Collects the nodes, and recognises a known node by its ID, its address or its name.
#[derive(Default)]
struct MapBuilder {
    /// Each node with its ID, which is empty if unknown.
    nodes: Vec<(MapNode, String)>,
    by_id: BTreeMap<String, usize>,
    by_addr: BTreeMap<String, usize>,
    by_label: BTreeMap<String, usize>,
}

impl Map {
    /// The swarm in a snapshot, with the paths from each of its hosts.
    pub(super) fn of(snapshot: &Snapshot, paths_by_host: Vec<Vec<PathsTo>>) -> Self {
        let mut builder = MapBuilder::default();
        for node in snapshot.nodes.items() {
            builder.add_listed_node(node);
        }
        // Examined hosts first, because they know their own names; other nodes may only know their addresses.
        let hosts: Vec<usize> = snapshot
            .hosts
            .iter()
            .map(|host| builder.add_host(host))
            .collect();

        let mut links = Vec::new();
        for (from, to_peers) in hosts.into_iter().zip(paths_by_host) {
            for PathsTo {
                peer,
                paths,
                echo_us,
            } in to_peers
            {
                links.push(Link {
                    from,
                    to: builder.add_peer(&peer),
                    paths,
                    echo_us,
                });
            }
        }
        builder.finish(links)
    }
}

fn echo_time_us(probes: &[Probe]) -> Option<u64> {
    let echo = |probe: &&Probe| probe.attempt == Attempt::Echo && probe.outcome == Outcome::Open;
    probes.iter().find(echo).map(|probe| probe.took_us)
}

impl MapBuilder {
    fn add_listed_node(&mut self, node: &Node) {
        let addr = node
            .manager
            .as_ref()
            .and_then(|manager| Some(manager.addr?.ip()))
            .or(node.addr);
        let role = match &node.manager {
            Some(manager) if manager.leader => Role::Leader,
            Some(_) => Role::Manager,
            None => Role::Worker,
        };
        self.add(
            MapNode {
                label: node.name.to_string(),
                addr: addr.map(|addr| addr.to_string()),
                role,
                state: Some(node.state.as_str().to_owned()),
                availability: (node.availability != swarm_facts::Availability::Active)
                    .then(|| node.availability.to_string()),
                looked_at: false,
            },
            node.id.as_str(),
        );
    }

    /// Adds an examined host unless it is known, and returns its index.
    fn add_host(&mut self, host: &Host) -> usize {
        let info = host.info.get().ok();
        let id = info
            .map(|info| info.swarm.node_id.as_str().to_owned())
            .unwrap_or_default();
        let addr = info
            .and_then(|info| info.swarm.node_addr)
            .map(|addr| addr.to_string());

        let found = self.find(&id, addr.as_deref(), host.name.as_str());
        let index = found.unwrap_or_else(|| {
            let role = match info {
                Some(info) if info.swarm.control_available => Role::Manager,
                Some(info) if info.swarm.state.as_str() == "active" => Role::Worker,
                _ => Role::Unknown,
            };
            let label = host.name.to_string();
            self.add(
                MapNode {
                    label,
                    addr,
                    role,
                    state: None,
                    availability: None,
                    looked_at: false,
                },
                &id,
            )
        });

        if let Some((map_node, _)) = self.nodes.get_mut(index) {
            map_node.looked_at = true;
        }
        index
    }

    /// Adds a probed node unless it is known, and returns its index.
    fn add_peer(&mut self, peer: &Peer) -> usize {
        let id = peer
            .node_id
            .as_ref()
            .map(|id| id.as_str())
            .unwrap_or_default();
        let addr = peer.addr.to_string();
        let label = peer.label();
        self.find(id, Some(&addr), &label).unwrap_or_else(|| {
            let role = if peer.manager_port.is_some() {
                Role::Manager
            } else {
                Role::Unknown
            };
            let map_node = MapNode {
                label,
                addr: Some(addr),
                role,
                state: None,
                availability: None,
                looked_at: false,
            };
            self.add(map_node, id)
        })
    }

    fn find(&self, id: &str, addr: Option<&str>, label: &str) -> Option<usize> {
        let by_addr = || addr.and_then(|addr| self.by_addr.get(addr));
        self.by_id
            .get(id)
            .or_else(by_addr)
            .or_else(|| self.by_label.get(label))
            .copied()
    }

    fn add(&mut self, map_node: MapNode, id: &str) -> usize {
        let index = self.nodes.len();
        if !id.is_empty() {
            self.by_id.insert(id.to_owned(), index);
        }
        if let Some(addr) = &map_node.addr {
            self.by_addr.insert(addr.clone(), index);
        }
        self.by_label.insert(map_node.label.clone(), index);
        self.nodes.push((map_node, id.to_owned()));
        index
    }

    /// Sorts the nodes, so that the map does not depend on which host was examined first.
    fn finish(self, mut links: Vec<Link>) -> Map {
        let mut nodes: Vec<_> = self.nodes.into_iter().enumerate().collect();
        nodes.sort_by_cached_key(|(_, (node, id))| {
            // The leader is sorted among the other managers, by its name.
            let group = match node.role {
                Role::Leader => Role::Manager,
                role => role,
            };
            (group, natural_sort_key(&node.label), id.clone())
        });

        let mut new_index = vec![0; nodes.len()];
        let mut sorted = Vec::new();
        for (old_index, (node, _)) in nodes {
            new_index[old_index] = sorted.len();
            sorted.push(node);
        }

        for link in &mut links {
            link.from = new_index[link.from];
            link.to = new_index[link.to];
        }
        links.sort_by_key(|link| (link.from, link.to));
        Map {
            spots: sorted,
            links,
        }
    }
}

/// A name in parts, so that `node10` comes after `node9`.
fn natural_sort_key(label: &str) -> Vec<(u64, String)> {
    let mut parts = Vec::new();
    for part in label.split_inclusive(|char: char| !char.is_ascii_digit()) {
        let end = part
            .find(|char: char| !char.is_ascii_digit())
            .unwrap_or(part.len());
        let (digits, rest) = part.split_at(end);
        parts.push((digits.parse().unwrap_or_default(), rest.to_owned()));
    }
    parts
}
