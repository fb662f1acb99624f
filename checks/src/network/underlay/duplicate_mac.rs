use std::collections::BTreeMap;
use swarm_facts::Host;
use swarm_facts::host::Neighbour;
use swarm_model::links::reachability::by_peer;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Subject};

check! {
    /// Two nodes on one network have the same MAC address.
    ///
    /// ## Why it matters
    /// The switch or the bridge of the hypervisor forwards frames for one of them to whichever sent last. Both lose
    /// connections at random, and nothing in Docker reports it. Cloned virtual machines are the usual origin.
    ///
    /// ## How to fix it
    /// Give the clone a unique MAC address in the settings of the hypervisor.
    ///
    /// ## When it is wrong
    /// If a device answers ARP for several nodes (proxy ARP) and is not a router of this node.
    ///
    /// Source: RFC 826; IEEE 802.1D (learning bridges).
    "network/duplicate-mac": Error, "two nodes have the same MAC address";
    healthy "the MAC addresses of the nodes are unique";
    needs Probes, Neighbours, Interfaces, Routes, Nodes;
    explains Link;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let probes = host.probes.get()?;
    let neighbours = host.neighbours.get()?;
    let interfaces = host.interfaces.get()?;
    let routes = host.routes.get()?;
    let reaches = by_peer(probes);
    let mut holders: BTreeMap<(&str, &str), Vec<&Neighbour>> = BTreeMap::new();
    for entry in neighbours.iter().filter(|entry| !entry.mac.is_empty()) {
        holders
            .entry((&entry.interface, &entry.mac))
            .or_default()
            .push(entry);
    }
    // Without ARP the kernel uses the MAC address of the interface itself for every neighbour.
    let resolves = |device: &str| {
        !interfaces
            .iter()
            .any(|one| one.name == device && one.no_arp)
    };
    for ((device, mac), entries) in holders
        .into_iter()
        .filter(|((device, _), _)| resolves(device))
    {
        // A router that answers ARP for all others, as in clouds, is not a clone.
        if entries
            .iter()
            .any(|entry| routes.iter().any(|route| route.gateway == Some(entry.addr)))
        {
            continue;
        }
        // A host that left the swarm and joined again is two peers with one address.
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
        peers.retain(|reach| {
            reach.host_answers() || !answering.contains(&ctx.name_of_peer(reach.peer))
        });
        let own = interfaces
            .iter()
            .any(|one| one.name == device && one.mac == mac);
        let lost = peers.iter().any(|reach| reach.is_lossy());
        if peers.is_empty() || !own && (peers.len() < 2 || !lost) {
            continue;
        }
        let names: Vec<_> = peers
            .iter()
            .map(|reach| ctx.name_of_peer(reach.peer))
            .collect();
        let mut all: Vec<_> = names.iter().map(ToString::to_string).collect();
        all.extend(own.then(|| format!("{} (this node)", host.name)));
        let summary = format!("{} have the same MAC address {mac}", all.join(" and "));
        let shown = |entry: &&Neighbour| format!("{} dev {device} lladdr {mac}", entry.addr);
        let shown = entries.iter().map(shown).collect::<Vec<_>>().join("; ");
        let subject = Subject::Node(if own {
            host.name.clone()
        } else {
            names[0].clone()
        });
        let finding = out.report(subject, summary, Evidence::value(neighbours, shown));
        finding.also_affects_all(names.iter().map(|name| Subject::Node(name.clone())));
        if own {
            finding.with(Evidence::value(interfaces, format!("{device}: {mac}")));
        } else {
            finding.confidence(Confidence::Medium);
        }
        finding.remedy(remedy!(
            "network/change-mac-address",
            names[0].clone(),
            all = all.join(", ")
        ));
    }
    Ok(())
}
