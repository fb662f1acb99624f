use swarm_facts::Host;
use swarm_facts::host::NeighbourState;
use swarm_model::links::reachability::probes_by_peer;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Subject};

check! {
    /// The kernel has a permanent neighbour entry for another node, and no host answers at that MAC address.
    ///
    /// ## Why it matters
    /// The kernel never sends ARP for a permanent entry. If the other host is replaced, moves or gets another network
    /// interface, all packets for it go to a MAC address that no longer exists. To both nodes the other one looks down.
    ///
    /// ## How to fix it
    /// Delete the entry, and remove it from the network configuration that created it; then the kernel uses ARP again.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if the entry is correct and the other host is down.
    ///
    /// Source: Linux `ip-neighbour(8)`, `net/core/neighbour.c` (`NUD_PERMANENT`).
    "network/permanent-neighbour-entry": Error, "a permanent neighbour entry has a MAC address at which no host answers";
    healthy "no permanent neighbour entry hides another node";
    needs Probes, Neighbours, Nodes;
    explains Link;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let probes = host.probes.get()?;
    let neighbours = host.neighbours.get()?;

    for reach in probes_by_peer(probes)
        .iter()
        .filter(|reach| !reach.host_answers())
    {
        let of_peer = neighbours
            .iter()
            .filter(|entry| entry.addr == reach.peer.addr);
        for entry in of_peer.filter(|entry| entry.state == NeighbourState::Permanent) {
            let name = ctx.name_of_peer(reach.peer);
            let addr = entry.addr;
            let device = &entry.interface;
            let summary = headline!(
                "{} has a permanent neighbour entry {addr} -> {} on {device} for {name}, but no host answers at that MAC address",
                host.name,
                entry.mac
            );
            let shown = format!("{addr} dev {device} lladdr {} PERMANENT", entry.mac);

            let finding = out.report(host, summary, Evidence::value(neighbours, shown));
            finding.also_affects(Subject::Node(name));
            finding
                .with(Evidence::value(probes, reach.describe()))
                .confidence(Confidence::Medium)
                .remedy(remedy!(
                    "network/delete-neighbour-entry",
                    host,
                    addr,
                    device
                ));
        }
    }
    Ok(())
}
