use swarm_facts::Host;
use swarm_facts::host::{Interface, Neighbour, NeighbourState};
use swarm_model::links::table::{Path, paths};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings};

check! {
    /// A queueing discipline of the interface drops or delays the packets to all other nodes.
    ///
    /// ## Why it matters
    /// A rate below what gossip, raft and the overlays need looks like a bad network: nodes are lost and return, leaders change,
    /// and connections between tasks stall.
    ///
    /// ## How to fix it
    /// Delete the queueing discipline, or raise its rate. Find what sets it: a script for tests (`netem`), a tool for
    /// bandwidth limits, or the hosting provider.
    ///
    /// ## When it is wrong
    /// The limit may be intended and high enough, and the packets may be lost further along the network.
    ///
    /// Source: `tc(8)`, `tc-netem(8)`, `tc-tbf(8)`.
    "network/traffic-shaping": Error, "the host limits or delays the traffic to the other nodes";
    healthy "no queueing discipline slows the traffic between the nodes";
    needs Interfaces, Probes, Neighbours, Overlays;
    explains Link;
    it measures;
    for each Host: run
}

/// Queueing disciplines that drop or delay packets, or limit their rate.
const SHAPING: [&str; 5] = ["netem", "tbf", "htb", "hfsc", "cbq"];

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let interfaces = host.interfaces.get()?;
    let shaped: Vec<&Interface> = interfaces
        .iter()
        .filter(|interface| SHAPING.contains(&interface.qdisc.as_str()))
        .collect();
    if shaped.is_empty() {
        return Ok(());
    }

    let paths = paths(host)?;
    let neighbours = host.neighbours.get()?;
    for interface in shaped {
        let shaped_paths: Vec<&Path> = paths
            .iter()
            .filter(|path| {
                interface
                    .addresses
                    .iter()
                    .any(|address| address.covers(path.reach.peer.addr))
            })
            .collect();

        // A silent host may simply be down, so its path counts as impaired only if it still answers ARP.
        let has_impaired_path = shaped_paths.iter().any(|path| {
            path.is_bad(ctx) || (!path.reach.host_answers() && answers_arp(path, neighbours))
        });
        let has_good_path = shaped_paths
            .iter()
            .any(|path| !path.is_bad(ctx) && path.reach.host_answers());
        // The queueing discipline acts on the whole interface, so a single good path clears it.
        if !has_impaired_path || has_good_path {
            continue;
        }

        let Interface { name, qdisc, .. } = interface;
        let finding = out.report(
            host,
            format!("the queueing discipline {qdisc} of {name} drops or delays packets to every other node"),
            Evidence::value(interfaces, format!("{name} has the queueing discipline {qdisc}")),
        );
        finding.with_all(shaped_paths.iter().flat_map(|path| path.evidence(host)));
        finding.confidence(Confidence::Medium).remedy(remedy!(
            "network/remove-traffic-limit",
            host,
            name
        ));
    }
    Ok(())
}

fn answers_arp(path: &Path, neighbours: &[Neighbour]) -> bool {
    neighbours.iter().any(|neighbour| {
        neighbour.addr == path.reach.peer.addr && neighbour.state == NeighbourState::Reachable
    })
}
