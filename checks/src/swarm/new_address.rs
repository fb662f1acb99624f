//! Recognises a changed address where no engine advertises the old one any more. `swarm/stale-advertise-addr` reports these cases.

use std::net::IpAddr;
use swarm_facts::log::Line;
use swarm_facts::swarm::{Node, NodeState, saved_ip};
use swarm_facts::{Host, NodeName, Sourced};
use swarm_model::links::local_addresses::{carried_over, is_in_own_network, uplink_address};
use swarm_model::links::reachability::{Reach, probes_by_peer};
use swarm_model::{CheckContext, Confidence, Evidence, Findings, Subject, Target};

/// Reports the workers that are listed as down at a silent address, while their MAC address answers at another one.
pub(super) fn report_new_leases(host: &Host, nodes: &Sourced<Vec<Node>>, out: &mut Findings<'_>) {
    let workers = nodes.iter().filter(|node| node.manager.is_none());
    let down = Vec::from_iter(workers.filter(|node| node.state == NodeState::Down));
    if down.is_empty() {
        return;
    }
    let (neighbours, probes) = match (host.neighbours.get(), host.probes.get()) {
        (Ok(neighbours), Ok(probes)) => (neighbours, probes),
        (Err(gap), _) | (_, Err(gap)) => {
            if gap.why.is_inconclusive() {
                out.inconclusive(host, gap);
            }
            return;
        }
    };

    let reaches = probes_by_peer(probes);
    let reach_of = |addr: IpAddr| reaches.iter().find(|reach| reach.peer.addr == addr);
    let is_listed = |addr: IpAddr| {
        nodes
            .iter()
            .flat_map(Node::addresses)
            .any(|own| own == addr)
    };

    for node in down {
        let mut entries = neighbours.iter().filter(|entry| !entry.mac.is_empty());
        let Some(old) = entries.clone().find(|entry| Some(entry.addr) == node.addr) else {
            continue;
        };
        let is_silent = reach_of(old.addr).is_some_and(|reach| !reach.host_answers());
        let new = entries.find(|entry| {
            entry.mac == old.mac
                && !is_listed(entry.addr)
                && reach_of(entry.addr).is_some_and(Reach::engine_answers)
        });
        let Some(new) = new.filter(|_| is_silent) else {
            continue;
        };

        let summary = headline!(
            "{}'s address changed from {} to {}, and the managers still list it as down at the old one",
            node.name,
            old.addr,
            new.addr
        );
        let shown = format!(
            "{} (silent) and {} have the MAC address {}",
            old.addr, new.addr, old.mac
        );
        let listed = format!(
            "{}: Status.State: down; Status.Addr: {}",
            node.name, old.addr
        );
        let new_name = NodeName(new.addr.to_string());
        out.report(node, summary, Evidence::value(neighbours, shown))
            .with(Evidence::value(nodes, listed))
            .also_affects(Subject::Node(new_name))
            .has_moved(&node.name, old.addr, Some(new.addr))
            .confidence(Confidence::Medium)
            .remedy(remedy!(
                "swarm/register-new-address",
                &node.name,
                addr = new.addr
            ));
    }
}

/// Reports a worker that has come up in another subnet, and knows its managers only by addresses of the old one.
pub(super) fn report_new_subnet(
    host: &Host,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> Option<()> {
    let reaches = probes_by_peer(host.probes.get().ok()?);
    let mut managers = reaches
        .iter()
        .filter(|reach| reach.peer.manager_port.is_some());
    let manager = managers.clone().next()?.peer.addr;
    if host.is_manager() != Ok(false) || managers.any(Reach::host_answers) {
        return None;
    }

    let log = host.log.get().ok()?;
    let interfaces = host.interfaces.get().ok()?;
    let (device, own) = uplink_address(interfaces)?;

    // The host's last address before the present one has to be in the managers' subnet, and outside each of its present ones.
    let mut starts = log
        .lines
        .iter()
        .rev()
        .filter_map(|line| Some((line, local_address(line)?)));
    let (line, old) =
        starts.find(|(_, addr)| !interfaces.iter().any(|interface| interface.holds(*addr)))?;
    let old_subnet = swarm_facts::host::Address {
        addr: old,
        prefix: own.prefix,
    };
    if is_in_own_network(old, interfaces) || !old_subnet.covers(manager) {
        return None;
    }

    let summary = format!(
        "this node's subnet changed from that of {old} to {own}, and it knows its manager only as {manager} in the old one"
    );
    let shell_join = swarm_model::remedies::rejoin::join_command(None, None);
    let finding = out.report(host, summary, Evidence::log(log, line));
    finding
        .with(Evidence::value(interfaces, format!("{device} {own}")))
        .also_affects(Subject::Node(ctx.name_of(manager)))
        .has_moved(
            &ctx.name_of(manager),
            manager,
            carried_over(manager, old, own),
        )
        .confidence(Confidence::Medium)
        .remedy(
            remedy!(
                "swarm/follow-new-subnet",
                host,
                other_site = Target::AnyManager,
                manager
            )
            .then([step!("network/join-present-managers", host, shell_join)]),
        );
    Some(())
}

/// The address with which gossip started.
fn local_address(line: &Line) -> Option<IpAddr> {
    let is_start = line.is_gossip_start();
    saved_ip(line.fields.get("local-addr").filter(|_| is_start)?)
}
