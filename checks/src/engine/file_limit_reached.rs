use swarm_facts::engine::{EngineProcess, Process};
use swarm_facts::join_progress::since_start;
use swarm_facts::log::{Line, Program};
use swarm_facts::{Host, Sourced, Timestamp};
use swarm_model::freshness;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Severity};

check! {
    /// dockerd reached its limit of open files or processes, or is close to it.
    ///
    /// ## Why it matters
    /// Each connection, container and network needs open files. At the limit, unrelated operations fail: tasks do not start, API
    /// calls fail, the session with the managers breaks. Only the log shows the reason.
    ///
    /// ## How to fix it
    /// Raise the limit of the engine's unit. The limit of the running process can be raised without a restart.
    ///
    /// ## When it is wrong
    /// If dockerd leaks file descriptors, a higher limit only delays the failure.
    ///
    /// Source: moby `contrib/init/systemd/docker.service` (`LimitNOFILE`, `TasksMax`); moby#45838.
    "engine/file-limit-reached": Error, "dockerd reached its open-file or process limit";
    healthy "dockerd is below its open-file and process limits";
    needs EngineLog, EngineProcess;
    explains Engine, Component, Quorum, Session;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let engine = host.engine.get()?;
    let Some(process) = engine.running() else {
        return Ok(());
    };
    let log = host.log.get()?;
    let now = ctx.snapshot.taken;
    let pid = process.pid;
    let lines: Vec<&Line> = since_start(log)
        .iter()
        .filter(|line| is_about_engine(line) && is_recent(line, now))
        .collect();

    if let Some(line) = lines
        .iter()
        .rfind(|line| mentions(line, "too many open files"))
        && !has_recovered(process, line, now)
    {
        let limit_note = process
            .max_open_files
            .map(|limit| format!(" (limit {limit})"))
            .unwrap_or_default();
        let summary = format!(
            "dockerd (pid {pid}) reached its open-file limit{limit_note}: {}",
            line.message
        );
        let finding = out.report(host, summary, Evidence::log(log, line));
        if let Some(limit) = process.max_open_files {
            finding.with(Evidence::value(engine, format!("Max open files: {limit}")));
        }
        finding.remedy(remedy!("engine/raise-file-limit", host, pid));
    } else if let Some(line) = lines.iter().rfind(|line| is_fork_failure(line)) {
        let summary = format!(
            "dockerd (pid {pid}) reached its process limit: {}",
            line.message
        );
        out.report(host, summary, Evidence::log(log, line))
            .remedy(remedy!("engine/raise-thread-limit", host, pid));
    } else {
        return warn_if_near_limit(host, engine, process, out);
    }
    Ok(())
}

fn mentions(line: &Line, words: &str) -> bool {
    line.message.contains(words) || line.error().contains(words)
}

/// An error during container init is about the limits of that container, not those of dockerd.
fn is_about_engine(line: &Line) -> bool {
    line.program == Program::Engine && !mentions(line, "error during container init")
}

fn is_recent(line: &Line, now: Timestamp) -> bool {
    line.at
        .is_some_and(|at| now.duration_since(at) < freshness::RECENT)
}

/// At the process limit, `fork` fails with EAGAIN, which prints as "resource temporarily unavailable".
fn is_fork_failure(line: &Line) -> bool {
    mentions(line, "resource temporarily unavailable") && mentions(line, "fork")
}

/// dockerd retries every second while it is out of files, so a quiet log and few open files mean that the shortage is over.
fn has_recovered(process: &Process, last_error: &Line, now: Timestamp) -> bool {
    const QUIET_SECS: i64 = 20;

    let uses_under_one_percent = process
        .open_files
        .zip(process.max_open_files)
        .is_some_and(|(open, limit)| open < limit / 100);
    uses_under_one_percent && last_error.age(now) > QUIET_SECS
}

const WARNING_PERCENT: u64 = 90;

fn warn_if_near_limit(
    host: &Host,
    engine: &Sourced<EngineProcess>,
    process: &Process,
    out: &mut Findings<'_>,
) -> CheckResult {
    let Some((open, limit)) = process.open_files.zip(process.max_open_files) else {
        return Ok(());
    };
    let is_near_limit =
        limit > 0 && open.saturating_mul(100) >= limit.saturating_mul(WARNING_PERCENT);
    if !is_near_limit {
        return Ok(());
    }

    let summary = format!(
        "dockerd (pid {}) has {open} files open, close to its limit of {limit}",
        process.pid
    );
    let shown = format!("open files: {open}, Max open files: {limit}");
    out.report(host, summary, Evidence::value(engine, shown))
        .severity(Severity::Warning)
        .remedy(remedy!("engine/raise-file-limit", host, pid = process.pid));
    Ok(())
}
