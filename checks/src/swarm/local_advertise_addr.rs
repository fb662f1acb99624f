use super::line_age::is_recent;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use swarm_facts::engine::Info;
use swarm_facts::host::Interface;
use swarm_facts::swarm::{LocalState, NodeState, RemoteManager};
use swarm_facts::{Gap, Host, NodeId, NodeName, SignedDuration};
use swarm_model::links::gossip::gossip_datagrams::member_without_udp;
use swarm_model::links::local_addresses::{
    is_beside_own, is_docker_bridge, is_hidden_by_bridge, is_routable, local_holder,
    routable_address, uplink_address,
};
use swarm_model::members::moved_manager::supplanted_manager;
use swarm_model::members::moved_worker::moved_workers;
use swarm_model::members::node_entries::{is_former_self, replacing_entry};
use swarm_model::remedies::rejoin::{rejoin_manager, rejoin_worker};
use swarm_model::remedy::Relocation;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Severity, Subject,
};

/// The age up to which a gossip warning counts; memberlist repeats it every 1 to 5 s.
const MAX_WARNING_AGE: SignedDuration = SignedDuration::from_secs(20);

check! {
    /// A node advertises a host-local address that other nodes cannot reach.
    ///
    /// ## Why it matters
    /// Swarm passes the advertised address to all other nodes. With `--advertise-addr 127.0.0.1`, the address of `docker0`,
    /// or the address that every virtual machine of a hypervisor has (`10.0.2.15`), a join still succeeds, because the
    /// joining node uses the address on its command line. Afterwards the nodes dial themselves instead of the managers, and
    /// gossip removes the node. The address of a second network interface whose network the other nodes are not in has the
    /// same effect.
    ///
    /// ## How to fix it
    /// Choose an address of the host that the other nodes can reach.
    ///
    /// Make the node leave the swarm, then join again with `--advertise-addr` set to that address. If the node is the only
    /// manager, `--fix` moves the swarm to that address, and keeps its services.
    ///
    /// ## When it is wrong
    /// A swarm of one host may advertise loopback permanently; the severity is info then.
    ///
    /// Source: moby `daemon/cluster/listen_addr.go` (`resolveAdvertiseAddr` accepts any address), Docker docs `swarm init`.
    "swarm/local-advertise-addr": Error, "a node advertises an address that other nodes cannot reach";
    healthy "every node advertises an address that other nodes can reach";
    needs Info, Interfaces, Nodes, Networks, Probes, EngineLog, SwarmState, Swarm;
    shows Address;
    it infers;
    for each Host: run
}

/// Looks at the workers, then at the other managers, and then at three ways in which this node's own address can be wrong.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // This part needs the node list. A worker has none, which must not stop the other parts.
    if let Err(gap) = report_lost_workers(host, ctx, out)
        && gap.why.is_inconclusive()
    {
        out.inconclusive(Subject::Cluster, gap);
    }
    report_other_managers(host, ctx, out)?;
    report_own_address(host, ctx, out)?;
    report_default_vm_address(host, ctx, out)?;
    report_separate_network(host, ctx, out)
}

/// Reports this node if it advertises a loopback, link-local or Docker bridge address.
fn report_own_address(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let info = host.info.get()?;
    if info.swarm.state != LocalState::Active {
        return Ok(());
    }
    let Some(addr) = info.swarm.node_addr else {
        return Ok(());
    };

    let interfaces = host.interfaces.get()?;
    let holder = interfaces.iter().find(|interface| interface.holds(addr));
    let address_kind = match holder.filter(|interface| is_docker_bridge(interface)) {
        Some(interface) => format!("the address of {}", interface.name),
        None if addr.is_loopback() => "a loopback address".to_owned(),
        None if !is_routable(addr) && !addr.is_unspecified() => "a link-local address".to_owned(),
        None => return Ok(()),
    };

    let summary =
        format!("this node advertises {addr}, {address_kind}, which other nodes cannot reach");
    let is_only_node = info.swarm.managers.len() <= 1
        && info.swarm.control_available
        && info.swarm.node_count <= 1;
    let finding = out
        .report(
            host,
            summary,
            Evidence::value(info, format!("Swarm.NodeAddr: {addr}")),
        )
        .remedy(advertise_other_address(
            host,
            addr,
            info.swarm.control_available,
            None,
            ctx,
        ));
    if let Some(holder) = holder {
        finding.with(Evidence::value(
            interfaces,
            format!("{}: {addr}", holder.name),
        ));
    }
    // A swarm of one host works with any address.
    if is_only_node {
        finding.severity(Severity::Info);
    }
    Ok(())
}

/// Reports this node if it advertises an address in a network without any manager, and its gossip gets no answers.
fn report_separate_network(
    host: &Host,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let info = host.info.get()?;
    if info.swarm.state != LocalState::Active {
        return Ok(());
    }
    let Some(addr) = info.swarm.node_addr else {
        return Ok(());
    };
    let interfaces = host.interfaces.get()?;
    let Some(advertised_interface) = interfaces
        .iter()
        .find(|interface| interface.holds(addr) && !is_docker_bridge(interface))
    else {
        return Ok(());
    };

    let Some((interface_to_manager, manager)) =
        find_other_interface_to_managers(info, advertised_interface, interfaces)
    else {
        return Ok(());
    };

    let log = host.log.get()?;
    let now = ctx.snapshot.taken;
    // Using a separate network can be intended, so this is reported only while gossip warns that UDP gets no answer.
    let unanswered = log.lines.iter().rfind(|line| {
        member_without_udp(&line.message).is_some() && is_recent(line, now, MAX_WARNING_AGE)
    });
    let Some(line) = unanswered else {
        return Ok(());
    };

    let summary = format!(
        "gossip to this node gets no answer because it advertises {addr} of {} but reaches manager {manager} through {}",
        advertised_interface.name, interface_to_manager.name
    );
    out.report(
        host,
        summary,
        Evidence::value(
            info,
            format!("Swarm.NodeAddr: {addr}; Swarm.RemoteManagers: {manager}"),
        ),
    )
    .with(Evidence::log(log, line))
    .confidence(Confidence::Medium)
    .remedy(advertise_other_address(
        host,
        addr,
        info.swarm.control_available,
        Some(interface_to_manager),
        ctx,
    ));
    Ok(())
}

/// Returns the address of the first other manager and the interface that leads to it, provided that every other manager is
/// on the network of an interface other than `advertised_interface`.
fn find_other_interface_to_managers<'a>(
    info: &Info,
    advertised_interface: &Interface,
    interfaces: &'a [Interface],
) -> Option<(&'a Interface, IpAddr)> {
    let managers = info
        .swarm
        .managers
        .iter()
        .filter(|manager| manager.node_id != info.swarm.node_id);

    let mut first = None;
    for manager in managers {
        let addr = manager.addr.ip();
        // A manager behind a router, or in the advertised network, may well reach the advertised address.
        let interface_to_manager = interfaces
            .iter()
            .find(|interface| interface.addresses.iter().any(|local| local.covers(addr)))?;
        if interface_to_manager.name == advertised_interface.name {
            return None;
        }
        first.get_or_insert((interface_to_manager, addr));
    }
    first
}

/// Reports other managers whose advertised address also exists on this host.
fn report_other_managers(
    host: &Host,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let info = host.info.get()?;
    for manager in info
        .swarm
        .managers
        .iter()
        .filter(|manager| manager.node_id != info.swarm.node_id)
    {
        let addr = manager.addr.ip();
        if is_left_to_other_check(manager, host, ctx)? {
            continue;
        }
        let Some(holder) = local_holder(host, addr) else {
            continue;
        };

        // The address through which this node joined is one that works. It is known to belong to this manager only if there
        // is no other manager.
        let saved_state = host.swarm_state.peek().and_then(Option::as_ref);
        let joined_through = saved_state
            .and_then(|state| state.remote_addr.parse::<SocketAddr>().ok())
            .map(|addr| addr.ip());
        let is_only_manager = info.swarm.managers.len() == 1;
        let working_addr = joined_through.filter(|through| is_only_manager && *through != addr);

        // The advertised address would name this host too.
        let label =
            working_addr.map_or_else(|| manager.node_id.to_string(), |addr| addr.to_string());
        let name = name_of_manager(&manager.node_id, ctx).unwrap_or(NodeName(label));
        let new = working_addr.map_or_else(|| "ADDRESS".to_owned(), |addr| addr.to_string());
        let mut remedy = if is_only_manager {
            move_swarm(&name, addr, &new)
        } else {
            rejoin_manager(&name, &new, ctx)
        };

        if name.as_str() == manager.node_id.as_str() {
            remedy.warn("To find that host, compare `docker info -f '{{.Swarm.NodeID}}'` on each.");
        }

        let summary = headline!(
            "manager {} advertises {addr}, which is also the address of {holder} on {}, so {} dials itself",
            name,
            host.name,
            host.name
        );
        let shown = format!(
            "Swarm.RemoteManagers: {} at {}",
            manager.node_id, manager.addr
        );
        out.report(
            Subject::Node(name.clone()),
            summary,
            Evidence::value(info, shown),
        )
        .remedy(remedy)
        .also_affects(host);
    }
    Ok(())
}

fn is_left_to_other_check(
    manager: &RemoteManager,
    host: &Host,
    ctx: &CheckContext<'_>,
) -> Result<bool, Gap> {
    // `swarm/stale-manager-entry` reports an entry that a host left behind.
    let nodes = ctx.snapshot.nodes.items();
    let entry = nodes.iter().find(|node| node.id == manager.node_id);
    let is_replaced = entry.is_some_and(|node| replacing_entry(node, nodes).is_some());
    if is_replaced || is_former_self(manager, host)? {
        return Ok(true);
    }

    // `network/duplicate-ip` reports a host that has the manager's address as a second one in its own subnet.
    let addr = manager.addr.ip();
    if is_beside_own(host, addr)? {
        return Ok(true);
    }
    // `network/subnet-overlap` reports a Docker bridge that has an address from the network of the nodes.
    if is_hidden_by_bridge(host, addr)? {
        return Ok(true);
    }
    // `swarm/stale-advertise-addr` reports a host that has lost its own address and got the manager's instead.
    Ok(supplanted_manager(host) == Some(addr))
}

fn name_of_manager(id: &NodeId, ctx: &CheckContext<'_>) -> Option<NodeName> {
    if let Ok(Some(node)) = ctx.node(id) {
        return Some(node.name.clone());
    }
    let examined = ctx
        .roster?
        .nodes()
        .iter()
        .find(|node| node.id.as_ref() == Some(id))?;
    Some(examined.name.clone())
}

/// Reports the only manager if it advertises the address that VirtualBox and QEMU give to each guest, and a node in another
/// of its networks is down. One such node is enough for the finding.
fn report_default_vm_address(
    host: &Host,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    const DEFAULT_VM_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 2, 15));

    let info = host.info.get()?;
    if info.swarm.node_addr != Some(DEFAULT_VM_ADDRESS) || info.swarm.managers.len() != 1 {
        return Ok(());
    }

    let own_addresses: Vec<_> = host
        .interfaces
        .get()?
        .iter()
        .flat_map(|interface| &interface.addresses)
        .collect();
    for node in ctx
        .snapshot
        .nodes
        .listed()?
        .iter()
        .filter(|node| node.state == NodeState::Down)
    {
        // The address of this host in the lost node's network is the one that it should advertise.
        let better_address = own_addresses
            .iter()
            .find(|address| node.addr.is_some_and(|addr| address.covers(addr)));
        let Some(better_address) =
            better_address.filter(|address| address.addr != DEFAULT_VM_ADDRESS)
        else {
            continue;
        };

        let summary = headline!(
            "{} advertises {DEFAULT_VM_ADDRESS}, the NAT address of every virtual machine, but {} reaches it at {}",
            host.name,
            node.name,
            better_address.addr
        );
        out.report(
            host,
            summary,
            Evidence::value(info, format!("Swarm.NodeAddr: {DEFAULT_VM_ADDRESS}")),
        )
        .confidence(Confidence::Medium)
        .also_affects(node)
        .remedy(move_swarm(
            &host.name,
            DEFAULT_VM_ADDRESS,
            &better_address.addr.to_string(),
        ));
        break;
    }
    Ok(())
}

/// No flag changes the address that raft has saved for the only manager.
fn move_swarm(manager: &NodeName, old: IpAddr, new: &str) -> Remedy {
    let relocation = new.parse().ok().map(|new| Relocation {
        manager: manager.clone(),
        old,
        new,
    });
    Remedy {
        relocation,
        ..remedy!("swarm/change-advertised-address", manager, old, new)
    }
}

/// On a manager, reports workers that gossip lost because they advertise an address that this host has too.
fn report_lost_workers(
    host: &Host,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> Result<(), Gap> {
    let nodes = ctx.snapshot.nodes.get()?;
    for worker in moved_workers(host, ctx)? {
        let Some(holder) = local_holder(host, worker.old) else {
            continue;
        };

        let node = worker.node.name.clone();
        let summary = headline!(
            "gossip lost {}, which connects from {} but advertised {}, an address that {holder} on this host also has",
            node,
            worker.present,
            worker.old
        );
        let finding = out.report(
            Subject::Node(node.clone()),
            summary,
            Evidence::value(nodes, worker.entry()),
        );
        worker
            .add_evidence(finding)
            .remedy(rejoin_worker(&node, &worker.present.to_string(), ctx));
    }
    Ok(())
}

/// Proposes the address of the interface that leads to the managers, or else that of the uplink.
fn advertise_other_address(
    host: &Host,
    old: IpAddr,
    is_manager: bool,
    interface_to_manager: Option<&Interface>,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let interfaces = host.interfaces.items();
    let address = match interface_to_manager {
        Some(interface_to_manager) => routable_address(interface_to_manager),
        None => uplink_address(interfaces).map(|(_, address)| address),
    };
    let new = address.map_or_else(|| "ADDRESS".to_owned(), |address| address.addr.to_string());

    let manager_count = match ctx.snapshot.nodes.get() {
        Ok(nodes) => nodes.iter().filter(|node| node.manager.is_some()).count(),
        Err(_) => host.info.get().map_or(0, |info| info.swarm.managers.len()),
    };
    match (is_manager, manager_count) {
        (false, _) => rejoin_worker(&host.name, &new, ctx),
        (true, 2..) => rejoin_manager(&host.name, &new, ctx),
        (true, _) => move_swarm(&host.name, old, &new),
    }
}
