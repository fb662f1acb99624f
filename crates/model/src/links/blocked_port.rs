//! Reports a TCP port that is blocked on one peer, or on every peer that was probed.

use super::extent::{group_paths, subject_and_peers};
use super::open_port::{Direction, open_in_network, open_on_the_way, open_port};
use super::reachability::{Reach, describe_outcome};
use crate::{CheckContext, Confidence, Evidence, Findings, Flow, Remedy};
use swarm_facts::Host;
use swarm_facts::link::Outcome;

const MAX_QUOTED_PEERS: usize = 2;

/// Reports one finding for each `blocked` peer, or a single one about this host if all probed peers are blocked.
/// `add_follow_up` adds the steps that have to follow once the port is open.
pub fn report_blocked_port(
    host: &Host,
    ctx: &CheckContext<'_>,
    number: u16,
    probed_count: usize,
    blocked: &[(&Reach<'_>, &Outcome)],
    add_follow_up: impl Fn(Remedy) -> Remedy,
    out: &mut Findings<'_>,
) {
    // The blocked peers come from the probes, so without probes there is nothing to report.
    let Ok(probes) = host.probes.get() else {
        return;
    };
    let here = &host.name;
    let port = Flow::tcp(number);
    // With a single peer, nothing shows which end is at fault, so the finding is about the path.
    let affects_all_peers = blocked.len() > 1 && blocked.len() == probed_count;

    for (&(reach, outcome), group) in group_paths(blocked, affects_all_peers) {
        let is_manager_port = reach.peer.manager_port == Some(number);
        let is_unconfirmed_join_target = is_assumed_manager(reach, ctx);
        // The other ports of a join target matter only once it is known to be a node.
        if is_unconfirmed_join_target && !is_manager_port {
            continue;
        }

        let to = ctx.name_of_peer(reach.peer);
        let (subject, peers) = subject_and_peers(host, &to, affects_all_peers);
        let summary = if is_unconfirmed_join_target {
            headline!(
                "{} cannot join through {} because {port} is closed there; nothing shows that this host is a manager",
                here,
                to
            )
        } else if affects_all_peers {
            headline!("{port} of {} is unreachable from {}", peers, here)
        } else {
            let manager = if is_manager_port { "manager " } else { "" };
            headline!(
                "{port} from {} to {manager}{} is {}",
                here,
                to,
                describe_outcome(outcome)
            )
        };

        let evidence = group
            .iter()
            .take(MAX_QUOTED_PEERS)
            .map(|(reach, _)| Evidence::value(probes, reach.describe()));
        let Some(finding) = out.report_all(subject, summary, evidence) else {
            continue;
        };

        let is_stopped_by_own_kernel = group
            .iter()
            .any(|(_, outcome)| matches!(outcome, Outcome::NotSent { .. }));
        // If all peers are blocked, this host is suspected, unless its rules were read: `host/firewall-drops-swarm` then reports
        // any that block the port.
        let suspects_this_host =
            is_stopped_by_own_kernel || (affects_all_peers && host.firewall.get().is_err());
        // A refusal may come from the host itself, where nothing listens.
        let is_on_the_way = ctx.knows_firewall_of(here)
            && group.iter().all(|(reach, outcome)| {
                !matches!(outcome, Outcome::Refused { .. })
                    && ctx.knows_firewall_of(&ctx.name_of_peer(reach.peer))
            });
        let remedy = if suspects_this_host {
            open_port(here.clone(), port, Direction::Out, host)
        } else if is_on_the_way {
            open_in_network(port)
        } else if affects_all_peers {
            open_on_the_way(here, port)
        } else {
            open_port(to, port, Direction::InOnPeer, host)
        };
        if affects_all_peers && suspects_this_host {
            finding.suspect(format!("the firewall of {here} is the first suspect"));
        }

        // The finding is certain only for a single path whose outcome points to a firewall. A refusal does not, because a port
        // on which nothing listens refuses connections, too.
        let confidence = if !affects_all_peers && reach.is_blocked(outcome) {
            Confidence::High
        } else {
            Confidence::Medium
        };
        finding
            .about(port)
            .confidence(confidence)
            .remedy(add_follow_up(remedy));
    }
}

/// Whether a peer is known only from the command of an unfinished join, where its address may have been mistyped.
pub fn is_assumed_manager(reach: &Reach<'_>, ctx: &CheckContext<'_>) -> bool {
    let is_known_member = ctx.roster.is_some_and(|roster| {
        roster
            .nodes()
            .iter()
            .any(|node| node.id.is_some() && node.joined == Some(reach.peer.addr))
    });
    // The managers of a swarm are known with their IDs, whereas the command of a join has only an address.
    let is_manager_without_id = reach.peer.manager_port.is_some() && reach.peer.node_id.is_none();
    is_manager_without_id && !reach.engine_answers() && !is_known_member
}
