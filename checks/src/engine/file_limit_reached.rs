use swarm_facts::engine::{EngineProcess, Process};
use swarm_facts::join_progress::since_start;
use swarm_facts::log::{Line, Program};
use swarm_facts::{Host, Sourced};
use swarm_model::freshness;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Severity};

check! {
    /// dockerd reached its limit of open files or processes, or is close to it.
    ///
    /// ## Why it matters
    /// Each connection, container and network needs some. At the limit unrelated operations fail: tasks do not start, API
    /// calls fail, the session with the managers breaks. Only the log shows the reason.
    ///
    /// ## How to fix it
    /// Raise the limit of the engine's unit. The limit of the running process can be raised without a restart.
    ///
    /// ## When it is wrong
    /// When dockerd leaks file descriptors: then a higher limit only delays the failure.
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
    let recent = |line: &&Line| {
        line.at
            .is_some_and(|at| ctx.snapshot.taken.duration_since(at) < freshness::RECENT)
    };
    let contains =
        |line: &Line, words: &str| line.message.contains(words) || line.error().contains(words);
    // The start of a container fails at the limits of that container.
    let of_engine = |line: &&Line| {
        line.program == Program::Engine && !contains(line, "error during container init")
    };
    let lines = || {
        since_start(log)
            .iter()
            .rev()
            .filter(of_engine)
            .filter(recent)
    };
    let files = "too many open files";
    let forks = "resource temporarily unavailable";
    let pid = process.pid;
    // dockerd tries again each second while it lacks a file.
    let has_room = process
        .open_files
        .zip(process.max_open_files)
        .is_some_and(|(open, limit)| open < limit / 100);
    let is_over = |line: &Line| has_room && line.age(ctx.snapshot.taken) > 20;
    if let Some(line) = lines()
        .find(|line| contains(line, files))
        .filter(|line| !is_over(line))
    {
        let most = process
            .max_open_files
            .map(|limit| format!(" (limit {limit})"))
            .unwrap_or_default();
        let summary = format!(
            "dockerd (pid {pid}) reached its open-file limit{most}: {}",
            line.message
        );
        let finding = out.report(host, summary, Evidence::log(log, line));
        if let Some(limit) = process.max_open_files {
            finding.with(Evidence::value(engine, format!("Max open files: {limit}")));
        }
        finding.remedy(remedy!("engine/raise-file-limit", host, pid));
    } else if let Some(line) = lines().find(|line| contains(line, forks) && contains(line, "fork"))
    {
        let summary = format!(
            "dockerd (pid {pid}) reached its process limit: {}",
            line.message
        );
        out.report(host, summary, Evidence::log(log, line))
            .remedy(remedy!("engine/raise-thread-limit", host, pid));
    } else {
        return nearly_reached(host, engine, process, out);
    }
    Ok(())
}

/// The share of the limit, in percent, from which on a running dockerd is close to it.
const CLOSE: u64 = 90;

/// It has not reached the limit, and may soon.
fn nearly_reached(
    host: &Host,
    engine: &Sourced<EngineProcess>,
    process: &Process,
    out: &mut Findings<'_>,
) -> CheckResult {
    let Some((open, limit)) = process.open_files.zip(process.max_open_files) else {
        return Ok(());
    };
    if limit == 0 || open.saturating_mul(100) < limit.saturating_mul(CLOSE) {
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
