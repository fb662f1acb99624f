use std::collections::BTreeSet;
use swarm_facts::host::{Route, Sysctls};
use swarm_facts::swarm::LocalState;
use swarm_facts::{Host, NodeName, peers_of};
use swarm_model::phrase::joined;
use swarm_model::vitals::{Channel, InferredFailure};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Step};

check! {
    /// The strict reverse path filter drops packets from other nodes on a host with several interfaces.
    ///
    /// ## Why it matters
    /// With `rp_filter=1`, the kernel drops a packet if the route back to its source uses a different interface than the
    /// one it arrived on. This affects a node whose swarm address is on one interface while its route to the other nodes
    /// uses another. Their gossip, raft and overlay packets are dropped, and nothing is logged.
    ///
    /// ## How to fix it
    /// Set `rp_filter` to 2 (loose) on the interface with the swarm address, or correct the routes so that traffic to the other
    /// nodes leaves by that interface.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when the other nodes send to an address of the interface that the route uses, so that
    /// nothing arrives on the other one.
    ///
    /// Source: Linux `Documentation/networking/ip-sysctl.rst` (rp_filter).
    "host/reverse-path-filter": Error, "the strict reverse path filter drops packets from other nodes";
    healthy "the reverse path filter passes packets from other nodes";
    needs Sysctls, Interfaces, Routes, Info, Nodes, Networks, SwarmState;
    explains DataPort;
    it infers;
    for each Host: run
}

const STRICT: &str = "1";
const LOOSE: u8 = 2;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let sysctls = host.sysctls.get()?;
    let interfaces = host.interfaces.get()?;
    let routes = host.routes.get()?;
    let info = host.info.get()?;
    // The list of peers is built from these two facts, so the check is undecided without them.
    host.networks.get()?;
    host.swarm_state.get()?;
    if info.swarm.state != LocalState::Active {
        return Ok(());
    }

    let Some(node_addr) = info.swarm.node_addr else {
        return Ok(());
    };
    let Some(arrival) = interfaces
        .iter()
        .find(|interface| interface.holds(node_addr))
    else {
        return Ok(());
    };

    if !is_strict(sysctls, &arrival.name) {
        return Ok(());
    }

    // The filter is reported only if the kernel has counted a drop. Old bundles have no counters.
    let Ok(stats) = host.kernel_stats.get() else {
        return Ok(());
    };
    let Some(drops) = stats.reverse_path_drops.filter(|drops| *drops > 0) else {
        return Ok(());
    };

    let Some((affected, return_interface)) =
        find_peers_routed_elsewhere(&arrival.name, routes, ctx)
    else {
        return Ok(());
    };

    let names = joined(affected.iter().map(ToString::to_string));
    let key = format!("net.ipv4.conf.{}.rp_filter", arrival.name);
    let summary = format!(
        "the strict reverse path filter on {} ({node_addr}) drops packets from {names} because the route back uses {return_interface} ({drops} drops since boot)",
        arrival.name
    );
    let evidence = Evidence::value(
        sysctls,
        format!("effective rp_filter of {} = 1", arrival.name),
    );

    out.report(host, summary, evidence)
        .with(Evidence::value(
            stats,
            format!("TcpExt IPReversePathFilter = {drops}"),
        ))
        .with(Evidence::value(
            routes,
            format!("route to {names}: {return_interface}"),
        ))
        .infers(InferredFailure::Link {
            node: host.name.clone(),
            peers: Vec::from_iter(affected),
            channel: Channel::GossipTcp,
        })
        .confidence(Confidence::Medium)
        .remedy(
            remedy!(
                "host/loosen-reverse-path-filter",
                host,
                arrival = arrival.name
            )
            .then([Step::set_sysctl(host, &key, LOOSE)]),
        );
    Ok(())
}

/// The kernel uses the larger of the interface's value and the value for `all`, so loose wins over strict.
fn is_strict(sysctls: &Sysctls, interface: &str) -> bool {
    let rp_filter = |name: &str| sysctls.value(&format!("net.ipv4.conf.{name}.rp_filter"));
    rp_filter("all").max(rp_filter(interface)) == Some(STRICT)
}

/// Finds the peers whose route does not use the interface `arrival`, and the interface that the first of them uses.
fn find_peers_routed_elsewhere<'a>(
    arrival: &str,
    routes: &'a [Route],
    ctx: &CheckContext<'_>,
) -> Option<(BTreeSet<NodeName>, &'a str)> {
    let mut affected = BTreeSet::new();
    let mut return_interface = None;
    for peer in peers_of(ctx.snapshot) {
        let best = Route::to(peer.addr, routes);
        let Some(device) = best.and_then(|route| route.interface.as_deref()) else {
            continue;
        };
        if device != arrival {
            affected.insert(ctx.name_of_peer(&peer));
            return_interface.get_or_insert(device);
        }
    }
    Some((affected, return_interface?))
}
