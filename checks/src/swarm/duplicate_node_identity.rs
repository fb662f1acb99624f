use std::cell::LazyCell;
use swarm_catalogue::{Kind, shows};
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::{Host, SignedDuration, Sourced, Timestamp};
use swarm_model::engine::copied_log::{agent_id, is_copy};
use swarm_model::freshness;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Target};

/// How far back lost sessions are counted; one is lost every few seconds.
const COUNTING_WINDOW: SignedDuration = freshness::RETRIED;
/// The number of lost sessions that a restarted manager does not explain.
const ENOUGH: u32 = 3;

check! {
    /// Two hosts use the same node identity, usually because one is a clone of the other's disk.
    ///
    /// ## Why it matters
    /// The managers keep one session per node. Each of the two hosts takes the session from the other every few seconds:
    /// tasks start and stop, run twice or not at all, and the address and hostname of the one entry in `docker node ls`
    /// alternate.
    ///
    /// ## How to fix it
    /// On the clone: leave the swarm, give the host a unique identity (hostname, machine-id, engine ID), and join. Leave the
    /// swarm on a host before it becomes a template.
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
        Err(gap) if is_copy(host, &gap) => match agent_id(log) {
            Some(id) => (id, None),
            None => return Err(gap),
        },
        Err(gap) => return Err(gap),
    };
    let now = log.now(ctx.snapshot.taken);
    let invalid = |error: &str| error.contains("session invalid");
    let starts = LazyCell::new(|| {
        log.lines
            .iter()
            .filter(|line| line.is_engine_start())
            .filter_map(|line| line.at)
            .collect::<Vec<_>>()
    });
    let recent: Vec<(&Line, &str)> = log
        .lines
        .iter()
        .filter(|line| {
            line.at
                .is_some_and(|at| now.duration_since(at).as_secs() <= COUNTING_WINDOW.as_secs())
        })
        .filter_map(|line| Some((line, lost_session(line, id)?)))
        .filter(|(line, error)| invalid(error) || !follows_restarts(line, &starts))
        .collect();
    let count = |of_invalid: bool| -> u32 {
        recent
            .iter()
            .filter(|(_, error)| invalid(error) == of_invalid)
            .map(|(line, _)| line.repeated.max(1))
            .sum()
    };
    let times = count(true);
    // One of the two is rate limited, and the other loses one session after another.
    let throttled = if times > 0 {
        recent.iter().rev().find(|(_, error)| !invalid(error))
    } else {
        None
    };
    if times < ENOUGH && throttled.is_none() && count(false) < ENOUGH {
        return Ok(());
    }
    let last = recent
        .iter()
        .rev()
        .find(|(_, error)| invalid(error))
        .or(recent.last());
    let Some((last, error)) = last else {
        return Ok(());
    };
    let clone = match addr {
        Some(addr) => {
            let interfaces = host.interfaces.get()?;
            let held = interfaces.iter().any(|interface| interface.holds(addr));
            (!held).then_some((addr, interfaces))
        }
        None => None,
    };
    let summary = match clone {
        Some((addr, _)) => format!(
            "this host uses the identity of node {id} and does not have its address {addr}: it is a clone"
        ),
        None => format!(
            "another host uses the identity of this node, {id}, and takes over its session with the managers"
        ),
    };
    let finding = out.report(host, summary, quote(log, last, error));
    finding.with(Evidence::value(
        log,
        match times {
            0 => format!(
                "{} registrations rejected within {} s",
                count(false),
                COUNTING_WINDOW.as_secs()
            ),
            _ => format!(
                "{times} sessions lost within {} s",
                COUNTING_WINDOW.as_secs()
            ),
        },
    ));
    if let Some((line, error)) = throttled {
        finding.with(quote(log, line, error));
    } else {
        finding.confidence(Confidence::Medium);
    }
    if let Some((addr, interfaces)) = clone {
        finding.with(Evidence::absent(
            interfaces,
            format!("an interface with {addr}, which the node advertises"),
        ));
    }
    let other_site = match ctx.roster().clone_of(id) {
        _ if clone.is_some() => host.into(),
        Some(other) => Target::Node(other.name.clone()),
        None => Target::Described("the cloned host"),
    };
    finding.remedy(remedy!(
        "swarm/reset-clone",
        Target::Described("both hosts"),
        other_site = other_site
    ));
    Ok(())
}

/// Whether this engine alone reached the rate limit: the managers reject the fourth registration in a row that comes within 8 s of
/// the one before (swarmkit `manager/dispatcher/nodes.go`, `CheckRateLimit`).
fn follows_restarts(line: &Line, starts: &[Timestamp]) -> bool {
    const STARTS: usize = 3;
    const MAX_TIME_AFTER_START: SignedDuration = SignedDuration::from_secs(45);
    let Some(at) = line.at else { return false };
    let first = starts
        .partition_point(|start| *start <= at)
        .checked_sub(STARTS);
    first
        .and_then(|first| starts.get(first))
        .is_some_and(|start| at.duration_since(*start).as_secs() <= MAX_TIME_AFTER_START.as_secs())
}

/// The error with which this node lost its session.
fn lost_session<'a>(line: &'a Line, id: &str) -> Option<&'a str> {
    let about = line.program == Program::Engine && line.message == "agent: session failed";
    let error = line.fields.get("error")?;
    if !about {
        return None;
    }
    let own = line.fields.get("node.id").is_none_or(|of| of == id);
    (own && shows(Kind::SessionTaken, error)).then_some(error.as_str())
}

fn quote(log: &Sourced<Log>, line: &Line, error: &str) -> Evidence {
    match Evidence::log(log, line) {
        Evidence::Line {
            source,
            line,
            at,
            text,
        } => Evidence::Line {
            source,
            line,
            at,
            text: format!("{text}: {error}"),
        },
        other => other,
    }
}
