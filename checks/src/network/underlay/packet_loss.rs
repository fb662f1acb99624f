use swarm_facts::Host;
use swarm_model::links::bursts::{Affected, report_affected_paths};
use swarm_model::{CheckContext, CheckResult, Findings, Severity, paths};

check! {
    /// Packets between this node and another node are lost.
    ///
    /// ## Why it matters
    /// TCP retransmits lost packets, so that connections become slow instead of failing. Gossip and raft run into
    /// timeouts: nodes change between Ready and Down, leaders change, and service discovery loses updates. The doctor
    /// sends ten small echoes to each node within a second, over the ingress network. Unless all of them return, it sends ten on the
    /// underlay, too.
    ///
    /// ## How to fix it
    /// If packets are lost on the underlay, check the interface counters (`ip -s link`), duplex and cabling, the
    /// hypervisor's load and the link's bandwidth. If they are lost only on the overlay, check UDP rate limits and the
    /// node's receive buffers.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if the other host limits the rate of ICMP replies. The threshold is configurable
    /// (`network/packet-loss = "20%"`).
    ///
    /// Source: Linux `icmp(7)` (icmp_ratelimit does not cover echo replies by default); memberlist `config.go` (timeouts).
    "network/packet-loss": Warning, "packets between nodes are lost";
    healthy "no packets between the nodes are lost";
    needs Probes, Overlays, Nodes;
    shows Quality;
    it measures;
    for each Host: run
}

/// A loss of at least this many percent is an error.
const SEVERE_PERCENT: u32 = 50;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let paths = paths(host)?;

    let mut lossy = Vec::new();
    for path in &paths {
        // A host whose engine has stopped may switch off during the burst. Its closed ports have their own finding.
        if path.reach.looks_stopped() {
            continue;
        }

        if let Some((_, burst)) = path.bursts().max_by_key(|(_, burst)| burst.loss_percent())
            && ctx.thresholds.is_lossy(burst)
        {
            let severity = if burst.loss_percent() >= SEVERE_PERCENT {
                Severity::Error
            } else {
                Severity::Warning
            };
            lossy.push(Affected {
                path,
                burst,
                severity,
            });
        }
    }

    let what_packets_do = "are lost";
    let problem_name = "packet loss";
    report_affected_paths(
        host,
        ctx,
        paths.len(),
        &lossy,
        (what_packets_do, problem_name),
        out,
    );

    // The echoes over the overlays are part of the measurement, so the check cannot pass without them.
    host.overlays.get()?;
    Ok(())
}
