use crate::vital::restate;
use swarm_model::vitals::{Health, Part};
use swarm_model::{CheckContext, CheckResult, Findings, Target};

check! {
    /// A node is out of the swarm or no leader answers, and no other check knows why.
    ///
    /// ## Why it matters
    /// The doctor measures this before it looks for reasons, so an outage is an error even if its cause is new to it. The finding gives
    /// way to any that explains the outage. So if you exclude a check, this one reports the outage in its place. To accept an outage,
    /// ignore its finding instead.
    ///
    /// ## How to fix it
    /// Read the log of the engine on that node.
    ///
    /// ## When it is wrong
    /// The node was shut down on purpose, without being drained.
    ///
    /// Source: Docker docs, "Administer and maintain a swarm".
    "swarm/unexplained-outage": Error, "a node or the leader is out, and the cause is not known";
    healthy "no node and no leader is out without a known cause";
    needs Nodes, Ping, Info, EngineProcess, Interfaces;
    shows Ready, Quorum;
    it measures;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    for vital in ctx
        .node_vitals()
        .iter()
        .filter(|vital| vital.health == Health::Broken)
    {
        let place = match &vital.part {
            Part::Node(node) => node.into(),
            _ => Target::AnyManager,
        };
        restate(vital, out).remedy(remedy!("swarm/read-engine-log", place));
    }
    ctx.snapshot.nodes.get().map(drop)
}
