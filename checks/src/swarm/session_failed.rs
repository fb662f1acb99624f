use super::line_age::seconds_ago;
use std::net::SocketAddr;
use swarm_catalogue::{ErrorClass, first_sign};
use swarm_facts::join_progress::since_start;
use swarm_facts::log::Line;
use swarm_facts::swarm::RemoteManager;
use swarm_facts::{Host, SignedDuration};
use swarm_model::phrase::innermost_error;
use swarm_model::remedies::rejoin::{join_target, role_name, was_manager};
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Step, Target,
};

check! {
    /// The node has no session with the managers of its swarm, and its engine does not report it.
    ///
    /// ## Why it matters
    /// A worker without a session looks healthy: `docker info` shows active, its containers run, and it receives no new task.
    /// The managers show it as Down, or do not know it. Only its log names the reason: the swarm was re-created and has
    /// another root CA, or the managers do not answer.
    ///
    /// ## How to fix it
    /// Fix the cause shown in the error.
    ///
    /// If the node belongs to a swarm that no longer exists, run `docker swarm leave --force` and join with a fresh token.
    ///
    /// ## When it is wrong
    /// A session can be missing for a few seconds after a manager restarts or the leader changes. The node retries after at
    /// most 8 s.
    ///
    /// Source: swarmkit `agent/session.go`, `agent/agent.go`, `ca/auth.go`; moby#34827.
    "swarm/session-failed": Error, "the node has no session with the managers";
    healthy "the node has a session with the managers";
    needs EngineLog, Info, EngineProcess, Nodes, SwarmState, Interfaces;
    shows Session;
    it measures;
    for each Host: run
}

/// The message that the agent logs for every failed session.
const SESSION_FAILED: &str = "agent: session failed";
/// The longest time from one failure to the next: a pause of at most 8 s and the attempt itself.
const MAX_RETRY_INTERVAL: SignedDuration = SignedDuration::from_secs(25);
/// How far back failures are counted.
const COUNTING_WINDOW: SignedDuration = SignedDuration::from_mins(1);
/// The restart of a manager can explain fewer failures than this.
const MIN_FAILURES: u32 = 3;
/// The size of the IPv4 and ICMP headers of a ping.
const PING_HEADER_BYTES: u32 = 28;
/// How much longer than the slowest earlier attempt the next one may take.
const ATTEMPT_TOLERANCE: SignedDuration = SignedDuration::from_secs(3);

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // An engine that does not run has no session, and its log is old.
    if host
        .engine
        .get()
        .is_ok_and(|engine| engine.running().is_none())
    {
        return Ok(());
    }

    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);
    let failures: Vec<&Line> = since_start(log)
        .iter()
        .filter(|line| line.message == SESSION_FAILED)
        .filter(|line| seconds_ago(line, now) <= COUNTING_WINDOW.as_secs_f64())
        .collect();
    let Some(last) = failures.last() else {
        return Ok(());
    };
    let times: u32 = failures.iter().map(|line| line.repeated.max(1)).sum();

    // The agent does not log a successful session. So if the next failure is overdue, the last attempt has succeeded.
    let due_within = next_failure_within(&failures).min(MAX_RETRY_INTERVAL.as_secs_f64());
    let has_recovered = seconds_ago(last, now) > due_within;
    // This is `times < MIN_FAILURES`, except that a single pasted message is never too few: it could not reach the minimum.
    let are_too_few = log.shows_less(times, MIN_FAILURES);
    if are_too_few || has_recovered {
        return Ok(());
    }

    report(host, last, times, Evidence::log(log, last), ctx, out);
    Ok(())
}

fn report(
    host: &Host,
    last: &Line,
    times: u32,
    evidence: Evidence,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let error = last.error();
    let managers = match host.info.get() {
        Ok(info) => info.swarm.managers.as_slice(),
        Err(_) => &[],
    };
    let names = describe_managers(managers);
    let has_one_manager = managers.len() == 1;

    let (summary, remedy, confidence) = match first_sign(&REFUSALS, error) {
        Some((kind, mut known_error)) => {
            // The catalogue's text is a template. Its verbs are placeholders such as `{have}`, which must agree with the number
            // of managers.
            for (plural, singular) in VERBS {
                known_error =
                    known_error.with(plural, if has_one_manager { singular } else { plural });
            }
            let known_error = known_error
                .with("managers", names)
                .with("times", times.to_string())
                .with("why", innermost_error(error));
            (
                known_error.cause(),
                remedy_for_refusal(kind, host, ctx),
                Confidence::High,
            )
        }
        None => {
            let summary = format!(
                "the session with {names} failed {times} times within a minute: {}",
                innermost_error(error)
            );
            (
                summary,
                remedy_for_unknown_error(host, last, ctx),
                Confidence::Medium,
            )
        }
    };

    let finding = out.report(host, summary, evidence);
    // A count of failures makes no sense if `swarm-doctor explain` is asked about a single line. `counts_lines` sets the
    // text that it prints instead.
    if summary_counts_failures(error) {
        finding.counts_lines(innermost_error(error));
    }
    finding
        .on_nodes(
            managers
                .iter()
                .map(|manager| ctx.name_of(manager.addr.ip())),
        )
        .confidence(confidence)
        .remedy(remedy);
}

/// Whether the summary for this error states the number of failures. The summary for an unknown error always does.
fn summary_counts_failures(error: &str) -> bool {
    match first_sign(&REFUSALS, error) {
        Some((_, known_error)) => known_error.row.cause.contains("{times}"),
        None => true,
    }
}

fn describe_managers(managers: &[RemoteManager]) -> String {
    let addresses: Vec<_> = managers
        .iter()
        .map(|manager| manager.addr.to_string())
        .collect();
    match addresses.as_slice() {
        [] => "the managers".to_owned(),
        [one] => format!("manager {one}"),
        list => format!("managers {}", list.join(", ")),
    }
}

fn remedy_for_unknown_error(host: &Host, last: &Line, ctx: &CheckContext<'_>) -> Remedy {
    match unreachable_manager(last) {
        Some(manager) => {
            remedy!(
                "swarm/reach-manager",
                host,
                manager,
                ip = manager.ip(),
                port = manager.port()
            )
        }
        None => ask_a_manager(host, ctx, last.error()),
    }
}

/// The errors that name their cause, in order of priority.
const REFUSALS: [ErrorClass; 6] = [
    ErrorClass::OtherSwarm,
    ErrorClass::NodeUnknown,
    ErrorClass::NoManager,
    ErrorClass::TasksTooLarge,
    ErrorClass::ClockDisagrees,
    ErrorClass::CertificateRejected,
];

/// The verbs in the catalogue's texts for these errors, in the plural and the singular.
const VERBS: [(&str, &str); 4] = [
    ("have", "has"),
    ("are", "is"),
    ("know", "knows"),
    ("reject", "rejects"),
];

fn remedy_for_refusal(kind: ErrorClass, host: &Host, ctx: &CheckContext<'_>) -> Remedy {
    match kind {
        ErrorClass::OtherSwarm => rejoin(host, ctx),
        ErrorClass::NodeUnknown => check_and_rejoin(host, ctx),
        ErrorClass::NoManager => remedy!("swarm/check-manager-port", host),
        ErrorClass::TasksTooLarge => remedy!("swarm/shrink-configs", manager_target(host, ctx)),
        ErrorClass::ClockDisagrees => remedy!(
            "swarm/compare-clocks",
            host,
            other_site = manager_target(host, ctx)
        ),
        // Of `REFUSALS`, only `ErrorClass::CertificateRejected` is left.
        _ => remedy!("swarm/check-certificate", host),
    }
}

fn check_and_rejoin(host: &Host, ctx: &CheckContext<'_>) -> Remedy {
    let mut remedy = rejoin(host, ctx);
    remedy.title = format!(
        "Check the node list of a manager, then rejoin {}",
        host.name
    )
    .into();
    let check = step!("swarm/check-node-list", manager_target(host, ctx));
    remedy.steps.insert(0, check);
    remedy
}

/// The address of a manager that does not accept connections.
fn unreachable_manager(line: &Line) -> Option<SocketAddr> {
    let (addr, reason) = line.dialled()?;
    first_sign(
        &[
            ErrorClass::TimedOut,
            ErrorClass::NoRoute,
            ErrorClass::Refused,
        ],
        reason,
    )
    .map(|_| addr)
}

fn ask_a_manager(host: &Host, ctx: &CheckContext<'_>, error: &str) -> Remedy {
    let mut steps = vec![step!(
        "swarm/run-doctor-on-manager",
        manager_target(host, ctx)
    )];
    // The connection opens but no answer follows, which can be an MTU problem (moby#45428).
    if error.contains("session initiation timed out") {
        steps.extend(step_to_test_mtu(host, ctx));
    }
    remedy!("swarm/diagnose-refused-session", host).then(steps)
}

/// Sends packets as large as the interface allows: a network without jumbo frames drops them, and the session never begins.
fn step_to_test_mtu(host: &Host, ctx: &CheckContext<'_>) -> Option<Step> {
    let advertised = host.info.get().ok()?.swarm.node_addr?;
    let interfaces = host.interfaces.get().ok()?;
    let interface = interfaces
        .iter()
        .find(|interface| interface.holds(advertised))?;
    let to = join_target(&host.name, ctx)
        .map_or_else(|| "MANAGER".to_owned(), |addr| addr.ip().to_string());
    let mtu = interface.mtu;
    let size = interface.mtu.saturating_sub(PING_HEADER_BYTES);
    Some(step!(
        "swarm/send-full-packets",
        host,
        mtu,
        interface = interface.name,
        size,
        to
    ))
}

/// The time in seconds after the last failure within which the next one is due: the pause that the last failure announces,
/// and the duration of the slowest attempt so far.
fn next_failure_within(failures: &[&Line]) -> f64 {
    let Some(next_pause) = failures.last().and_then(|line| backoff_seconds(line)) else {
        return MAX_RETRY_INTERVAL.as_secs_f64();
    };

    let slowest_attempt = failures
        .windows(2)
        .filter_map(|pair| attempt_seconds(pair[0], pair[1]))
        .fold(0.0, f64::max);
    next_pause + slowest_attempt + ATTEMPT_TOLERANCE.as_secs_f64()
}

fn backoff_seconds(failure: &Line) -> Option<f64> {
    parse_go_duration(failure.fields.get("backoff")?)
}

/// The time between two failures, without the pause that the first one announced.
fn attempt_seconds(previous: &Line, failure: &Line) -> Option<f64> {
    let interval = failure.at?.duration_since(previous.at?).as_secs_f64();
    Some(interval - backoff_seconds(previous)?)
}

/// The seconds of a Go duration such as `100ms`, `7.9s` or `1m2s`; `log-format: json` writes nanoseconds.
fn parse_go_duration(text: &str) -> Option<f64> {
    if let Ok(nanoseconds) = text.parse::<u64>() {
        return Some(std::time::Duration::from_nanos(nanoseconds).as_secs_f64());
    }
    Some(
        text.parse::<swarm_facts::SignedDuration>()
            .ok()?
            .as_secs_f64(),
    )
}

fn manager_target(host: &Host, ctx: &CheckContext<'_>) -> Target {
    match join_target(&host.name, ctx) {
        Some(addr) => ctx.name_of(addr.ip()).into(),
        None => Target::AnyManager,
    }
}

fn rejoin(host: &Host, ctx: &CheckContext<'_>) -> Remedy {
    let join = swarm_model::remedies::rejoin::join_command(None, join_target(&host.name, ctx));
    remedy!(
        "swarm/leave-earlier-swarm",
        host,
        role = role_name(was_manager(host)),
        shell_join = join,
        other_site = manager_target(host, ctx)
    )
}

#[cfg(test)]
mod tests {
    use super::{innermost_error, next_failure_within, parse_go_duration};
    use std::collections::BTreeMap;
    use swarm_facts::log::{Level, Line, Program};

    fn failure(at: &str, backoff: &str) -> Line {
        Line {
            file: "messages".into(),
            number: 1,
            at: Some(at.parse().unwrap()),
            host: None,
            program: Program::Engine,
            pid: None,
            level: Level::Error,
            message: super::SESSION_FAILED.into(),
            fields: BTreeMap::from([("backoff".to_owned(), backoff.to_owned())]),
            repeated: 1,
            truncated: false,
        }
    }

    #[test]
    fn takes_the_layers_off_an_error() {
        let error = r#"rpc error: code = Unavailable desc = connection error: desc = "transport: dial: timeout""#;
        assert_eq!(innermost_error(error), "transport: dial: timeout");
        assert_eq!(
            innermost_error("session initiation timed out"),
            "session initiation timed out"
        );
    }

    #[test]
    fn reads_the_durations_of_go() {
        assert_eq!(parse_go_duration("100ms"), Some(0.1));
        assert_eq!(parse_go_duration("1m2.5s"), Some(62.5));
        assert_eq!(parse_go_duration("1500000000"), Some(1.5));
        assert_eq!(parse_go_duration("soon"), None);
    }

    #[test]
    fn the_next_failure_is_due_after_the_pause_and_the_slowest_attempt() {
        let failures = [
            failure("2026-11-22T19:00:00Z", "2s"),
            failure("2026-11-22T19:00:07Z", "4s"),
        ];
        let failures: Vec<&Line> = failures.iter().collect();
        assert_eq!(
            next_failure_within(&failures),
            4.0 + 5.0 + super::ATTEMPT_TOLERANCE.as_secs_f64()
        );
    }
}
