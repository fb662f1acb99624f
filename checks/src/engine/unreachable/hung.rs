//! dockerd runs, and does not answer.

use swarm_facts::engine::{EngineProcess, Process};
use swarm_facts::log::{Line, Log};
use swarm_facts::{Gap, GapReason, Host, SignedDuration, Sourced};
use swarm_model::{Evidence, Findings};

pub(super) fn report_hang(
    host: &Host,
    ping_failure: &Gap,
    after_ms: u64,
    engine: Option<&Sourced<EngineProcess>>,
    out: &mut Findings<'_>,
) {
    let process = engine.and_then(|engine| engine.running());
    let pid = process
        .map(|process| process.pid.to_string())
        .unwrap_or_else(|| "$(pidof dockerd)".into());
    let name = process.map(|process| format!("dockerd (pid {})", process.pid));
    let name = name.unwrap_or_else(|| "the engine".into());

    // The letters are those of `ps`: T is stopped by a signal, t by a debugger, and D is uninterruptible sleep.
    let state = process.map(|process| process.state);
    let summary = match state {
        Some('T' | 't') => format!("{name} is stopped (SIGSTOP)"),
        Some('D') => {
            format!(
                "{name} hangs in uninterruptible sleep, waiting for a disk or a network file system"
            )
        }
        _ => format!("{name} hangs after accepting a connection (no answer within {after_ms} ms)"),
    };

    let finding = out.report(host, summary, Evidence::gap(ping_failure));
    if let (Some(engine), Some(process)) = (engine, process) {
        finding.with(Evidence::value(
            engine,
            format!("dockerd pid {}, state {}", process.pid, process.state),
        ));
    }
    finding.remedy(match state {
        Some('T' | 't') => remedy!("engine/resume", host, pid),
        _ => remedy!("engine/examine-hang", host, shell_pid = pid),
    });
}

/// dockerd was started long ago and has not finished its start.
pub(super) fn report_stuck_start(
    host: &Host,
    ping_failure: &Gap,
    pid: u32,
    elapsed: SignedDuration,
    log: &Sourced<Log>,
    last_line: &Line,
    out: &mut Findings<'_>,
) {
    let summary = format!(
        "dockerd (pid {pid}) is still starting after {} min, and last message: {}",
        elapsed.as_mins(),
        last_line.message
    );
    out.report(host, summary, Evidence::gap(ping_failure))
        .with(Evidence::log(log, last_line))
        .remedy(remedy!("engine/examine-start", host, pid));
}

/// dockerd runs, and its endpoint refuses connections or does not exist.
pub(super) fn report_missing_endpoint(
    host: &Host,
    ping_failure: &Gap,
    engine: &Sourced<EngineProcess>,
    out: &mut Findings<'_>,
) {
    let process = engine.running();
    let pid = process.map_or(0, |process| process.pid);
    let args = process
        .map(|process| process.args.join(" "))
        .unwrap_or_default();
    let configured = process.map(Process::endpoints).unwrap_or_default();
    // `fd://` stands for a socket that systemd passes in, so it is no address that a client could use.
    let client_endpoint = configured
        .iter()
        .find(|addr| addr.contains("://") && !addr.starts_with("fd:"));

    let symptom = format!(
        "dockerd (pid {pid}) is running but does not answer at {}",
        engine.endpoint
    );
    let is_socket_removed = engine.socket.is_none()
        && matches!(&ping_failure.why, GapReason::Unreachable { what } if what.contains("No such file"));
    let (summary, remedy) = match client_endpoint {
        Some(elsewhere) if *elsewhere != engine.endpoint => (
            format!(
                "{symptom}: it is configured to listen at {}",
                configured.join(" and ")
            ),
            remedy!("engine/use-endpoint", host, elsewhere),
        ),
        // The socket of dockerd, or the one that systemd holds for it, was removed while dockerd ran.
        _ if is_socket_removed => (
            format!("{symptom}: its socket file was removed"),
            remedy!(
                "engine/create-socket",
                host,
                shell_restart = host.engine_service().restart_with_socket()
            ),
        ),
        _ => (symptom, remedy!("engine/find-endpoint", host)),
    };

    out.report(host, summary, Evidence::gap(ping_failure))
        .with(Evidence::value(
            engine,
            format!("dockerd pid {pid}: {args}"),
        ))
        .remedy(remedy);
}
