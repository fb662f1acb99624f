use crate::vital::report_broken_vital;
use swarm_model::vitals::{Component, Health};
use swarm_model::{CheckContext, CheckResult, Findings, Target};

check! {
    /// A node is out of the swarm or no leader answers, and no other check knows why.
    ///
    /// ## Why it matters
    /// The doctor measures this before it looks for causes, so an outage is an error even if the cause is unknown. This finding
    /// appears only if no other finding explains the outage. If you exclude the check that does, this one reports the outage
    /// instead. To accept an outage, ignore that check's finding rather than excluding the check.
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
    // A vital is a direct measurement of whether a node or the leader works. These findings are dropped later if another
    // check explains the same outage.
    for vital in ctx
        .node_vitals()
        .iter()
        .filter(|vital| vital.health == Health::Broken)
    {
        let place = match &vital.component {
            Component::Node(node) => node.into(),
            _ => Target::AnyManager,
        };
        report_broken_vital(vital, out).remedy(remedy!("swarm/read-engine-log", place));
    }

    // Without the node list an outage may have gone unseen, so the check must not pass.
    ctx.snapshot.nodes.get()?;
    Ok(())
}
