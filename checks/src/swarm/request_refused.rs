use swarm_catalogue::{ErrorClass, ErrorMatch, ErrorSource, has_error};
use swarm_facts::join_progress::since_start;
use swarm_facts::log::{Extent, Line, Log, Program};
use swarm_facts::swarm::LocalState;
use swarm_facts::{Host, Sourced};
use swarm_model::KnownRemedy as _;
use swarm_model::members::refused_requests::{is_no_older, request_and_reason};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Severity, freshness};

check! {
    /// The engine refused a request about the swarm or its nodes.
    ///
    /// ## Why it matters
    /// The engine refuses to create or join a swarm if it cannot choose an address to advertise. The managers refuse to
    /// demote or remove a manager that the quorum depends on. A refused request changes nothing.
    ///
    /// ## How to fix it
    /// Repeat the command as the remedy shows it.
    ///
    /// ## When it is wrong
    /// The command may have succeeded on a later attempt, because only failures are logged. A refusal is reported for an
    /// hour. A refused `docker swarm init` or `join` is reported until the node is in a swarm.
    ///
    /// Source: moby `daemon/cluster/listen_addr.go`, `daemon/cluster/swarm.go`; swarmkit `manager/controlapi/node.go`.
    "swarm/request-refused": Warning, "the engine refused a request about the swarm";
    healthy "the engine refused no request about the swarm";
    needs Info, EngineLog;
    shows Commands;
    it measures;
    for each Host: run
}

/// Reports the last refusal in the log, unless it is over: the node has reached the requested state, or the refusal is old.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let state = match host.info.get() {
        Ok(info) => Some(&info.swarm.state),
        // A pasted message comes without the node's state.
        Err(_) if is_pasted_message(host) => None,
        Err(gap) => return Err(gap),
    };

    let log = host.log.get()?;
    let now = ctx.snapshot.taken;
    let refused = log
        .lines
        .iter()
        .rev()
        .find_map(|line| Some((line, parse_refusal(line, ctx)?)));
    let Some((line, error)) = refused else {
        if state == Some(&LocalState::Inactive) {
            report_failed_init(host, log, ctx, out);
        }
        return Ok(());
    };

    let is_member = matches!(state, Some(LocalState::Active | LocalState::Locked));
    let is_recent = line
        .at
        .is_some_and(|at| is_no_older(at, now, freshness::EVENT));
    let is_old = !is_recent;

    // A refusal `is_over` if the node has since reached the requested state, or if it is too old to matter.
    // Refusals to leave, demote or remove protect a working swarm, so they are only information.
    let (what_failed, is_over, severity) = match error.row.kind {
        Some(ErrorClass::Enter) => (
            "this host could not create or join a swarm",
            is_member,
            Severity::Error,
        ),
        Some(ErrorClass::Unlock) => (
            "this manager was not unlocked",
            state == Some(&LocalState::Active),
            Severity::Error,
        ),
        Some(ErrorClass::Leave) => (
            "this manager did not leave the swarm",
            !is_member || is_old || host.is_manager() == Ok(false),
            Severity::Info,
        ),
        Some(ErrorClass::Demote) => ("a manager was not demoted", is_old, Severity::Info),
        Some(ErrorClass::Remove) => ("a node was not removed", is_old, Severity::Info),
        _ => ("a request was refused", is_old, Severity::Warning),
    };
    // The user asks about a pasted message, so its refusal is always reported.
    let is_pasted = state.is_none();
    if is_over && !is_pasted {
        return Ok(());
    }

    let summary = format!("{what_failed}: {}", error.cause());
    let finding = out.report(host, summary, Evidence::log(log, line));
    finding.severity(severity).known_error(&error);
    finding.remedy(remedy!("swarm/repeat-command", host).then([error.step(&host.name)]));
    Ok(())
}

fn is_pasted_message(host: &Host) -> bool {
    host.log
        .get()
        .is_ok_and(|log| log.extent == Extent::OneMessage)
}

/// Reports a failed `docker swarm init` whose error is not in the catalogue, and quotes the engine.
fn report_failed_init(
    host: &Host,
    log: &Sourced<Log>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let is_recent = |line: &&Line| {
        line.at
            .is_some_and(|at| is_no_older(at, ctx.snapshot.taken, freshness::EVENT))
    };
    // Only lines after the last session and the last start of the engine count. A session shows that the command was
    // repeated successfully, and a start may have ended the cause.
    let since_last_session = since_start(log)
        .iter()
        .rev()
        .take_while(|line| !line.message.starts_with("manager selected by agent"));
    let failure = since_last_session.filter(is_recent).find_map(|line| {
        request_and_reason(line)
            .filter(|(request, _)| request == "POST /swarm/init")
            .map(|(_, reason)| (line, reason))
    });
    let Some((line, reason)) = failure else {
        return;
    };

    let finding = out.report(
        host,
        format!("this host could not create a swarm: {reason}"),
        Evidence::log(log, line),
    );
    finding
        .severity(Severity::Error)
        .remedy(remedy!("swarm/repeat-init", host));
}

/// The refusal in a line. Engines write it as an answer of the API, and up to 20.10 also as `Error joining
/// swarm: <reason>`; a client prints it behind `Error response from daemon: `.
fn parse_refusal(line: &Line, ctx: &CheckContext<'_>) -> Option<ErrorMatch> {
    if line.program != Program::Engine || !has_error(ErrorClass::Answer, &line.message) {
        return None;
    }

    let field = line
        .fields
        .get("error")
        .or_else(|| line.fields.get("error-response"));
    let reason = field.map_or_else(
        || line.message.clone(),
        |field| format!("{}: {field}", line.message),
    );
    ctx.errors.find(ErrorSource::Request, &reason)
}
