use std::net::IpAddr;
use swarm_facts::host::{Address, Interface, Route};
use swarm_facts::overlay::{Echo, Overlay};
use swarm_facts::swarm::{Node, NodeState};
use swarm_facts::{Gap, Host, NodeName, Sourced};
use swarm_model::links::overlay_echo::{
    NodeEchoes, accepted_source, data_path_addr, echoes_by_node, probed_overlays,
};
use swarm_model::remedies::rejoin::{rejoin, was_manager};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Subject};

check! {
    /// A node sends its VXLAN packets from a different address than the one that the swarm knows.
    ///
    /// ## Why it matters
    /// For each endpoint the other nodes store the address that its node advertises, and their kernels drop VXLAN packets
    /// from any other address. VXLAN uses the source address that the kernel prefers for the route to the other node. If
    /// a node advertises a second address of an interface, an address of a load balancer or of keepalived, or an address
    /// of a loopback interface, the node is Ready and gossip works, but no task on it is reachable from another node.
    /// Packet captures show the packets arriving, and no counter shows the drop.
    ///
    /// ## How to fix it
    /// Make the kernel prefer the advertised address on the route to the other nodes (`ip route ... src`), or leave the
    /// swarm and join again with the address that the kernel prefers. If two nodes advertise addresses of different networks,
    /// such as a public and a private one, one of them has to join again in the network of the other.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if the address is translated on the path (NAT). The check runs only if no echo is
    /// answered.
    ///
    /// Source: moby#53004; Linux `drivers/net/vxlan/vxlan_core.c`, `vxlan_snoop`.
    "network/vxlan-source-mismatch": Error, "the VXLAN source address differs from the advertised address";
    healthy "VXLAN packets leave from the advertised address";
    needs Overlays, Info, SwarmState, Interfaces, Routes, Networks, Nodes;
    shows Source;
    it infers;
    for each Host: run
}

/// If a peer is silent (it answers no ping inside VXLAN), checks this node's source address first, and then the peer's.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let overlays = probed_overlays(host, out)?;
    let peers = echoes_by_node(overlays);
    if !peers.iter().any(NodeEchoes::is_silent) {
        return Ok(());
    }

    let is_reported = report_own_source(host, overlays, &peers, ctx, out)?;
    if is_reported {
        return Ok(());
    }
    report_peer_source(host, ctx, overlays, &peers, out)
}

/// Reports this node if its packets have the wrong source address. Returns whether it did.
fn report_own_source(
    host: &Host,
    overlays: &Sourced<Vec<Overlay>>,
    peers: &[NodeEchoes<'_>],
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> Result<bool, Gap> {
    let Some((advertised, proof)) = accepted_source(host)? else {
        return Ok(false);
    };
    let interfaces = host.interfaces.get()?;
    let routes = host.routes.get()?;
    // If no interface has the advertised address, either the node is behind NAT or another check reports the lost address.
    if !interfaces
        .iter()
        .any(|interface| interface.holds(advertised))
    {
        return Ok(false);
    }

    let Some((peer, route, source)) = find_wrong_source(advertised, peers, routes, interfaces)
    else {
        return Ok(false);
    };
    let Some(echo) = peer.echoes.first() else {
        return Ok(false);
    };

    let interface = route.interface.as_deref().unwrap_or_default();
    let network = format!("{}/{}", route.network, route.prefix);
    let via = route
        .gateway
        .map(|gateway| format!(" via {gateway}"))
        .unwrap_or_default();
    let route_evidence = Evidence::value(
        routes,
        format!("{network}{via} dev {interface}, from {source}"),
    );

    let (summary, remedy) = match advertised_on_other_network(advertised, route, interfaces) {
        Some(local) => (
            headline!(
                "{} advertises {advertised} and {} advertises {}, which are in different networks",
                host.name,
                ctx.name_of(peer.node),
                peer.node
            ),
            join_one_network(host, local, source, &ctx.name_of(peer.node), ctx),
        ),
        None => (
            headline!(
                "VXLAN packets to {} leave from {source}, but the other nodes accept {}'s packets only from {advertised}",
                peer.node,
                host.name
            ),
            remedy!(
                "network/set-route-source",
                host,
                advertised,
                interface,
                shell_route = network + &via
            ),
        ),
    };
    out.report(host, summary, proof)
        .with(route_evidence)
        .with(Evidence::value(overlays, echo.describe()))
        .remedy(remedy);
    Ok(true)
}

/// Finds the first silent peer whose route has another source than `advertised`, with that route and source. A source of the
/// other IP version does not count.
fn find_wrong_source<'a>(
    advertised: IpAddr,
    peers: &'a [NodeEchoes<'a>],
    routes: &'a [Route],
    interfaces: &[Interface],
) -> Option<(&'a NodeEchoes<'a>, &'a Route, IpAddr)> {
    let mut first = None;
    for peer in peers {
        if let Some((route, source)) = route_and_source(peer.node, routes, interfaces)
            && source != advertised
            && source.is_ipv4() == advertised.is_ipv4()
        {
            // If a node answers despite the wrong source, NAT corrects the address on the path.
            if !peer.is_silent() {
                return None;
            }
            first.get_or_insert((peer, route, source));
        }
    }
    first
}

/// Returns the advertised address with its prefix, if the peer is directly on the network of another interface. Changing the
/// route's source does not help then: both nodes would need it, and clouds drop such packets.
fn advertised_on_other_network(
    advertised: IpAddr,
    route: &Route,
    interfaces: &[Interface],
) -> Option<Address> {
    let others = interfaces
        .iter()
        .filter(|other| other.name != "lo" && Some(&other.name) != route.interface.as_ref());
    let local = others
        .flat_map(|other| &other.addresses)
        .find(|local| local.addr == advertised)?;
    let is_peer_directly_attached = route.gateway.is_none();
    // An address that is its own network, such as 10.0.0.5/32, has no subnet that the peer could join.
    let has_subnet = local.network() != local.addr;
    (is_peer_directly_attached && has_subnet).then_some(*local)
}

/// A worker joins again with `source`, its address in the peer's network. A manager stays, and the peer rejoins in the network of `local`.
fn join_one_network(
    host: &Host,
    local: Address,
    source: IpAddr,
    peer: &NodeName,
    ctx: &CheckContext<'_>,
) -> Remedy {
    if !was_manager(host) {
        return rejoin(&host.name, &source.to_string(), ctx);
    }

    if let Some(addr) = find_address_in(local, peer, ctx) {
        return rejoin(peer, &addr.to_string(), ctx);
    }

    let mut remedy = rejoin(peer, "ADDRESS", ctx);
    remedy.warn(&format!(
        "ADDRESS is the one that {peer} has in the network of {}.",
        local.addr
    ));
    remedy
}

/// Finds an address of `peer` in `subnet`: on its interfaces if it was examined, or else in the node list.
fn find_address_in(subnet: Address, peer: &NodeName, ctx: &CheckContext<'_>) -> Option<IpAddr> {
    let hosts = ctx.snapshot.hosts.iter().filter(|host| host.name == *peer);
    let on_interfaces = hosts
        .flat_map(|host| host.interfaces.items())
        .flat_map(|interface| &interface.addresses)
        .map(|address| address.addr);
    let nodes = ctx.snapshot.nodes.items().iter();
    let in_node_list = nodes
        .filter(|node| node.name == *peer)
        .filter_map(|node| node.addr);
    on_interfaces
        .chain(in_node_list)
        .find(|addr| subnet.covers(*addr))
}

/// The route to an address, and the source address that the kernel prefers for it. Returns `None` for an address of this host.
fn route_and_source<'r>(
    to: IpAddr,
    routes: &'r [Route],
    interfaces: &[Interface],
) -> Option<(&'r Route, IpAddr)> {
    if interfaces.iter().any(|interface| interface.holds(to)) {
        return None;
    }
    let route = Route::to(to, routes)?;
    if let Some(source) = route.source {
        return Some((route, source));
    }

    // The route names no source, so the first address of its interface with the right IP version is taken.
    let interface = interfaces
        .iter()
        .find(|interface| Some(&interface.name) == route.interface.as_ref())?;
    let first = interface
        .addresses
        .iter()
        .find(|address| address.addr.is_ipv4() == to.is_ipv4())?;
    Some((route, first.addr))
}

/// The address of the node's session and, for a manager, its raft address.
fn listed_addresses(node: &Node) -> impl Iterator<Item = IpAddr> {
    node.addr.into_iter().chain(
        node.manager
            .as_ref()
            .and_then(|manager| Some(manager.addr?.ip())),
    )
}

/// Reports another node whose connection to the managers comes from a different address than gossip lists for it.
fn report_peer_source(
    host: &Host,
    ctx: &CheckContext<'_>,
    overlays: &Sourced<Vec<Overlay>>,
    peers: &[NodeEchoes<'_>],
    out: &mut Findings<'_>,
) -> CheckResult {
    let nodes = match ctx.snapshot.nodes.get() {
        Ok(nodes) => nodes,
        // A worker has no node list.
        Err(gap) if !gap.why.is_inconclusive() => return Ok(()),
        Err(gap) => return Err(gap),
    };
    // With a separate data path, the VXLAN addresses are meant to differ from those in the node list.
    if data_path_addr(host)?.is_some() {
        return Ok(());
    }

    let Some((peer, node)) = match_unlisted_peer(host, peers, nodes, ctx)? else {
        return Ok(());
    };
    let (Some(echo), Some(session_addr)) = (peer.echoes.first(), node.addr) else {
        return Ok(());
    };

    let is_worker = node.manager.is_none();
    // If the kernel merely preferred another source, the advertised address would still answer. So its silence points to NAT.
    let behind_nat = is_worker && matches!(echo.peer.underlay, Some(Echo::Lost));
    let nat_note = if behind_nat {
        ", which does not answer this node: it is probably behind NAT"
    } else {
        ""
    };
    let summary = headline!(
        "{} connects to the managers from {session_addr}, but its VXLAN packets are accepted from {} only{nat_note}",
        node.name,
        peer.node
    );
    let finding = out
        .report(node, summary, Evidence::value(overlays, echo.describe()))
        .with(Evidence::value(
            nodes,
            format!("{} {}: Status.Addr: {session_addr}", node.name, node.id),
        ))
        .confidence(Confidence::Medium)
        .also_affects(Subject::link(host, ctx.name_of(peer.node)));

    if behind_nat {
        let mut remedy = rejoin(&node.name, &session_addr.to_string(), ctx);
        remedy.impact = format!(
            "{} NAT has to forward 7946 and {} to it.",
            remedy.impact,
            echo.port()
        )
        .into();
        finding.remedy(remedy);
        return Ok(());
    }
    finding.remedy(remedy!("network/check-vxlan-source", &node.name));
    Ok(())
}

/// Pairs a silent gossip peer whose address is not in the node list with a Ready node that has no forwarding entry.
fn match_unlisted_peer<'a>(
    host: &Host,
    peers: &'a [NodeEchoes<'a>],
    nodes: &'a [Node],
    ctx: &CheckContext<'_>,
) -> Result<Option<(&'a NodeEchoes<'a>, &'a Node)>, Gap> {
    let own_id = ctx.node_of(host)?.map(|node| &node.id);

    let listed: Vec<IpAddr> = nodes.iter().flat_map(listed_addresses).collect();
    let mut unlisted = Vec::new();
    for peer in peers {
        if peer.is_silent() && !listed.contains(&peer.node) && is_gossip_peer(host, peer.node)? {
            unlisted.push(peer);
        }
    }

    let has_forwarding_entry =
        |node: &Node| listed_addresses(node).any(|addr| peers.iter().any(|peer| peer.node == addr));
    let missing: Vec<&Node> = nodes
        .iter()
        .filter(|node| {
            node.state == NodeState::Ready
                && Some(&node.id) != own_id
                && !has_forwarding_entry(node)
        })
        .collect();

    // The unlisted address can be matched to a node only if there is exactly one of each.
    match (unlisted.as_slice(), missing.as_slice()) {
        ([peer], [node]) => Ok(Some((peer, node))),
        _ => Ok(None),
    }
}

/// Whether gossip lists the address on any network.
fn is_gossip_peer(host: &Host, addr: IpAddr) -> Result<bool, Gap> {
    let networks = host.networks.get()?;
    Ok(networks
        .iter()
        .filter_map(|network| network.peers.as_ref())
        .flatten()
        .any(|peer| peer.addr == addr))
}
