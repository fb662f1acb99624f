//! The known part of the swarm: its nodes, and the state of the paths between them.

use crate::matrix::{Path, Row, State, rows};
use std::collections::BTreeMap;
use swarm_facts::link::{Attempt, Outcome, Peer, Probe};
use swarm_facts::swarm::Node;
use swarm_facts::{Host, Snapshot};
use swarm_model::CheckContext;
use swarm_model::conditions::Observation;
use swarm_model::conditions::observe::{self, Observer};
use swarm_model::vitals::{Vital, sampled_links};

/// The nodes and the paths between them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Map {
    /// The nodes: managers first, then by name.
    pub spots: Vec<MapNode>,
    /// The paths that were looked at.
    pub links: Vec<Link>,
}

/// A node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MapNode {
    /// Its name in findings: the hostname, else the address.
    pub label: String,
    /// Its address, where it is known.
    pub addr: Option<String>,
    /// What it is.
    pub role: Role,
    /// The state that the managers have it in, where they were asked.
    pub state: Option<String>,
    /// Its availability, where it is not `active`.
    pub availability: Option<String>,
    /// Whether it was looked at from inside.
    pub looked_at: bool,
}

/// What a node is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// The manager that leads.
    Leader,
    /// A manager.
    Manager,
    /// A worker.
    Worker,
    /// Not measured.
    Unknown,
}

/// The way from one node to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    /// Where it begins, in [`Map::spots`].
    pub from: usize,
    /// Where it ends.
    pub to: usize,
    /// The layers that were looked at.
    pub paths: Vec<Path>,
    /// How long an echo took, in microseconds.
    pub echo_us: Option<u64>,
}

impl Link {
    /// What is known of it as a whole: one layer that does not work makes a link that does not.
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

/// Up to how many nodes a path that works is described. Reports of larger swarms describe the broken ones only.
const DESCRIBED: usize = 64;

/// How many paths that work are observations of each node in a larger swarm, to bound the memory.
const SAMPLED_PATHS: usize = 3;

/// What the hosts show by themselves. It is taken while all facts of each are at hand.
#[derive(Default)]
pub(super) struct OnHosts {
    pub(super) observed: Vec<Observation>,
    pub(super) links: Vec<Vital>,
}

/// Adds what a host shows to `measured`, and returns its paths to each node that it knows. `nodes` are judged together.
pub(super) fn observe_host(
    host: &Host,
    ctx: &CheckContext<'_>,
    nodes: usize,
    measured: &mut OnHosts,
) -> Vec<PathsTo> {
    let OnHosts { observed, links } = measured;
    links.extend(sampled_links(host, ctx, nodes));
    observed.extend(observe::host(host));
    let observer = Observer::on(host);
    let mut all = Vec::new();
    for (probes, Row { mut paths, .. }) in rows(host, ctx.thresholds) {
        let Some(peer) = probes.first().map(|probe| probe.peer.clone()) else {
            continue;
        };
        let name = ctx.name_of_peer(&peer);
        paths.retain(|path| matches!(path.state, State::Proven | State::Refuted));
        for path in &mut paths {
            let is_routine = nodes > DESCRIBED && path.state == State::Proven;
            if !is_routine || all.len() < SAMPLED_PATHS {
                observed.extend(observer.probes(&name, path));
            }
            if is_routine {
                (path.says, path.why) = (String::new(), String::new());
            }
        }
        all.push(PathsTo {
            peer,
            paths,
            echo_us: echo(probes),
        });
    }
    all
}

/// The nodes while they are gathered, and by what they are found again.
#[derive(Default)]
struct Gathering {
    spots: Vec<(MapNode, String)>,
    by_id: BTreeMap<String, usize>,
    by_addr: BTreeMap<String, usize>,
    by_label: BTreeMap<String, usize>,
}

impl Map {
    /// The swarm in a snapshot, with the paths from each of its hosts.
    pub(super) fn of(snapshot: &Snapshot, paths: Vec<Vec<PathsTo>>) -> Self {
        let mut gathering = Gathering::default();
        for node in snapshot.nodes.items() {
            gathering.node(node);
        }
        // Examined hosts first, because they know their own names; other nodes may only know their addresses.
        let hosts: Vec<usize> = snapshot
            .hosts
            .iter()
            .map(|host| gathering.host(host))
            .collect();
        let mut links = Vec::new();
        for (from, paths) in hosts.into_iter().zip(paths) {
            for PathsTo {
                peer,
                paths,
                echo_us,
            } in paths
            {
                links.push(Link {
                    from,
                    to: gathering.peer(&peer),
                    paths,
                    echo_us,
                });
            }
        }
        gathering.sorted(links)
    }
}

fn echo(probes: &[Probe]) -> Option<u64> {
    let echo = |probe: &&Probe| probe.attempt == Attempt::Echo && probe.outcome == Outcome::Open;
    probes.iter().find(echo).map(|probe| probe.took_us)
}

impl Gathering {
    fn node(&mut self, node: &Node) {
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

    /// The machine that was looked at.
    fn host(&mut self, host: &Host) -> usize {
        let info = host.info.get().ok();
        let id = info
            .map(|info| info.swarm.node_id.as_str().to_owned())
            .unwrap_or_default();
        let addr = info
            .and_then(|info| info.swarm.node_addr)
            .map(|addr| addr.to_string());
        let found = self.find(&id, addr.as_deref(), host.name.as_str());
        let at = found.unwrap_or_else(|| {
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
        if let Some((map_node, _)) = self.spots.get_mut(at) {
            map_node.looked_at = true;
        }
        at
    }

    /// A node that another knows of.
    fn peer(&mut self, peer: &Peer) -> usize {
        let id = peer
            .node_id
            .as_ref()
            .map(|id| id.as_str())
            .unwrap_or_default();
        let (addr, label) = (peer.addr.to_string(), peer.label());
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
        let at = self.spots.len();
        if !id.is_empty() {
            self.by_id.insert(id.to_owned(), at);
        }
        if let Some(addr) = &map_node.addr {
            self.by_addr.insert(addr.clone(), at);
        }
        self.by_label.insert(map_node.label.clone(), at);
        self.spots.push((map_node, id.to_owned()));
        at
    }

    /// The map in an order that does not hang on who was looked at first.
    fn sorted(self, mut links: Vec<Link>) -> Map {
        let mut spots: Vec<(usize, MapNode, String)> = self
            .spots
            .into_iter()
            .enumerate()
            .map(|(at, (map_node, id))| (at, map_node, id))
            .collect();
        let group = |role: Role| {
            if role == Role::Leader {
                Role::Manager
            } else {
                role
            }
        };
        spots.sort_by(|(_, one, one_id), (_, other, other_id)| {
            let key = |map_node: &MapNode| (group(map_node.role), natural(&map_node.label));
            key(one).cmp(&key(other)).then_with(|| one_id.cmp(other_id))
        });
        let mut places = vec![0; spots.len()];
        for (new, (old, ..)) in spots.iter().enumerate() {
            if let Some(place) = places.get_mut(*old) {
                *place = new;
            }
        }
        let place = |old: usize| places.get(old).copied().unwrap_or(old);
        for link in &mut links {
            (link.from, link.to) = (place(link.from), place(link.to));
        }
        links.sort_by_key(|link| (link.from, link.to));
        Map {
            spots: spots.into_iter().map(|(_, map_node, _)| map_node).collect(),
            links,
        }
    }
}

/// A name in parts, so that `node10` comes after `node9`.
fn natural(label: &str) -> Vec<(u64, String)> {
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
