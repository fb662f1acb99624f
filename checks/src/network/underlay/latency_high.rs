use swarm_facts::Host;
use swarm_model::links::bursts::{Affected, report_affected_paths};
use swarm_model::{CheckContext, CheckResult, Findings, Severity, paths};

check! {
    /// Packets between this node and another node take so long that gossip or raft times out.
    ///
    /// ## Why it matters
    /// A node that does not acknowledge a gossip probe within 500 ms is asked again through other nodes, then suspected and
    /// removed: its tasks disappear from service discovery until it joins again. Managers write to raft only as fast as
    /// a majority of them replies.
    ///
    /// ## How to fix it
    /// Check what delays the packets: a queueing discipline (`tc qdisc`), a full link, an overloaded host, a VPN or a relay
    /// on the way. Keep managers in one region. Nodes in distant regions should form a separate swarm.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if the delay comes from a short burst of traffic. Run the doctor again.
    ///
    /// Source: memberlist `config.go` (`DefaultLANConfig`: `ProbeTimeout`), which moby `libnetwork/networkdb/cluster.go` uses.
    "network/latency-high": Warning, "packets between nodes take too long";
    healthy "packets between the nodes are fast enough for gossip";
    needs Probes, Overlays, Nodes;
    shows Quality;
    it measures;
    for each Host: run
}

/// The timeout of a gossip probe in microseconds.
const PROBE_TIMEOUT_US: u64 = 500_000;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let paths = paths(host)?;

    let mut slow = Vec::new();
    for path in &paths {
        let Some((_, burst)) = path.bursts().max_by_key(|(_, burst)| burst.rtt_us) else {
            continue;
        };
        if burst.is_slow() {
            let severity = if burst.rtt_us >= PROBE_TIMEOUT_US {
                Severity::Error
            } else {
                Severity::Warning
            };
            slow.push(Affected {
                path,
                burst,
                severity,
            });
        }
    }

    let what_packets_do = "take too long";
    let problem_name = "latency";
    report_affected_paths(
        host,
        ctx,
        paths.len(),
        &slow,
        (what_packets_do, problem_name),
        out,
    );

    // The echoes over the overlays are part of the measurement, so the check cannot pass without them.
    host.overlays.get()?;
    Ok(())
}
