use super::exit_cause::exit_cause;
use super::exit_reason::{exit_reason, is_oom_kill, is_panic, time_between};
use super::panic::{panicking_package, stack_frames};
use crate::host::out_of_memory::raise_unit_limit;
use swarm_catalogue::engine_version::EngineVersion;
use swarm_catalogue::{ErrorClass, ErrorMatch, has_error};
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::{Gap, Host, SignedDuration, Timestamp};
use swarm_model::KnownRemedy as _;
use swarm_model::engine::copied_log::is_copy;
use swarm_model::engine::regressions::fixed_panic;
use swarm_model::freshness;
use swarm_model::members::state_files::is_exhaustion;
use swarm_model::{CheckContext, CheckResult, Condition, Confidence, Evidence, Findings, Remedy};

check! {
    /// dockerd crashed or was killed, and was started again.
    ///
    /// ## Why it matters
    /// systemd restarts a dockerd that crashes, so the node looks healthy afterwards. At each crash the node loses its
    /// session with the managers, published ports are interrupted, and on a manager raft loses a member for that time. What
    /// caused the crash still exists.
    ///
    /// ## How to fix it
    /// If dockerd was killed because memory ran out, set memory limits or reservations for services, keep tasks off
    /// managers, or add memory. If it crashed with a Go panic, upgrade the engine.
    ///
    /// ## When it is wrong
    /// The cause may have been fixed since the crash. Crashes older than a day are not reported.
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

enum Cause {
    /// The kernel killed dockerd at the memory limit of its unit. The remedy raises that limit.
    UnitMemoryLimit(Box<Remedy>),
    OutOfMemory,
    /// dockerd exited because it ran out of some resource.
    Exhaustion(Box<ErrorMatch>),
    Panic,
}

/// Finds systemd's last line about an unexpected exit, and reports it if a line near it gives the reason.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    // While dockerd is down, `engine/unreachable` reports why.
    if is_down(host, log)? {
        return Ok(());
    }

    let now = log.now(ctx.snapshot.taken);
    let exits: Vec<&Line> = log
        .lines
        .iter()
        .filter(|line| is_recent_crash(line, now))
        .collect();
    let Some(last) = exits.last() else {
        return Ok(());
    };

    let nearby: Vec<&Line> = log
        .lines
        .iter()
        .filter(|line| is_near(line, last))
        .collect();
    let Some(reason) = nearby
        .iter()
        .rfind(|line| is_oom_kill(line) || is_panic(line) || is_exhaustion(line))
    else {
        return Ok(());
    };

    let exhaustion = if is_exhaustion(reason) {
        exit_cause(reason.program, &reason.message, host, ctx)
    } else {
        None
    };
    // There is such a remedy only if a line shows that dockerd hit the memory limit of its systemd unit.
    let unit_limit_remedy = nearby.iter().find_map(|line| raise_unit_limit(line, host));
    let cause = if let Some(remedy) = unit_limit_remedy {
        Cause::UnitMemoryLimit(Box::new(remedy))
    } else if is_oom_kill(reason) {
        Cause::OutOfMemory
    } else if let Some(error) = &exhaustion {
        Cause::Exhaustion(Box::new(error.clone()))
    } else {
        Cause::Panic
    };

    let summary = summarize(&cause, &exits, reason, log);
    let finding = out.report(host, summary, Evidence::log(log, reason));
    finding
        .with(Evidence::log(log, last))
        .confidence(Confidence::Medium)
        .known_error(&exhaustion);
    // A finding about the host's lack of resources may then be the cause of this one.
    if is_oom_kill(reason) {
        finding.may_be_caused_by(Condition::Resources);
    }
    finding.remedy(choose_remedy(cause, reason, log, host));
    Ok(())
}

fn is_down(host: &Host, log: &Log) -> Result<bool, Gap> {
    match host.engine.get() {
        Ok(engine) => Ok(engine.running().is_none()),
        // A copied log comes without a process list, so the end of the log decides.
        Err(gap) if is_copy(host, &gap) => Ok(exit_reason(log).is_some()),
        Err(gap) => Err(gap),
    }
}

/// Only exits that systemd calls unexpected count, because an operator already knows about a manual restart.
fn is_recent_crash(line: &Line, now: Timestamp) -> bool {
    let is_recent = line
        .at
        .is_some_and(|at| now.duration_since(at) <= freshness::DAMAGE);
    is_recent
        && line.program == Program::Systemd
        && has_error(ErrorClass::UnexpectedExit, &line.message)
}

fn is_near(line: &Line, exit: &Line) -> bool {
    time_between(line, exit).is_some_and(|delay| delay <= MAX_EXIT_LINE_DELAY)
}

fn summarize(cause: &Cause, exits: &[&Line], reason: &Line, log: &Log) -> String {
    let times = swarm_model::phrase::times(exits.len());
    let last_at = exits
        .last()
        .and_then(|last| log.date_of(last))
        .map(|date| date.strftime(", last at %Y-%m-%d %H:%M:%S UTC").to_string())
        .unwrap_or_default();

    match cause {
        Cause::UnitMemoryLimit(_) => format!(
            "dockerd was restarted after the kernel killed it at its memory limit ({times}{last_at})"
        ),
        Cause::OutOfMemory => format!(
            "dockerd was restarted after the kernel killed it because memory was exhausted ({times}{last_at})"
        ),
        Cause::Exhaustion(error) => format!(
            "dockerd exited and was restarted ({times}{last_at}) because {}",
            error.cause()
        ),
        Cause::Panic => {
            let place = panicking_package(&log.lines, reason)
                .map(|package| format!(" in {package}"))
                .unwrap_or_default();
            format!("dockerd was restarted after it crashed{place} ({times}{last_at})")
        }
    }
}

fn choose_remedy(cause: Cause, reason: &Line, log: &Log, host: &Host) -> Remedy {
    match cause {
        Cause::UnitMemoryLimit(remedy) => *remedy,
        Cause::OutOfMemory => remedy!("engine/free-memory", host),
        Cause::Exhaustion(error) => {
            remedy!("engine/find-exhaustion", host).then([error.step_on(&host.name)])
        }
        Cause::Panic => {
            let version = EngineVersion::of_log(log);
            match fixed_panic(&stack_frames(&log.lines, reason), version.as_ref()) {
                Some((row, fixed_in)) => {
                    remedy!("engine/upgrade-to-fix", host, fixed_in, source = row.source)
                }
                None => remedy!("engine/upgrade-to-newest", host),
            }
        }
    }
}
