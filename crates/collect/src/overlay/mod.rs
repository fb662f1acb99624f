//! The data plane: whether overlay packets get from this node to the others, of what size, and with what loss.
//!
//! In the namespace of an overlay the kernel has a neighbour entry and a forwarding entry for each endpoint on another node,
//! which the engine added from gossip. The tables list the endpoints to probe, and an echo from an endpoint of this node to
//! an endpoint of another node takes the path of the packets of tasks. The kernel of the other node answers it; no engine
//! takes part and nothing is logged. No entry is added to the tables: the entries of the engine are permanent. As for any
//! packet, the probing namespace keeps the neighbour entry for some seconds.

mod burst;
mod capture;
mod echo;
mod settled;
mod tables;
mod vxlan;

use super::{Artifact, ArtifactLocation, Session, files, netlink, netns, spawn_detached, why};
use crate::join_all;
use nix::sched::{CloneFlags, setns};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use swarm_facts::container::Container;
use swarm_facts::host::{Address, Interface};
use swarm_facts::network::Network;
use swarm_facts::only;
use swarm_facts::overlay::{DataPlane, Overlay};
use swarm_facts::{Fact, GapReason, artifact};
use tables::{Endpoint, Tables};
use tracing::debug;

/// The maximum number of probed overlays. All take the same path between the nodes.
const MAX_OVERLAYS: usize = 8;
/// The maximum number of probed nodes on the ingress network, and on each other overlay. The sum is below the size of the
/// kernel's neighbour table.
const MAX_NODES: [usize; 2] = [256, 32];

pub(super) async fn overlays(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Overlays>(
        "netlink and ICMP echoes in the overlays' namespaces",
    );
    if let Some(why) = session.elsewhere() {
        return vec![place.unavailable(why)];
    }
    let networks = match session.fact::<artifact::Networks>().await {
        Fact::Seen(networks) => here(&networks.value),
        Fact::Unseen(gap) => return vec![place.unavailable(gap.why.clone())],
    };
    let names = match namespaces(session).await {
        Ok(names) => names,
        Err(_) if networks.is_empty() => BTreeMap::new(),
        Err(why) => return vec![place.unavailable(why)],
    };
    let containers = session.fact::<artifact::Containers>().await.items();
    // Only of a large swarm the nodes to probe are chosen, which needs the node list.
    let peers = networks
        .iter()
        .filter_map(|network| network.peers.as_ref())
        .map(Vec::len)
        .max();
    let skipped = match peers {
        Some(peers) if swarm_facts::is_probed_whole(peers) => BTreeSet::new(),
        _ => session.not_probed().await,
    };
    let probes = networks.into_iter().enumerate().map(|(at, network)| {
        let paths = Paths::new(&network, &names, containers);
        let (skipped, left_out) = (&skipped, skipped.clone());
        async move {
            let data_plane = match paths {
                _ if at >= MAX_OVERLAYS => {
                    Err(GapReason::NotAsked { reason: format!("only {MAX_OVERLAYS} overlays are probed") })
                }
                Ok(paths) => {
                    let (most, encrypted) = (MAX_NODES[usize::from(!network.ingress)], network.encrypted);
                    // The first overlay is enough to measure the path.
                    match spawn_detached(move || paths.probe(&left_out, most, encrypted, at == 0)).await {
                        Ok(plane) => settled::confirm(session, &network, plane, skipped).await,
                        Err(why) => Err(why),
                    }
                }
                Err(why) => Err(why),
            };
            let data_plane = data_plane.map_err(|why| settled::reason_for(&network, why));
            let Network { id, name, ingress, encrypted, .. } = network;
            for peer in data_plane.iter().flat_map(|plane| &plane.peers) {
                debug!(small = ?peer.small, full = ?peer.full, "probe overlay {name} to {}:", peer.node);
            }
            Overlay { id, name, ingress, encrypted, data_plane }
        }
    });
    vec![place.collected_as_json(&join_all(probes).await)]
}

/// The VXLAN devices in the network namespaces of the engine.
pub(super) async fn engine_namespaces(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::EngineNamespaces>(
        "netlink: RTM_GETLINK in the network namespaces of the engine",
    );
    if let Some(why) = session.elsewhere() {
        return vec![place.unavailable(why)];
    }
    // While the engine does not list its networks, its namespaces do not show what it has lost.
    if let Fact::Unseen(gap) = session.fact::<artifact::Networks>().await {
        return vec![place.unavailable(gap.why.clone())];
    }
    let rules = super::firewall::Reader::of(session).await;
    let read = match namespaces(session).await {
        Ok(names) => spawn_detached(move || vxlan::read_all(&names, rules)).await,
        Err(why) => Err(why),
    };
    vec![match read {
        Ok(found) => place.collected_as_json(&found),
        Err(why) => place.unavailable(why),
    }]
}

/// The overlays on which this node has an endpoint: the ingress network first, then encrypted ones.
fn here(networks: &[Network]) -> Vec<Network> {
    let of_swarm = |network: &&Network| network.driver == "overlay" && network.scope == "swarm";
    let mut here: Vec<_> = networks
        .iter()
        .filter(of_swarm)
        .filter(|network| !network.endpoints.is_empty())
        .cloned()
        .collect();
    here.sort_by_key(|network| (!network.ingress, !network.encrypted));
    here
}

/// The network namespaces of the engine by name.
pub(super) async fn namespaces(session: &Session) -> Result<BTreeMap<String, PathBuf>, GapReason> {
    if !files::may_have_namespaces(session).await {
        return Ok(BTreeMap::new());
    }
    let directory = files::namespace_folder(session).await;
    spawn_detached(move || names(&directory)).await
}

fn names(directory: &Path) -> Result<BTreeMap<String, PathBuf>, GapReason> {
    let doing = format!("read {}", directory.display());
    let entries = match std::fs::read_dir(directory) {
        // The engine creates the folder with its first container.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(BTreeMap::new()),
        entries => entries.map_err(|error| why(&error, &doing))?,
    };
    let named = |entry: io::Result<std::fs::DirEntry>| {
        let entry = entry.ok()?;
        Some((entry.file_name().into_string().ok()?, entry.path()))
    };
    Ok(entries.filter_map(named).collect())
}

/// The namespaces of one overlay.
struct Paths {
    /// The namespace with its bridge and VXLAN device.
    overlay: PathBuf,
    /// The namespace of an endpoint on it, from which probes are sent.
    inside: Inside,
    /// On the ingress network what is known of the endpoints; `None` on any other network. A task on the ingress network drops TCP to every
    /// port that it does not publish, and the load balancer of a node does not.
    ingress: Option<IngressEndpoints>,
}

/// The endpoints of the ingress network that NetworkDB knows by name.
#[derive(Default)]
struct IngressEndpoints {
    /// The load balancers of the nodes. Engines from 28 on do not list them.
    balancers: BTreeSet<IpAddr>,
    tasks: BTreeSet<IpAddr>,
}

impl IngressEndpoints {
    fn new(network: &Network) -> Self {
        let mut endpoints = Self::default();
        for record in network.records.iter().flatten() {
            if !record.service.is_empty() {
                endpoints.tasks.insert(record.addr);
            } else if record.name == "ingress-endpoint" {
                endpoints.balancers.insert(record.addr);
            }
        }
        endpoints
    }

    /// The load balancer among the endpoints of a node: where none is listed, the only one that is no task.
    fn balancer(&self, of_node: &[Endpoint]) -> Option<IpAddr> {
        let addrs = || of_node.iter().map(|endpoint| IpAddr::from(endpoint.addr));
        if !self.balancers.is_empty() {
            return addrs().find(|addr| self.balancers.contains(addr));
        }
        let others = addrs().filter(|addr| !self.tasks.contains(addr));
        only(others)
    }
}

enum Inside {
    /// The namespace of the engine's load balancer.
    Sandbox(PathBuf),
    /// The namespace of a task.
    Task(Box<Container>),
}

impl Paths {
    fn new(
        network: &Network,
        names: &BTreeMap<String, PathBuf>,
        containers: &[Container],
    ) -> Result<Self, GapReason> {
        let id = network.id.as_str();
        // `1-` and the first characters of the id; the number grows each time the engine creates the namespace.
        let generation = |name: &str| {
            let (number, start) = name.split_once('-')?;
            (start.len() >= 8 && id.starts_with(start)).then(|| number.parse::<u64>().ok())?
        };
        let overlay = names
            .iter()
            .filter_map(|(name, path)| Some((generation(name)?, path)))
            .max();
        let missing = |what: &str| GapReason::Unreachable {
            what: format!("{what} of {} has no namespace", network.name),
        };
        let overlay = overlay.ok_or_else(|| missing("the bridge"))?.1.clone();
        let balancer = |name: &str| {
            if network.ingress {
                return name == "ingress_sbox";
            }
            name.strip_prefix("lb_")
                .is_some_and(|start| start.len() >= 8 && id.starts_with(start))
        };
        let on_it = |container: &&Container| {
            container.pid != 0
                && container
                    .attachments
                    .iter()
                    .any(|at| at.network == network.id)
        };
        let inside = match names.iter().find(|(name, _)| balancer(name)) {
            Some((_, path)) => Inside::Sandbox(path.clone()),
            None => match containers.iter().find(on_it) {
                Some(container) => Inside::Task(Box::new(container.clone())),
                None => return Err(missing("an endpoint")),
            },
        };
        let ingress = network.ingress.then(|| IngressEndpoints::new(network));
        Ok(Self {
            overlay,
            inside,
            ingress,
        })
    }

    /// Reads the tables of the overlay and probes the other nodes. This thread stays in a namespace of the overlay.
    fn probe(
        &self,
        skipped: &BTreeSet<IpAddr>,
        most: usize,
        encrypted: bool,
        burst: bool,
    ) -> Result<DataPlane, GapReason> {
        let overlay = open(&self.overlay)?;
        let enter_inside = self.inside.open()?;
        let sending = |error: io::Error| why(&error, "send ICMP echoes");
        let mut underlay = echo::Underlay::here().map_err(sending)?;
        enter(&overlay)?;

        let Tables {
            device,
            endpoints,
            mut unforwarded,
        } = read_tables()?;
        enter_inside()?;
        let links =
            netlink::links().map_err(|error| why(&error, "read the interfaces of the overlay"))?;
        let mtu = endpoints
            .iter()
            .filter_map(|endpoint| mtu_towards(endpoint, &links))
            .min()
            .unwrap_or_default();
        let mut nodes: BTreeMap<IpAddr, Vec<Endpoint>> = BTreeMap::new();
        for endpoint in endpoints {
            if mtu_towards(&endpoint, &links).is_some() && !skipped.contains(&endpoint.node) {
                nodes.entry(endpoint.node).or_default().push(endpoint);
            }
        }

        // The endpoints that answer a SYN to a closed port with a reset; `None` for all. They answer everything, so they are probed first.
        let answering: Option<BTreeSet<IpAddr>> = self.ingress.as_ref().map(|known| {
            nodes
                .values()
                .filter_map(|node| known.balancer(node))
                .collect::<BTreeSet<_>>()
        });
        let answers_tcp = |addr: Ipv4Addr| {
            answering
                .as_ref()
                .is_none_or(|some| some.contains(&addr.into()))
        };
        for endpoints in nodes.values_mut() {
            endpoints.sort_by_cached_key(|endpoint| !answers_tcp(endpoint.addr));
        }
        let not_probed = nodes.len().saturating_sub(most);
        let nodes: Vec<_> = nodes.into_values().take(most).collect();
        let encapsulation = if encrypted {
            capture::Encapsulation::Esp
        } else {
            capture::Encapsulation::Vxlan {
                port: device.port,
                vni: device.vni,
            }
        };
        let mut peers = echo::probe(&nodes, mtu, encapsulation, &mut underlay).map_err(sending)?;
        if !unforwarded.is_empty() || peers.iter().any(|peer| !peer.small.answered()) {
            // An endpoint that was added or removed meanwhile does not count.
            enter(&overlay)?;
            let now = read_tables()?;
            peers.retain(|peer| {
                now.endpoints
                    .iter()
                    .any(|endpoint| endpoint.addr == peer.endpoint && endpoint.node == peer.node)
            });
            unforwarded.retain(|addr| now.unforwarded.contains(addr));
        }
        if burst {
            enter_inside()?;
            burst::measure(&mut peers, answers_tcp).map_err(sending)?;
        }
        Ok(DataPlane {
            vni: device.vni,
            port: device.port,
            mtu,
            peers,
            not_probed,
            unforwarded,
        })
    }
}

fn open(path: &Path) -> Result<File, GapReason> {
    File::open(path).map_err(|error| why(&error, &format!("open {}", path.display())))
}

fn enter(namespace: &File) -> Result<(), GapReason> {
    setns(namespace, CloneFlags::CLONE_NEWNET)
        .map_err(|errno| why(&errno.into(), "enter a network namespace of the overlay"))
}

/// Moves the calling thread into a network namespace.
type Enter = Box<dyn Fn() -> Result<(), GapReason>>;

impl Inside {
    fn open(&self) -> Result<Enter, GapReason> {
        Ok(match self {
            Self::Sandbox(path) => {
                let sandbox = open(path)?;
                Box::new(move || enter(&sandbox))
            }
            Self::Task(container) => {
                let task = netns::Process::open(container)?;
                Box::new(move || task.enter())
            }
        })
    }
}

fn read_tables() -> Result<Tables, GapReason> {
    tables::read().map_err(|error| why(&error, "read the overlay's tables over netlink"))
}

/// The MTU of the interface in whose subnet an endpoint is; `None` if it is in none.
fn mtu_towards(endpoint: &Endpoint, links: &[Interface]) -> Option<u32> {
    let covers = |own: &Address| own.prefix < 32 && own.covers(endpoint.addr.into());
    Some(
        links
            .iter()
            .find(|link| link.addresses.iter().any(covers))?
            .mtu,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn network(id: &str, ingress: bool) -> Network {
        Network {
            id: id.into(),
            name: "app".into(),
            ingress,
            ..Network::default()
        }
    }

    fn named(names: &[&str]) -> BTreeMap<String, PathBuf> {
        names
            .iter()
            .map(|name| ((*name).to_owned(), PathBuf::from(name)))
            .collect()
    }

    #[test]
    fn finds_the_newest_namespace_of_an_overlay_and_an_endpoint_on_it() {
        let names = named(&[
            "1-n0cy2s4t6b",
            "10-n0cy2s4t6",
            "9-n0cy2s4t6b",
            "2618fe4e0258",
            "lb_n0cy2s4t6",
        ]);
        let paths = Paths::new(&network("n0cy2s4t6bzrciq8pjw8jwqh6", false), &names, &[]).unwrap();
        assert_eq!(paths.overlay, Path::new("10-n0cy2s4t6"));
        assert!(matches!(paths.inside, Inside::Sandbox(path) if path == Path::new("lb_n0cy2s4t6")));
    }

    #[test]
    fn reports_what_has_no_namespace() {
        let of = |names: &[&str], ingress| {
            Paths::new(
                &network("n0cy2s4t6bzrciq8pjw8jwqh6", ingress),
                &named(names),
                &[],
            )
            .err()
            .unwrap()
            .to_string()
        };
        assert_eq!(
            of(&["ingress_sbox"], true),
            "unreachable: the bridge of app has no namespace"
        );
        assert_eq!(
            of(&["1-n0cy2s4t6b", "ingress_sbox"], false),
            "unreachable: an endpoint of app has no namespace"
        );
    }
}
