mod denied;
mod exited;
mod hung;
mod not_running;

use super::lifecycle::{Phase, phase, unfinished_start, waits_for_boot};
use denied::{BAD_CERTIFICATE, report_denied, report_rejected_certificate};
use hung::{report_hang, report_missing_endpoint, report_stuck_start};
use not_running::{check_copied_log, last_start_failed, report_not_installed, report_not_running};
use swarm_facts::{Gap, GapReason, Host};
use swarm_model::engine::copied_log::is_copy;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// The engine of this node does not answer its API.
    ///
    /// ## Why it matters
    /// Without its engine a node starts no task, and the managers mark it as down. Several causes look the same from
    /// another node: dockerd is not running, it hangs, this user may not access its socket, or this host has no engine.
    ///
    /// ## How to fix it
    /// If dockerd is not running, fix the cause shown in its last log lines, then start it. If it hangs, find out what it
    /// is waiting for before you restart it. If permission is denied, run the doctor as root or as a member of the socket's
    /// group. If this host has no engine, run the doctor on the node, or select the engine with `-H` or `--context`.
    ///
    /// ## When it is wrong
    /// An engine that is starting or stopping is reported as unknown, and so is one that a booting host has yet to start.
    /// If its log cannot be read and dockerd has run for more than a minute, a slow start or stop looks like a hang.
    /// For a copied log, the finding describes the time at which the log ends.
    ///
    /// Source: moby `cmd/dockerd/daemon.go`; the rows of `crates/catalogue/errors/engine-exit.toml`.
    "engine/unreachable": Error, "the engine does not answer";
    healthy "the engine answers its API";
    needs Ping, EngineProcess, EngineLog, OsRelease;
    shows Engine;
    may rest on Modules, Component, Identity;
    it measures;
    for each Host: run
}

/// Starts from the reason why the ping got no answer (its `Gap`), and narrows that down by dockerd's process and log.
/// Returning a gap as the error leaves the check undecided.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let Err(gap) = host.ping.get() else {
        return Ok(());
    };
    // A log that was copied from another host has no engine to ping.
    if is_copy(host, &gap) {
        return check_copied_log(host, &gap, ctx, out);
    }
    ensure_not_starting_or_stopping(host, &gap, ctx)?;
    ensure_not_booting(host, ctx)?;

    let engine = host.engine.get().ok();
    let process = engine.and_then(|engine| engine.running());
    let is_seen_not_running = engine.is_some() && process.is_none();
    match &gap.why {
        // None of these reasons shows a fault of the engine.
        GapReason::NotAsked { .. }
        | GapReason::NotApplicable { .. }
        | GapReason::Starting { .. }
        | GapReason::Undecidable { .. } => {
            return Err(gap);
        }
        // A failed dockerd leaves its socket behind, so a permission error does not prove that it runs.
        GapReason::Denied { .. } if is_seen_not_running && last_start_failed(host) => {
            report_not_running(host, &gap, engine, ctx, out)
        }
        GapReason::Denied { .. } => report_denied(host, &gap, engine, out),
        GapReason::TimedOut { after_ms } => {
            if let Some(process) = process
                && let Ok(log) = host.log.get()
                && let Some((elapsed, last_line)) =
                    unfinished_start(process, log, ctx.snapshot.taken)
            {
                report_stuck_start(host, &gap, process.pid, elapsed, log, last_line, out);
            } else {
                report_hang(host, &gap, *after_ms, engine, out);
            }
        }
        GapReason::Unreachable { what } if what.contains(BAD_CERTIFICATE) => {
            report_rejected_certificate(host, &gap, what, engine, out)
        }
        GapReason::Unreachable { .. } => return report_no_connection(host, gap, ctx, out),
        GapReason::Refused { .. } | GapReason::Malformed { .. } => {
            let summary = format!(
                "the endpoint of the engine returns an invalid answer: {}",
                gap.why
            );
            out.report(host, summary, Evidence::gap(&gap));
        }
    }
    Ok(())
}

fn ensure_not_starting_or_stopping(host: &Host, gap: &Gap, ctx: &CheckContext<'_>) -> CheckResult {
    let Some(process) = host.engine.get().ok().and_then(|engine| engine.running()) else {
        return Ok(());
    };
    // A start or a stop explains silence, but not a refusal or an invalid answer.
    let got_no_answer = matches!(
        gap.why,
        GapReason::TimedOut { .. } | GapReason::Unreachable { .. }
    );
    if !got_no_answer {
        return Ok(());
    }

    let pid = process.pid;
    let why = match phase(process, host.log.get().ok(), ctx.snapshot.taken) {
        Phase::Running => return Ok(()),
        Phase::Starting(age, _) => GapReason::Starting {
            what: format!(
                "dockerd (pid {pid}) started {} s ago and is still starting",
                age.as_secs()
            ),
        },
        Phase::Stopping(age, _) => GapReason::Undecidable {
            what: format!(
                "dockerd (pid {pid}) received a stop signal {} s ago and is stopping",
                age.as_secs()
            ),
        },
    };
    Err(Gap {
        source: gap.source.clone(),
        why,
    })
}

fn ensure_not_booting(host: &Host, ctx: &CheckContext<'_>) -> CheckResult {
    if let (Ok(engine), Ok(log)) = (host.engine.get(), host.log.get())
        && let Some(uptime) = waits_for_boot(engine, log, ctx.snapshot.taken)
    {
        let node = &host.name;
        let seconds = uptime.as_secs();
        return Err(engine.starting(format!(
            "{node} booted {seconds} s ago, and systemd has yet to start dockerd"
        )));
    }
    Ok(())
}

/// The endpoint accepts no connection. The facts about dockerd's process show whether it runs, is stopped or is not installed.
fn report_no_connection(
    host: &Host,
    gap: Gap,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    match host.engine.get() {
        Ok(engine) if engine.running().is_some() => {
            report_missing_endpoint(host, &gap, engine, out)
        }
        Ok(engine) if lacks_docker(host) => report_not_installed(host, &gap, engine, out),
        Ok(engine) => report_not_running(host, &gap, Some(engine), ctx, out),
        // A container that does not see the processes of its host cannot tell a dead engine from a missing socket.
        Err(Gap {
            why: GapReason::Unreachable { .. },
            ..
        }) => return Err(gap),
        Err(_) => report_not_running(host, &gap, None, ctx, out),
    }
    Ok(())
}

/// Whether no engine answers, and the host has no dockerd, no socket and no snap.
pub fn lacks_docker(host: &Host) -> bool {
    let is_unreachable = host
        .ping
        .get()
        .is_err_and(|gap| matches!(gap.why, GapReason::Unreachable { .. }));
    let has_no_trace = |engine: &swarm_facts::engine::EngineProcess| {
        engine.running().is_none() && engine.program.is_none() && engine.socket.is_none()
    };
    is_unreachable && host.engine.peek().is_some_and(has_no_trace) && !is_installed_as_snap(host)
}

fn is_installed_as_snap(host: &Host) -> bool {
    host.engine_service().manager == swarm_facts::engine::ServiceManager::Snap
}
