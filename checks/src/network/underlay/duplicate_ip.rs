use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_facts::host::{Address, Interface};
use swarm_facts::{Gap, Host};
use swarm_model::links::local_addresses::{is_beside_own, is_hidden_by_bridge};
use swarm_model::remedies::rejoin::rejoin;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Remedy, Subject};

check! {
    /// An interface of this node has the IP address of another node.
    ///
    /// ## Why it matters
    /// Two hosts answer ARP for one address, and each neighbour uses whichever answered last. The node that owns the
    /// address loses connections at random, or to some nodes only. This node treats packets for the other node as its own,
    /// so it never reaches that node.
    ///
    /// ## How to fix it
    /// Remove the address from the host that does not own it, and from its network configuration. Common causes are a
    /// cloned virtual machine, a manually added address, a floating address (VRRP, keepalived) that two hosts hold. If the
    /// hypervisor gives every virtual machine the same address (`10.0.2.15`), leave it in place and rejoin the other node
    /// with a different address.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if the other node left within the last seconds and this node took over its address.
    ///
    /// Source: RFC 5227; moby `libnetwork/networkdb`.
    "network/duplicate-ip": Error, "a node has the IP address of another node";
    healthy "no interface has the IP address of another node";
    needs Info, Interfaces, Networks, Nodes;
    explains Link;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // Without an advertised address, or if no interface holds it, the node moved: that is another finding.
    let info = host.info.get()?;
    let Some(advertised) = info.swarm.node_addr else {
        return Ok(());
    };
    let interfaces = host.interfaces.get()?;
    if !interfaces
        .iter()
        .any(|interface| interface.holds(advertised))
    {
        return Ok(());
    }

    for (addr, proof_of_owner) in addresses_of_other_nodes(host, advertised)? {
        // `network/subnet-overlap` reports a bridge that has the address.
        if is_hidden_by_bridge(host, addr)? {
            continue;
        }
        let taken = interfaces.iter().find_map(|interface| {
            let address = interface
                .addresses
                .iter()
                .find(|address| address.addr == addr)?;
            Some((interface, address))
        });
        if let Some((interface, address)) = taken {
            report(host, interface, address, proof_of_owner, ctx, out)?;
        }
    }
    Ok(())
}

/// Reports that `interface` has the address of another node, with a remedy that depends on the network.
///
/// On the network that the nodes share, this node has to give the address up. On any other network, every machine may have
/// that address, so the other node has to advertise a different one.
fn report(
    host: &Host,
    interface: &Interface,
    address: &Address,
    proof_of_owner: Evidence,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let interfaces = host.interfaces.get()?;
    let addr = address.addr;
    let owner = ctx
        .known_name(addr)
        .map_or_else(|| "another node".to_owned(), |name| name.0);
    let name = &interface.name;
    let is_in_advertised_subnet = is_beside_own(host, addr)?;
    let summary = if is_in_advertised_subnet {
        headline!("{name} of {} has {addr}, the address of {owner}", host.name)
    } else {
        headline!(
            "{owner} advertises {addr}, but {name} of {} has the same address",
            host.name
        )
    };

    let proof = Evidence::value(interfaces, format!("{name}: {addr}/{}", address.prefix));
    let finding = out.report(host, summary, proof);
    finding
        .also_affects(Subject::Node(ctx.name_of(addr)))
        .with(proof_of_owner);
    finding.remedy(if is_in_advertised_subnet {
        remedy!(
            "network/remove-duplicate-address",
            host,
            addr,
            prefix = address.prefix,
            name
        )
    } else {
        Remedy {
            title: format!("Rejoin {owner} with an address that no other machine has").into(),
            ..rejoin(&ctx.name_of(addr), "ADDRESS", ctx)
        }
    });
    Ok(())
}

/// Collects the addresses of gossip peers and other managers, each with the evidence that names its owner.
fn addresses_of_other_nodes(
    host: &Host,
    advertised: IpAddr,
) -> Result<BTreeMap<IpAddr, Evidence>, Gap> {
    let info = host.info.get()?;
    let networks = host.networks.get()?;

    let ingress = networks.iter().filter(|network| network.ingress);
    let peers = ingress.flat_map(|network| network.peers.iter().flatten());
    let describe = |addr: IpAddr, name: &str| {
        Evidence::value(networks, format!("ingress: peer {name} at {addr}"))
    };
    let mut others: BTreeMap<IpAddr, Evidence> = peers
        .map(|peer| (peer.addr, describe(peer.addr, &peer.name)))
        .collect();
    // If gossip does not know this node by its advertised address, any of the peers may be this node itself.
    let gossip_lists_this_node = others.remove(&advertised).is_some();
    if !gossip_lists_this_node {
        others.clear();
    }

    // Gossip forgets an unreachable node after a while, but the list of managers keeps it.
    for manager in info
        .swarm
        .managers
        .iter()
        .filter(|manager| manager.node_id != info.swarm.node_id)
    {
        let addr = manager.addr.ip();
        // A manager counts only if this host has its address as a second address in the advertised subnet. Addresses that
        // every host has for itself, such as that of docker0, were not taken from the manager.
        let is_second_address_here = is_beside_own(host, addr)?;
        if is_second_address_here {
            let shown = format!(
                "Swarm.RemoteManagers: {} at {}",
                manager.node_id, manager.addr
            );
            others
                .entry(addr)
                .or_insert_with(|| Evidence::value(info, shown));
        }
    }
    Ok(others)
}
