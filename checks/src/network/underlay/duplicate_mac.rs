use std::collections::BTreeMap;
use swarm_facts::host::{Interface, Neighbour};
use swarm_facts::swarm::Node;
use swarm_facts::{Host, Sourced};
use swarm_model::links::reachability::{Reach, probes_by_peer};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Headline, Subject};

check! {
    /// Two nodes on one network have the same MAC address.
    ///
    /// ## Why it matters
    /// The switch or the bridge of the hypervisor forwards frames for one of them to whichever sent last. Both lose
    /// connections at random, and nothing in Docker reports it. Cloned virtual machines are the usual cause.
    ///
    /// ## How to fix it
    /// Give the clone a unique MAC address in the settings of the hypervisor.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if a device answers ARP for several nodes (proxy ARP) and is not a router of this node.
    ///
    /// Source: RFC 826; IEEE 802.1D (learning bridges).
    "network/duplicate-mac": Error, "two nodes have the same MAC address";
    healthy "the MAC addresses of the nodes are unique";
    needs Probes, Neighbours, Interfaces, Routes, Nodes;
    explains Link;
    it measures;
    for each Host: run
}

/// A MAC address that several nodes use.
struct Clash<'a> {
    device: &'a str,
    mac: &'a str,
    entries: Vec<&'a Neighbour>,
    /// The other nodes with this address. There is at least one.
    peers: Vec<&'a Reach<'a>>,
    is_local_mac: bool,
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let probes = host.probes.get()?;
    let neighbours = host.neighbours.get()?;
    let interfaces = host.interfaces.get()?;
    let routes = host.routes.get()?;
    let reaches = probes_by_peer(probes);

    let mut entries_by_mac: BTreeMap<(&str, &str), Vec<&Neighbour>> = BTreeMap::new();
    for entry in neighbours.iter().filter(|entry| !entry.mac.is_empty()) {
        entries_by_mac
            .entry((&entry.interface, &entry.mac))
            .or_default()
            .push(entry);
    }

    for ((device, mac), entries) in entries_by_mac {
        // Without ARP, the kernel uses the interface's own MAC address for every neighbour.
        let is_arp_off = interfaces
            .iter()
            .any(|interface| interface.name == device && interface.no_arp);
        // In clouds, a router often answers ARP for all other hosts.
        let is_router = entries
            .iter()
            .any(|entry| routes.iter().any(|route| route.gateway == Some(entry.addr)));
        if is_arp_off || is_router {
            continue;
        }

        let peers = find_peers(&entries, &reaches, ctx);
        let is_local_mac = interfaces
            .iter()
            .any(|interface| interface.name == device && interface.mac == mac);
        let clashes_with_us = is_local_mac && !peers.is_empty();
        // Proxy ARP also gives several peers one MAC address, so require packet loss too.
        let peers_clash = peers.len() >= 2 && peers.iter().any(|reach| reach.is_lossy());
        if clashes_with_us || peers_clash {
            let clash = Clash {
                device,
                mac,
                entries,
                peers,
                is_local_mac,
            };
            report(host, clash, neighbours, interfaces, ctx, out);
        }
    }
    Ok(())
}

fn report(
    host: &Host,
    clash: Clash<'_>,
    neighbours: &Sourced<Vec<Neighbour>>,
    interfaces: &Sourced<Vec<Interface>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let Clash {
        device,
        mac,
        entries,
        peers,
        is_local_mac,
    } = clash;

    let names: Vec<_> = peers
        .iter()
        .map(|reach| ctx.name_of_peer(reach.peer))
        .collect();
    let this_node = is_local_mac.then(|| headline!("{} (this node)", host.name));
    let labels: Vec<_> = names.iter().map(Headline::name).chain(this_node).collect();
    let all = swarm_model::phrase::joined(labels.iter().map(Headline::text));
    let owners = labels
        .into_iter()
        .reduce(|first, next| headline!("{} and {}", first, next));
    let summary = headline!(
        "{} have the same MAC address {mac}",
        owners.unwrap_or_default()
    );
    let shown = entries
        .iter()
        .map(|entry| format!("{} dev {device} lladdr {mac}", entry.addr))
        .collect::<Vec<_>>()
        .join("; ");
    let subject = Subject::Node(if is_local_mac {
        host.name.clone()
    } else {
        names[0].clone()
    });

    let finding = out.report(subject, summary, Evidence::value(neighbours, shown));
    finding.also_affects_all(names.iter().map(|name| Subject::Node(name.clone())));
    if is_local_mac {
        finding.with(Evidence::value(interfaces, format!("{device}: {mac}")));
    } else {
        finding.confidence(Confidence::Medium);
    }
    finding.remedy(remedy!("network/change-mac-address", names[0].clone(), all));
}

/// Finds the nodes behind these neighbour entries, without counting a node twice.
fn find_peers<'a>(
    entries: &[&Neighbour],
    reaches: &'a [Reach<'a>],
    ctx: &CheckContext<'_>,
) -> Vec<&'a Reach<'a>> {
    // A host that left the swarm and joined again is two peers with one address, so take only the first.
    let mut peers: Vec<_> = entries
        .iter()
        .filter_map(|entry| reaches.iter().find(|reach| reach.peer.addr == entry.addr))
        .collect();

    // A node with a new address is still in the neighbour table under its old one, where nothing answers.
    let answering: Vec<_> = peers
        .iter()
        .filter(|reach| reach.host_answers())
        .map(|reach| ctx.name_of_peer(reach.peer))
        .collect();
    // The node list may not know the new address yet, whereas it has both a clone and its original.
    let nodes = ctx.snapshot.nodes.peek();
    let is_unlisted = |reach: &&Reach<'_>| {
        nodes.is_some_and(|nodes| {
            !nodes
                .iter()
                .flat_map(Node::addresses)
                .any(|addr| addr == reach.peer.addr)
        })
    };
    let has_new_address = peers
        .iter()
        .any(|reach| reach.host_answers() && is_unlisted(reach));
    peers.retain(|reach| {
        let is_old_address = !reach.host_answers()
            && (has_new_address || answering.contains(&ctx.name_of_peer(reach.peer)));
        !is_old_address
    });
    peers
}
