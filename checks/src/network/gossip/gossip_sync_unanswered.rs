use std::collections::BTreeMap;
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::join_progress::since_start;
use swarm_facts::log::{BULK_SYNC, Line, Program};
use swarm_facts::{Host, NodeName, SignedDuration, Timestamp};
use swarm_model::freshness;
use swarm_model::links::gossip::gossip_members::addresses;
use swarm_model::links::open_port::{Direction, open_port, run_on_peer};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Flow, Step, Subject};

check! {
    /// Another node does not answer when gossip of this node sends it its tables.
    ///
    /// ## Why it matters
    /// Each node exchanges the tables of service discovery with another one every 30 s. It sends them over a connection to
    /// 7946/tcp of the other node, and the answer comes over a new connection to 7946/tcp of this node. If only the second one
    /// fails, each probe from this node succeeds, and names and VIPs still lack tasks: this node learns of changes late or
    /// never.
    ///
    /// ## How to fix it
    /// Open 7946/tcp of this node for the other one. If it is open, compare the MTU of both: small packets pass and the tables do
    /// not.
    ///
    /// ## When it is wrong
    /// If the other engine is overloaded or hangs. Engines 29.0 to 29.5 log the line in healthy swarms, too, and are not judged.
    /// Two healthy nodes whose timers are a few milliseconds apart log it as well. So a node is not reported if conntrack has a
    /// completed connection from it to 7946/tcp. A copied log lacks that fact.
    ///
    /// Source: moby `daemon/libnetwork/networkdb/cluster.go` (`bulkSyncNode`), `delegate.go` (`handleBulkSync`).
    "network/gossip-sync-unanswered": Warning, "a node does not answer the table exchange of gossip";
    healthy "the other nodes answer the table exchange of gossip";
    needs EngineLog, Conntrack, Networks, Nodes, Version, Firewall, Overlays, SwarmState;
    shows GossipHealth;
    for each Host: run
}

/// Lines older than this do not count.
const COUNTING_WINDOW: SignedDuration = SignedDuration::from_mins(15);
/// The last line must not be older than this: each of a few nodes has its turn every two minutes.
const MAX_LAST_LINE_AGE: SignedDuration = freshness::PERIODIC;
/// How many lines about one node count.
const TIMES: usize = 3;
/// The versions that wait for more answers than there are: the first with the fault, and the first without it.
const WAITS_FOR_TOO_MANY: std::ops::Range<EngineVersion> =
    EngineVersion(29, 0, 0)..EngineVersion(29, 6, 0);

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);
    let mut silent: BTreeMap<&str, Vec<&Line>> = BTreeMap::new();
    for line in since_start(log)
        .iter()
        .filter(|line| (0..=COUNTING_WINDOW.as_secs()).contains(&line.age(now)))
    {
        if let Some(member) = unanswered(line) {
            silent.entry(member).or_default().push(line);
        }
    }
    silent.retain(|_, lines| {
        is_persistent(lines, now)
            && lines
                .last()
                .is_some_and(|last| last.age(now) <= MAX_LAST_LINE_AGE.as_secs())
    });
    if silent.is_empty() {
        return Ok(());
    }
    // The engine logs its version when it starts.
    let version = match host.version.get() {
        Ok(version) => EngineVersion::parse(&version.engine),
        Err(gap) => Some(EngineVersion::of_log(log).ok_or(gap)?),
    };
    if version.is_some_and(|version| WAITS_FOR_TOO_MANY.contains(&version)) {
        return Ok(());
    }
    let clients = match host.gossip_clients.get() {
        Err(gap) if !gap.why.is_inconclusive() => None,
        clients => Some(clients?),
    };
    let known = addresses(host, &log.lines);
    for (member, lines) in silent {
        let [first, .., last] = lines.as_slice() else {
            continue;
        };
        let addr = known.get(member).copied();
        let tracked = clients.zip(addr);
        if tracked.is_some_and(|(clients, addr)| clients.contains(&addr)) {
            continue;
        }
        let name = addr.map_or_else(|| NodeName(member.to_owned()), |addr| ctx.name_of(addr));
        let summary = format!(
            "{name} failed to answer gossip from {} {} times in {} min because its connections to 7946/tcp of {} do not arrive",
            host.name,
            lines.len(),
            COUNTING_WINDOW.as_secs() / 60,
            host.name
        );
        let link = Subject::Link {
            from: name.clone(),
            to: host.name.clone(),
        };
        let finding = out.report(link, summary, Evidence::log(log, last));
        finding
            .with(Evidence::log(log, first))
            .confidence(Confidence::Medium);
        if let Some((clients, addr)) = tracked {
            let none = format!("conntrack has no completed connection from {addr} to 7946/tcp");
            finding.with(Evidence::value(clients, none));
        }
        // A rule of this node would be a finding of its own.
        let mut remedy = open_port(
            host.name.clone(),
            Flow::tcp(swarm_facts::swarm::GOSSIP_PORT),
            Direction::In,
            host,
        );
        remedy.steps = std::iter::once(run_on_peer(name))
            .chain(remedy.steps.into_iter().map(Step::instead))
            .collect();
        finding.remedy(remedy);
    }
    Ok(())
}

/// Whether the periodic exchange fails, or more exchanges than deployments explain.
///
/// Two healthy nodes that join a network together may lose an answer: `bulkSyncNode` keeps one waiting exchange for each node, and
/// its own answer to that node replaces it. Such lines do not follow the timer.
fn is_persistent(lines: &[&Line], now: Timestamp) -> bool {
    const SYNC_INTERVAL: SignedDuration = SignedDuration::from_secs(30);
    let on_timer = |one: &&Line| {
        lines
            .iter()
            .filter(|other| {
                (other.age(now) - one.age(now)).rem_euclid(SYNC_INTERVAL.as_secs()) <= 1
            })
            .count()
    };
    lines.len() >= 3 * TIMES || lines.iter().any(|line| on_timer(line) >= TIMES)
}

/// The gossip name of the node in `Bulk sync to node 65de0ea72bfb timed out`.
fn unanswered(line: &Line) -> Option<&str> {
    let message = (line.program == Program::Engine).then_some(line.message.as_str())?;
    message
        .strip_prefix(BULK_SYNC)?
        .strip_prefix(' ')?
        .strip_suffix(" timed out")
}
