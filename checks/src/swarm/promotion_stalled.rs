use swarm_facts::Host;
use swarm_facts::swarm::{Node, NodeState};
use swarm_model::links::open_port::{Direction, open_port};
use swarm_model::links::reachability::probes_by_peer;
use swarm_model::members::node_entries::is_promoted;
use swarm_model::{
    Change, CheckContext, CheckResult, Confidence, Evidence, Findings, Flow, Severity, Step, Target,
};

check! {
    /// A node was promoted, and raft has not added it as a manager.
    ///
    /// ## Why it matters
    /// The node does not count as a manager until raft has added it: the fault tolerance of the swarm is the same as before the
    /// promotion.
    ///
    /// ## How to fix it
    /// Open 2377/tcp on the address that the promoted node advertises. The leader connects to that port before it adds a
    /// manager. The node retries every few seconds, and is listed as down meanwhile.
    ///
    /// ## When it is wrong
    /// This finding can be wrong for some seconds after the promotion.
    ///
    /// Source: swarmkit `manager/state/raft/raft.go` (`Join` checks the address), `node/node.go` (`superviseManager`).
    "swarm/promotion-stalled": Warning, "the promotion of a node did not complete";
    healthy "every promoted node is a manager";
    needs Nodes, Info, Probes;
    shows Promotion;
    it measures;
    for each Node: run
}

fn run(node: &Node, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let nodes = ctx.snapshot.nodes.get()?;
    let is_promotion_pending = is_promoted(node, nodes);
    let is_state_settled = matches!(node.state, NodeState::Ready | NodeState::Down);
    if !is_promotion_pending || !is_state_settled {
        return Ok(());
    }

    let manager = Target::manager(ctx.manager());
    let shown = format!(
        "{} {}: Spec.Role: manager; no ManagerStatus",
        node.name, node.id
    );
    if node.state == NodeState::Down && has_left(node, ctx) {
        let name = &node.name;
        let summary = headline!(
            "{} has left the swarm, but is still listed as a manager",
            name
        );
        // It has no place in raft, so it needs no demotion.
        let change = Change::RemoveNode {
            id: node.id.to_string(),
            manager: false,
            waits: false,
        };
        let text = format!("remove the old entry of {name}");
        let removal = Step::saying(manager.clone(), text, change);
        out.report(node, summary, Evidence::value(nodes, shown))
            .severity(Severity::Error)
            .remedy(
                remedy!("swarm/remove-entry-of-departed-manager", manager, name).then([removal]),
            );
        return Ok(());
    }

    if let Some(blocked) = find_blocked_port(node, ctx) {
        let summary = headline!(
            "{} was promoted and is up, but its firewall keeps the leader from {}",
            node.name,
            blocked.port
        );
        out.report(node, summary, Evidence::value(nodes, shown))
            .with(blocked.evidence)
            .about(blocked.port)
            .severity(Severity::Error)
            .remedy(open_port(
                node.name.clone(),
                blocked.port,
                Direction::InOnPeer,
                blocked.from,
            ));
        return Ok(());
    }

    // While a promoted node keeps failing to join raft, it has no session and is listed as down, which makes this an error.
    let is_down = node.state == NodeState::Down;
    let (summary, severity, remedy) = if is_down {
        (
            headline!(
                "{} has the manager role, but it is down and not a member of raft",
                node.name
            ),
            Severity::Error,
            remedy!(
                "swarm/restore-or-remove-promoted-node",
                &node.name,
                other_site = manager
            ),
        )
    } else {
        (
            headline!(
                "{} was promoted, but raft has not added it as a manager",
                node.name
            ),
            Severity::Warning,
            remedy!("swarm/unblock-promotion", &node.name, other_site = manager),
        )
    };
    out.report(node, summary, Evidence::value(nodes, shown))
        .severity(severity)
        .confidence(Confidence::Medium)
        .remedy(remedy);
    Ok(())
}

/// The managers' port of a node, which a probe found closed.
struct BlockedPort<'a> {
    port: Flow,
    from: &'a Host,
    evidence: Evidence,
}

/// A port on which nothing listens yet refuses the connection. A firewall drops it, or answers with an ICMP error.
fn find_blocked_port<'a>(node: &Node, ctx: &CheckContext<'a>) -> Option<BlockedPort<'a>> {
    let from = ctx.snapshot.hosts.first()?;
    let probes = from.probes.get().ok()?;
    let reaches = probes_by_peer(probes);
    let reach = reaches
        .iter()
        .find(|reach| reach.peer.node_id.as_ref() == Some(&node.id))?;
    reach.is_blocked(reach.manager()?).then_some(BlockedPort {
        port: Flow::tcp(reach.peer.manager_port?),
        from,
        evidence: Evidence::value(probes, reach.describe()),
    })
}

/// Whether the node's own host was examined, and is no longer in this swarm.
fn has_left(node: &Node, ctx: &CheckContext<'_>) -> bool {
    // The node list comes from the first examined host, so that host has the ID of this swarm.
    let swarm = ctx.snapshot.hosts.first().and_then(Host::swarm_id);
    let roster = ctx.roster();
    let outsider = node.addr.and_then(|addr| roster.non_member_at(addr, swarm));

    outsider.is_some_and(|host| host.name == node.name)
}
