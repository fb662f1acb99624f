use swarm_catalogue::{ErrorClass, match_signature};
use swarm_facts::Host;
use swarm_facts::log::{Line, Program};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, freshness};

check! {
    /// Gossip of a node receives more than it can process, and drops messages.
    ///
    /// ## Why it matters
    /// Gossip sends a message for each task that starts or stops, on each of its networks, to all nodes. A node drops
    /// messages when its queue is full. Names and VIPs on that node then miss new tasks and keep stopped ones. If the
    /// tables of all nodes exceed the limit of one exchange, a node that joins gets none of them.
    ///
    /// ## How to fix it
    /// Find services whose tasks restart again and again, because each of them leaves records for 30 minutes. Remove networks
    /// that nothing uses, and reduce the CPU load of the node. Engines from 25.0.11 and 29.0 process the queue faster.
    ///
    /// ## When it is wrong
    /// This finding can be wrong while many services are deployed at once. Only messages that were dropped within the last
    /// five minutes count.
    ///
    /// Source: memberlist `net.go` (`handleCommand`, `readRemoteState`); moby#41416, moby#35210.
    "network/gossip-overloaded": Warning, "gossip of the node drops messages because there are too many";
    healthy "gossip drops no messages";
    needs EngineLog;
    for each Host: run
}

/// How many lines must report dropped messages.
const MIN_LINES: usize = 3;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);
    let in_window = log.within(now, freshness::RECENT.as_secs());
    let signs: Vec<(&Line, String)> = in_window
        .filter_map(|line| Some((line, overload_cause(line)?)))
        .collect();

    let (Some((first, _)), Some((last, cause))) = (signs.first(), signs.last()) else {
        return Ok(());
    };
    let is_rare = log.shows_less(signs.len(), MIN_LINES);
    let is_over = last.age(now) > freshness::PERIODIC.as_secs();
    if is_rare || is_over {
        return Ok(());
    }

    let summary = headline!(
        "gossip on {} dropped messages {} times in {} min because {cause}",
        host.name,
        signs.len(),
        freshness::RECENT.as_secs() / 60
    );
    out.report(host, summary, Evidence::log(log, last))
        .counts_lines(cause.to_string())
        .with(Evidence::log(log, first))
        .confidence(Confidence::Medium)
        .remedy(remedy!("network/reduce-gossip", host));
    Ok(())
}

/// Returns the cause if memberlist reports an overload in this line.
fn overload_cause(line: &Line) -> Option<String> {
    let is_from_gossip =
        line.program == Program::Engine && line.message.starts_with("memberlist: ");
    if !is_from_gossip {
        return None;
    }
    match_signature(ErrorClass::GossipOverloaded, &line.message).map(|found| found.cause())
}
