//! A local bridge can shadow a server outside the swarm: if its subnet covers the server's address, packets never leave the node.

use super::{PathFailure, Trace};
use crate::networks::free_subnet::free_subnet;
use crate::{Change, CheckContext, Remedy, Step};
use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::connection::Origin;
use swarm_facts::host::{Address, Route};
use swarm_facts::link::Outcome;
use swarm_facts::network::Network;

const NEW_PREFIX_LENGTH: u8 = 24;

fn client_host<'a>(trace: &Trace<'_, '_>, ctx: &CheckContext<'a>) -> Option<&'a Host> {
    ctx.snapshot
        .hosts
        .iter()
        .find(|host| trace.workload.node().is(&host.name))
}

/// Finds the bridge that shadows the server. Returns `None` if the address is routed elsewhere, or belongs to a container.
pub(super) fn find_shadowing_bridge<'a>(
    trace: &Trace<'a, '_>,
    ctx: &CheckContext<'a>,
) -> Option<PathFailure<'a>> {
    let host = client_host(trace, ctx)?;
    let probe = trace.connects().next()?;
    // The address of a local container belongs on the bridge.
    if is_container_address(probe.addr, host) {
        return None;
    }
    // Visitors may be able to write to the client's log, so an address that only the log names is not trusted.
    if trace.dependency.origin == Origin::Output {
        return None;
    }
    // A refusal shows that the packets did arrive somewhere.
    if matches!(probe.outcome, Outcome::Refused { .. }) {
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

fn is_container_address(addr: IpAddr, host: &Host) -> bool {
    host.clients.items().iter().any(|client| {
        client.outer_address == Some(addr)
            || client
                .attachments
                .iter()
                .any(|attachment| attachment.addr == Some(addr))
    })
}

/// Moves the bridge to a free subnet. Returns `None` if the network is an overlay.
pub(super) fn move_bridge(
    trace: &Trace<'_, '_>,
    network: &Network,
    addr: IpAddr,
    ctx: &CheckContext<'_>,
) -> Option<Remedy> {
    if network.driver != "bridge" {
        return None;
    }

    let host = client_host(trace, ctx)?;
    // Default routes (/0, or two /1) cover every address, so they would leave no subnet free.
    let specific_routes = host.routes.items().iter().filter(|route| route.prefix > 1);
    let taken_subnets = Vec::from_iter(specific_routes.map(|route| Address {
        addr: route.network,
        prefix: route.prefix,
    }));
    let subnet = free_subnet(host.networks.items(), &taken_subnets, NEW_PREFIX_LENGTH);

    if network.name != "bridge" {
        return Some(remedy!(
            "paths/move-bridge",
            host,
            network = network.name,
            subnet,
            addr
        ));
    }

    // The network called "bridge" is docker0, whose address is set by `bip` in daemon.json. That is the bridge's own address,
    // such as `10.201.0.1/24` for the subnet `10.201.0.0/24`.
    let bip = subnet.replace(".0/", ".1/");
    let edit = Step::new(
        host,
        Change::EditJson {
            file: host.daemon_json_path(),
            pointer: "/bip".into(),
            to: Some(format!("\"{bip}\"")),
            rejected: false,
        },
    );
    // Only a person knows whether the address is right, and whether the new subnet is free in the network.
    Some(
        remedy!("paths/move-docker0", host, bip, addr)
            .then([edit, Step::restart_engine(host)])
            .needs_consent(),
    )
}
