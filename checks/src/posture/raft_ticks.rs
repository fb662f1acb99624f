use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target};

check! {
    /// The election or heartbeat tick of raft is not the default.
    ///
    /// ## Why it matters
    /// With a short election tick a slow disk or a busy network changes the leader. With a long one the swarm has no leader
    /// for longer after a failure.
    ///
    /// ## How to fix it
    /// Restore the defaults in daemon.json, which are 1 for `swarm-raft-heartbeat-tick` and 10 for
    /// `swarm-raft-election-tick`.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the values were chosen for links with a high RTT.
    ///
    /// Source: swarmkit `manager/state/raft/raft.go`; moby `daemon/config/config.go`.
    "posture/raft-ticks": Info, "the raft timing is not the default";
    healthy "the raft timing is the default";
    needs Swarm;
    for each Cluster: run
}

/// The default election and heartbeat ticks.
const DEFAULT_TICKS: (u64, u64) = (10, 1);
const DEFAULT_TICKS_BEFORE_18_09: (u64, u64) = (3, 1);

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let cluster = ctx.snapshot.cluster.get()?;
    if let Some((election, heartbeat)) = cluster
        .raft_ticks
        .filter(|ticks| *ticks != DEFAULT_TICKS && *ticks != DEFAULT_TICKS_BEFORE_18_09)
    {
        let summary =
            format!("raft's election tick is {election} and its heartbeat tick is {heartbeat}");
        let shown = format!("Raft.ElectionTick: {election}, Raft.HeartbeatTick: {heartbeat}");
        out.report(Subject::Cluster, summary, Evidence::value(cluster, shown))
            .remedy(remedy!("posture/default-raft-timing", Target::AnyManager));
    }
    Ok(())
}
