use facts::engine::{EngineProcess, Process};
use facts::log::{Line, Program};
use facts::{Host, Seen, SignedDuration};
use model::freshness;
use model::{Evidence, Findings, Judged, Remedy, Severity, View};

check! {
    /// Two engines run on this host, or a second one tries to start.
    ///
    /// ## Why it matters
    /// A snap beside the package of Docker, or a dockerd that was started by hand, has its own data root. The `docker` command
    /// reaches only one of them, and after a reboot it may be the other one: the node seems to have left its swarm, and its
    /// containers and images are gone. Both write the same firewall rules and bridges. With one data root the second engine
    /// exits.
    ///
    /// ## How to fix it
    /// Keep the engine that is the node of the swarm. Remove the other one, and restart the first.
    ///
    /// ## When it is wrong
    /// When the second engine is meant to be there, with its own socket, bridge and data root.
    ///
    /// Source: moby#47741, moby#29519, docker/for-linux#162; moby `cmd/dockerd/daemon.go`.
    "engine/second-engine": Error, "two engines run on this host";
    healthy "one engine runs on this host";
    needs EngineProcess, EngineLog, Ping, Info;
    explains Engine, Membership, Component;
    for each Host: run
}

/// For how long after the start of a dockerd the one that it replaces may still log.
const REPLACED: SignedDuration = SignedDuration::from_secs(10);

/// After how many seconds a dockerd has either exited or begun to serve.
const STARTS: i64 = 5;

fn run(host: &Host, view: &View<'_>, out: &mut Findings<'_>) -> Judged {
    let engine = host.engine.get()?;
    let Some(running) = engine.running() else { return Ok(()) };
    if let Some((summary, proof)) = beside(host, engine, running, view) {
        out.report(host, summary, proof).with(shown(engine, running)).remedy(remedy(host));
        return Ok(());
    }
    let log = host.log.get()?;
    let lines: Vec<&Line> = log
        .lines
        .iter()
        .filter(|line| line.program == Program::Engine)
        .filter(|line| line.at.is_some_and(|at| view.snapshot.taken.duration_since(at) <= freshness::DAMAGE))
        .collect();
    let own = |line: &Line| line.pid == Some(running.pid);
    let own_start = lines.iter().rfind(|line| own(line) && line.is_engine_start()).and_then(|line| line.at);
    let Some(started) = running.started.or(own_start) else { return Ok(()) };
    let after_start = |line: &Line| line.at.is_some_and(|at| at.duration_since(started) > REPLACED);
    let later = lines.iter().rfind(|line| !own(line) && line.is_engine_start() && after_start(line));
    // One that serves its API, was not stopped, and still logs. Without a line of the running one the pids of the log may be
    // those of another namespace.
    let known = lines.iter().any(|line| own(line));
    // At boot both start at once, and one that is replaced does not begin to serve after the start of the other.
    // The kernel gives the start up to a second too early, so the first line counts where there is one.
    let first_line = own_start.map_or(started, |at| at.max(started));
    let serves_later = |line: &Line| line.is_engine_ready() && line.at.is_some_and(|at| at > first_line);
    let logs_on = |pid: Option<u32>| {
        let mut of_pid = lines.iter().filter(|line| line.pid == pid);
        let lasts = of_pid.clone().any(|line| after_start(line) || serves_later(line));
        lasts && !of_pid.any(|line| line.is_stop_signal())
    };
    let beside = || {
        let serves = |line: &&&Line| !own(line) && line.pid.is_some() && line.is_engine_ready();
        lines.iter().filter(|_| known).filter(serves).find(|line| logs_on(line.pid))
    };
    let Some(other) = later.or_else(beside) else { return Ok(()) };
    let pid = other.pid.map(|pid| format!(" (pid {pid})")).unwrap_or_default();
    let serves = lines.iter().any(|line| line.pid == other.pid && line.is_engine_ready());
    let summary = if serves {
        format!("two engines run on this host: dockerd (pid {}) and a second dockerd{pid}", running.pid)
    } else {
        format!("a second dockerd{pid} is trying to start while dockerd (pid {}) is running", running.pid)
    };
    let finding = out.report(host, summary, Evidence::log(log, other));
    finding.with(shown(engine, running));
    if !serves && host.ping.get().is_ok() {
        finding.severity(Severity::Warning);
    }
    finding.remedy(remedy(host));
    Ok(())
}

/// A second engine that is seen now: a process that serves the default socket too, or answers from a snap while the dockerd of
/// the pid file is none.
fn beside(
    host: &Host,
    engine: &Seen<EngineProcess>,
    running: &Process,
    view: &View<'_>,
) -> Option<(String, Evidence)> {
    let is_snap = |process: &Process| process.args.iter().any(|word| word.contains("/snap/"));
    let serves = |process: &Process| {
        let sockets = process.args.iter().any(|word| word.starts_with("-H") || word.starts_with("--host"));
        let has_lasted =
            process.started.is_some_and(|at| view.snapshot.taken.duration_since(at).as_secs() >= STARTS);
        has_lasted
            && (!sockets
                || process
                    .args
                    .iter()
                    .any(|word| word.contains("fd://") || word.ends_with("run/docker.sock")))
    };
    let info = host.info.get().ok();
    let of_snap = info.filter(|info| info.is_snap() && !running.args.is_empty() && !is_snap(running));
    let other = engine.others.iter().find(|other| serves(other) && serves(running));
    let (second, proof) = match (other, of_snap) {
        (Some(other), _) => (
            format!("{} dockerd (pid {})", if is_snap(other) { "the snap's" } else { "a second" }, other.pid),
            shown(engine, other),
        ),
        (None, Some(info)) if running.flag("data-root").is_none() && engine.others.is_empty() => (
            "the snap's dockerd".to_owned(),
            Evidence::value(info, format!("DockerRootDir: {}", info.data_root)),
        ),
        _ => return None,
    };
    let answers =
        info.map(|info| format!("; docker talks to the one in {}", info.data_root)).unwrap_or_default();
    Some((
        format!("two engines run on this host: dockerd (pid {}) and {second}{answers}", running.pid),
        proof,
    ))
}

fn shown(engine: &Seen<EngineProcess>, process: &Process) -> Evidence {
    Evidence::value(engine, format!("dockerd pid {}: {}", process.pid, process.args.join(" ")))
}

fn remedy(host: &Host) -> Remedy {
    remedy!("engine/keep-one-engine", host)
}
