//! A server outside the swarm whose address is in the subnet of a local bridge, so that the node keeps its packets.

use super::{PathFailure, Trace};
use crate::networks::free_subnet::free_subnet;
use crate::{CheckContext, Remedy, Step};
use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::connection::Origin;
use swarm_facts::host::{Address, Route};
use swarm_facts::link::Outcome;
use swarm_facts::network::Network;

fn host_of<'a>(trace: &Trace<'_, '_>, ctx: &CheckContext<'a>) -> Option<&'a Host> {
    ctx.snapshot
        .hosts
        .iter()
        .find(|host| trace.client_service.node().is(&host.name))
}

/// Returns `None` if the address leads elsewhere, or a container has it.
pub(super) fn shadowing<'a>(
    trace: &Trace<'a, '_>,
    ctx: &CheckContext<'a>,
) -> Option<PathFailure<'a>> {
    let (host, probe) = (host_of(trace, ctx)?, trace.connects().next()?);
    let is_of_container = host.clients.items().iter().any(|client| {
        client.outer_address == Some(probe.addr)
            || client
                .attachments
                .iter()
                .any(|own| own.addr == Some(probe.addr))
    });
    if is_of_container
        || trace.dependency.origin == Origin::Output
        || matches!(probe.outcome, Outcome::Refused { .. })
    {
        return None;
    }
    let route = Route::to(probe.addr, host.routes.peek()?)?;
    let subnet = format!("{}/{}", route.network, route.prefix);
    let bridge = host
        .networks
        .items()
        .iter()
        .find(|network| network.driver == "bridge" && network.subnets.contains(&subnet))?;
    Some(PathFailure::Shadowed(bridge, probe.addr))
}

/// Returns `None` for an overlay.
pub(super) fn move_bridge(
    trace: &Trace<'_, '_>,
    network: &Network,
    addr: IpAddr,
    ctx: &CheckContext<'_>,
) -> Option<Remedy> {
    if network.driver != "bridge" {
        return None;
    }
    let host = host_of(trace, ctx)?;
    let routed = host.routes.items().iter().filter(|route| route.prefix > 1);
    let taken = Vec::from_iter(routed.map(|route| Address {
        addr: route.network,
        prefix: route.prefix,
    }));
    let subnet = free_subnet(host.networks.items(), &taken, 24);
    if network.name != "bridge" {
        return Some(remedy!(
            "paths/move-bridge",
            host,
            network = network.name,
            subnet,
            addr
        ));
    }
    let bip = subnet.replace(".0/", ".1/");
    let edit = Step::EditJson {
        node: host.into(),
        file: host.daemon_json_path(),
        pointer: "/bip".into(),
        to: Some(format!("\"{bip}\"")),
        rejected: false,
    };
    // Only a person knows whether the address is right, and whether the new subnet is free in the network.
    Some(
        remedy!("paths/move-docker0", host, bip, addr)
            .then([edit, Step::restart_engine(host)])
            .not_automatic(true),
    )
}
