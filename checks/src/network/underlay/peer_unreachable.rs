use std::net::SocketAddr;
use swarm_facts::errno::EHOSTUNREACH;
use swarm_facts::host::{Neighbour, NeighbourState};
use swarm_facts::join_progress::since_start;
use swarm_facts::link::Outcome;
use swarm_facts::log::Line;
use swarm_facts::swarm::{GOSSIP_PORT, NodeState};
use swarm_facts::{Availability, GapReason, Host, NodeName};
use swarm_model::links::reachability::{
    Reach, engine_runs, is_in_gossip, note_untested, probes_by_peer,
};
use swarm_model::members::managers::Managers;
use swarm_model::members::moved_host::MovedHost;
use swarm_model::remedies::rejoin::join_command;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Flow, Headline, Remedy, Severity,
    Subject,
};

check! {
    /// Another node of the swarm answers on none of its swarm ports.
    ///
    /// ## Why it matters
    /// Its host is down, its engine is not running, or the network between the two nodes is interrupted. Nodes always use
    /// the addresses that the others advertise. So if a node joined through a different address, such as a public one or a
    /// forwarded port, it stays a member, but its tasks cannot reach tasks on the manager.
    ///
    /// ## How to fix it
    /// If the host refuses connections, start the engine there. If nothing answers, check whether the host runs, and
    /// whether the network or a firewall blocks the path. Connect the nodes by a network or a VPN in which each of them reaches
    /// the addresses of all others, and let them advertise these.
    ///
    /// ## When it is wrong
    /// The other node may be a manager that has left the swarm, but that this node still remembers.
    ///
    /// Source: docker/for-linux#1473; moby `daemon/cluster/noderunner.go`.
    "network/peer-unreachable": Error, "another node does not answer";
    healthy "every other node answers";
    needs Probes, Neighbours, Nodes, Networks, SwarmState, EngineLog, Overlays;
    shows Peer;
    it measures;
    for each Host: run
}

/// Whether the peer was drained, and the managers know that it is down.
fn is_in_maintenance(reach: &Reach<'_>, ctx: &CheckContext<'_>) -> bool {
    let node = reach
        .peer
        .node_id
        .as_ref()
        .and_then(|id| ctx.node(id).ok()?);
    node.is_some_and(|it| it.availability == Availability::Drain && it.state == NodeState::Down)
}

/// Reports each peer with no open swarm port: either its host refuses connections because no engine runs, or nothing answers.
/// A `Reach` holds the results of all probes to one peer.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let probes = host.probes.get()?;
    note_untested(host, probes, |_| Some(GOSSIP_PORT), out);
    let nodes = ctx.snapshot.nodes.get();
    // The neighbour table is optional: it has no nodes behind a router, and bundles of older versions lack it.
    let neighbours = host.neighbours.get();
    let is_worker = nodes
        .as_ref()
        .is_err_and(|gap| matches!(gap.why, GapReason::NotApplicable { .. }));
    // A worker has no vote of its own, so `present` counts only the other managers that answer.
    let own_votes = 0;
    let reaches_no_manager = is_worker
        && Managers::seen_from(host, own_votes).is_ok_and(|managers| managers.present() == 0);

    for reach in probes_by_peer(probes) {
        // A peer that is not in the node list was removed or has moved, and only gossip still remembers it.
        let is_missing_from_node_list = nodes.is_ok() && reach.peer.node_id.is_none();
        if is_missing_from_node_list {
            continue;
        }
        let has_open_port =
            reach.gossip() == Some(&Outcome::Open) || reach.manager() == Some(&Outcome::Open);
        // A peer that was not probed cannot be judged, and one with an open port is reachable.
        if reach.gossip().is_none() || has_open_port {
            continue;
        }

        let is_refused = matches!(reach.gossip(), Some(Outcome::Refused { .. }));
        if is_refused {
            // If the engine runs, it is a firewall that rejects the port, and another check reports that. If it is unknown
            // whether the engine runs, `known` records the gap.
            let is_engine_stopped = out.known(host, engine_runs(host, &reach, ctx)) == Some(false);
            if !is_engine_stopped {
                continue;
            }
        }

        let to = ctx.name_of_peer(reach.peer);
        // A refusal shows that the host is up. For a silent host, the ARP entry helps to explain the silence. Without such
        // an entry, the host may be behind NAT.
        let (arp_entry, join_addr) = if is_refused {
            (None, None)
        } else {
            let entry = neighbours
                .as_ref()
                .ok()
                .and_then(|neighbours| find_current_entry(neighbours, &reach));
            match entry {
                Some(entry) => (Some(entry), None),
                None => (None, joined_through(host, &reach)),
            }
        };
        // If the host answers other probes, its blocked ports have separate findings.
        if !is_refused && reach.host_answers() {
            continue;
        }

        let is_needed_manager = reaches_no_manager && reach.peer.manager_port.is_some();
        let (summary, mut remedy) =
            if is_refused && is_needed_manager && has_left(host, &reach, ctx) {
                explain_departed_manager(&to)
            } else if is_refused {
                explain_stopped_engine(&to)
            } else if let Some(join_addr) = join_addr {
                explain_unreachable_address(host, &reach, &to, join_addr)
            } else {
                explain_silence(host, &reach, &to, arp_entry)
            };

        let finding = out.report(
            Subject::link(host, to.clone()),
            summary,
            Evidence::value(probes, reach.describe()),
        );
        finding.about(Flow::tcp(GOSSIP_PORT));
        if is_in_maintenance(&reach, ctx) {
            finding.severity(Severity::Warning);
        }
        if let Some(port) = reach.peer.manager_port {
            finding.about(Flow::tcp(port));
        }
        if let (Ok(neighbours), Some(arp_entry)) = (&neighbours, arp_entry) {
            finding.with(Evidence::value(neighbours, describe_neighbour(arp_entry)));
        }
        if is_needed_manager {
            // From here, a manager with a new address looks like one that is off.
            let is_absent = arp_entry.is_none_or(|entry| entry.state != NeighbourState::Reachable);
            if is_absent && !reach.host_answers() {
                finding.moved = vec![MovedHost::new(&to, reach.peer.addr, None)];
            }
            // Neither address is known, so the command has a placeholder for the manager.
            let shell_join = join_command(None, None);
            remedy
                .steps
                .push(step!("network/join-present-managers", host, shell_join));
        }
        finding.confidence(Confidence::Medium).remedy(remedy);
    }
    Ok(())
}

fn explain_departed_manager(to: &NodeName) -> (Headline, Remedy) {
    let summary = headline!("the manager {} is no longer in the swarm", to);
    (summary, remedy!("swarm/replace-departed-manager", to))
}

fn explain_stopped_engine(to: &NodeName) -> (Headline, Remedy) {
    let summary = headline!(
        "{} is up, but no engine listens on its swarm ports: it has left the swarm, or dockerd is stopped",
        to
    );
    (summary, remedy!("network/start-peer-engine", to))
}

fn explain_unreachable_address(
    host: &Host,
    reach: &Reach<'_>,
    to: &NodeName,
    join_addr: SocketAddr,
) -> (Headline, Remedy) {
    let summary = headline!(
        "{} does not answer at its advertised address {} ({} joined the swarm through {join_addr})",
        to,
        reach.peer.addr,
        host.name
    );
    (summary, remedy!("network/advertise-reachable-address", to))
}

fn has_left(host: &Host, reach: &Reach<'_>, ctx: &CheckContext<'_>) -> bool {
    ctx.roster()
        .non_member_at(reach.peer.addr, host.swarm_id())
        .is_some()
}

fn find_current_entry<'a>(neighbours: &'a [Neighbour], reach: &Reach<'_>) -> Option<&'a Neighbour> {
    neighbours.iter().find(|neighbour| {
        neighbour.addr == reach.peer.addr && neighbour.state != NeighbourState::Stale
    })
}

/// Returns the summary and the remedy for a peer that answers no probe at all.
fn explain_silence(
    host: &Host,
    reach: &Reach<'_>,
    to: &NodeName,
    arp_entry: Option<&Neighbour>,
) -> (Headline, Remedy) {
    let in_gossip = is_in_gossip(host, reach).unwrap_or(false);
    let got_icmp_error = reach.gossip()
        == Some(&Outcome::Unreachable {
            errno: EHOSTUNREACH,
        });
    let has_unsent_probe = reach
        .outcomes()
        .any(|outcome| matches!(outcome, Outcome::NotSent { .. }));
    let is_rejected = got_icmp_error && has_unsent_probe;
    let no_answer = if has_unsent_probe {
        headline!("{} does not answer on its swarm ports", to)
    } else {
        headline!(
            "{} does not answer on its swarm ports or to any other probe",
            to
        )
    };

    match arp_entry.map(|arp_entry| arp_entry.state) {
        Some(NeighbourState::Failed) => (
            headline!(
                "{}, and no host on this network answers ARP for {}",
                no_answer,
                reach.peer.addr
            ),
            remedy!("network/restore-host-without-arp", to),
        ),
        // Without root, no echo can be sent, so ARP or gossip has to show that the host is up.
        state if is_rejected && (state == Some(NeighbourState::Reachable) || in_gossip) => (
            headline!(
                "{GOSSIP_PORT}/tcp from {} to {} is rejected with an ICMP error, as firewalls do",
                host.name,
                to
            ),
            remedy!("network/open-peer-firewall", to),
        ),
        Some(NeighbourState::Reachable) => (
            headline!(
                "{}, although the host answers ARP for {}",
                no_answer,
                reach.peer.addr
            ),
            remedy!("network/restore-connectivity", to),
        ),
        _ if in_gossip => (
            headline!("{}, although gossip lists it", no_answer),
            remedy!("network/restore-path", to, here = host.name),
        ),
        _ => (no_answer, remedy!("network/restore-host", to)),
    }
}

/// Returns the address through which this node joined, if no node advertises it and the session still works.
/// The manager is then running, but behind NAT.
fn joined_through(host: &Host, reach: &Reach<'_>) -> Option<SocketAddr> {
    let state = host.swarm_state.get().ok()?.value.as_ref()?;
    let join_addr: SocketAddr = state.remote_addr.parse().ok()?;
    let is_advertised = host
        .probes
        .get()
        .ok()?
        .iter()
        .any(|probe| probe.peer.addr == join_addr.ip());
    let fails = |line: &Line| line.message == "agent: session failed";
    let session_fails = since_start(host.log.get().ok()?).iter().any(fails);
    let is_manager = reach.peer.manager_port.is_some();
    (is_manager && !is_advertised && !session_fails).then_some(join_addr)
}

/// The entry of the kernel's neighbour table.
fn describe_neighbour(arp_entry: &Neighbour) -> String {
    let Neighbour {
        addr,
        interface,
        mac,
        state,
    } = arp_entry;
    let mac = if mac.is_empty() {
        String::new()
    } else {
        format!(" lladdr {mac}")
    };
    let state = match state {
        NeighbourState::Reachable => "answered ARP",
        NeighbourState::Failed => "no answer to ARP",
        NeighbourState::Permanent => "PERMANENT",
        NeighbourState::Stale => "STALE",
    };
    format!("{addr} dev {interface}{mac}: {state}")
}
