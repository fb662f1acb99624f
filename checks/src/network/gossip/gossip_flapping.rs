use std::collections::BTreeMap;
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::{Host, Timestamp};
use swarm_model::links::gossip::gossip_members::addresses_by_member;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Subject, freshness};

check! {
    /// Gossip declares a node failed again and again.
    ///
    /// ## Why it matters
    /// Each time gossip declares a node failed, all nodes remove the records of its tasks, and add them again when it
    /// comes back. In between names and VIPs lack tasks that run, and connections fail for seconds. Engines 29.0 to
    /// 29.7.2 may not add the records again.
    ///
    /// ## How to fix it
    /// Find what interrupts 7946/udp between the nodes: packet loss, an overloaded node, a duplicate address, or a
    /// firewall that limits the rate of UDP.
    ///
    /// ## When it is wrong
    /// A node gets a new gossip name each time its engine starts, so restarts are not counted. Failures with unrelated
    /// causes are reported until the node has stayed active for longer than the longest gap between them.
    ///
    /// Source: moby `daemon/libnetwork/networkdb/nodemgmt.go`, `changeNodeState`; moby#33589, moby#35288.
    "network/gossip-flapping": Warning, "gossip declares a node failed again and again";
    healthy "gossip is stable";
    needs EngineLog, Networks, Nodes;
    shows GossipHealth;
    for each Host: run
}

/// A node flaps if it has failed at least this often.
const MIN_FAILURES: usize = 3;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);

    let failures = failures_by_gossip_name(log, now);
    let addrs = addresses_by_member(host, &log.lines);
    for (gossip_name, lines) in failures {
        if lines.len() < MIN_FAILURES || is_over(&lines, now.as_second()) {
            continue;
        }

        let addr = addrs.get(gossip_name);
        let name = addr.map_or_else(|| gossip_name.into(), |addr| ctx.name_of(*addr));
        let summary = headline!(
            "gossip on {} marked {} as failed and active again {} times in 10 min",
            host.name,
            name,
            lines.len()
        );
        let subject = Subject::link(host, name.clone());
        let [first, .., last] = lines.as_slice() else {
            continue;
        };
        out.report(subject, summary, Evidence::log(log, last))
            .confidence(Confidence::Medium)
            .with(Evidence::log(log, first))
            .remedy(remedy!(
                "network/find-gossip-interruption",
                name.clone(),
                host = host.name
            ));
    }
    Ok(())
}

fn failures_by_gossip_name(log: &Log, now: Timestamp) -> BTreeMap<&str, Vec<&Line>> {
    let mut failures: BTreeMap<&str, Vec<&Line>> = BTreeMap::new();
    for line in log.within(now, freshness::RECENT.as_secs()) {
        match parse_state_change(line) {
            Some((node, Change::Failed)) => failures.entry(node).or_default().push(line),
            // The last failure was only a restart, so it does not count.
            Some((node, Change::Replaced)) => {
                failures.entry(node).or_default().pop();
            }
            None => {}
        }
    }
    failures
}

/// The flapping is over once the node has been stable for longer than between any two failures.
fn is_over(failures: &[&Line], now: i64) -> bool {
    let times: Vec<i64> = failures
        .iter()
        .filter_map(|line| line.at)
        .map(|at| at.as_second())
        .collect();
    let longest = times.windows(2).map(|pair| pair[1] - pair[0]).max();
    times
        .last()
        .zip(longest)
        .is_some_and(|(last, longest)| now - last > longest)
}

/// What gossip logs about a node.
enum Change {
    /// The node stopped answering.
    Failed,
    /// The node is back under another gossip name, so its last failure was a restart of its engine.
    Replaced,
}

/// The gossip name and the change in `Node ca2a97533ba0 change state NodeActive --> NodeFailed`.
fn parse_state_change(line: &Line) -> Option<(&str, Change)> {
    if line.program != Program::Engine {
        return None;
    }

    let (node, states) = line
        .message
        .strip_prefix("Node ")?
        .split_once(" change state ")?;
    match states.trim_end() {
        "NodeActive --> NodeFailed" => Some((node, Change::Failed)),
        "NodeFailed --> NodeLeft" => Some((node, Change::Replaced)),
        _ => None,
    }
}
