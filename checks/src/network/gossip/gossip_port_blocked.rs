use swarm_facts::link::{Outcome, Probe};
use swarm_facts::swarm::{GOSSIP_PORT, LocalState};
use swarm_facts::{GapReason, Host, Sourced};
use swarm_model::links::blocked_port::report_blocked_port;
use swarm_model::links::gossip::gossip_datagrams;
use swarm_model::links::reachability::{engine_runs, note_untested, probes_by_peer};
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// The gossip port of another node is not reachable from this node, by TCP or by UDP.
    ///
    /// ## Why it matters
    /// Over 7946/tcp and 7946/udp the nodes exchange which task runs where. Without gossip, service names do not resolve,
    /// overlays do not learn their peers and the ingress routing mesh does not know its backends, while `docker node ls`
    /// shows Ready.
    ///
    /// ## How to fix it
    /// Open 7946 for TCP and UDP between all nodes, workers included.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if the other engine is starting or is stopped by a signal.
    ///
    /// The engine logs blocked UDP only if no other node relays the gossip. UDP that is blocked between two nodes alone is
    /// not logged anywhere; `swarm-doctor run 7946` captures packets and detects it.
    ///
    /// Source: memberlist `state.go` (the line about UDP probes); Docker docs "Open protocols and ports".
    "network/gossip-port-blocked": Error, "the gossip port of a node is blocked";
    healthy "the gossip ports of the other nodes are reachable";
    needs Info, Probes, Nodes, Networks, EngineLog, Firewall, GossipCapture, Overlays;
    shows GossipPort;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let probes = host.probes.get();
    if let Ok(probes) = &probes {
        report_blocked_tcp(host, ctx, probes, out);
    }
    gossip_datagrams::report_blocked_datagrams(host, ctx, out);

    // The findings above stand even if a source could not be read, but the check cannot pass without all sources.
    probes?;
    host.log.get()?;
    // Packets are captured only if something calls for it, so a capture that nothing has wanted is not missing.
    match host.gossip_capture.get() {
        Err(gap) if !matches!(gap.why, GapReason::NotAsked { .. }) => Err(gap),
        _ => Ok(()),
    }
}

fn report_blocked_tcp(
    host: &Host,
    ctx: &CheckContext<'_>,
    probes: &Sourced<Vec<Probe>>,
    out: &mut Findings<'_>,
) {
    note_untested(host, probes, |_| Some(GOSSIP_PORT), out);
    let reaches = probes_by_peer(probes);
    let waits_for_leader = host
        .info
        .get()
        .is_ok_and(|info| info.swarm.state == LocalState::Pending && !info.swarm.error.is_empty());

    let mut blocked = Vec::new();
    for reach in &reaches {
        let Some(outcome) = reach.gossip() else {
            continue;
        };
        // Gossip starts with a node's first session. Without a leader no node gets a session, so a closed port is expected.
        let is_unexpected_refusal = matches!(outcome, Outcome::Refused { .. }) && !waits_for_leader;
        // A refusal points to a firewall only if the peer's engine is known to run. Another check reports a stopped engine.
        let is_blocked = reach.is_blocked(outcome)
            || (is_unexpected_refusal
                && out.known(host, engine_runs(host, reach, ctx)) == Some(true));
        if is_blocked {
            blocked.push((reach, outcome));
        }
    }

    let no_follow_up = std::convert::identity;
    report_blocked_port(
        host,
        ctx,
        GOSSIP_PORT,
        reaches.len(),
        &blocked,
        no_follow_up,
        out,
    );
}
