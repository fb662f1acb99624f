//! The data plane: whether overlay packets get from this node to the others, of what size, and with what loss.
//!
//! From gossip, the engine adds a neighbour entry and a forwarding entry for each remote endpoint to an overlay's namespace.
//! These tables list the endpoints to probe. An echo from a local endpoint to a remote one takes the same path as the packets of
//! tasks. The other node's kernel answers it, so no engine takes part and nothing is logged.
//!
//! The probes add nothing to the overlay's tables, whose entries are permanent. As after any packet, the probing namespace keeps
//! a neighbour entry for some seconds.

mod burst;
mod capture;
mod echo;
mod settled;
mod tables;
mod vxlan;

use crate::engine::settings;
use crate::kernel::netlink;
use crate::workloads::netns;
use crate::{Artifact, ArtifactLocation, Session, io_gap, join_all, spawn_detached};
use nix::sched::{CloneFlags, setns};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use swarm_facts::container::Container;
use swarm_facts::engine::OVERLAY_NAMESPACE_FOLDER;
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
const MAX_INGRESS_NODES: usize = 256;
const MAX_OTHER_NODES: usize = 32;

struct ProbeOptions {
    skipped_nodes: BTreeSet<IpAddr>,
    max_nodes: usize,
    is_encrypted: bool,
    sends_burst: bool,
}

pub(crate) async fn collect_overlays(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Overlays>(
        "netlink and ICMP echoes in the overlays' namespaces",
    );
    if let Some(why) = session.off_node_gap() {
        return vec![place.unavailable(why)];
    }

    let networks = match session.fact::<artifact::Networks>().await {
        Fact::Seen(networks) => local_overlays(&networks.value),
        Fact::Unseen(gap) => return vec![place.unavailable(gap.why.clone())],
    };
    let names = match list_namespaces(session).await {
        Ok(names) => names,
        // Without an overlay to probe, the namespaces are not needed.
        Err(_) if networks.is_empty() => BTreeMap::new(),
        Err(why) => return vec![place.unavailable(why)],
    };
    let containers = session.fact::<artifact::Containers>().await.items();

    // Only a large swarm is sampled, so only then is it worth waiting for the node list.
    let largest_peer_count = networks
        .iter()
        .filter_map(|network| network.peers.as_ref())
        .map(Vec::len)
        .max();
    let skipped = match largest_peer_count {
        Some(count) if swarm_facts::is_probed_whole(count) => BTreeSet::new(),
        _ => session.unprobed_addresses().await,
    };

    let probes = networks.into_iter().enumerate().map(|(index, network)| {
        let paths = Paths::new(&network, &names, containers);
        probe_overlay(session, index, network, paths, &skipped)
    });
    vec![place.collected_as_json(&join_all(probes).await)]
}

async fn probe_overlay(
    session: &Session,
    index: usize,
    network: Network,
    paths: Result<Paths, GapReason>,
    skipped: &BTreeSet<IpAddr>,
) -> Overlay {
    let data_plane = probe_data_plane(session, index, &network, paths, skipped)
        .await
        .map_err(|why| settled::reason_for(&network, why));

    let name = network.name;
    for peer in data_plane.iter().flat_map(|plane| &plane.peers) {
        debug!(small = ?peer.small, full = ?peer.full, "probe overlay {name} to {}:", peer.node);
    }
    Overlay {
        id: network.id,
        name,
        ingress: network.ingress,
        encrypted: network.encrypted,
        data_plane,
    }
}

async fn probe_data_plane(
    session: &Session,
    index: usize,
    network: &Network,
    paths: Result<Paths, GapReason>,
    skipped: &BTreeSet<IpAddr>,
) -> Result<DataPlane, GapReason> {
    if index >= MAX_OVERLAYS {
        return Err(GapReason::NotAsked {
            reason: format!("only {MAX_OVERLAYS} overlays are probed"),
        });
    }
    let paths = paths?;

    let options = ProbeOptions {
        skipped_nodes: skipped.clone(),
        max_nodes: if network.ingress {
            MAX_INGRESS_NODES
        } else {
            MAX_OTHER_NODES
        },
        is_encrypted: network.encrypted,
        // The first overlay is enough to measure loss and latency.
        sends_burst: index == 0,
    };
    let plane = spawn_detached(move || paths.probe(&options)).await?;
    settled::confirm(session, network, plane, skipped).await
}

/// The VXLAN devices in the network namespaces of the engine.
pub(crate) async fn collect_engine_namespaces(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::EngineNamespaces>(
        "netlink: RTM_GETLINK in the network namespaces of the engine",
    );
    if let Some(why) = session.off_node_gap() {
        return vec![place.unavailable(why)];
    }
    // Without the engine's list of networks, there is nothing to compare the namespaces with.
    if let Fact::Unseen(gap) = session.fact::<artifact::Networks>().await {
        return vec![place.unavailable(gap.why.clone())];
    }

    let rules = crate::kernel::firewall::Reader::of(session).await;
    let read = match list_namespaces(session).await {
        Ok(names) => spawn_detached(move || vxlan::read_all(&names, rules)).await,
        Err(why) => Err(why),
    };
    vec![match read {
        Ok(found) => place.collected_as_json(&found),
        Err(why) => place.unavailable(why),
    }]
}

/// The overlays on which this node has an endpoint: the ingress network first, then encrypted ones.
fn local_overlays(networks: &[Network]) -> Vec<Network> {
    let mut overlays: Vec<_> = networks
        .iter()
        .filter(|network| network.driver == "overlay" && network.scope == "swarm")
        .filter(|network| !network.endpoints.is_empty())
        .cloned()
        .collect();
    overlays.sort_by_key(|network| (!network.ingress, !network.encrypted));
    overlays
}

/// The network namespaces of the engine by name.
pub(crate) async fn list_namespaces(
    session: &Session,
) -> Result<BTreeMap<String, PathBuf>, GapReason> {
    if !settings::may_have_namespaces(session).await {
        return Ok(BTreeMap::new());
    }
    let directory = settings::namespace_folder(session).await;
    spawn_detached(move || {
        let mut namespaces = list_namespace_files(&directory)?;
        if let Some(folder) = namespaces.remove(OVERLAY_NAMESPACE_FOLDER) {
            namespaces.extend(list_namespace_files(&folder)?);
        }
        Ok(namespaces)
    })
    .await
}

fn list_namespace_files(directory: &Path) -> Result<BTreeMap<String, PathBuf>, GapReason> {
    let doing = format!("read {}", directory.display());
    let entries = match std::fs::read_dir(directory) {
        // The engine creates the folder with its first container.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(BTreeMap::new()),
        entries => entries.map_err(|error| io_gap(&error, &doing))?,
    };

    let mut namespaces = BTreeMap::new();
    for entry in entries.flatten() {
        if let Ok(name) = entry.file_name().into_string() {
            namespaces.insert(name, entry.path());
        }
    }
    Ok(namespaces)
}

/// The namespaces of one overlay.
struct Paths {
    /// The namespace with its bridge and VXLAN device.
    overlay: PathBuf,
    /// The namespace of an endpoint on it, from which probes are sent.
    inside: Inside,
    /// Set only for the ingress network. There, a task drops TCP to any port that it does not publish, so only a node's load
    /// balancer answers the TCP probe.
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

    /// Finds the load balancer among a node's endpoints. If none is listed, it is the only endpoint that is not a task.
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
        let newest = names
            .iter()
            .filter_map(|(name, path)| Some((bridge_generation(name, network)?, path)))
            .max();
        let missing = |what: &str| GapReason::Unreachable {
            what: format!("{what} of {} has no namespace", network.name),
        };
        let (_, overlay) = newest.ok_or_else(|| missing("the bridge"))?;

        let inside =
            if let Some((_, path)) = names.iter().find(|(name, _)| is_balancer_of(name, network)) {
                Inside::Sandbox(path.clone())
            } else if let Some(container) = containers
                .iter()
                .find(|container| runs_on(container, network))
            {
                Inside::Task(Box::new(container.clone()))
            } else {
                return Err(missing("an endpoint"));
            };

        let ingress = network.ingress.then(|| IngressEndpoints::new(network));
        Ok(Self {
            overlay: overlay.clone(),
            inside,
            ingress,
        })
    }

    /// Reads the tables of the overlay and probes the other nodes. This thread stays in a namespace of the overlay.
    fn probe(&self, options: &ProbeOptions) -> Result<DataPlane, GapReason> {
        let overlay = open_namespace(&self.overlay)?;
        let inside = self.inside.open()?;
        let send_gap = |error: io::Error| io_gap(&error, "send ICMP echoes");
        // Open the underlay's socket while this thread is still in the node's namespace.
        let mut underlay = echo::Underlay::here().map_err(send_gap)?;
        enter_namespace(&overlay)?;

        let Tables {
            device,
            endpoints,
            mut unforwarded,
        } = read_tables()?;

        inside.enter()?;
        let links = netlink::list_interfaces()
            .map_err(|error| io_gap(&error, "read the interfaces of the overlay"))?;
        let mtu = endpoints
            .iter()
            .filter_map(|endpoint| mtu_towards(endpoint, &links))
            .min()
            .unwrap_or_default();
        let mut nodes = group_by_node(endpoints, &links, &options.skipped_nodes);

        // Prefer the endpoints that answer TCP as well. On the ingress network only the load balancers do, and elsewhere all do.
        let mut balancers = BTreeSet::new();
        if let Some(ingress) = &self.ingress {
            balancers.extend(nodes.values().filter_map(|node| ingress.balancer(node)));
        }
        let is_ingress = self.ingress.is_some();
        let answers_tcp = |addr: Ipv4Addr| !is_ingress || balancers.contains(&IpAddr::V4(addr));
        for endpoints in nodes.values_mut() {
            endpoints.sort_by_cached_key(|endpoint| !answers_tcp(endpoint.addr));
        }
        let not_probed = nodes.len().saturating_sub(options.max_nodes);
        let nodes: Vec<_> = nodes.into_values().take(options.max_nodes).collect();

        let encapsulation = if options.is_encrypted {
            capture::Encapsulation::Esp
        } else {
            capture::Encapsulation::Vxlan {
                port: device.port,
                vni: device.vni,
            }
        };
        let mut peers = echo::probe(&nodes, mtu, encapsulation, &mut underlay).map_err(send_gap)?;
        let looks_faulty =
            !unforwarded.is_empty() || peers.iter().any(|peer| !peer.small.answered());
        if looks_faulty {
            // An endpoint that is being added or removed looks faulty too, so keep only what a second reading confirms.
            enter_namespace(&overlay)?;
            let now = read_tables()?;
            peers.retain(|peer| {
                now.endpoints
                    .iter()
                    .any(|endpoint| endpoint.addr == peer.endpoint && endpoint.node == peer.node)
            });
            unforwarded.retain(|addr| now.unforwarded.contains(addr));
        }

        if options.sends_burst {
            inside.enter()?;
            burst::measure(&mut peers, answers_tcp).map_err(send_gap)?;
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

/// Groups the endpoints to probe, leaving out those that no local interface leads to.
fn group_by_node(
    endpoints: Vec<Endpoint>,
    links: &[Interface],
    skipped_nodes: &BTreeSet<IpAddr>,
) -> BTreeMap<IpAddr, Vec<Endpoint>> {
    let mut nodes: BTreeMap<IpAddr, Vec<Endpoint>> = BTreeMap::new();
    for endpoint in endpoints {
        if mtu_towards(&endpoint, links).is_some() && !skipped_nodes.contains(&endpoint.node) {
            nodes.entry(endpoint.node).or_default().push(endpoint);
        }
    }
    nodes
}

/// A bridge's namespace is named like `1-` and the start of the network's ID. The number grows each time the engine recreates it.
/// From 29.10 it is always 0, and the ID is whole.
fn bridge_generation(namespace: &str, network: &Network) -> Option<u64> {
    let (number, short_id) = namespace.split_once('-')?;
    if !is_short_id_of(short_id, network) {
        return None;
    }
    number.parse().ok()
}

fn is_balancer_of(namespace: &str, network: &Network) -> bool {
    if network.ingress {
        return namespace == "ingress_sbox";
    }
    namespace
        .strip_prefix("lb_")
        .is_some_and(|short_id| is_short_id_of(short_id, network))
}

fn is_short_id_of(short_id: &str, network: &Network) -> bool {
    const MIN_SHORT_ID_LENGTH: usize = 8;
    short_id.len() >= MIN_SHORT_ID_LENGTH && network.id.as_str().starts_with(short_id)
}

fn runs_on(container: &Container, network: &Network) -> bool {
    let is_running = container.pid != 0;
    is_running
        && container
            .attachments
            .iter()
            .any(|attachment| attachment.network == network.id)
}

fn open_namespace(path: &Path) -> Result<File, GapReason> {
    File::open(path).map_err(|error| io_gap(&error, &format!("open {}", path.display())))
}

fn enter_namespace(namespace: &File) -> Result<(), GapReason> {
    setns(namespace, CloneFlags::CLONE_NEWNET)
        .map_err(|errno| io_gap(&errno.into(), "enter a network namespace of the overlay"))
}

enum OpenNamespace {
    Sandbox(File),
    Task(netns::Process),
}

impl Inside {
    fn open(&self) -> Result<OpenNamespace, GapReason> {
        match self {
            Self::Sandbox(path) => open_namespace(path).map(OpenNamespace::Sandbox),
            Self::Task(container) => netns::Process::open(container).map(OpenNamespace::Task),
        }
    }
}

impl OpenNamespace {
    fn enter(&self) -> Result<(), GapReason> {
        match self {
            Self::Sandbox(file) => enter_namespace(file),
            Self::Task(process) => process.enter(),
        }
    }
}

fn read_tables() -> Result<Tables, GapReason> {
    tables::read().map_err(|error| io_gap(&error, "read the overlay's tables over netlink"))
}

/// The MTU of the interface in whose subnet an endpoint is; `None` if it is in none.
fn mtu_towards(endpoint: &Endpoint, links: &[Interface]) -> Option<u32> {
    // An address with the prefix /32 has no subnet around it.
    let covers = |address: &Address| address.prefix < 32 && address.covers(endpoint.addr.into());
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
