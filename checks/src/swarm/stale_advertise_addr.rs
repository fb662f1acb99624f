use super::moved_together::{lost_network, report_renumbered, report_swapped};
use super::new_address::{report_new_leases, report_new_subnet};
use std::net::IpAddr;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::host::{Address, Interface};
use swarm_facts::join_progress::since_start;
use swarm_facts::log::Line;
use swarm_facts::swarm::{LocalState, Node, saved_ip};
use swarm_facts::{GapReason, Host, NodeName, Sourced};
use swarm_model::links::local_addresses::{
    address_in_place_of, is_in_own_network, local_holder, private_side_of, rival_address,
    stopped_uplink, uplink_without_address,
};
use swarm_model::members::identity::Roster;
use swarm_model::members::managers::Managers;
use swarm_model::members::moved_manager::moved_managers;
use swarm_model::members::moved_worker::{MovedWorker, moved_workers};
use swarm_model::phrase::joined;
use swarm_model::remedies::rejoin::{join_target, rejoin_manager, rejoin_worker};
use swarm_model::remedies::restore_address::{
    Holder, holder_of, move_address_back, restore_address, restore_network,
};
use swarm_model::remedy::{Choice, Relocation};
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Finding, Findings, Headline, Remedy, Severity,
    Step, Subject, Target,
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
    /// Restore the old address if an interface has lost its only address. Do the same if no manager answers the host at its
    /// current address, for example because a VPN is disconnected.
    ///
    /// If a worker has a new address, make it leave and join again. If the node is one of several managers, demote it,
    /// leave, and join with its current address. If it is the only manager, the fastest and safest fix is to add the old
    /// address back as a second address. `--force-new-cluster --advertise-addr` does not change the address that raft has
    /// saved. Without that address a new worker has no overlay network and stays Down after a restart, and a new manager
    /// breaks the quorum. To move the only manager permanently, run `swarm-doctor backup`, stop dockerd, and run
    /// `swarm-doctor restore --advertise-addr`; `run --fix=destructive --advertise-addr` does all three. If another machine
    /// now has the address, such as a keepalived floating address, remove it from that machine first. If managers have
    /// swapped addresses, swap them back, because no manager can rejoin without a quorum. If the whole subnet changed, add
    /// each node's old address as a second address.
    ///
    /// ## When it is wrong
    /// Behind 1:1 NAT no interface has the advertised address, and that is intended. In that case the local address, which
    /// swarm also saved, is still on an interface, and advertise-addr-behind-nat reports the node instead.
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

/// Looks first for nodes that have swapped addresses. Otherwise, a manager's node list shows which other nodes have moved.
/// Last comes this host's own address. The "roster" lists each known node with its old and its present address.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let roster = ctx.roster();
    let swapped = roster.swapped();
    if !swapped.is_empty() {
        report_swapped(&swapped, host, out)?;
        // If this host is one of the swapped nodes, that finding already covers its address.
        if swapped.iter().any(|node| node.name == host.name) {
            return Ok(());
        }
        return check_own_address(host, ctx, out);
    }

    match ctx.snapshot.nodes.get() {
        Ok(nodes) => {
            report_moved_managers(host, nodes, ctx, out);
            report_moved_workers(host, ctx, out);
            report_new_leases(host, nodes, out);
        }
        Err(gap) if gap.why.is_inconclusive() => out.inconclusive(Subject::Cluster, gap),
        // A worker has no node list, and is judged by its own address.
        Err(_) => {}
    }

    let earlier = out.found.len();
    let result = check_own_address(host, ctx, out);
    if out.found.len() == earlier {
        report_new_subnet(host, ctx, out);
    }
    result
}

fn report_moved_managers(
    host: &Host,
    nodes: &Sourced<Vec<Node>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    for moved in moved_managers(host, nodes) {
        let name = &moved.node.name;
        let raft_addr = moved.raft;
        let session_addr = moved.session;
        let summary = raft_dials_old_address(name, raft_addr.ip(), session_addr);
        let shown = format!(
            "ManagerStatus.Addr: {raft_addr}, unreachable; Status.State: ready; Status.Addr: {session_addr}"
        );
        let finding = out.report(
            Subject::Node(name.clone()),
            summary,
            Evidence::value(nodes, shown),
        );

        // This node's probes of the old address confirm the node list.
        if let Ok(probes) = host.probes.get() {
            let probes_of_old_addr = probes
                .iter()
                .filter(|probe| probe.peer.addr == raft_addr.ip());
            let tried: Vec<_> = probes_of_old_addr
                .map(|probe| format!("{} {}", probe.attempt, probe.outcome))
                .collect();
            if !tried.is_empty() {
                finding.with(Evidence::value(
                    probes,
                    format!("{}: {}", raft_addr.ip(), tried.join(", ")),
                ));
            }
        }
        finding
            .has_moved(name, raft_addr.ip(), Some(session_addr))
            .remedy(rejoin_manager(name, &session_addr.to_string(), ctx));
    }
}

fn report_moved_workers(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
    let Some(workers) = out.known(Subject::Cluster, moved_workers(host, ctx)) else {
        return;
    };
    for worker in &workers {
        // `swarm/local-advertise-addr` reports addresses that exist separately on every host.
        if local_holder(host, worker.old).is_none() {
            report_worker(worker, host, ctx, out);
        }
    }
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
    let was_in_own_network = host
        .interfaces
        .get()
        .is_ok_and(|interfaces| is_in_own_network(*old, interfaces));
    let summary = if was_in_own_network {
        headline!(
            "{}'s address changed from {old} to {present}, but gossip still uses the old one",
            node.name
        )
    } else {
        headline!(
            "{} advertises {old} and connects from {present}: it is behind NAT, or its address changed",
            node.name
        )
    };
    let finding = out.report(*node, summary, Evidence::value(nodes, worker.entry()));
    worker
        .add_evidence(finding)
        .has_moved(&node.name, *old, Some(*present))
        .remedy(rejoin_worker(&node.name, &present.to_string(), ctx));
}

/// An advertised address that none of the host's interfaces has.
struct StaleAddress<'a> {
    host: &'a Host,
    interfaces: &'a Sourced<Vec<Interface>>,
    advertised: IpAddr,
    /// The local address that swarm saved beside the advertised one. Behind NAT, the two differ.
    local: Option<IpAddr>,
}

/// Reports an advertised address that no interface has, unless NAT explains it. If the whole subnet has changed,
/// one finding covers all nodes.
fn check_own_address(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let state_file = host.swarm_state.get();
    let info = host.info.get();
    let saved = state_file
        .as_ref()
        .ok()
        .and_then(|file| file.value.as_ref());
    // The engine knows the address while the node is a member; the file has it otherwise.
    let reported_by_engine = info.as_ref().ok().and_then(|info| info.swarm.node_addr);
    let Some(advertised) =
        reported_by_engine.or_else(|| saved.and_then(|saved| saved_ip(&saved.advertise_addr)))
    else {
        return check_without_address(host, out);
    };

    let interfaces = host.interfaces.get()?;
    if has_address(interfaces, advertised) {
        return check_raft_address(host, advertised, ctx, out);
    }

    if address_seen_by_leader(host, ctx) == Some(advertised) {
        // This node's connections arrive from the advertised address, so it is behind working NAT.
        return Ok(());
    }

    let local = saved.and_then(|saved| saved_ip(&saved.local_addr));
    let stale = StaleAddress {
        host,
        interfaces,
        advertised,
        local,
    };
    // `swarm/advertise-addr-behind-nat` reports NAT, but only for an address that the engine reports.
    if reported_by_engine.is_some() && stale.looks_like_nat() {
        return Ok(());
    }

    let roster = ctx.roster();
    // All nodes may have moved to a new subnet, unless this host still has the local address that it joined with.
    if let Some(old) = lost_network(&roster, host)
        && !stale.has_saved_local_address()
    {
        let finding = report_renumbered(old, &roster, host, out)?;
        if let Some(remedy) = finding.and_then(|finding| finding.remedy.as_mut()) {
            offer_move(remedy, &roster);
        }
        return Ok(());
    }

    let evidence = match (&info, &state_file) {
        (Ok(info), _) if reported_by_engine.is_some() => {
            Evidence::value(info, format!("Swarm.NodeAddr: {advertised}"))
        }
        (_, Ok(file)) => Evidence::value(file, format!("AdvertiseAddr: {advertised}")),
        (_, Err(gap)) => Evidence::gap(gap),
    };
    let holder = holder_of(host, advertised, ctx);
    let finding = stale.report(evidence, holder.as_ref(), out);
    let remedy = stale.remedy(holder, finding.confidence, &roster, ctx);
    finding.remedy(remedy);
    Ok(())
}

/// No advertised address is known. That is fine for a node outside a swarm, and a gap if the sources could not be read.
fn check_without_address(host: &Host, out: &mut Findings<'_>) -> CheckResult {
    let info = host.info.get();
    let Err(state_gap) = host.swarm_state.get() else {
        return Ok(());
    };

    match info {
        Ok(info) if info.swarm.state == LocalState::Inactive => Ok(()),
        Ok(_) => Err(state_gap),
        // This user may not ask the engine, but may be able to read its log.
        Err(info_gap) if matches!(info_gap.why, GapReason::Denied { .. }) => {
            report_from_log(host, out).ok_or(info_gap)
        }
        Err(info_gap) => Err(info_gap),
    }
}

impl StaleAddress<'_> {
    fn has_saved_local_address(&self) -> bool {
        self.local
            .is_some_and(|local| has_address(self.interfaces, local))
    }

    fn is_in_own_network(&self) -> bool {
        is_in_own_network(self.advertised, self.interfaces)
    }

    /// Behind NAT the host has a private address of its own, and the advertised one lies outside the host's networks.
    fn looks_like_nat(&self) -> bool {
        let has_private_side = match self.local {
            Some(_) => self.has_saved_local_address(),
            None => private_side_of(self.advertised, self.interfaces).is_some(),
        };
        has_private_side && !self.is_in_own_network()
    }

    /// An interface that is down and may have had the address, such as that of a VPN. An address from a network that the
    /// host is still in is not attributed to such an interface.
    fn stopped_interface(&self) -> Option<&Interface> {
        if self.is_in_own_network() {
            None
        } else {
            stopped_uplink(self.interfaces)
        }
    }

    /// `holder` is the machine that has the address now.
    fn report<'f>(
        &self,
        evidence: Evidence,
        holder: Option<&Holder>,
        out: &'f mut Findings<'_>,
    ) -> &'f mut Finding {
        let Self {
            host,
            interfaces,
            advertised,
            local,
        } = *self;
        let is_manager = host.is_manager().unwrap_or(false);
        let role = if is_manager { "manager" } else { "node" };
        let uplink_note = describe_uplink(host, advertised, self.stopped_interface());
        let holder_note = holder
            .map(|holder| format!(", and {} has it now", holder.name))
            .unwrap_or_default();
        let summary = format!(
            "this {role} advertises {advertised}, but none of its interfaces has that address{holder_note} ({uplink_note})"
        );

        let finding = out
            .report(host, summary, evidence)
            .with(Evidence::value(interfaces, describe_addresses(interfaces)))
            .with_all(holder.map(|holder| holder.evidence.clone()))
            .with_all(self.quote_saved_state());

        // An address outside the host's network may belong to NAT. That is likely if the host still has the local address
        // that swarm saved, and possible if swarm saved none.
        if !self.is_in_own_network() {
            if self.has_saved_local_address() {
                finding
                    .confidence(Confidence::Low)
                    .severity(Severity::Warning);
            } else if local.is_none() {
                finding.confidence(Confidence::Medium);
            }
        }
        finding
    }

    fn quote_saved_state(&self) -> Option<Evidence> {
        let state = self.host.swarm_state.get().ok()?;
        let saved = state.value.as_ref()?;
        let local = match self.local {
            Some(local) if self.has_saved_local_address() => {
                format!("; LocalAddr: {local}, on an interface")
            }
            Some(local) => format!("; LocalAddr: {local}, on no interface"),
            None => String::new(),
        };
        Some(Evidence::value(
            state,
            format!("AdvertiseAddr: {}{local}", saved.advertise_addr),
        ))
    }

    fn remedy(
        &self,
        holder: Option<Holder>,
        confidence: Confidence,
        roster: &Roster,
        ctx: &CheckContext<'_>,
    ) -> Remedy {
        let Self {
            host,
            interfaces,
            advertised,
            ..
        } = *self;
        let stopped = self.stopped_interface();
        let is_manager = host.is_manager().unwrap_or(false);
        let cannot_rejoin = !can_rejoin(host, is_manager, ctx);
        let role = match (is_manager, cannot_rejoin) {
            (true, true) => Role::OnlyManager,
            (true, false) => Role::Manager,
            (false, _) => Role::Worker,
        };

        // A node can join again only if a manager answers it. If none does, a worker needs its old network back, and so does
        // a manager with an interface that is down.
        let needs_old_network = cannot_rejoin && (stopped.is_some() || !is_manager);
        let repair = match (holder, address_in_place_of(advertised, host)) {
            // The only manager needs its old address, so it has to be taken from the machine that has it now.
            (Some(holder), Some((device, _))) if role == Role::OnlyManager => {
                move_address_back(host, advertised, &holder, device, ctx)
            }
            (None, Some((device, _))) if needs_old_network => {
                let ask_manager = (!is_manager)
                    .then(|| step!("shared/ask-renumbered-manager", Target::AnyManager));
                let restore = if stopped.is_none() && self.is_in_own_network() {
                    restore_address(host, advertised, Some(device), ctx)
                } else {
                    restore_network(host, advertised, stopped, ctx)
                };
                restore.then(ask_manager)
            }
            _ => restore_or_rejoin(host, advertised, interfaces, role, ctx),
        };

        if role == Role::OnlyManager {
            with_steps_for_only_manager(repair, host, confidence, roster, ctx)
        } else {
            repair
        }
    }
}

/// Decides how a node can get a working address.
#[derive(Clone, Copy, PartialEq)]
enum Role {
    Worker,
    Manager,
    /// No other manager can demote this one and let it join again.
    OnlyManager,
}

fn has_address(interfaces: &[Interface], addr: IpAddr) -> bool {
    interfaces.iter().any(|interface| interface.holds(addr))
}

/// The source address of this node's session. `None` on the leader, which connects to itself.
fn address_seen_by_leader(host: &Host, ctx: &CheckContext<'_>) -> Option<IpAddr> {
    let node = ctx.node_of(host).ok()??;
    let is_leader = node.manager.as_ref().is_some_and(|manager| manager.leader);
    if is_leader { None } else { node.addr }
}

fn describe_uplink(host: &Host, old: IpAddr, stopped: Option<&Interface>) -> String {
    match (
        address_in_place_of(old, host),
        uplink_without_address(host.interfaces.items()),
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
    }
}

fn with_steps_for_only_manager(
    mut repair: Remedy,
    host: &Host,
    confidence: Confidence,
    roster: &Roster,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let info = host.info.get();

    // A swarm component that could not listen at its start does not try again.
    let cannot_listen = info.as_ref().is_ok_and(|info| {
        info.swarm.state == LocalState::Error
            && info
                .swarm
                .error
                .contains("bind: cannot assign requested address")
    });
    if cannot_listen {
        repair.steps.push(Step::restart_engine(&host.name));
        repair.impact =
            "All tasks on this node restart. Make the address permanent in the network configuration.".into();
    }

    // Only the node list shows that there is no other manager, and a lower confidence means that the address may belong to NAT.
    let has_node_list = ctx.snapshot.nodes.get().is_ok();
    if has_node_list && confidence == Confidence::High {
        offer_move(&mut repair, roster);
        if repair
            .relocation
            .as_ref()
            .is_some_and(|it| have_all_moved_along(it, roster))
        {
            return only_move(repair);
        }
    }

    // A new DHCP lease or a new network has probably changed the other hosts' addresses too.
    let has_other_managers = info.is_ok_and(|info| {
        info.swarm
            .managers
            .iter()
            .any(|manager| manager.node_id != info.swarm.node_id)
    });
    repair.then(
        has_other_managers.then(|| step!("swarm/check-other-addresses", Target::EachOtherNode)),
    )
}

/// Reads an address from a field of the line. Older engines write it into the message instead, after `old_prefix`.
fn logged_address(line: &Line, field: &str, old_prefix: &str) -> Option<IpAddr> {
    match line.fields.get(field) {
        Some(value) => saved_ip(value),
        None => saved_ip(
            line.message
                .split(' ')
                .find_map(|word| word.strip_prefix(old_prefix))?,
        ),
    }
}

/// Without access to the engine, uses the addresses that gossip logs when it starts. Returns `None` if nothing was reported.
fn report_from_log(host: &Host, out: &mut Findings<'_>) -> Option<()> {
    let log = host.log.get().ok()?;
    let interfaces = host.interfaces.get().ok()?;
    let line = since_start(log)
        .iter()
        .rfind(|line| line.is_gossip_start())?;
    let advertised = logged_address(line, "advertise-addr", "Adv-addr=")?;
    let local = logged_address(line, "local-addr", "Local-addr=")?;

    let is_behind_nat =
        has_address(interfaces, local) && !is_in_own_network(advertised, interfaces);
    if has_address(interfaces, advertised) || is_behind_nat {
        return None;
    }

    let present = address_in_place_of(advertised, host)
        .map(|(device, address)| format!(" ({device} has {})", address.addr));
    let summary = format!(
        "this node advertises {advertised}, but none of its interfaces has that address{}",
        present.unwrap_or_default()
    );
    out.report(host, summary, Evidence::log(log, line))
        .with(Evidence::value(interfaces, describe_addresses(interfaces)))
        .confidence(Confidence::Medium)
        .remedy(remedy!(
            "swarm/restore-advertised-address",
            host,
            advertised
        ));
    Some(())
}

/// Reports a manager that has its advertised address, but not the one that raft has saved for it. Raft keeps the address of
/// a manager permanently, even when a new cluster is forced with another one.
fn check_raft_address(
    host: &Host,
    advertised: IpAddr,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    // The address in raft comes from the node list. `run` deals with a list that could not be read.
    let Ok(nodes) = ctx.snapshot.nodes.get() else {
        return check_remembered_address(host, advertised, ctx, out);
    };
    let interfaces = host.interfaces.get()?;
    let Some(node) = ctx.node_of(host)? else {
        return Ok(());
    };
    let Some(raft_addr) = node.manager.as_ref().and_then(|manager| manager.addr) else {
        return Ok(());
    };
    if raft_addr.ip() == advertised || has_address(interfaces, raft_addr.ip()) {
        return Ok(());
    }

    let mut remedy = restore_or_rejoin(host, raft_addr.ip(), interfaces, Role::OnlyManager, ctx);
    if nodes.iter().filter(|other| other.manager.is_some()).count() == 1 {
        add_move(
            &mut remedy,
            Relocation {
                manager: host.name.clone(),
                old: raft_addr.ip(),
                new: advertised,
            },
        );
    }
    let summary = format!(
        "nodes that join have no overlay network because raft sends them to this manager's old address {}",
        raft_addr.ip()
    );
    out.report(
        host,
        summary,
        Evidence::value(
            nodes,
            format!("ManagerStatus.Addr: {raft_addr}; advertised: {advertised}"),
        ),
    )
    .with(Evidence::value(interfaces, describe_addresses(interfaces)))
    .remedy(remedy);
    Ok(())
}

/// A manager that has joined without `--advertise-addr` advertises whichever address it has. Only its own entry among the
/// managers shows the one that raft dials. Outside its subnets, that may be the address of a NAT.
fn check_remembered_address(
    host: &Host,
    present: IpAddr,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let (info, interfaces) = (host.info.get()?, host.interfaces.get()?);
    let mut managers = info.swarm.managers.iter();
    let Some(own) = managers.find(|manager| manager.node_id == info.swarm.node_id) else {
        return Ok(());
    };
    let old = own.addr.ip();
    let is_cut_off = has_error(ErrorClass::Leaderless, &info.swarm.error);
    if !is_cut_off || has_address(interfaces, old) || !is_in_own_network(old, interfaces) {
        return Ok(());
    }

    let shown = format!("Swarm.RemoteManagers has this node at {}", own.addr);
    let role = if can_rejoin(host, true, ctx) {
        Role::Manager
    } else {
        Role::OnlyManager
    };
    out.report(
        host,
        raft_dials_old_address(&host.name, old, present),
        Evidence::value(info, shown),
    )
    .with(Evidence::value(interfaces, describe_addresses(interfaces)))
    .remedy(restore_or_rejoin(host, old, interfaces, role, ctx));
    Ok(())
}

fn raft_dials_old_address(name: &NodeName, old: IpAddr, new: IpAddr) -> Headline {
    headline!(
        "{}'s address changed from {old} to {new}, and raft still dials the old one",
        name
    )
}

/// Whether enough other managers answer for this node to leave and join again.
fn can_rejoin(host: &Host, is_manager: bool, ctx: &CheckContext<'_>) -> bool {
    // This node counts itself among those present, so `present() <= others_needed` means that too few others answer.
    let this_node = 1;
    let too_few_answer = Managers::seen_from(host, this_node).is_ok_and(|managers| {
        // To demote a manager, the others need a quorum without it. A worker needs only one manager.
        let others_needed = if is_manager { managers.needed() } else { 1 };
        !managers.others.is_empty() && managers.present() <= others_needed
    });
    join_target(&host.name, ctx).is_some() && !too_few_answer
}

fn restore_or_rejoin(
    host: &Host,
    old: IpAddr,
    interfaces: &[Interface],
    role: Role,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let rejoin = |address: &Address| match role {
        Role::Worker => rejoin_worker(&host.name, &address.addr.to_string(), ctx),
        _ => rejoin_manager(&host.name, &address.addr.to_string(), ctx),
    };
    match address_in_place_of(old, host) {
        // Without an address that others can reach there is nothing to rejoin with.
        None => {
            let device =
                uplink_without_address(interfaces).map(|interface| interface.name.as_str());
            restore_address(host, old, device, ctx)
        }
        Some((device, _)) if role == Role::OnlyManager => {
            restore_address(host, old, Some(device), ctx)
        }
        Some((_, address)) => {
            let mut remedy = rejoin(address);
            if let Some(other) = rival_address(address, host) {
                remedy.warn(&format!(
                    "{} is in the old subnet, but {} is in that of a manager.",
                    address.addr, other.addr
                ));
                remedy.choices.push(Choice {
                    value: other.addr.to_string(),
                    purpose: "join with that address instead".into(),
                    remedy: rejoin(other),
                });
            }
            remedy
        }
    }
}

/// The addresses of all interfaces but the loopback one.
fn describe_addresses(interfaces: &[Interface]) -> String {
    let external = interfaces.iter().filter(|interface| interface.name != "lo");
    let list = joined(external.flat_map(|interface| {
        interface
            .addresses
            .iter()
            .map(|address| format!("{} {}/{}", interface.name, address.addr, address.prefix))
    }));
    if list.is_empty() {
        "no interface has an address".to_owned()
    } else {
        list
    }
}

/// If the swarm has only one manager, adds a step that moves it to its new address. With DHCP the old address is often
/// gone for good.
fn offer_move(remedy: &mut Remedy, roster: &Roster) {
    let managers: Vec<_> = roster
        .nodes()
        .iter()
        .filter(|node| node.is_manager)
        .collect();
    if let [manager] = managers[..]
        && let Some((old, new)) = manager.moved()
    {
        add_move(
            remedy,
            Relocation {
                manager: manager.name.clone(),
                old,
                new,
            },
        );
    }
}

/// Whether other nodes were examined, and all are in the manager's new subnet. Its old address would reach none of them.
fn have_all_moved_along(relocation: &Relocation, roster: &Roster) -> bool {
    let others = roster
        .nodes()
        .iter()
        .filter(|it| it.name != relocation.manager);
    let mut uplinks = others.filter_map(|it| it.uplink.as_ref()).peekable();
    uplinks.peek().is_some()
        && uplinks.all(|it| it.address.covers(relocation.new) && !it.address.covers(relocation.old))
}

/// Makes the move, which is the last step of a remedy, its only one.
fn only_move(mut remedy: Remedy) -> Remedy {
    let Some((Relocation { manager, new, .. }, step)) =
        remedy.relocation.clone().zip(remedy.steps.pop())
    else {
        return remedy;
    };
    let step = Step {
        text: "back the swarm up, and restore it at that address. Each worker then has to leave and join again".into(),
        is_alternative: false,
        ..step
    };
    Remedy {
        relocation: remedy.relocation,
        ..remedy!("swarm/move-swarm", &manager, new).then([step])
    }
}

fn add_move(remedy: &mut Remedy, relocation: Relocation) {
    let Relocation { manager, old, new } = &relocation;
    remedy
        .steps
        .push(step!("swarm/move-only-manager", manager, old, new));
    remedy.relocation = Some(relocation);
}
