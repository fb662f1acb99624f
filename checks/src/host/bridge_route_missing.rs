use swarm_facts::Host;
use swarm_model::networks::gateway_bridge::{GATEWAY, ensure_set_up, working_gateway_bridge};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// The node has no route to the subnet of docker_gwbridge.
    ///
    /// ## Why it matters
    /// The kernel adds this route with the address of the bridge. VPN clients and scripts that flush routes delete it. Replies for
    /// tasks and packets for published ports then take the default route, and are lost. Traffic between tasks still works.
    ///
    /// ## How to fix it
    /// Add the route again, and exclude the subnet in the VPN client or the script that deleted it.
    ///
    /// ## When it is wrong
    /// The route may be in a table other than the main one, for example with a VRF.
    ///
    /// Source: Linux `net/ipv4/fib_frontend.c` (`fib_add_ifaddr`).
    "host/bridge-route-missing": Error, "the route to docker_gwbridge is missing";
    healthy "the node has a route to docker_gwbridge";
    needs Interfaces, Routes, Networks;
    explains Egress;
    it infers;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // Other checks report a bridge that is down or has no address. One without a carrier (`running`) passes no traffic anyway.
    let Some((_, address)) = working_gateway_bridge(host)?.filter(|(bridge, _)| bridge.running)
    else {
        return Ok(());
    };
    let routes = host.routes.get()?;
    let has_route = routes
        .iter()
        .any(|route| route.network.is_ipv4() && route.interface.as_deref() == Some(GATEWAY));
    if has_route {
        return Ok(());
    }

    let networks = host.networks.get()?;
    let Some(network) = networks.iter().find(|network| network.name == GATEWAY) else {
        return Ok(());
    };
    let is_ipv4 = |subnet: &str| !subnet.contains(':');
    let Some(subnet) = network.subnets.iter().find(|subnet| is_ipv4(subnet)) else {
        return Ok(());
    };
    // The engine may not have added the route yet if it has only just created the network.
    ensure_set_up(network, networks, ctx)?;

    let summary = headline!(
        "outgoing task traffic and published ports fail because {} has no route to {subnet} on {GATEWAY}",
        host.name
    );
    out.report(
        host,
        summary,
        Evidence::absent(routes, format!("a route over {GATEWAY}")),
    )
    .with(Evidence::value(
        host.interfaces.get()?,
        format!("{GATEWAY} is up with {}/{}", address.addr, address.prefix),
    ))
    .remedy(remedy!(
        "host/add-route",
        host,
        subnet,
        gateway = GATEWAY,
        addr = address.addr
    ));
    Ok(())
}
