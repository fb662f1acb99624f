use swarm_facts::engine::{EngineProcess, Process};
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::{Host, SignedDuration, Sourced, Timestamp};
use swarm_model::freshness;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Severity};

check! {
    /// Two engines run on this host, or a second one tries to start.
    ///
    /// ## Why it matters
    /// A Docker snap installed next to the regular package has its own data root, and so does a dockerd that was started by
    /// hand. The `docker` command reaches only one engine, and may reach the other one after a reboot. The node then seems
    /// to have left its swarm and lost its containers and images. Both write the same firewall rules and bridges. If they
    /// share a data root, the second engine exits.
    ///
    /// ## How to fix it
    /// Keep the engine that is the node of the swarm. Remove the other one, and restart the first.
    ///
    /// ## When it is wrong
    /// You can ignore this finding when the second engine is meant to be there, with its own socket, bridge and data root.
    ///
    /// Source: moby#47741, moby#29519, docker/for-linux#162; moby `cmd/dockerd/daemon.go`.
    "engine/second-engine": Error, "two engines run on this host";
    healthy "one engine runs on this host";
    needs EngineProcess, EngineLog, Ping, Info;
    explains Engine, Membership, Component;
    it measures;
    for each Host: run
}

/// How long a dockerd may go on logging after its successor has started.
const HANDOVER_GRACE: SignedDuration = SignedDuration::from_secs(10);
/// After this time a dockerd has either exited or begun to serve.
const START_GRACE: SignedDuration = SignedDuration::from_secs(5);

struct SecondEngine {
    summary: String,
    evidence: Evidence,
    /// False if the second engine has only tried to start.
    is_serving: bool,
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let engine = host.engine.get()?;
    let Some(running) = engine.running() else {
        return Ok(());
    };
    let now = ctx.snapshot.taken;
    let mut second = find_running(host, engine, running, now);
    if second.is_none() {
        second = find_in_log(host.log.get()?, running, now);
    }
    let Some(second) = second else { return Ok(()) };

    let finding = out.report(host, second.summary, second.evidence);
    finding
        .with(command_line(engine, running))
        .remedy(remedy!("engine/keep-one-engine", host));
    // A second engine that only tried to start does little harm as long as the first one answers.
    if !second.is_serving && host.ping.get().is_ok() {
        finding.severity(Severity::Warning);
    }
    Ok(())
}

/// Looks for another process on the default socket, or for a snap that answers in place of the dockerd in the pid file.
fn find_running(
    host: &Host,
    engine: &Sourced<EngineProcess>,
    running: &Process,
    now: Timestamp,
) -> Option<SecondEngine> {
    let info = host.info.get().ok();
    let rival = engine
        .others
        .iter()
        .find(|other| serves_default_socket(other, now));
    // A dockerd that is no snap and has no `--data-root` does not use the snap's data root. So if `docker info` shows that
    // root, another engine has answered. Empty arguments mean that they could not be read.
    let is_plain_package =
        !running.args.is_empty() && !is_snap(running) && running.flag("data-root").is_none();

    let (second_name, evidence) = if let Some(rival) = rival
        && serves_default_socket(running, now)
    {
        let label = if is_snap(rival) {
            "the snap's"
        } else {
            "a second"
        };
        (
            format!("{label} dockerd (pid {})", rival.pid),
            command_line(engine, rival),
        )
    } else if let Some(info) = info
        && info.is_snap()
        && is_plain_package
        && engine.others.is_empty()
    {
        // No other dockerd process is visible, so `docker info` is the only sign of the snap.
        (
            "the snap's dockerd".to_owned(),
            Evidence::value(info, format!("DockerRootDir: {}", info.data_root)),
        )
    } else {
        return None;
    };

    let in_use = info.map(|info| format!("; docker talks to the one in {}", info.data_root));
    let summary = format!(
        "two engines run on this host: dockerd (pid {}) and {second_name}{}",
        running.pid,
        in_use.unwrap_or_default()
    );
    Some(SecondEngine {
        summary,
        evidence,
        is_serving: true,
    })
}

fn is_snap(process: &Process) -> bool {
    process.args.iter().any(|word| word.contains("/snap/"))
}

fn serves_default_socket(process: &Process, now: Timestamp) -> bool {
    let may_still_exit = process
        .started
        .is_none_or(|at| now.duration_since(at) < START_GRACE);
    if may_still_exit {
        return false;
    }

    // Without `-H`, dockerd listens on /run/docker.sock. With `-H fd://`, systemd passes that socket to it.
    let has_host_flag = process
        .args
        .iter()
        .any(|word| word.starts_with("-H") || word.starts_with("--host"));
    let lists_default_socket = process
        .args
        .iter()
        .any(|word| word.contains("fd://") || word.ends_with("run/docker.sock"));
    !has_host_flag || lists_default_socket
}

/// Looks for another dockerd that has logged while this one was running.
fn find_in_log(log: &Sourced<Log>, running: &Process, now: Timestamp) -> Option<SecondEngine> {
    let lines: Vec<&Line> = log
        .lines
        .iter()
        .filter(|line| is_recent_engine_line(line, now))
        .collect();

    let other_line = line_of_other_engine(&lines, running)?;
    let pid_note = other_line
        .pid
        .map(|pid| format!(" (pid {pid})"))
        .unwrap_or_default();
    let is_serving = lines
        .iter()
        .any(|line| line.pid == other_line.pid && line.is_engine_ready());
    let summary = if is_serving {
        format!(
            "two engines run on this host: dockerd (pid {}) and a second dockerd{pid_note}",
            running.pid
        )
    } else {
        format!(
            "a second dockerd{pid_note} is trying to start while dockerd (pid {}) is running",
            running.pid
        )
    };
    Some(SecondEngine {
        summary,
        evidence: Evidence::log(log, other_line),
        is_serving,
    })
}

fn is_recent_engine_line(line: &Line, now: Timestamp) -> bool {
    let is_recent = line
        .at
        .is_some_and(|at| now.duration_since(at) <= freshness::DAMAGE);
    line.program == Program::Engine && is_recent
}

/// Finds proof of a second dockerd: its start line if it started after the running one, or else the line in which it opened
/// its API, if it kept logging and was never stopped.
fn line_of_other_engine<'a>(lines: &[&'a Line], running: &Process) -> Option<&'a Line> {
    let (own_lines, others): (Vec<&Line>, Vec<&Line>) =
        lines.iter().partition(|line| line.pid == Some(running.pid));
    let logged_start = own_lines
        .iter()
        .rfind(|line| line.is_engine_start())
        .and_then(|line| line.at);
    let started = running.started.or(logged_start)?;
    let is_after_handover = |line: &Line| {
        line.at
            .is_some_and(|at| at.duration_since(started) > HANDOVER_GRACE)
    };

    if let Some(start) = others
        .iter()
        .rfind(|line| line.is_engine_start() && is_after_handover(line))
    {
        return Some(start);
    }

    // Without a line of the running engine, the pids in the log may be those of another namespace.
    if own_lines.is_empty() {
        return None;
    }

    // The kernel gives the start of a process up to a second too early, so take the logged start if that is later.
    let exact_start = logged_start.max(Some(started));
    for ready in others
        .iter()
        .filter(|line| line.pid.is_some() && line.is_engine_ready())
    {
        let mut overlaps = false;
        let mut was_stopped = false;
        for line in others.iter().filter(|line| line.pid == ready.pid) {
            // At boot both engines start within the handover time. The other one still counts if it opened its API after this
            // one started, because an engine that is being replaced would not do that.
            overlaps |=
                is_after_handover(line) || (line.is_engine_ready() && line.at > exact_start);
            was_stopped |= line.is_stop_signal();
        }
        if overlaps && !was_stopped {
            return Some(ready);
        }
    }
    None
}

fn command_line(engine: &Sourced<EngineProcess>, process: &Process) -> Evidence {
    Evidence::value(
        engine,
        format!("dockerd pid {}: {}", process.pid, process.args.join(" ")),
    )
}
