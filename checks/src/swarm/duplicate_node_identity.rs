use super::line_age::is_recent;
use std::cell::LazyCell;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::{Host, SignedDuration, Sourced, Timestamp};
use swarm_model::engine::copied_log::{agent_id, is_copy};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Target, freshness};

/// How far back lost sessions are counted; one is lost every few seconds.
const COUNTING_WINDOW: SignedDuration = freshness::RETRIED;
/// The restart of a manager can explain fewer lost sessions than this.
const MIN_FAILURES: u32 = 3;

check! {
    /// Two hosts use the same node identity, usually because one is a clone of the other's disk.
    ///
    /// ## Why it matters
    /// The managers keep one session per node. Each of the two hosts takes the session from the other every few seconds:
    /// tasks start and stop, run twice or not at all, and the address and hostname of the one entry in `docker node ls`
    /// alternate.
    ///
    /// ## How to fix it
    /// On the clone, leave the swarm, give the host a unique identity (hostname, machine-id, engine ID), and join again.
    /// Take a host out of the swarm before you use it as a template.
    ///
    /// ## When it is wrong
    /// In the seconds after a leader change, a session may be lost once or twice.
    ///
    /// Source: swarmkit `manager/dispatcher/dispatcher.go` (`ErrSessionInvalid`), moby#46167.
    "swarm/duplicate-node-identity": Error, "another host uses the identity of this node";
    healthy "no other host uses the identity of this node";
    needs EngineLog, Info, Interfaces;
    explains Unique;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let (id, addr) = match host.info.get() {
        Ok(info) => (info.swarm.node_id.as_str(), info.swarm.node_addr),
        // Files copied off a node have no `docker info`, but the log names the node's ID.
        Err(gap) if is_copy(host, &gap) => match agent_id(log) {
            Some(id) => (id, None),
            None => return Err(gap),
        },
        Err(gap) => return Err(gap),
    };

    let now = log.now(ctx.snapshot.taken);
    let (lost, rejected): (Vec<_>, Vec<_>) = recent_failures(log, id, now)
        .into_iter()
        .partition(Failure::is_lost_session);

    // A lost session together with a rejected registration shows that two hosts compete for the session, so one of each is enough.
    let confirming_rejection = if lost.is_empty() {
        None
    } else {
        rejected.last()
    };
    let fails_often = count_lines(&lost) >= MIN_FAILURES || count_lines(&rejected) >= MIN_FAILURES;
    if !fails_often && confirming_rejection.is_none() {
        return Ok(());
    }
    let Some(last) = lost.last().or(rejected.last()) else {
        return Ok(());
    };

    // Of the two hosts, the clone is the one that lacks the advertised address.
    let missing_address = match addr {
        Some(addr) => {
            let interfaces = host.interfaces.get()?;
            let held = interfaces.iter().any(|interface| interface.holds(addr));
            (!held).then_some((addr, interfaces))
        }
        None => None,
    };
    let summary = match missing_address {
        Some((addr, _)) => format!(
            "this host uses the identity of node {id} and does not have its address {addr}: it is a clone"
        ),
        None => format!(
            "another host uses the identity of this node, {id}, and takes over its session with the managers"
        ),
    };

    let finding = out.report(host, summary, last.quote(log));
    finding.with(Evidence::value(log, describe_count(&lost, &rejected)));
    if let Some(rejection) = confirming_rejection {
        finding.with(rejection.quote(log));
    } else {
        finding.confidence(Confidence::Medium);
    }
    if let Some((addr, interfaces)) = missing_address {
        finding.with(Evidence::absent(
            interfaces,
            format!("an interface with {addr}, which the node advertises"),
        ));
    }

    let is_this_host_the_clone = missing_address.is_some();
    let cloned_host = match ctx.roster().clone_of(id) {
        _ if is_this_host_the_clone => host.into(),
        Some(other) => Target::Node(other.name.clone()),
        None => Target::Described("the cloned host"),
    };
    finding.remedy(remedy!(
        "swarm/reset-clone",
        Target::Described("both hosts"),
        other_site = cloned_host
    ));
    Ok(())
}

fn describe_count(lost: &[Failure<'_>], rejected: &[Failure<'_>]) -> String {
    let window = COUNTING_WINDOW.as_secs();
    match count_lines(lost) {
        0 => format!(
            "{} registrations rejected within {window} s",
            count_lines(rejected)
        ),
        times => format!("{times} sessions lost within {window} s"),
    }
}

/// A lost session, or a registration that the managers rejected.
struct Failure<'a> {
    line: &'a Line,
    error: &'a str,
}

impl Failure<'_> {
    fn is_lost_session(&self) -> bool {
        self.error.contains("session invalid")
    }

    /// Quotes the line with its error appended.
    fn quote(&self, log: &Sourced<Log>) -> Evidence {
        let Self { line, error } = self;
        let mut evidence = Evidence::log(log, line);
        if let Evidence::Line { text, .. } = &mut evidence {
            *text = format!("{text}: {error}");
        }
        evidence
    }
}

fn count_lines(failures: &[Failure<'_>]) -> u32 {
    failures
        .iter()
        .map(|failure| failure.line.repeated.max(1))
        .sum()
}

fn recent_failures<'a>(log: &'a Log, id: &str, now: Timestamp) -> Vec<Failure<'a>> {
    let starts = LazyCell::new(|| {
        log.lines
            .iter()
            .filter(|line| line.is_engine_start())
            .filter_map(|line| line.at)
            .collect::<Vec<_>>()
    });

    let mut failures = Vec::new();
    for line in &log.lines {
        if is_recent(line, now, COUNTING_WINDOW)
            && let Some(error) = session_error(line, id)
        {
            let failure = Failure { line, error };
            // An engine that restarts in quick succession gets its registration rejected without any second host.
            let is_self_inflicted = !failure.is_lost_session() && follows_restarts(line, &starts);
            if !is_self_inflicted {
                failures.push(failure);
            }
        }
    }
    failures
}

/// Whether the engine started so often just before this line that it reached the managers' rate limit by itself. They reject
/// the fourth registration in a row that comes within 8 s of the one before
/// (swarmkit `manager/dispatcher/nodes.go`, `CheckRateLimit`).
fn follows_restarts(line: &Line, starts: &[Timestamp]) -> bool {
    const STARTS: usize = 3;
    const MAX_TIME_AFTER_START: SignedDuration = SignedDuration::from_secs(45);

    let Some(rejected_at) = line.at else {
        return false;
    };
    let earlier_starts = starts.partition_point(|start| *start <= rejected_at);
    if earlier_starts < STARTS {
        return false;
    }

    let first_of_series = starts[earlier_starts - STARTS];
    rejected_at.duration_since(first_of_series).as_secs() <= MAX_TIME_AFTER_START.as_secs()
}

/// The line's error, if it says that this node's session was taken over or its registration was rejected.
fn session_error<'a>(line: &'a Line, id: &str) -> Option<&'a str> {
    if line.program != Program::Engine || line.message != "agent: session failed" {
        return None;
    }

    let error = line.fields.get("error")?;
    let is_this_node = line.fields.get("node.id").is_none_or(|logged| logged == id);
    (is_this_node && has_error(ErrorClass::SessionTaken, error)).then_some(error.as_str())
}
