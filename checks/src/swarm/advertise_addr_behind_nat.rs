use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::host::Interface;
use swarm_facts::overlay::Overlay;
use swarm_facts::swarm::{LocalState, NodeState, saved_ip};
use swarm_model::links::local_addresses::{is_in_own_network, is_private, private_side_of};
use swarm_model::remedies::rejoin::rejoin;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Severity, Target};

check! {
    /// The node is behind NAT, and the other nodes cannot use the address that it advertises.
    ///
    /// ## Why it matters
    /// The other nodes send raft, gossip and VXLAN traffic to the NAT address, and the packets of this node arrive with a
    /// translated source. Encrypted overlay networks do not work, because IPsec uses the advertised addresses. A NAT that does
    /// not forward 7946 and 4789 cuts the node off. A worker that advertises its private address is Ready, and no overlay reaches it.
    ///
    /// ## How to fix it
    /// Put the nodes in one network or a VPN such as WireGuard, and join with `--advertise-addr` set to an address in that
    /// network.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when the NAT forwards all swarm ports in both directions and no overlay network is
    /// encrypted.
    ///
    /// Source: moby#30455, moby#30727, moby#37115; moby `daemon/cluster/listen_addr.go`.
    "swarm/advertise-addr-behind-nat": Warning, "the node advertises an address behind NAT";
    healthy "the node advertises an address of one of its interfaces";
    needs Info, SwarmState, Interfaces, Nodes, Networks, Overlays;
    shows Address;
    it infers;
    for each Host: run
}

/// There are two mistakes. If an interface has the advertised address, the node may advertise the private side of a NAT.
/// If none has it, the node may advertise the public side, which is fine only if the NAT works and no network is encrypted.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let info = host.info.get()?;
    if info.swarm.state != LocalState::Active {
        return Ok(());
    }
    let Some(advertised) = info.swarm.node_addr else {
        return Ok(());
    };

    let state = host.swarm_state.get()?;
    let interfaces = host.interfaces.get()?;
    let is_on_interface = |addr: IpAddr| interfaces.iter().any(|interface| interface.holds(addr));
    if is_on_interface(advertised) {
        return report_private_address(host, advertised, ctx, out);
    }

    // Find the private side of the NAT: the local address that swarm saved, or else a guess from the interfaces.
    let saved_local_addr = state
        .value
        .as_ref()
        .and_then(|state| saved_ip(&state.local_addr));
    let saved_local_addr =
        saved_local_addr.filter(|local| *local != advertised && is_on_interface(*local));
    let Some(local) = saved_local_addr.or_else(|| private_side_of(advertised, interfaces)) else {
        return Ok(());
    };
    // NAT does not translate to an address of the host's own network.
    if is_in_own_network(advertised, interfaces) {
        return Ok(());
    }

    // IPsec fails even through a NAT that works.
    let nat_works = does_nat_work(host, advertised, ctx);
    let encrypted = host
        .networks
        .get()
        .is_ok_and(|networks| networks.iter().any(|network| network.encrypted));
    if nat_works && !encrypted {
        return Ok(());
    }

    let effect = if nat_works {
        ", which encrypted overlay networks cannot cross"
    } else {
        ""
    };
    let summary = format!(
        "this node advertises {advertised} but has the local address {local}, so it is behind 1:1 NAT{effect}"
    );
    let check_forwarding = step!(
        "swarm/check-nat-forwarding",
        Target::Described("another node"),
        advertised
    );
    let list_addresses = step!("swarm/list-addresses", host);
    let steps = if nat_works {
        vec![list_addresses]
    } else {
        vec![check_forwarding, list_addresses]
    };

    out.report(
        host,
        summary,
        Evidence::value(info, format!("Swarm.NodeAddr: {advertised}")),
    )
    .with(Evidence::value(
        interfaces,
        format!("{local}, on an interface"),
    ))
    .with(Evidence::absent(
        interfaces,
        format!("an interface with {advertised}"),
    ))
    .confidence(Confidence::Medium)
    .remedy(remedy!("swarm/connect-without-nat", host).then(steps));
    Ok(())
}

/// Whether anything shows that traffic gets through the NAT: an answer over an overlay, or the node list.
fn does_nat_work(host: &Host, advertised: IpAddr, ctx: &CheckContext<'_>) -> bool {
    // A worker has no node list, so it finds no entry of its own.
    let node = ctx.node_of(host).ok().flatten();
    if host
        .overlays
        .get()
        .is_ok_and(|overlays| has_answering_peer(overlays))
    {
        return true;
    }

    let Some(node) = node else {
        return false;
    };
    if !node.is_leader() {
        // The managers list the address from which the node's session arrives.
        return node.addr == Some(advertised);
    }

    // The leader connects to itself, so only the sessions of other nodes can prove that it is reachable.
    // If it is the only node, nothing has to cross the NAT.
    let nodes = ctx.snapshot.nodes.items();
    let is_only_node = nodes.len() == 1;
    is_only_node
        || nodes
            .iter()
            .any(|other| other.state == NodeState::Ready && other.id != node.id)
}

fn is_public_and_remote(addr: IpAddr, interfaces: &[Interface]) -> bool {
    addr.is_ipv4()
        && !addr.is_unspecified()
        && !is_private(addr)
        && !is_in_own_network(addr, interfaces)
}

/// Whether another node answers over an overlay.
fn has_answering_peer(overlays: &[Overlay]) -> bool {
    let planes = overlays
        .iter()
        .filter_map(|overlay| overlay.data_plane.as_ref().ok());
    planes
        .flat_map(|plane| &plane.peers)
        .any(|peer| peer.answers())
}

/// A worker that advertises the private side of a NAT. Its session with the managers works, and no other node can connect to it.
fn report_private_address(
    host: &Host,
    advertised: IpAddr,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let info = host.info.get()?;
    let interfaces = host.interfaces.get()?;
    let managers = &info.swarm.managers;
    let Some(manager) = managers.first().map(|manager| manager.addr.ip()) else {
        return Ok(());
    };

    if !is_private(advertised) {
        return Ok(());
    }
    // With a node list, `swarm/stale-advertise-addr` compares the session's address instead.
    let has_node_list = ctx.snapshot.nodes.get().is_ok();
    if has_node_list {
        return Ok(());
    }
    // A manager with a private address, or in this host's network, may well reach the private address.
    let are_all_managers_remote = managers
        .iter()
        .all(|manager| is_public_and_remote(manager.addr.ip(), interfaces));
    if !are_all_managers_remote {
        return Ok(());
    }
    // That no peer answers proves something only if at least one overlay was examined.
    let overlays = host.overlays.get()?;
    let is_any_examined = overlays.iter().any(|overlay| overlay.data_plane.is_ok());
    if has_answering_peer(overlays) || !is_any_examined {
        return Ok(());
    }

    let node = &host.name;
    let summary = headline!(
        "{} advertises the private address {advertised} to a manager at the public address {manager}: other nodes cannot connect to it",
        node
    );
    let mut remedy = rejoin(node, "PUBLIC_ADDRESS", ctx);
    remedy.title = format!("Rejoin {node} with its public address").into();
    remedy.steps.insert(
        0,
        step!(
            "swarm/read-public-address",
            Target::AnyManager,
            node_id = info.swarm.node_id
        ),
    );
    // The address is a placeholder, so `--fix` must not leave the swarm.
    let is_doubtful = true;
    let remedy = remedy.not_automatic(is_doubtful);

    out.report(
        host,
        summary,
        Evidence::value(info, format!("Swarm.NodeAddr: {advertised}")),
    )
    .with(Evidence::value(
        overlays,
        "no other node answers over an overlay",
    ))
    .severity(Severity::Error)
    .confidence(Confidence::Medium)
    .remedy(remedy);
    Ok(())
}
