use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_facts::Host;
use swarm_model::links::overlay_echo::{
    NodeEchoes, data_path_addr, echoes_by_node, is_on_underlay, is_up, nodes_without_fdb_entry,
};
use swarm_model::links::reachability::probes_by_peer;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Headline, Subject};

check! {
    /// This node cannot reach the address at which another node receives overlay packets.
    ///
    /// ## Why it matters
    /// A node that joined with `--data-path-addr` receives the packets of all overlays at that address. If another node has no
    /// path to it, the swarm looks healthy, and tasks and published ports on the two nodes do not reach one another.
    ///
    /// ## How to fix it
    /// Give both nodes an address in the same data path network and a route to it. A node cannot change its data path
    /// address while it is in the swarm. To change it, leave and rejoin, either with an address that all nodes can reach or
    /// without the option.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when the host drops ICMP echoes at that address and its tasks drop them too.
    ///
    /// Source: Docker CLI `swarm join --data-path-addr`; moby `libnetwork/drivers/overlay/peerdb.go`.
    "network/data-path-unreachable": Error, "the data path address of another node is unreachable";
    healthy "the data path addresses of the other nodes are reachable";
    needs Overlays, Probes, Networks, Interfaces, SwarmState, Info, Nodes;
    shows DataPort;
    it measures;
    for each Host: run
}

/// Looks for an address in the overlays' forwarding tables that answers no ping (echo), inside VXLAN or outside it, and that
/// no node advertises. If all nodes are up at their advertised addresses, it is the separate data path address of one of them.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let overlays = host.overlays.get()?;
    let nodes = echoes_by_node(overlays);
    let unreached: Vec<&NodeEchoes<'_>> = nodes
        .iter()
        .filter(|node| node.is_silent() && !node.answers_on_underlay())
        .collect();
    if unreached.is_empty() {
        return Ok(());
    }

    let peer_probes = probes_by_peer(host.probes.get()?);
    // If some host is down, the silent address may be its own, and another check reports that.
    if !peer_probes.iter().all(is_up) {
        return Ok(());
    }

    let is_advertised = |addr: IpAddr| peer_probes.iter().any(|reach| reach.peer.addr == addr);
    let has_data_path_addr = data_path_addr(host)?.is_some();
    for node in unreached.iter().filter(|node| !is_advertised(node.node)) {
        let addr = node.node;
        // Unless this node has a separate data path, an unknown address on its own network is some node's former address.
        if !has_data_path_addr && is_on_underlay(host, addr)? {
            continue;
        }
        let Some(echo) = node.echoes.first() else {
            continue;
        };

        // Each unknown address in the forwarding table should belong to a node that has no entry under its advertised address.
        // If there are more addresses than such nodes, the entry is left over from a node that is gone.
        let nodes_without_entry = nodes_without_fdb_entry(
            host.networks.get()?,
            echo.overlay,
            echo.plane,
            is_advertised,
        );
        let entry_addresses: BTreeSet<IpAddr> =
            echo.plane.peers.iter().map(|peer| peer.node).collect();
        let unknown_address_count = entry_addresses
            .iter()
            .filter(|addr| !is_advertised(**addr))
            .count();
        if nodes_without_entry.len() < unknown_address_count {
            continue;
        }

        let evidence = Evidence::value(overlays, echo.describe());
        report(host, addr, &nodes_without_entry, evidence, ctx, out)?;
    }
    Ok(())
}

/// `candidates` are the advertised addresses of the nodes that may own `addr`.
fn report(
    host: &Host,
    addr: IpAddr,
    candidates: &[IpAddr],
    evidence: Evidence,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let here = &host.name;
    let (to, owner) = match candidates {
        [only] => (ctx.name_of(*only), Headline::name(ctx.name_of(*only))),
        _ => (ctx.name_of(addr), "another node".into()),
    };
    let is_held_here = host
        .interfaces
        .get()?
        .iter()
        .any(|interface| interface.holds(addr));
    let summary = if is_held_here {
        headline!(
            "overlay packets for {} never leave {} because {} itself has {}, that node's data path address",
            owner,
            here,
            here,
            Headline::name(addr)
        )
    } else {
        headline!(
            "overlay packets are lost because {} cannot reach {addr}, the data path address of {}",
            here,
            owner
        )
    };

    out.report(
        Subject::Link {
            from: here.clone(),
            to: to.clone(),
        },
        summary,
        evidence,
    )
    .confidence(Confidence::Medium)
    .remedy(if is_held_here {
        remedy!("network/change-data-path-address", to.clone(), addr)
    } else {
        remedy!(
            "network/restore-data-path",
            here.clone(),
            addr,
            other_site = to.clone()
        )
    });
    Ok(())
}
