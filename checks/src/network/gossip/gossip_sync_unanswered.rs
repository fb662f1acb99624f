use std::collections::BTreeMap;
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::join_progress::since_start;
use swarm_facts::log::{BULK_SYNC, Line, Log, Program};
use swarm_facts::{Gap, Host, NodeName, SignedDuration, Timestamp};
use swarm_model::links::gossip::gossip_members::addresses_by_member;
use swarm_model::links::open_port::{Direction, open_port, run_on_peer};
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Flow, Remedy, Step, Subject,
    freshness,
};

check! {
    /// Another node does not answer when this node sends it the gossip tables.
    ///
    /// ## Why it matters
    /// Each node exchanges the tables of service discovery with another one every 30 s. It sends them over a connection to
    /// 7946/tcp of the other node, and the answer comes over a new connection to 7946/tcp of this node. If only the second
    /// connection fails, every probe from this node succeeds. But this node learns about changes late or never, so names
    /// and VIPs miss tasks.
    ///
    /// ## How to fix it
    /// Open 7946/tcp on this node for the other node. If the port is already open, compare the MTUs of the two nodes,
    /// because small packets may get through while the tables do not.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if the other engine is overloaded or hangs. Engines 29.0 to 29.5 log the line in healthy
    /// swarms, too, and are not judged. Two healthy nodes whose timers are a few milliseconds apart log it as well. So a
    /// node is not reported if conntrack has a completed connection from it to 7946/tcp. A copied log does not include this
    /// information.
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
/// The last line must not be older than this. In a small swarm, each node's turn comes about every two minutes.
const MAX_LAST_LINE_AGE: SignedDuration = freshness::PERIODIC;
/// How often the periodic exchange with one node must fail.
const MIN_TIMEOUTS: usize = 3;
/// This many timeouts count even if they do not follow the timer of the periodic exchange.
const MIN_IRREGULAR_TIMEOUTS: usize = 3 * MIN_TIMEOUTS;
/// These versions wait for more answers than are sent, so they log the timeout in healthy swarms too.
const VERSIONS_WITH_FALSE_TIMEOUTS: std::ops::Range<EngineVersion> =
    EngineVersion(29, 0, 0)..EngineVersion(29, 6, 0);

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);
    let silent = find_silent_members(log, now);
    if silent.is_empty() || logs_false_timeouts(host, log)? {
        return Ok(());
    }

    // Conntrack shows which nodes have connected to 7946/tcp here. A copied log is judged without that.
    let clients = match host.gossip_clients.get() {
        Ok(clients) => Some(clients),
        Err(gap) if gap.why.is_inconclusive() => return Err(gap),
        Err(_) => None,
    };
    let member_addresses = addresses_by_member(host, &log.lines);
    for (member, lines) in silent {
        let [first, .., last] = lines.as_slice() else {
            continue;
        };
        let addr = member_addresses.get(member).copied();
        let clients_and_addr = clients.zip(addr);
        // A completed connection from that node shows that its answers can arrive.
        if clients_and_addr.is_some_and(|(clients, addr)| clients.contains(&addr)) {
            continue;
        }

        let name = addr.map_or_else(|| NodeName(member.to_owned()), |addr| ctx.name_of(addr));
        let summary = headline!(
            "{} failed to answer gossip from {} {} times in {} min because its connections to 7946/tcp of {} do not arrive",
            name,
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
        if let Some((clients, addr)) = clients_and_addr {
            let shown = format!("conntrack has no completed connection from {addr} to 7946/tcp");
            finding.with(Evidence::value(clients, shown));
        }
        finding.remedy(open_gossip_port(host, name));
    }
    Ok(())
}

fn logs_false_timeouts(host: &Host, log: &Log) -> Result<bool, Gap> {
    // If the engine cannot be asked, use the version that it logged when it started.
    let version = match host.version.get() {
        Ok(version) => EngineVersion::parse(&version.engine),
        Err(gap) => Some(EngineVersion::of_log(log).ok_or(gap)?),
    };
    Ok(version.is_some_and(|version| VERSIONS_WITH_FALSE_TIMEOUTS.contains(&version)))
}

/// Groups the timeouts by gossip name, and keeps the nodes that still fail regularly.
fn find_silent_members(log: &Log, now: Timestamp) -> BTreeMap<&str, Vec<&Line>> {
    let mut silent: BTreeMap<&str, Vec<&Line>> = BTreeMap::new();
    for line in since_start(log)
        .iter()
        .filter(|line| (0..=COUNTING_WINDOW.as_secs()).contains(&line.age(now)))
    {
        if let Some(member) = parse_timed_out_member(line) {
            silent.entry(member).or_default().push(line);
        }
    }

    silent.retain(|_, lines| {
        is_persistent(lines, now)
            && lines
                .last()
                .is_some_and(|last| last.age(now) <= MAX_LAST_LINE_AGE.as_secs())
    });
    silent
}

/// A blocking rule on this node would have its own finding, so the first step examines the peer. Opening the port here is
/// offered as the alternative.
fn open_gossip_port(host: &Host, name: NodeName) -> Remedy {
    let mut remedy = open_port(
        host.name.clone(),
        Flow::tcp(swarm_facts::swarm::GOSSIP_PORT),
        Direction::In,
        host,
    );
    remedy.steps = std::iter::once(run_on_peer(name))
        .chain(remedy.steps.into_iter().map(Step::instead))
        .collect();
    remedy
}

/// Whether the timeouts follow the 30 s timer of the periodic exchange, or are too many for deployments to explain.
///
/// Two healthy nodes that join a network together may log a timeout too. The engine's `bulkSyncNode` tracks only one exchange
/// for each peer, so answering the peer makes it forget its own request. Such lines do not follow the timer.
fn is_persistent(lines: &[&Line], now: Timestamp) -> bool {
    const SYNC_INTERVAL: SignedDuration = SignedDuration::from_secs(30);

    // Two lines are in phase if they are a multiple of the interval apart, with one second of tolerance.
    let is_in_phase = |line: &Line, other: &Line| {
        (other.age(now) - line.age(now)).rem_euclid(SYNC_INTERVAL.as_secs()) <= 1
    };
    lines.len() >= MIN_IRREGULAR_TIMEOUTS
        || lines.iter().any(|line| {
            let in_phase = lines.iter().filter(|other| is_in_phase(line, other));
            in_phase.count() >= MIN_TIMEOUTS
        })
}

/// The gossip name of the node in `Bulk sync to node 65de0ea72bfb timed out`.
fn parse_timed_out_member(line: &Line) -> Option<&str> {
    if line.program != Program::Engine {
        return None;
    }
    line.message
        .strip_prefix(BULK_SYNC)?
        .strip_prefix(' ')?
        .strip_suffix(" timed out")
}
