use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use swarm_catalogue::{ErrorClass, match_signature};
use swarm_facts::host::mac_bytes;
use swarm_facts::join_progress::since_start;
use swarm_facts::link::Outcome;
use swarm_facts::log::{Line, Log};
use swarm_facts::network::{EndpointRecord, Network};
use swarm_facts::overlay::{DataPlane, Overlay};
use swarm_facts::{Gap, Host, NodeName, SignedDuration, Sourced};
use swarm_model::links::overlay_echo::{
    Joins, OverlayEcho, data_path_addr, is_on_underlay, is_up, nodes_without_fdb_entry,
    probed_overlays,
};
use swarm_model::links::reachability::probes_by_peer;
use swarm_model::phrase::joined;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Headline, Subject, Target, freshness,
};

check! {
    /// An overlay forwarding entry for another node or task is missing, or points to an address that no node has.
    ///
    /// ## Why it matters
    /// For each endpoint on another node the engine adds a neighbour entry and a forwarding (FDB) entry with the address of
    /// that node. An entry is wrong or missing after a node changed its address, after a lost update, or after the VXLAN
    /// device is down. Tasks on the other node are then unreachable from this node alone, while all nodes are Ready and
    /// names resolve. If a task's node was cut off for a few seconds, the kernel may learn the entry from the task's
    /// packets. Engines from 29.0 then fail to add their own entry, and the learned one expires.
    ///
    /// ## How to fix it
    /// Restart the engine of this node: it adds the entries again.
    ///
    /// ## When it is wrong
    /// If nodes send overlay packets over a separate network (`--data-path-addr`), the managers do not know those
    /// addresses. The check does not run on such a node, and it accepts addresses that gossip announces. A missing entry is
    /// only reported for nodes that have an endpoint on the network and joined the swarm more than two minutes ago.
    ///
    /// Source: moby#33721, moby#53663; moby `libnetwork/drivers/overlay/peerdb.go`.
    "network/fdb-stale": Error, "forwarding entries of an overlay are missing or wrong";
    healthy "the forwarding entries of the overlays lead to every node";
    needs Overlays, Probes, Networks, SwarmState, Info, Interfaces, Nodes, EngineLog;
    shows Fdb;
    it infers;
    for each Host: run
}

/// The time after which every node knows every endpoint. A lost update is repeated by the bulk sync that each node does
/// with one other node every 30 s.
const SYNC_GRACE: SignedDuration = SignedDuration::from_mins(2);

/// Looks in the log for entries that the engine could not add and for endpoints that it does not know. Then looks in each
/// overlay's forwarding table (`DataPlane`) for missing endpoints, missing nodes and addresses that belong to no node.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let overlays = probed_overlays(host, out)?;
    // The managers do not know the addresses of a separate data path, so there is nothing to compare the entries with.
    if data_path_addr(host)?.is_some() {
        return Ok(());
    }

    let networks = host.networks.get()?;
    report_refused_entries(host, ctx, networks, out);
    report_unknown_endpoints(host, ctx, networks, out);

    let probes = host.probes.get()?;
    let node_addresses: BTreeSet<IpAddr> = probes.iter().map(|probe| probe.peer.addr).collect();
    for overlay in overlays.iter() {
        if let Ok(plane) = &overlay.data_plane {
            check_overlay(host, ctx, overlay, plane, &node_addresses, out)?;
        }
    }
    Ok(())
}

/// Compares the forwarding entries of one overlay with what gossip knows.
fn check_overlay(
    host: &Host,
    ctx: &CheckContext<'_>,
    overlay: &Overlay,
    plane: &DataPlane,
    node_addresses: &BTreeSet<IpAddr>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let networks = host.networks.get()?;
    let network = networks.iter().find(|network| network.id == overlay.id);
    if let Some(network) = network {
        report_lost_entries(host, ctx, (network, plane), out)?;
    }

    let entry_addresses: BTreeSet<IpAddr> = plane.peers.iter().map(|peer| peer.node).collect();
    // Gossip lists these nodes on the network, but they have no entry.
    let nodes_without_entry = nodes_without_fdb_entry(networks, overlay, plane, |addr| {
        node_addresses.contains(&addr)
    });
    // If every node has an entry, an unknown address is only a second address of some node.
    if nodes_without_entry.is_empty() {
        return Ok(());
    }

    // The data-path addresses that gossip has for the endpoints.
    let records = network
        .and_then(|network| network.records.as_ref())
        .into_iter()
        .flatten();
    let announced: BTreeSet<IpAddr> = records.filter_map(|record| record.host).collect();
    // Every node has an endpoint on the ingress network. On other overlays, a node that left stays listed for a while.
    let with_endpoint: Vec<IpAddr> = nodes_without_entry
        .iter()
        .filter(|addr| overlay.ingress || announced.contains(addr))
        .copied()
        .collect();
    // `plane.peers` lists only the probed nodes, so a node that was not probed would seem to lack its entry.
    let are_all_nodes_probed = plane.not_probed == 0;
    // An entry with an unlisted address may belong to a node with a separate data-path address, which then only seems missing.
    let are_all_entries_listed = entry_addresses.is_subset(node_addresses);
    if are_all_nodes_probed && are_all_entries_listed {
        report_missing_nodes(host, ctx, (overlay, plane), &with_endpoint, out)?;
    }

    // An entry is wrong if nothing answers at its address, and neither the swarm nor gossip knows that address.
    let is_unknown = |addr: &IpAddr| !node_addresses.contains(addr) && !announced.contains(addr);
    for peer in plane
        .peers
        .iter()
        .filter(|peer| !peer.answers() && is_unknown(&peer.node))
    {
        // `data-path-unreachable` reports an address on another network.
        if !is_on_underlay(host, peer.node)? {
            continue;
        }
        let echo = OverlayEcho {
            overlay,
            plane,
            peer,
        };
        report_wrong_entry(host, ctx, echo, &nodes_without_entry, out)?;
    }
    Ok(())
}

/// Reports an entry whose address belongs to no node. It should point to one of the `nodes_without_entry`.
fn report_wrong_entry(
    host: &Host,
    ctx: &CheckContext<'_>,
    echo: OverlayEcho<'_>,
    nodes_without_entry: &[IpAddr],
    out: &mut Findings<'_>,
) -> CheckResult {
    let overlays = host.overlays.get()?;
    let networks = host.networks.get()?;
    let OverlayEcho { overlay, peer, .. } = echo;

    let (subject, name) = match nodes_without_entry {
        [intended] => {
            let to = ctx.name_of(*intended);
            (Subject::link(host, to.clone()), to)
        }
        _ => (
            Subject::Node(host.name.clone()),
            NodeName("one of the nodes without an entry".into()),
        ),
    };
    let summary = headline!(
        "{} sends packets for {} on the network {} to {}, which is no node's address, and has no forwarding entry for {}",
        host.name,
        peer.endpoint,
        overlay.name,
        peer.node,
        name
    );

    let listed = joined(nodes_without_entry.iter());
    out.report(subject, summary, Evidence::value(overlays, echo.describe()))
        .also_affects(Subject::Network(overlay.name.clone()))
        .confidence(Confidence::Medium)
        .with(Evidence::value(
            networks,
            format!("Peers without a forwarding entry: {listed}"),
        ))
        .remedy(remedy!("shared/restart-engine", host));
    Ok(())
}

/// Reports single endpoints without a forwarding entry, on nodes whose other endpoints have one. The kernel learns an entry
/// again when its endpoint sends a packet, so only the entries of servers stay lost.
fn report_lost_entries(
    host: &Host,
    ctx: &CheckContext<'_>,
    (network, plane): (&Network, &DataPlane),
    out: &mut Findings<'_>,
) -> CheckResult {
    let overlays = host.overlays.get()?;
    let networks = host.networks.get()?;

    // If a node does not answer at all, the fault is not in a single entry.
    for peer in plane.peers.iter().filter(|peer| peer.answers()) {
        let lost_records = network.records.iter().flatten().filter(|record| {
            record.host == Some(peer.node)
                && plane.unforwarded.iter().any(|addr| *addr == record.addr)
        });
        let lost = joined(lost_records.map(|record| format!("{} ({})", record.addr, record.name)));
        if lost.is_empty() {
            continue;
        }

        let to = ctx.name_of(peer.node);
        let name = &network.name;
        let summary = headline!(
            "packets are dropped because {} has no forwarding entry for {} on {}, on the network {name}",
            host.name,
            Headline::with_ids(&lost),
            to
        );
        let entries = format!(
            "{name}: neighbours without a forwarding entry: {}",
            joined(&plane.unforwarded)
        );
        out.report(
            Subject::link(host, to),
            summary,
            Evidence::value(overlays, entries),
        )
        .also_affects(network)
        .with(Evidence::value(
            networks,
            format!("{name}: {lost} on {}", peer.node),
        ))
        .remedy(remedy!("shared/restart-engine", host));
    }
    Ok(())
}

/// The engine could not add the permanent entry because the kernel had already learned one, which later expires.
const REFUSED: &str = "could not add fdb entry into the sandbox: neighbor entry already present";
/// The wording of engine 29, which also logs it after a reboot while the learned entry works. So a probe has to confirm it.
const REFUSED_IN_29: &str =
    "could not add fdb entry into the sandbox: neighbor entry already exists";

/// Reports tasks on other nodes for which the engine could not add an entry since its last start.
fn report_refused_entries(
    host: &Host,
    ctx: &CheckContext<'_>,
    networks: &Sourced<Vec<Network>>,
    out: &mut Findings<'_>,
) {
    let Some(log) = out.known(host, host.log.get()) else {
        return;
    };

    let lines = since_start(log);
    let mut seen_endpoints = BTreeSet::new();
    for (index, line) in lines.iter().enumerate() {
        let previous_line = lines[..index].last();
        let Some(endpoint) = parse_refused_endpoint(line, previous_line) else {
            continue;
        };
        // The error matters only while gossip still lists the endpoint on some node.
        let Some((network, record)) = find_record(networks, endpoint) else {
            continue;
        };
        let Some(node) = record.host else { continue };

        let is_first_error = seen_endpoints.insert(endpoint);
        if !is_first_error || !is_refusal_confirmed(line, endpoint, node, host) {
            continue;
        }

        let to = ctx.name_of(node);
        let summary = headline!(
            "dockerd on {} could not add a permanent forwarding entry for {endpoint} ({}) on {}, on the network {}",
            host.name,
            Headline::with_ids(&record.name),
            to,
            network.name
        );
        out.report(Subject::link(host, to), summary, Evidence::log(log, line))
            .with(Evidence::value(
                networks,
                format!("{}: {} at {endpoint}", network.name, record.name),
            ))
            .confidence(Confidence::Medium)
            .remedy(remedy!(
                "network/renew-fdb-entries",
                Target::AnyManager,
                service = record.service
            ));
    }
}

/// The endpoint whose entry was refused. The previous line names its MAC address, which contains its IP address.
fn parse_refused_endpoint(line: &Line, previous: Option<&Line>) -> Option<Ipv4Addr> {
    let is_refusal = line.error().contains(REFUSED_IN_29) || line.error().contains(REFUSED);
    if !is_refusal {
        return None;
    }
    address_in_mac(previous?.fields.get("mac")?)
}

fn is_refusal_confirmed(line: &Line, endpoint: Ipv4Addr, node: IpAddr, host: &Host) -> bool {
    let needs_probe = line.error().contains(REFUSED_IN_29);
    !needs_probe || (has_unanswered_probe(host, endpoint) && answers_on_overlay(host, node))
}

fn find_record(networks: &[Network], addr: Ipv4Addr) -> Option<(&Network, &EndpointRecord)> {
    networks.iter().find_map(|network| {
        let record = network
            .records
            .iter()
            .flatten()
            .find(|record| record.addr == addr)?;
        Some((network, record))
    })
}

/// Whether a connection from a container on this host to an endpoint got no answer.
fn has_unanswered_probe(host: &Host, endpoint: Ipv4Addr) -> bool {
    let dependencies = host
        .clients
        .peek()
        .into_iter()
        .flatten()
        .flat_map(|client| &client.dependencies);
    let mut connects = dependencies
        .flat_map(|dependency| &dependency.probe)
        .flat_map(|probe| &probe.connects);
    connects.any(|connect| connect.addr == endpoint && connect.outcome == Outcome::Filtered)
}

/// Whether some endpoint on a node answers. Otherwise the fault is not in a single entry.
fn answers_on_overlay(host: &Host, node: IpAddr) -> bool {
    let planes = host
        .overlays
        .items()
        .iter()
        .flat_map(|overlay| &overlay.data_plane);
    planes
        .flat_map(|plane| &plane.peers)
        .any(|peer| peer.node == node && peer.answers())
}

/// While containers keep connecting to an unknown address, the engine logs it at least this often within [`COUNTING_WINDOW`].
const MIN_MISSES: u32 = 5;
const COUNTING_WINDOW: SignedDuration = freshness::PERIODIC;
/// The last report must not be older than this: the kernel asks again with each connection.
const MAX_LAST_MISS_AGE: SignedDuration = freshness::CONTINUOUS;

/// The addresses that the engine keeps logging as unknown, each with its last line. Lines without a time do not count.
fn find_repeated_misses<'a>(log: &'a Log, ctx: &CheckContext<'_>) -> Vec<(Ipv4Addr, &'a Line)> {
    let now = log.now(ctx.snapshot.taken);
    let age = |line: &Line| {
        line.at
            .map_or(i64::MAX, |at| now.duration_since(at).as_secs())
    };

    let mut missed: BTreeMap<Ipv4Addr, (u32, &Line)> = BTreeMap::new();
    for line in since_start(log)
        .iter()
        .filter(|line| age(line) <= COUNTING_WINDOW.as_secs())
    {
        let found = match_signature(ErrorClass::EndpointUnknown, &line.message);
        let Some(addr) = found.and_then(|found| found.value("addr")?.parse().ok()) else {
            continue;
        };
        let (count, last) = missed.entry(addr).or_insert((0, line));
        *count = count.saturating_add(line.repeated);
        *last = line;
    }

    let lasting = missed.into_iter().filter(|(_, (count, last))| {
        *count >= MIN_MISSES && age(last) <= MAX_LAST_MISS_AGE.as_secs()
    });
    lasting.map(|(addr, (_, last))| (addr, last)).collect()
}

/// Reports addresses of overlays to which containers send, and for which the engine knows no endpoint. Only engines before 17.12
/// log them.
fn report_unknown_endpoints(
    host: &Host,
    ctx: &CheckContext<'_>,
    networks: &Sourced<Vec<Network>>,
    out: &mut Findings<'_>,
) {
    // `report_refused_entries` has already recorded a log that cannot be read.
    let Ok(log) = host.log.get() else { return };

    for (addr, last) in find_repeated_misses(log, ctx) {
        let network = networks.iter().find(|network| {
            network.driver == "overlay" && network.subnet_of(addr.into()).is_some()
        });
        let Some(network) = network else { continue };
        let record = network
            .records
            .iter()
            .flatten()
            .find(|record| record.addr == IpAddr::V4(addr));

        let owner = match record {
            Some(record) => format!("the address of {}", record.name),
            None => "an address that no task has".to_owned(),
        };
        let summary = headline!(
            "containers on {} send packets to {addr} on the network {}, {owner}, but dockerd has no forwarding entry for it",
            host.name,
            network.name
        );
        out.report(host, summary, Evidence::log(log, last))
            .also_affects(network)
            .confidence(Confidence::Medium)
            .remedy(remedy!("shared/restart-engine", host));
    }
}

/// The address in a MAC address of the overlay driver: `02:42:` and the four bytes.
fn address_in_mac(mac: &str) -> Option<Ipv4Addr> {
    let [2, 0x42, a, b, c, d] = mac_bytes(mac)? else {
        return None;
    };
    Some(Ipv4Addr::new(a, b, c, d))
}

/// Reports the nodes that have an endpoint on the overlay, that are up, and that have no forwarding entry.
fn report_missing_nodes(
    host: &Host,
    ctx: &CheckContext<'_>,
    (overlay, plane): (&Overlay, &DataPlane),
    nodes_without_entry: &[IpAddr],
    out: &mut Findings<'_>,
) -> CheckResult {
    let overlays = host.overlays.get()?;
    let networks = host.networks.get()?;
    let settled = select_settled_nodes(host, nodes_without_entry, ctx, out)?;

    let names: Vec<NodeName> = settled.iter().map(|addr| ctx.name_of(*addr)).collect();
    let here = host.name.clone();
    let subject = match names.as_slice() {
        [] => return Ok(()),
        [only] => Subject::Link {
            from: here,
            to: only.clone(),
        },
        _ => Subject::Node(here),
    };
    let name = &overlay.name;
    let listed = Headline::names(&names);
    let (effect, entries) = match plane.peers.as_slice() {
        [] => (
            " (all the entries for other nodes are missing)",
            format!("{name}: no forwarding entries"),
        ),
        peers => (
            ", so packets for that node are dropped",
            format!(
                "{name}: forwarding entries for {}",
                joined(peers.iter().map(|peer| peer.node))
            ),
        ),
    };
    let summary = headline!(
        "{} has no forwarding entry for {} on the network {name}{effect}",
        host.name,
        listed
    );

    let addresses = joined(settled.iter());
    out.report(subject, summary, Evidence::value(overlays, entries))
        .also_affects(Subject::Network(name.clone()))
        .confidence(Confidence::Medium)
        .with(Evidence::value(
            networks,
            format!("Peers without a forwarding entry: {addresses}"),
        ))
        .remedy(remedy!("shared/restart-engine", host));
    Ok(())
}

/// Keeps the nodes that are up and joined long enough ago to have their entries.
fn select_settled_nodes(
    host: &Host,
    nodes_without_entry: &[IpAddr],
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> Result<Vec<IpAddr>, Gap> {
    let probes = host.probes.get()?;
    let up: BTreeSet<IpAddr> = probes_by_peer(probes)
        .iter()
        .filter(|reach| is_up(reach))
        .map(|reach| reach.peer.addr)
        .collect();
    let candidates: Vec<IpAddr> = nodes_without_entry
        .iter()
        .filter(|addr| up.contains(addr))
        .copied()
        .collect();
    if candidates.is_empty() {
        return Ok(Vec::new());
    }

    let Some(log) = out.known(host, host.log.get()) else {
        return Ok(Vec::new());
    };
    let (join_grace, rejoin_grace) = (SYNC_GRACE, SYNC_GRACE);
    let joins = Joins::lately(log, ctx.snapshot.taken, join_grace, rejoin_grace);
    let mut settled = Vec::new();
    for addr in candidates {
        match joins.too_early(Some(addr)) {
            Some(gap) => out.inconclusive(Subject::link(host, ctx.name_of(addr)), gap),
            None => settled.push(addr),
        }
    }
    Ok(settled)
}
