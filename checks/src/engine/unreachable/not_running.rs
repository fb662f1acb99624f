//! dockerd does not run: it is not installed, was stopped, or its log has the reason.

use super::exited::{report_exit, report_failure, report_panic};
use crate::engine::exit_reason::{
    ExitReason, blocking_containerd_exit, containerd_exit, exit_reason, is_outdated, time_between,
};
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::Vantage;
use swarm_facts::engine::{EngineProcess, EngineService};
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::{Gap, Host, Sourced};
use swarm_model::engine_history::{idle_since_boot, start_limit};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Remedy, Subject};

pub(super) fn report_not_installed(
    host: &Host,
    ping_failure: &Gap,
    engine: &Sourced<EngineProcess>,
    out: &mut Findings<'_>,
) {
    out.report(host, "this host has no engine", Evidence::gap(ping_failure))
        .with(Evidence::absent(
            engine,
            "no dockerd program, no dockerd process and no socket",
        ))
        .remedy(remedy!("engine/run-elsewhere", host));
}

/// A copied log has no engine to ask, so this only checks whether the engine's last start failed.
pub(super) fn check_copied_log(
    host: &Host,
    ping_failure: &Gap,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let log = host.log.get()?;
    let mut reason = exit_reason(log);
    // Without a failure of its own, dockerd may still be down because containerd has exited.
    if matches!(reason, Some(ExitReason::Stopped(_)) | None)
        && let Some(exit) = blocking_containerd_exit(log)
    {
        reason = Some(ExitReason::Failed(exit));
    }

    match reason {
        Some(ExitReason::Panicked(line)) => report_panic(host, ping_failure, log, line, out),
        // dockerd cannot start without containerd, so an exit of containerd takes precedence.
        Some(ExitReason::Failed(line)) => report_failure(
            host,
            ping_failure,
            log,
            containerd_exit(log).unwrap_or(line),
            ctx,
            out,
        ),
        Some(ExitReason::Stopped(line))
            if stopped_with_containerd(log, line) && containerd_started_after(log, line) =>
        {
            report_stopped_by_upgrade(host, ping_failure, log, line, out);
        }
        // The doctor was given a single log file, which cannot show whether dockerd was started again later.
        Some(ExitReason::OutOfMemory(_) | ExitReason::Stopped(_))
            if host.vantage() == Vantage::File =>
        {
            return Err(log.undecidable("the log ends with dockerd stopped; run swarm-doctor on its host to see whether it runs again"));
        }
        // The check stays undecided, because dockerd is restarted after an OOM kill, and a stop is usually intended.
        Some(ExitReason::OutOfMemory(_) | ExitReason::Stopped(_)) | None => {
            return Err(ping_failure.clone());
        }
    }
    Ok(())
}

/// Reports that dockerd is down, with the reason from its log. `engine` is `None` if the doctor cannot see its process.
pub(super) fn report_not_running(
    host: &Host,
    ping_failure: &Gap,
    engine: Option<&Sourced<EngineProcess>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let log = host.log.get().ok();
    let reason = log.and_then(|log| find_exit_reason(log, engine));
    let subject = Subject::Node(host.name.clone());
    let masked_service = engine
        .and_then(|engine| engine.service.as_ref())
        .filter(|service| !service.masked.is_empty());

    match (log, reason) {
        (Some(log), Some(ExitReason::Panicked(line))) => {
            report_panic(host, ping_failure, log, line, out)
        }
        (Some(log), Some(ExitReason::Failed(line))) if !is_outdated(line, host) => {
            report_failure(host, ping_failure, log, line, ctx, out)
        }
        // No current startup error or panic is known, so the remedy is to start dockerd.
        _ => {
            let summary = if engine.is_none() {
                format!("the engine does not answer: {}", ping_failure.why)
            } else if let Some(service) = masked_service {
                let list = service.masked.join(", ");
                format!(
                    "dockerd is not running, and systemd does not start it because {list} is masked"
                )
            } else {
                why_not_started(host, reason)
            };
            let finding = out.report(subject, summary, Evidence::gap(ping_failure));
            if let (Some(log), Some(reason)) = (log, reason) {
                finding.with(Evidence::log(log, reason.line()));
            }
            finding.remedy(start_engine(host, engine, masked_service));
        }
    }

    // Each branch above has reported one finding. Add the evidence that all of them share.
    let Some(finding) = out.found.last_mut() else {
        return;
    };
    if let Some(engine) = engine {
        finding.with(Evidence::absent(engine, "no process dockerd"));
        if let Some(service) = masked_service {
            finding.with(Evidence::value(
                engine,
                format!("masked units: {}", service.masked.join(", ")),
            ));
        }
    }
    if let Some(log) = log
        && let Some(line) = start_limit(log)
    {
        finding.with(Evidence::log(log, line));
    }
}

/// dockerd cannot start without containerd, so an exit of containerd takes precedence.
fn find_exit_reason<'a>(
    log: &'a Log,
    engine: Option<&Sourced<EngineProcess>>,
) -> Option<ExitReason<'a>> {
    let lacks_containerd = engine
        .and_then(|engine| engine.containerd.as_ref())
        .is_some_and(|processes| processes.is_empty());
    if lacks_containerd && let Some(exit) = containerd_exit(log) {
        return Some(ExitReason::Failed(exit));
    }
    exit_reason(log)
}

/// The summary for a dockerd that is down, although nothing is known to keep it from starting.
fn why_not_started(host: &Host, reason: Option<ExitReason<'_>>) -> String {
    let Some((engine, log)) = host.engine.peek().zip(host.log.peek()) else {
        return "dockerd is not running".to_owned();
    };

    let hit_start_limit = start_limit(log).is_some();
    let because = match reason {
        None if !hit_start_limit => return "dockerd is not running".to_owned(),
        // The caller reports current failures itself, so this one is about settings that have changed since.
        Some(ExitReason::Failed(_)) => {
            "it was not started again after its settings were changed".to_owned()
        }
        _ if idle_since_boot(engine, log).is_some() => {
            "nothing has started it since the host booted".to_owned()
        }
        Some(ExitReason::OutOfMemory(line)) => {
            format!(
                "the kernel killed it{} when memory was exhausted",
                describe_time(line, host)
            )
        }
        Some(ExitReason::Stopped(line)) if !hit_start_limit => {
            let containerd_note = if stopped_with_containerd(log, line) {
                ", together with containerd"
            } else {
                ""
            };
            format!(
                "it received a stop signal{}{containerd_note}",
                describe_time(line, host)
            )
        }
        _ => "it was started too often, and hit systemd's start limit".to_owned(),
    };
    format!("dockerd is not running because {because}")
}

/// Whether systemd stopped containerd together with dockerd, as for an update of its package.
fn stopped_with_containerd(log: &Log, signal: &Line) -> bool {
    let max_seconds_apart = 30;
    log.lines.iter().any(|line| {
        let near =
            time_between(line, signal).is_some_and(|delay| delay.as_secs() <= max_seconds_apart);
        line.program == Program::Systemd
            && near
            && has_error(ErrorClass::ContainerdStops, &line.message)
    })
}

/// Whether containerd was started again after dockerd had received this signal.
fn containerd_started_after(log: &Log, signal: &Line) -> bool {
    let later = log
        .lines
        .iter()
        .skip_while(|line| !std::ptr::eq(*line, signal));
    let mut of_systemd = later.filter(|line| line.program == Program::Systemd);
    of_systemd.any(|line| line.message.starts_with("Started containerd"))
}

/// An update of containerd stops dockerd, whose unit requires it, and starts containerd alone (docker/for-linux#1155).
fn report_stopped_by_upgrade(
    host: &Host,
    ping_failure: &Gap,
    log: &Sourced<Log>,
    signal: &Line,
    out: &mut Findings<'_>,
) {
    let summary = format!(
        "dockerd was stopped{} together with containerd, but only containerd was started again, as happens in a package upgrade",
        describe_time(signal, host)
    );
    report_exit(host, ping_failure, summary, log, signal, out)
        .remedy(remedy!("engine/start-after-containerd", host));
}

fn start_engine(
    host: &Host,
    engine: Option<&Sourced<EngineProcess>>,
    masked_service: Option<&EngineService>,
) -> Remedy {
    // With only its API, the doctor cannot tell a stopped engine from one that it cannot reach.
    if host.vantage() == Vantage::Api {
        return remedy!(
            "engine/reach-engine",
            swarm_model::Target::Described("this host"),
            other_site = swarm_model::Target::Described("the host of the engine")
        );
    }

    let Some(service) = masked_service else {
        let is_seen_not_running = engine.is_some();
        return if is_seen_not_running {
            remedy!("engine/start", host)
        } else {
            remedy!("engine/start-and-read-log", host)
        };
    };

    let commands = service
        .masked
        .iter()
        .map(|unit| format!("systemctl unmask {unit}"));
    let mut remedy = remedy!("engine/unmask-and-start", host);
    remedy.steps.insert(
        0,
        step!("engine/unmask-units", host).with_commands(commands),
    );
    remedy
}

fn describe_time(line: &Line, host: &Host) -> String {
    let date = host.log.peek().and_then(|log| log.date_of(line));
    date.map(|at| at.strftime(" at %Y-%m-%d %H:%M:%S UTC").to_string())
        .unwrap_or_default()
}

/// Whether the log ends with a failure of dockerd. The process list alone is no proof, because it may hide dockerd from this user.
pub(super) fn last_start_failed(host: &Host) -> bool {
    let reason = host.log.get().ok().and_then(|log| exit_reason(log));
    matches!(
        reason,
        Some(ExitReason::Failed(_) | ExitReason::Panicked(_))
    )
}
