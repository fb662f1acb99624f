use crate::vital::report_broken_vital;
use swarm_facts::Host;
use swarm_model::vitals::{Component, Health};
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// Packets of the swarm do not reach a node that is up, and no other check knows why.
    ///
    /// ## Why it matters
    /// The doctor probes the swarm ports before it looks for causes, so a broken link is an error even if the cause is unknown. This
    /// finding appears only if no other finding explains the loss. If you exclude the check that does, this one reports the loss
    /// instead. To accept the loss, ignore that check's finding rather than excluding the check.
    ///
    /// ## How to fix it
    /// Capture the packets on both nodes, to see where they end.
    ///
    /// ## When it is wrong
    /// The other node is so busy that it does not answer within a second.
    ///
    /// Source: Docker docs, "Getting started with Swarm mode" (open protocols and ports).
    "network/unexplained-loss": Error, "packets do not reach another node, and the cause is not known";
    healthy "no link between nodes is broken without a known cause";
    needs Probes, Overlays, EngineLog, Nodes, Clocks, GossipCapture, SwarmState;
    shows ManagerPort, GossipPort, Overlay;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    for vital in ctx
        .link_vitals(host)
        .iter()
        .filter(|vital| vital.health == Health::Broken)
    {
        if let Component::Link { to, .. } = &vital.component {
            report_broken_vital(vital, out).remedy(remedy!(
                "network/capture-on-both",
                to,
                from = host.name
            ));
        }
    }

    // The check passes only if the links were really probed.
    host.probes.get()?;
    host.overlays.get()?;
    Ok(())
}
