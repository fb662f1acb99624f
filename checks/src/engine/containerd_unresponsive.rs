use super::exit_cause::containerd_cause;
use super::exit_reason::containerd_exit;
use swarm_catalogue::{ErrorClass, ErrorMatch, has_error};
use swarm_facts::engine::{EngineProcess, Process};
use swarm_facts::join_progress::since_start;
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::{GapReason, Host, SignedDuration, Sourced};
use swarm_model::KnownRemedy as _;
use swarm_model::freshness;
use swarm_model::{
    Change, CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Step, Subject,
};

/// An engine cannot reach its containerd for a moment while starting it, so only recent log lines count.
const MAX_LINE_AGE: SignedDuration = freshness::PERIODIC;

check! {
    /// The containerd of the engine is stopped or not running, while dockerd runs.
    ///
    /// ## Why it matters
    /// The engine answers a ping and its node stays Ready, but no container can be started, stopped or inspected: tasks
    /// stay Assigned or Preparing, and `docker info` and `docker ps` hang.
    ///
    /// ## How to fix it
    /// Resume a stopped containerd. Start one that is not running; running containers are not affected.
    /// If it exits at each start, first remove the cause that its last message names.
    ///
    /// ## When it is wrong
    /// The engine may have been restarting its containerd at that very second, or may use a containerd in another
    /// namespace.
    ///
    /// Source: moby `libcontainerd/supervisor/remote_daemon.go`; containerd docs "Operations".
    "engine/containerd-unresponsive": Error, "the containerd of the engine does not answer";
    healthy "containerd is running";
    needs EngineProcess, Info, EngineLog;
    shows Runtime;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let engine = host.engine.get()?;
    let Some(dockerd) = engine.running() else {
        return Ok(());
    };
    let Some(containerds) = &engine.containerd else {
        return Err(engine.not_asked("the bundle has no data about containerd"));
    };

    let subject = Subject::Node(host.name.clone());
    // The kernel shows `T` for a process that a signal stopped, and `t` for one that a debugger stopped.
    if let Some(stopped) = containerds
        .iter()
        .find(|process| matches!(process.state, 'T' | 't'))
    {
        let pid = stopped.pid;
        let summary = format!(
            "dockerd (pid {}) cannot start, stop or inspect containers because containerd (pid {pid}) is stopped (SIGSTOP)",
            dockerd.pid
        );
        let shown = format!("containerd pid {pid}, state {}", stopped.state);
        let finding = out.report(subject, summary, Evidence::value(engine, shown));
        if let Err(gap) = host.info.get() {
            finding.with(Evidence::gap(&gap));
        }
        // With several containerds, the stopped one may not be the engine's.
        if containerds.len() > 1 {
            finding.confidence(Confidence::Medium);
        }
        finding.remedy(remedy!("engine/resume-containerd", host, pid));
        return Ok(());
    }

    if !containerds.is_empty() {
        return Ok(());
    }
    check_missing_containerd(host, engine, dockerd, ctx, out)
}

/// containerd may run where we cannot see it, so a missing process needs a second sign that dockerd cannot reach it.
fn check_missing_containerd(
    host: &Host,
    engine: &Sourced<EngineProcess>,
    dockerd: &Process,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let log = host.log.get()?;
    let subject = Subject::Node(host.name.clone());
    let no_process = Evidence::absent(engine, "no process containerd");
    let connection_error = since_start(log)
        .iter()
        .rfind(|line| is_recent(line, ctx) && is_connection_error(line));

    // Prefer to name why containerd exited. An old exit counts only if dockerd still fails to connect.
    if let Some(exit) = containerd_exit(log)
        && (connection_error.is_some() || is_recent(exit, ctx))
        && let Some(cause) = containerd_cause(&log.lines, exit, host, ctx)
    {
        let summary = format!(
            "dockerd (pid {}) cannot start containers because {}",
            dockerd.pid,
            cause.cause()
        );
        out.report(subject, summary, no_process)
            .with(Evidence::log(log, exit))
            .known_error(&cause)
            .remedy(fix_and_restart(host, &cause));
        return Ok(());
    }

    // dockerd logs no error while it waits for a containerd that was stopped cleanly.
    let log_evidence = connection_error
        .or_else(|| stop_by_systemd(log))
        .map(|line| Evidence::log(log, line));
    let info_timeout = host
        .info
        .get()
        .err()
        .filter(|gap| matches!(gap.why, GapReason::TimedOut { .. }));
    let is_confirmed = info_timeout.is_some() && log_evidence.is_some();
    // With `--containerd`, dockerd does not start a containerd of its own. A hanging `docker info` is then enough of a sign.
    let waits_for_external_containerd =
        info_timeout.is_some() && dockerd.flag("containerd").is_some();
    if log_evidence.is_none() && !waits_for_external_containerd {
        return Ok(());
    }

    let summary = format!(
        "dockerd (pid {}) cannot start containers because containerd is not running",
        dockerd.pid
    );
    let start = Step::new(
        host,
        Change::StartUnit {
            unit: "containerd".to_owned(),
        },
    );
    out.report(subject, summary, no_process)
        .with_all(log_evidence)
        .with_all(info_timeout.as_ref().map(Evidence::gap))
        .confidence(if is_confirmed {
            Confidence::High
        } else {
            Confidence::Medium
        })
        .remedy(remedy!("engine/start-containerd", host).then([start]));
    Ok(())
}

fn is_recent(line: &Line, ctx: &CheckContext<'_>) -> bool {
    line.at
        .is_some_and(|at| ctx.snapshot.taken.duration_since(at) < MAX_LINE_AGE)
}

fn is_connection_error(line: &Line) -> bool {
    has_error(ErrorClass::ContainerdUnreached, &line.message)
        || has_error(ErrorClass::ContainerdUnreached, line.error())
}

fn fix_and_restart(host: &Host, cause: &ErrorMatch) -> Remedy {
    remedy!(
        "shared/with-engine-restart",
        host,
        title = cause.filled(&cause.row.title)
    )
    .then([cause.step_on(&host.name), Step::restart_engine(&host.name)])
}

/// Finds the line in which systemd stopped containerd, unless dockerd was restarted since.
fn stop_by_systemd(log: &Log) -> Option<&Line> {
    let mut since_ready = log
        .lines
        .iter()
        .rev()
        .take_while(|line| !line.is_engine_ready() && !line.is_engine_start());
    since_ready.find(|line| {
        line.program == Program::Systemd && has_error(ErrorClass::ContainerdStops, &line.message)
    })
}
