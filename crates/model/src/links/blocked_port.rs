//! A blocked TCP port: on one node, or on every node that was probed.

use super::extent::{ends, grouped};
use super::open_port::{Direction, open_on_the_way, open_port};
use super::reachability::{Reach, describe_outcome};
use crate::{CheckContext, Confidence, Evidence, Findings, Flow, Remedy};
use swarm_facts::Host;
use swarm_facts::link::Outcome;

/// Reports the nodes on which a port is blocked, of so many that were `probed`: each one, or this node if they are all. `finish` adds
/// what has to follow once the port is open.
pub fn report(
    host: &Host,
    ctx: &CheckContext<'_>,
    number: u16,
    probed: usize,
    blocked: &[(&Reach<'_>, &Outcome)],
    finish: impl Fn(Remedy) -> Remedy,
    out: &mut Findings<'_>,
) {
    let Ok(probes) = host.probes.get() else {
        return;
    };
    let (here, port) = (&host.name, Flow::tcp(number));
    let all = blocked.len() > 1 && blocked.len() == probed;
    for (&(reach, outcome), group) in grouped(blocked, all) {
        // The other ports of such a host matter only once it is known to be a node.
        if is_assumed_manager(reach, ctx) && reach.peer.manager_port != Some(number) {
            continue;
        }

        let to = ctx.name_of_peer(reach.peer);
        let (subject, peers) = ends(host, &to, all);
        let manager = if reach.peer.manager_port == Some(number) {
            "manager "
        } else {
            ""
        };
        let summary = if is_assumed_manager(reach, ctx) {
            format!(
                "{here} cannot join through {to} because {port} is closed there; nothing shows that this host is a manager"
            )
        } else if all {
            format!("{port} of {peers} is unreachable from {here}")
        } else {
            format!(
                "{port} from {here} to {manager}{to} is {}",
                describe_outcome(outcome)
            )
        };
        let evidence = group
            .iter()
            .take(2)
            .map(|(reach, _)| Evidence::value(probes, reach.describe()));
        let Some(finding) = out.report_all(subject, summary, evidence) else {
            continue;
        };
        // Where the rules of this node were read, `host/firewall-drops-swarm` reports those that block the port.
        let is_kept = group
            .iter()
            .any(|(_, outcome)| matches!(outcome, Outcome::NotSent { .. }));
        let is_here = is_kept || all && host.firewall.get().is_err();
        let remedy = match (is_here, all) {
            (true, _) => open_port(here.clone(), port, Direction::Out, host),
            (false, true) => open_on_the_way(here, port),
            (false, false) => open_port(to, port, Direction::InOnPeer, host),
        };
        if all && is_here {
            finding.suspect(format!("the firewall of {here} is the first suspect"));
        }
        let confidence = if !all && reach.is_blocked(outcome) {
            Confidence::High
        } else {
            Confidence::Medium
        };
        finding
            .about(port)
            .confidence(confidence)
            .remedy(finish(remedy));
    }
}

/// Whether a peer is known only from the command of an unfinished join, where its address may have been mistyped.
pub fn is_assumed_manager(reach: &Reach<'_>, ctx: &CheckContext<'_>) -> bool {
    let is_examined = ctx.roster.is_some_and(|roster| {
        roster
            .nodes()
            .iter()
            .any(|node| node.id.is_some() && node.joined == Some(reach.peer.addr))
    });
    reach.peer.manager_port.is_some()
        && reach.peer.node_id.is_none()
        && !reach.engine_answers()
        && !is_examined
}
