use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::link::{Outcome, Peer};
use swarm_facts::swarm::{LocalState, Node};
use swarm_model::links::blocked_port::{is_assumed_manager, report_blocked_port};
use swarm_model::links::reachability::{Reach, note_untested, probes_by_peer};
use swarm_model::members::node_entries::replacing_entry;
use swarm_model::remedies::rejoin::was_manager;
use swarm_model::remedies::retry_join::join_again;
use swarm_model::{CheckContext, CheckResult, Findings, Remedy, Target};

check! {
    /// The manager port of another node is not reachable from this node, although its host is.
    ///
    /// ## Why it matters
    /// Nodes join, send heartbeats and receive their tasks over 2377/tcp of the managers, and managers use it for raft. A
    /// worker that cannot reach it goes Down; a manager that cannot reach it drops out of raft.
    ///
    /// ## How to fix it
    /// Open 2377/tcp on the managers for all nodes, in the host firewall and in the cloud's security group.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if the other node is no longer a manager and this node has not received the change yet.
    ///
    /// Source: Docker docs "Swarm tutorial, open protocols and ports"; moby#34996.
    "network/manager-port-blocked": Error, "the port of a manager is blocked";
    healthy "the ports of the managers are reachable";
    needs Probes, Nodes, Info, SwarmState, Firewall;
    shows ManagerPort;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let probes = host.probes.get()?;
    note_untested(host, probes, |peer| peer.manager_port, out);
    let reaches = probes_by_peer(probes);
    let is_manager = |reach: &&Reach<'_>| {
        let was_manager_port_probed = reach.manager().is_some();
        // `swarm/promotion-stalled` reports the port of a node that is not a manager yet.
        was_manager_port_probed
            && !is_stale_entry(ctx, reach.peer)
            && !is_being_promoted(ctx, reach.peer)
    };
    let managers: Vec<_> = reaches.iter().filter(is_manager).collect();

    let mut blocked_by_port: BTreeMap<u16, Vec<_>> = BTreeMap::new();
    for reach in &managers {
        let (Some(outcome), Some(port)) = (reach.manager(), reach.peer.manager_port) else {
            continue;
        };
        // If the engine answers on another port, a refusal does not come from a stopped engine.
        let is_rejected_by_firewall =
            matches!(outcome, Outcome::Refused { .. }) && reach.engine_answers();
        if reach.is_blocked(outcome) || is_rejected_by_firewall {
            blocked_by_port
                .entry(port)
                .or_default()
                .push((*reach, outcome));
        }
    }

    for (port, blocked) in blocked_by_port {
        let assumed_manager = blocked
            .iter()
            .map(|(reach, _)| *reach)
            .find(|reach| is_assumed_manager(reach, ctx))
            .map(|reach| reach.peer.addr);
        report_blocked_port(
            host,
            ctx,
            port,
            managers.len(),
            &blocked,
            |remedy| with_steps_to_finish_join(remedy, host, assumed_manager),
            out,
        );
    }
    Ok(())
}

/// Adds the steps that complete a failed join, because an engine that has given up does not retry when the port opens.
/// A promoted node does retry, and must not be restarted meanwhile: raft already counts it, although it has no log yet.
///
/// `assumed_manager` is a peer that is only presumed to be a manager, which the user should confirm first.
fn with_steps_to_finish_join(
    mut remedy: Remedy,
    host: &Host,
    assumed_manager: Option<IpAddr>,
) -> Remedy {
    if let Some(addr) = assumed_manager {
        remedy.title =
            format!("Check that {addr} is a manager, and open the swarm's ports there").into();
        remedy
            .steps
            .insert(0, step!("join/confirm-manager", Target::AnyManager, addr));
    }

    let has_given_up = host
        .info
        .get()
        .is_ok_and(|info| info.swarm.state == LocalState::Error);
    let saved_state = host
        .swarm_state
        .get()
        .ok()
        .and_then(|state| state.value.as_ref());
    let Some(failed_join) = saved_state.filter(|state| has_given_up && state.join_in_progress)
    else {
        return remedy;
    };

    remedy.impact = format!(
        "Leaving deletes the swarm state of the failed join on {}.",
        host.name
    )
    .into();
    // If the peer may not be a manager, the command must not repeat the address of the failed join.
    let manager_addr = match assumed_manager {
        Some(_) => None,
        None => failed_join.remote_addr.parse().ok(),
    };
    let must_leave = true;
    remedy.then(join_again(
        host,
        must_leave,
        manager_addr,
        was_manager(host),
    ))
}

/// Whether the node has the manager role, and raft has not added it yet.
fn is_being_promoted(ctx: &CheckContext<'_>, peer: &Peer) -> bool {
    let Some(Ok(Some(node))) = peer.node_id.as_ref().map(|id| ctx.node(id)) else {
        return false;
    };
    node.wants_manager && node.manager.is_none()
}

/// Whether the host left as a manager and joined again as a worker, so that nothing has to listen on the port.
fn is_stale_entry(ctx: &CheckContext<'_>, peer: &Peer) -> bool {
    let Ok(nodes) = ctx.snapshot.nodes.get() else {
        return false;
    };
    let entries: Vec<&Node> = nodes
        .iter()
        .filter(|node| raft_ip(node) == Some(peer.addr))
        .collect();
    !entries.is_empty()
        && entries
            .iter()
            .all(|node| replacing_entry(node, nodes).is_some())
}

fn raft_ip(node: &Node) -> Option<IpAddr> {
    Some(node.manager.as_ref()?.addr?.ip())
}
