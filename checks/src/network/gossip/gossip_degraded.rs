use swarm_catalogue::{ErrorClass, match_signature};
use swarm_facts::log::{Line, Program};
use swarm_facts::{Host, SignedDuration};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, freshness};

check! {
    /// Gossip of a node has reported connectivity issues for several minutes.
    ///
    /// ## Why it matters
    /// Gossip computes a health score from its own probes: 0 is healthy, 8 is the worst. A high score means that probes
    /// get no answer in time, or that other nodes suspect this node. Other nodes then may declare it failed and remove
    /// the records of its tasks: names and VIPs lose tasks that run.
    ///
    /// ## How to fix it
    /// Open 7946/tcp and 7946/udp between the nodes. If they are open, reduce the CPU load of the node, or the packet
    /// loss of its network.
    ///
    /// ## When it is wrong
    /// A busy node has a score of 1 or 2 from time to time. Only a score of at least 3 in four reports within
    /// five minutes is reported.
    ///
    /// Source: moby `daemon/libnetwork/networkdb/cluster.go` (`healthscore`, printed every minute while it is not 0);
    /// memberlist `awareness.go`.
    "network/gossip-degraded": Warning, "gossip of the node reports connectivity issues";
    healthy "gossip reports no connectivity issues";
    needs EngineLog;
    shows GossipHealth;
    for each Host: run
}

/// The last report must not be older than this: it is repeated every minute.
const MAX_REPORT_AGE: SignedDuration = freshness::RETRIED;
/// A busy node has a score of 1 or 2 from time to time, so it takes this many reports, all with at least [`MIN_SCORE`].
const MIN_REPORTS: usize = 4;
const MIN_SCORE: u32 = 3;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);
    let in_window = log.within(now, freshness::PERIODIC.as_secs());
    let reports: Vec<(&Line, u32)> = in_window
        .filter_map(|line| Some((line, parse_health_score(line)?)))
        .collect();

    let Some((last, score)) = reports
        .last()
        .filter(|(line, _)| line.age(now) <= MAX_REPORT_AGE.as_secs())
    else {
        return Ok(());
    };
    if reports.len() < MIN_REPORTS || reports.iter().any(|(_, score)| *score < MIN_SCORE) {
        return Ok(());
    }

    let summary = headline!(
        "gossip on {} reported connectivity issues {} times in 5 min (health score {score}, where 0 is healthy and 8 the worst)",
        host.name,
        reports.len()
    );
    let finding = out.report(host, summary, Evidence::log(log, last));
    if let Some((first, _)) = reports.first() {
        finding.with(Evidence::log(log, first));
    }
    finding
        .confidence(Confidence::Medium)
        .remedy(remedy!("network/check-load-and-loss", host));
    Ok(())
}

fn parse_health_score(line: &Line) -> Option<u32> {
    if line.program != Program::Engine {
        return None;
    }
    let found = match_signature(ErrorClass::ConnectivityIssues, &line.message)?;
    found.value("score")?.parse().ok()
}
