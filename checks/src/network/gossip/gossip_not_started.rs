use swarm_facts::join_progress::JoinProgress;
use swarm_facts::swarm::{GOSSIP_PORT, LocalState};
use swarm_facts::{Host, SignedDuration};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// The node is an active member of its swarm, and its engine has not started gossip.
    ///
    /// ## Why it matters
    /// Without gossip the node has no overlay and no ingress network, while `docker node ls` shows it as Ready. The engine starts
    /// gossip once, with its first session. If it misses that moment, as after `docker swarm unlock` on a busy host, it logs
    /// nothing and does not try again.
    ///
    /// ## How to fix it
    /// Restart the engine of this node. With autolock, a manager then needs its unlock key.
    ///
    /// ## When it is wrong
    /// The engine may need more than a minute after its first session to start gossip. If it logged an error, that error
    /// gets its own finding.
    ///
    /// Source: moby `libnetwork/controller.go`, `clusterAgentInit`.
    "network/gossip-not-started": Error, "the engine of a member has not started gossip";
    healthy "the engine listens for gossip";
    needs Info, Sockets, Networks, EngineLog;
    explains GossipPort;
    it measures;
    for each Host: run
}

/// How long the engine may take to start gossip after the last logged step of its join.
const START_GRACE: SignedDuration = SignedDuration::from_mins(1);

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let info = host.info.get()?;
    if info.swarm.state != LocalState::Active || !info.swarm.error.is_empty() {
        return Err(info.not_applicable("the node is no active member"));
    }

    let sockets = host.listeners.get()?;
    let networks = host.networks.get()?;
    let has_peers = networks.iter().any(|network| {
        network
            .peers
            .as_ref()
            .is_some_and(|peers| !peers.is_empty())
    });
    let has_gossip_started = has_peers || sockets.iter().any(|socket| socket.port == GOSSIP_PORT);
    if has_gossip_started {
        return Ok(());
    }

    let log = host.log.get()?;
    let join = JoinProgress::of(log);
    let last_step = join
        .as_ref()
        .and_then(|join| join.reached)
        .map(|(_, line)| line);
    // An error in the log gets its own finding.
    if join.is_some_and(|join| join.error.is_some()) {
        return Ok(());
    }
    if last_step.is_some_and(|line| line.age(log.now(ctx.snapshot.taken)) < START_GRACE.as_secs()) {
        return Err(log.undecidable("the node is starting its part in the swarm"));
    }

    let summary = headline!(
        "{} has no overlay networks because dockerd has not started gossip",
        host.name
    );
    let finding = out.report(
        host,
        summary,
        Evidence::absent(sockets, format!("no socket on port {GOSSIP_PORT}")),
    );
    finding.with(Evidence::absent(networks, "no network has peers"));
    if let Some(line) = last_step {
        finding.with(Evidence::log(log, line));
    }
    finding.remedy(remedy!("shared/restart-engine", host));
    Ok(())
}
