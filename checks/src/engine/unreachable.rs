mod denied;
mod exited;
mod hung;
mod not_running;

use super::lifecycle::{Phase, phase, unfinished_start, waits_for_boot};
use denied::{BAD_CERTIFICATE, certificate_rejected, denied};
use hung::{hung, no_endpoint, stuck_start};
use not_running::{ended, last_start_failed, not_installed, not_running};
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
    /// Not running: remove the cause that the last log lines name, then start it. Hung: find out what it waits for before
    /// you restart it. Permission denied: run the doctor as root or as a member of the socket's group. No engine: run the
    /// doctor on the node, or name the engine with `-H` or `--context`.
    ///
    /// ## When it is wrong
    /// An engine that starts or stops at this moment is reported as unknown, and so is one that a boot has yet to
    /// start. Where its log cannot be read and dockerd has
    /// run for more than a minute, a slow start or stop looks like a hang. For a copied log the finding is about the time at
    /// which the log ends.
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

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let Err(gap) = host.ping.get() else {
        return Ok(());
    };
    if is_copy(host, &gap) {
        return ended(host, &gap, ctx, out);
    }
    let engine = host.engine.get();
    let process = engine.as_ref().ok().and_then(|engine| engine.running());
    if let Some(process) = process
        && matches!(
            gap.why,
            GapReason::TimedOut { .. } | GapReason::Unreachable { .. }
        )
    {
        let pid = process.pid;
        let why = match phase(process, host.log.get().ok(), ctx.snapshot.taken) {
            Phase::Starting(age, _) => Some(GapReason::Starting {
                what: format!(
                    "dockerd (pid {pid}) started {} s ago and is still starting",
                    age.as_secs()
                ),
            }),
            Phase::Stopping(age, _) => Some(GapReason::Undecidable {
                what: format!(
                    "dockerd (pid {pid}) received a stop signal {} s ago and is stopping",
                    age.as_secs()
                ),
            }),
            Phase::Running => None,
        };
        if let Some(why) = why {
            return Err(Gap {
                source: gap.source,
                why,
            });
        }
    }
    if let (Ok(engine), Ok(log)) = (&engine, host.log.get())
        && let Some(uptime) = waits_for_boot(engine, log, ctx.snapshot.taken)
    {
        let (node, seconds) = (&host.name, uptime.as_secs());
        return Err(engine.starting(format!(
            "{node} booted {seconds} s ago, and systemd has yet to start dockerd"
        )));
    }
    match &gap.why {
        GapReason::NotAsked { .. }
        | GapReason::NotApplicable { .. }
        | GapReason::Starting { .. } => {
            return Err(gap);
        }
        // A dockerd that failed leaves its socket behind.
        GapReason::Denied { .. }
            if engine.is_ok() && process.is_none() && last_start_failed(host) =>
        {
            not_running(host, &gap, engine.as_ref().ok().copied(), ctx, out);
        }
        GapReason::Denied { .. } => denied(host, &gap, engine.as_ref().ok().copied(), out),
        GapReason::TimedOut { after_ms } => {
            let engine = engine.as_ref().ok().copied();
            let start = process.zip(host.log.get().ok()).and_then(|(process, log)| {
                let (since, last) = unfinished_start(process, log, ctx.snapshot.taken)?;
                Some((process, since, log, last))
            });
            match start {
                Some((process, since, log, last)) => {
                    stuck_start(host, &gap, process.pid, since, log, last, out)
                }
                None => hung(host, &gap, *after_ms, engine, out),
            }
        }
        GapReason::Unreachable { what } if what.contains(BAD_CERTIFICATE) => {
            certificate_rejected(host, &gap, what, engine.as_ref().ok().copied(), out);
        }
        GapReason::Unreachable { .. } => match &engine {
            Ok(engine) if process.is_some() => no_endpoint(host, &gap, engine, out),
            Ok(engine) if engine.program.is_none() && engine.socket.is_none() && !is_snap(host) => {
                not_installed(host, &gap, engine, out)
            }
            Ok(engine) => not_running(host, &gap, Some(*engine), ctx, out),
            // A container that does not see the processes of its host cannot tell a dead engine from a missing socket.
            Err(Gap {
                why: GapReason::Unreachable { .. },
                ..
            }) => return Err(gap),
            Err(_) => not_running(host, &gap, None, ctx, out),
        },
        GapReason::Refused { .. } | GapReason::Undecidable { .. } | GapReason::Malformed { .. } => {
            let summary = format!(
                "the endpoint of the engine returns an invalid answer: {}",
                gap.why
            );
            out.report(host, summary, Evidence::gap(&gap));
        }
    }
    Ok(())
}

fn is_snap(host: &Host) -> bool {
    host.engine_service().manager == swarm_facts::engine::ServiceManager::Snap
}
