use super::exit_cause::exit_cause;
use super::exit_reason::{exit_reason, is_oom_kill, is_panic};
use super::panic::{frames, package};
use crate::host::out_of_memory::raise_unit_limit;
use swarm_catalogue::engine_version::EngineVersion;
use swarm_catalogue::{Kind, shows};
use swarm_facts::log::{Line, Program};
use swarm_facts::{Host, SignedDuration};
use swarm_model::KnownRemedy as _;
use swarm_model::engine::copied_log::is_copy;
use swarm_model::engine::regressions::fixed_panic;
use swarm_model::freshness;
use swarm_model::members::state_files::is_exhaustion;
use swarm_model::{CheckContext, CheckResult, Condition, Confidence, Evidence, Findings};

check! {
    /// dockerd crashed or was killed, and was started again.
    ///
    /// ## Why it matters
    /// systemd restarts a dockerd that crashes, so the node looks healthy afterwards. At each crash the node loses its
    /// session with the managers, published ports are interrupted, and on a manager raft loses a member for that time. What
    /// caused the crash still exists.
    ///
    /// ## How to fix it
    /// Killed because memory was exhausted: limit or reserve the memory of services, keep tasks off managers, or add memory.
    /// Crashed with a Go panic: upgrade the engine.
    ///
    /// ## When it is wrong
    /// When the cause was removed since. Crashes older than a day are not reported.
    ///
    /// Source: systemd.service(5); moby `contrib/init/systemd/docker.service` (`Restart=always`).
    "engine/crashed": Warning, "dockerd crashed and was restarted";
    healthy "dockerd did not crash";
    needs EngineLog, EngineProcess;
    explains Steady;
    may rest on Resources;
    for each Host: run
}

/// The time within which systemd logs the end of a process that crashed.
const MAX_EXIT_LINE_DELAY: SignedDuration = SignedDuration::from_secs(30);

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    // While it is down, `engine/unreachable` reports why.
    match host.engine.get() {
        Ok(engine) if engine.running().is_none() => return Ok(()),
        Err(gap) if !is_copy(host, &gap) => return Err(gap),
        Err(_) if exit_reason(log).is_some() => return Ok(()),
        _ => {}
    }
    let now = log.now(ctx.snapshot.taken);
    let recent = |line: &&Line| {
        line.at
            .is_some_and(|at| now.duration_since(at) <= freshness::DAMAGE)
    };
    // Only what the service manager saw to end unexpectedly counts: whoever stops and starts an engine by hand knows it.
    let is_unexpected = |line: &&Line| {
        line.program == Program::Systemd && shows(Kind::UnexpectedExit, &line.message)
    };
    let exits: Vec<&Line> = log
        .lines
        .iter()
        .filter(recent)
        .filter(is_unexpected)
        .collect();
    let Some(last) = exits.last() else {
        return Ok(());
    };
    let beside = |line: &&Line| {
        line.at
            .zip(last.at)
            .is_some_and(|(one, other)| one.duration_since(other).abs() <= MAX_EXIT_LINE_DELAY)
    };
    let is_reason = |line: &&Line| is_oom_kill(line) || is_panic(line) || is_exhaustion(line);
    let reason = log.lines.iter().rev().filter(beside).find(is_reason);
    let Some(reason) = reason else { return Ok(()) };
    let oom = is_oom_kill(reason);
    let exhausted = if is_exhaustion(reason) {
        exit_cause(reason.program, &reason.message, host, ctx)
    } else {
        None
    };
    let at = log
        .date_of(last)
        .map(|at| at.strftime(", last at %Y-%m-%d %H:%M:%S UTC").to_string())
        .unwrap_or_default();
    let times = swarm_model::phrase::times(exits.len());
    let version = EngineVersion::of_log(log);
    let package = package(&log.lines, reason);
    let at_limit = log
        .lines
        .iter()
        .filter(beside)
        .find_map(|line| raise_unit_limit(line, host));
    let summary = if at_limit.is_some() {
        format!(
            "dockerd was restarted after the kernel killed it at its memory limit ({times}{at})"
        )
    } else if oom {
        format!(
            "dockerd was restarted after the kernel killed it because memory was exhausted ({times}{at})"
        )
    } else if let Some(cause) = &exhausted {
        format!(
            "dockerd exited and was restarted ({times}{at}) because {}",
            cause.cause()
        )
    } else {
        let place = package
            .map(|package| format!(" in {package}"))
            .unwrap_or_default();
        format!("dockerd was restarted after it crashed{place} ({times}{at})")
    };
    let finding = out.report(host, summary, Evidence::log(log, reason));
    finding
        .with(Evidence::log(log, last))
        .confidence(Confidence::Medium)
        .known_error(&exhausted);
    if oom {
        finding.rests_on(Condition::Resources);
    }
    finding.remedy(if let Some(remedy) = at_limit {
        remedy
    } else if oom {
        remedy!("engine/free-memory", host)
    } else if let Some(cause) = &exhausted {
        let step = cause.step_on(&host.name);
        remedy!("engine/find-exhaustion", host).then([step])
    } else if let Some((row, fixed_in)) = fixed_panic(&frames(&log.lines, reason), version.as_ref())
    {
        remedy!("engine/upgrade-to-fix", host, fixed_in, source = row.source)
    } else {
        remedy!("engine/upgrade-to-newest", host)
    });
    Ok(())
}
