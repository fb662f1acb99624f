//! A server outside the swarm whose address is in the subnet of docker0, so that the node keeps its packets.

use swarm_facts::connection::Origin;
use swarm_facts::host::{Address, Route};
use swarm_model::networks::free_subnet::free_subnet;
use swarm_model::paths::{PathFailure, Trace};
use swarm_model::{CheckContext, Evidence, Finding, Step};

const BRIDGE: &str = "docker0";

/// Returns `None` if the address leads elsewhere, or a container has it.
pub(super) fn name_overlap(
    finding: &mut Finding,
    trace: &Trace<'_, '_>,
    ctx: &CheckContext<'_>,
) -> Option<()> {
    let (Some(PathFailure::Outside(Some(_))), Some((_, node))) = (&trace.fault, trace.caller.read) else {
        return None;
    };
    let host = ctx.snapshot.hosts.iter().find(|host| host.name == *node)?;
    let (addr, routes) = (trace.connects().next()?.addr, host.routes.peek()?);
    let route = Route::to(addr, routes).filter(|route| route.interface.as_deref() == Some(BRIDGE))?;
    let is_of_container = host.clients.items().iter().any(|client| client.outer_address == Some(addr));
    if is_of_container || trace.dependency.origin == Origin::Output {
        return None;
    }
    let subnet = format!("{}/{}", route.network, route.prefix);
    finding.summary = format!(
        "{} cannot reach {} because {BRIDGE} on {node} uses {subnet}",
        trace.caller.name, trace.dependency
    );
    finding.with(Evidence::value(
        host.interfaces.get().ok()?,
        format!("{node} sends packets for {addr} to {BRIDGE}"),
    ));

    let routed = routes.iter().filter(|route| route.prefix > 1);
    let taken = Vec::from_iter(routed.map(|route| Address { addr: route.network, prefix: route.prefix }));
    let bip = free_subnet(host.networks.items(), &taken, 24).replace(".0/", ".1/");
    let edit = Step::EditJson {
        node: host.into(),
        file: host.daemon_json_path(),
        pointer: "/bip".into(),
        to: Some(format!("\"{bip}\"")),
        rejected: false,
    };
    // Only a person knows whether the address is right, and whether the new subnet is free in the network.
    finding.remedy(
        remedy!("paths/move-docker0", host, bip, addr)
            .then([edit, Step::restart_engine(host)])
            .not_automatic(true),
    );
    Some(())
}
