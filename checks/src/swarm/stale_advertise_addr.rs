use super::moved_together::{lost_network, report_renumbered, report_swapped};
use std::net::IpAddr;
use swarm_facts::host::Interface;
use swarm_facts::join_progress::since_start;
use swarm_facts::swarm::{LocalState, saved_ip};
use swarm_facts::{GapReason, Host};
use swarm_model::links::local_addresses::{
    local_holder, private_side_of, stopped_uplink, uplink_address, uplink_without_address,
};
use swarm_model::members::identity::Roster;
use swarm_model::members::managers::Managers;
use swarm_model::members::moved_manager::moved_managers;
use swarm_model::members::moved_worker::{MovedWorker, moved_workers};
use swarm_model::phrase::joined;
use swarm_model::remedies::rejoin::{join_target, rejoin_manager, rejoin_worker};
use swarm_model::remedies::restore_address::{
    holder_of, move_address_back, restore_address, restore_network,
};
use swarm_model::remedy::Relocation;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Severity, Step, Subject,
    Target,
};

check! {
    /// The node advertises an address that its host no longer has.
    ///
    /// ## Why it matters
    /// Swarm saves the address when a node joins and does not check it again. After a new DHCP lease, a network move or a
    /// restored backup the other nodes dial the old address: a manager drops out of raft, and a worker out of gossip, so that
    /// its tasks are cut off while `docker node ls` still shows Ready.
    ///
    /// ## How to fix it
    /// An interface that lost its only address gets it back, and so does a host from whose present address no manager answers: a
    /// VPN that is not connected, for instance.
    ///
    /// A worker with a new address leaves and joins again. One of
    /// several managers is demoted, leaves, and joins with its present address. The only manager gets its old address back
    /// as a second one, which is the fastest and safest way; `--force-new-cluster --advertise-addr` does not change the
    /// address that raft has saved. Without that address a new worker has no overlay network and stays Down after a restart, and a
    /// new manager breaks the quorum. To move the only manager permanently, run `swarm-doctor backup`, stop dockerd, and run
    /// `swarm-doctor restore --advertise-addr`; `run --fix=destructive --advertise-addr` does all three.
    /// If another machine has the address now, such as a floating address of keepalived, it has
    /// to lose it first. Managers that swapped their addresses get them back, because without a quorum none can join again.
    /// If the whole subnet changed, each node gets its old address as a second one.
    ///
    /// ## When it is wrong
    /// Behind 1:1 NAT no interface has the advertised address, and that is intended. The local address that swarm saved as
    /// well is still on an interface then, and advertise-addr-behind-nat reports it instead.
    ///
    /// Source: moby#41043, docker/for-linux#523, moby `daemon/cluster/listen_addr.go`.
    "swarm/stale-advertise-addr": Error, "the node advertises an address that it does not have";
    healthy "every node has the address that it advertises";
    needs Info, SwarmState, Interfaces, Nodes, Certificates, Networks, Probes, EngineLog, Neighbours, EngineProcess, Swarm;
    shows Address;
    explains Engine;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let roster = ctx.roster();
    let swapped = roster.swapped();
    if !swapped.is_empty() {
        report_swapped(&swapped, host, out)?;
        return if swapped.iter().any(|node| node.name == host.name) {
            Ok(())
        } else {
            own(host, ctx, out)
        };
    }
    match ctx.snapshot.nodes.get() {
        Ok(nodes) => {
            for moved in moved_managers(host, nodes) {
                let name = &moved.node.name;
                let (raft, session) = (moved.raft, moved.session);
                let summary = format!(
                    "{name}'s address changed from {} to {session}, and raft still dials the old one",
                    raft.ip()
                );
                let shown = format!(
                    "ManagerStatus.Addr: {raft}, unreachable; Status.State: ready; Status.Addr: {session}"
                );
                let finding = out.report(
                    Subject::Node(name.clone()),
                    summary,
                    Evidence::value(nodes, shown),
                );
                // A second witness beside the node list: this node's own probes of the old address.
                if let Ok(probes) = host.probes.get() {
                    let old = probes.iter().filter(|probe| probe.peer.addr == raft.ip());
                    let tried: Vec<_> = old
                        .map(|probe| format!("{} {}", probe.attempt, probe.outcome))
                        .collect();
                    if !tried.is_empty() {
                        finding.with(Evidence::value(
                            probes,
                            format!("{}: {}", raft.ip(), tried.join(", ")),
                        ));
                    }
                }
                finding.remedy(rejoin_manager(name, &session.to_string(), ctx));
            }
            match moved_workers(host, ctx) {
                // An address that every host has for itself is local-advertise-addr.
                Ok(workers) => workers
                    .iter()
                    .filter(|worker| local_holder(host, worker.old).is_none())
                    .for_each(|worker| report_worker(worker, host, ctx, out)),
                Err(gap) => out.inconclusive(Subject::Cluster, gap),
            }
        }
        // A worker has no node list, and is judged by its own address.
        Err(gap) if gap.why.is_inconclusive() => out.inconclusive(Subject::Cluster, gap),
        Err(_) => {}
    }
    own(host, ctx, out)
}

fn report_worker(
    worker: &MovedWorker<'_>,
    host: &Host,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let Ok(nodes) = ctx.snapshot.nodes.get() else {
        return;
    };
    let MovedWorker {
        node, old, present, ..
    } = worker;
    let summary = match host
        .interfaces
        .get()
        .ok()
        .filter(|all| is_in_own_network(*old, all))
    {
        Some(_) => format!(
            "{}'s address changed from {old} to {present}, but gossip still uses the old one",
            node.name
        ),
        None => format!(
            "{} advertises {old} and connects from {present}: it is behind NAT, or its address changed",
            node.name
        ),
    };
    let finding = out.report(*node, summary, Evidence::value(nodes, worker.entry()));
    worker
        .add_evidence(finding)
        .remedy(rejoin_worker(&node.name, &present.to_string(), ctx));
}

fn own(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let state = host.swarm_state.get();
    let info = host.info.get();
    let saved = state.as_ref().ok().and_then(|state| state.value.as_ref());
    // The engine knows the address while the node is a member; the file has it otherwise.
    let by_engine = info.as_ref().ok().and_then(|info| info.swarm.node_addr);
    let Some(advertised) =
        by_engine.or_else(|| saved.and_then(|state| saved_ip(&state.advertise_addr)))
    else {
        // A node in no swarm advertises nothing.
        return match (info, state) {
            (Ok(info), _) if info.swarm.state == LocalState::Inactive => Ok(()),
            (_, Ok(_)) => Ok(()),
            (Err(gap), Err(_)) if matches!(gap.why, GapReason::Denied { .. }) => {
                by_log(host, out).ok_or(gap)
            }
            (Ok(_), Err(gap)) | (Err(gap), Err(_)) => Err(gap),
        };
    };
    let interfaces = host.interfaces.get()?;
    if interfaces
        .iter()
        .any(|interface| interface.holds(advertised))
    {
        return saved_by_raft(host, advertised, ctx, out);
    }
    let first = match (&info, &state) {
        (Ok(info), _) if by_engine.is_some() => {
            Evidence::value(info, format!("Swarm.NodeAddr: {advertised}"))
        }
        (_, Ok(state)) => Evidence::value(state, format!("AdvertiseAddr: {advertised}")),
        (_, Err(gap)) => Evidence::gap(gap),
    };
    let local = saved.and_then(|state| saved_ip(&state.local_addr));
    let has_local =
        local.is_some_and(|local| interfaces.iter().any(|interface| interface.holds(local)));
    let node = ctx.node_of(host).ok().flatten();
    let seen_elsewhere = node
        .filter(|node| node.manager.as_ref().is_none_or(|m| !m.leader))
        .and_then(|node| node.addr);
    if seen_elsewhere == Some(advertised) {
        // A manager sees the connection of this node come from that address: NAT that works.
        return Ok(());
    }
    let in_own_network = is_in_own_network(advertised, interfaces);
    let behind_nat =
        has_local || local.is_none() && private_side_of(advertised, interfaces).is_some();
    if behind_nat && !in_own_network && by_engine.is_some() {
        // advertise-addr-behind-nat reports it.
        return Ok(());
    }
    let roster = ctx.roster();
    if let Some(old) = lost_network(&roster, host)
        && !has_local
    {
        if let Some(remedy) =
            report_renumbered(old, &roster, host, out)?.and_then(|found| found.remedy.as_mut())
        {
            offer_move(remedy, &roster);
        }
        return Ok(());
    }
    let is_manager = host.is_manager().unwrap_or(false);
    let role = if is_manager { "manager" } else { "node" };
    let stopped = if in_own_network {
        None
    } else {
        stopped_uplink(interfaces)
    };
    let present = match (
        uplink_address(interfaces),
        uplink_without_address(interfaces),
    ) {
        (Some((device, address)), _) => match stopped {
            Some(stopped) => format!(
                "{} is down, and {device} has {}",
                stopped.name, address.addr
            ),
            None => format!("{device} has {}", address.addr),
        },
        (None, Some(bare)) => format!("{} has lost its address", bare.name),
        (None, None) => "no interface has an address that other nodes can reach".to_owned(),
    };
    let holder = holder_of(host, advertised, ctx);
    let moved = holder
        .as_ref()
        .map(|holder| format!(", and {} has it now", holder.name))
        .unwrap_or_default();
    let summary = format!(
        "this {role} advertises {advertised}, but none of its interfaces has that address{moved} ({present})"
    );
    let finding = out
        .report(host, summary, first)
        .with(Evidence::value(interfaces, held_addresses(interfaces)));
    if let Some(holder) = &holder {
        finding.with(holder.evidence.clone());
    }
    if let (Ok(state), Some(saved)) = (&state, saved) {
        let local = match local {
            Some(local) if has_local => format!("; LocalAddr: {local}, on an interface"),
            Some(local) => format!("; LocalAddr: {local}, on no interface"),
            None => String::new(),
        };
        finding.with(Evidence::value(
            state,
            format!("AdvertiseAddr: {}{local}", saved.advertise_addr),
        ));
    }
    if has_local && !in_own_network {
        // The host still has its local address, so the advertised one may belong to NAT.
        finding
            .confidence(Confidence::Low)
            .severity(Severity::Warning);
    } else if local.is_none() && !in_own_network {
        finding.confidence(Confidence::Medium);
    }
    let cut_off = !another_manager_answers(host, is_manager, ctx);
    let only_manager = is_manager && cut_off;
    let mut repair = match (holder, uplink_address(interfaces)) {
        (Some(holder), Some((device, _))) if only_manager => {
            move_address_back(host, advertised, &holder, device, ctx)
        }
        // A node can join again only from an address from which a manager answers.
        (None, Some(_)) if cut_off && (stopped.is_some() || !is_manager) => {
            let renumbered =
                (!is_manager).then(|| step!("shared/ask-renumbered-manager", Target::AnyManager));
            restore_network(host, advertised, stopped, ctx).then(renumbered)
        }
        _ => remedy(host, advertised, interfaces, is_manager, only_manager, ctx),
    };
    // A swarm component that could not listen at its start does not try again.
    let cannot_listen = info.as_ref().is_ok_and(|info| {
        info.swarm.state == LocalState::Error
            && info
                .swarm
                .error
                .contains("bind: cannot assign requested address")
    });
    if only_manager && cannot_listen {
        repair.steps.push(Step::restart_engine(&host.name));
        repair.impact =
            "All tasks on this node restart. Make the address permanent in the network configuration.".into();
    }
    // A new lease or a new network gives each host another address.
    let has_others = info.is_ok_and(|info| {
        info.swarm
            .managers
            .iter()
            .any(|manager| manager.node_id != info.swarm.node_id)
    });
    if only_manager && ctx.snapshot.nodes.get().is_ok() && finding.confidence == Confidence::High {
        offer_move(&mut repair, &roster);
    }
    finding.remedy(
        repair.then(
            (only_manager && has_others)
                .then(|| step!("swarm/check-other-addresses", Target::EachOtherNode)),
        ),
    );
    Ok(())
}

/// For a user without access to the engine: gossip logs its addresses when it starts. Behind NAT an interface has the local one.
fn by_log(host: &Host, out: &mut Findings<'_>) -> Option<()> {
    let (log, interfaces) = (host.log.get().ok()?, host.interfaces.get().ok()?);
    let line = since_start(log)
        .iter()
        .rfind(|line| line.message.starts_with("Initializing Libnetwork Agent"))?;
    // Older engines write the fields into the message.
    let address = |field: &str, older: &str| {
        let in_message = || {
            line.message
                .split(' ')
                .find_map(|word| word.strip_prefix(older))
        };
        saved_ip(
            line.fields
                .get(field)
                .map(String::as_str)
                .or_else(in_message)?,
        )
    };
    let (advertised, local) = (
        address("advertise-addr", "Adv-addr=")?,
        address("local-addr", "Local-addr=")?,
    );
    let holds = |addr| interfaces.iter().any(|interface| interface.holds(addr));
    if holds(advertised) || holds(local) && !is_in_own_network(advertised, interfaces) {
        return None;
    }
    let present = uplink_address(interfaces)
        .map(|(device, address)| format!(" ({device} has {})", address.addr));
    let summary = format!(
        "this node advertises {advertised}, but none of its interfaces has that address{}",
        present.unwrap_or_default()
    );
    out.report(host, summary, Evidence::log(log, line))
        .with(Evidence::value(interfaces, held_addresses(interfaces)))
        .confidence(Confidence::Medium)
        .remedy(remedy!(
            "swarm/restore-advertised-address",
            host,
            advertised
        ));
    Some(())
}

/// Raft keeps the address of a manager permanently, even when a new cluster is forced with another one.
fn saved_by_raft(
    host: &Host,
    advertised: IpAddr,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    // A missing node list is reported with the other managers.
    let Ok(nodes) = ctx.snapshot.nodes.get() else {
        return Ok(());
    };
    let interfaces = host.interfaces.get()?;
    let Some(node) = ctx.node_of(host)? else {
        return Ok(());
    };
    let Some(raft) = node.manager.as_ref().and_then(|manager| manager.addr) else {
        return Ok(());
    };
    if raft.ip() == advertised
        || interfaces
            .iter()
            .any(|interface| interface.holds(raft.ip()))
    {
        return Ok(());
    }
    let summary = format!(
        "nodes that join have no overlay network because raft sends them to this manager's old address {}",
        raft.ip()
    );
    out.report(
        host,
        summary,
        Evidence::value(
            nodes,
            format!("ManagerStatus.Addr: {raft}; advertised: {advertised}"),
        ),
    )
    .with(Evidence::value(interfaces, held_addresses(interfaces)))
    .remedy(remedy(host, raft.ip(), interfaces, true, true, ctx));
    Ok(())
}

/// Whether a manager is known that could demote this one and take it back.
fn another_manager_answers(host: &Host, is_manager: bool, ctx: &CheckContext<'_>) -> bool {
    let seen = Managers::seen_from(host, 1);
    // To demote a manager, the others need a quorum without it.
    let wanted = |managers: &Managers| if is_manager { managers.needed() } else { 1 };
    let too_few =
        |managers: &Managers| !managers.others.is_empty() && managers.present() <= wanted(managers);
    join_target(&host.name, ctx).is_some() && !seen.is_ok_and(|managers| too_few(&managers))
}

/// NAT translates no address of the host's own network; any other may be its work.
fn is_in_own_network(addr: IpAddr, interfaces: &[Interface]) -> bool {
    interfaces
        .iter()
        .flat_map(|interface| &interface.addresses)
        .any(|own| own.covers(addr))
}

fn remedy(
    host: &Host,
    old: IpAddr,
    interfaces: &[Interface],
    is_manager: bool,
    only_manager: bool,
    ctx: &CheckContext<'_>,
) -> Remedy {
    match uplink_address(interfaces) {
        // Without an address that others can reach there is nothing to rejoin with.
        None => {
            let device =
                uplink_without_address(interfaces).map(|interface| interface.name.as_str());
            restore_address(host, old, device, ctx)
        }
        Some((device, _)) if only_manager => restore_address(host, old, Some(device), ctx),
        Some((_, address)) if is_manager => {
            rejoin_manager(&host.name, &address.addr.to_string(), ctx)
        }
        Some((_, address)) => rejoin_worker(&host.name, &address.addr.to_string(), ctx),
    }
}

/// The addresses of all interfaces but the loopback one.
fn held_addresses(interfaces: &[Interface]) -> String {
    let all = interfaces.iter().filter(|interface| interface.name != "lo");
    let all = joined(all.flat_map(|it| {
        it.addresses
            .iter()
            .map(|own| format!("{} {}/{}", it.name, own.addr, own.prefix))
    }));
    if all.is_empty() {
        "no interface has an address".to_owned()
    } else {
        all
    }
}

/// With DHCP the old address is often gone for good. If the swarm has only one manager, it can move to the new one.
fn offer_move(remedy: &mut Remedy, roster: &Roster) {
    let managers: Vec<_> = roster
        .nodes()
        .iter()
        .filter(|node| node.is_manager)
        .collect();
    if let [manager] = managers[..]
        && let Some((old, new)) = manager.moved()
    {
        remedy
            .steps
            .push(step!("swarm/move-only-manager", &manager.name, old, new));
        remedy.relocation = Some(Relocation {
            manager: manager.name.clone(),
            old,
            new,
        });
    }
}
