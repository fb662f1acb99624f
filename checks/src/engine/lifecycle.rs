//! Whether a dockerd that does not answer is still starting or already stopping.

use swarm_facts::engine::{EngineProcess, Process, ServiceManager};
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::{SignedDuration, Sourced, Timestamp};
use swarm_model::engine_history::idle_since_boot;

/// How long a start may take without a line in the log, before the engine counts as hung.
const UNLOGGED_START_GRACE: SignedDuration = SignedDuration::from_secs(60);
/// How long a logged start may take. An engine restores all its containers before it answers.
const START_GRACE: SignedDuration = SignedDuration::from_mins(5);
/// How long a boot may take to reach the engine: systemd waits up to two minutes for the network.
const BOOT_GRACE: SignedDuration = SignedDuration::from_secs(150);
/// How long a stop may take: systemd kills a unit after 90 s.
const STOP_GRACE: SignedDuration = SignedDuration::from_secs(100);

/// What a running dockerd is doing.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Phase<'a> {
    /// dockerd has been starting for this long. The line is the one in which it logged its start, if any.
    Starting(SignedDuration, Option<&'a Line>),
    /// dockerd received a stop signal this long ago.
    Stopping(SignedDuration, &'a Line),
    /// dockerd is neither starting nor stopping, or is overdue with either, so it should answer.
    Running,
}

/// Decides by the newest start, ready or stop line that this process logged. Without such a line, the process's age decides.
pub(super) fn phase<'a>(
    process: &Process,
    log: Option<&'a Sourced<Log>>,
    now: Timestamp,
) -> Phase<'a> {
    // A process that a signal (`T`) or a debugger (`t`) has suspended will finish neither a start nor a stop, so do not wait for it.
    if matches!(process.state, 'T' | 't') {
        return Phase::Running;
    }

    let process_age = process.started.map(|started| now.duration_since(started));
    let lines = log
        .into_iter()
        .flat_map(|log| log.lines.iter().rev())
        .filter(|line| may_be_from(line, process) && !predates(line, process));
    for line in lines {
        let line_age = line.at.map(|at| now.duration_since(at));
        if line.is_stop_signal() {
            return match line_age {
                Some(age) if age < STOP_GRACE => Phase::Stopping(age, line),
                _ => Phase::Running,
            };
        }
        if line.is_engine_ready() {
            return Phase::Running;
        }
        if line.is_engine_start() {
            return match process_age.or(line_age) {
                Some(age) if age < START_GRACE => Phase::Starting(age, Some(line)),
                _ => Phase::Running,
            };
        }
    }

    match process_age {
        Some(age) if age < UNLOGGED_START_GRACE => Phase::Starting(age, None),
        _ => Phase::Running,
    }
}

fn may_be_from(line: &Line, process: &Process) -> bool {
    line.program == Program::Engine && line.pid.is_none_or(|pid| pid == process.pid)
}

/// syslog truncates timestamps to whole seconds, so a line must be clearly older than the process.
fn predates(line: &Line, process: &Process) -> bool {
    line.at
        .zip(process.started)
        .is_some_and(|(logged, started)| {
            started.duration_since(logged) >= SignedDuration::from_secs(2)
        })
}

/// The uptime of a host that has just booted, if systemd is going to start the engine.
pub(super) fn waits_for_boot(
    engine: &EngineProcess,
    log: &Log,
    now: Timestamp,
) -> Option<SignedDuration> {
    let service = engine.service.as_ref()?;
    let is_enabled = service.manager == ServiceManager::Systemd
        && !service.disabled
        && service.masked.is_empty();
    let can_start = engine.program.is_some() && engine.unit_mistake.is_none();
    let uptime = now.duration_since(idle_since_boot(engine, log)?);
    (is_enabled && can_start && uptime < BOOT_GRACE).then_some(uptime)
}

/// If dockerd's start is overdue, returns how long it has taken and dockerd's last message.
pub(super) fn unfinished_start<'a>(
    process: &Process,
    log: &'a Log,
    now: Timestamp,
) -> Option<(SignedDuration, &'a Line)> {
    // A suspended process (`T`, `t`) or one in uninterruptible sleep (`D`) is reported as hung instead.
    if matches!(process.state, 'T' | 't' | 'D') {
        return None;
    }

    let start_index = log
        .lines
        .iter()
        .rposition(|line| may_be_from(line, process) && line.is_engine_start())?;
    let lines: Vec<&Line> = log.lines[start_index..]
        .iter()
        .filter(|line| may_be_from(line, process))
        .collect();

    let elapsed = now.duration_since(lines.first()?.at?);
    let has_finished = lines
        .iter()
        .any(|line| line.is_engine_ready() || line.is_stop_signal());
    if has_finished || elapsed < START_GRACE {
        return None;
    }
    Some((elapsed, *lines.last()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use swarm_facts::log::Level;
    use swarm_facts::{FactGroup, Source};

    fn log(lines: &[(&str, &str)]) -> Sourced<Log> {
        let line = |(at, message): &(&str, &str)| Line {
            file: "messages".into(),
            number: 1,
            at: at.parse().ok(),
            host: None,
            program: Program::Engine,
            pid: Some(18),
            level: Level::Info,
            message: (*message).into(),
            fields: Default::default(),
            repeated: 1,
            truncated: false,
        };
        let source = Source {
            need: FactGroup::EngineLog,
            artifact: "log".into(),
            origin: "messages".into(),
        };
        Sourced {
            value: Log {
                lines: lines.iter().map(line).collect(),
                ..Log::default()
            },
            source,
        }
    }

    fn dockerd(started: &str) -> Process {
        Process {
            pid: 18,
            state: 'S',
            started: started.parse().ok(),
            ..Process::default()
        }
    }

    #[test]
    fn distinguishes_starting_stopping_and_running() {
        let now: Timestamp = "2026-12-01T10:00:30Z".parse().unwrap();
        let starting = log(&[("2026-12-01T10:00:22Z", "Starting up")]);
        let of = |process: &Process, log| phase(process, log, now);
        let young = dockerd("2026-12-01T10:00:22Z");
        let old = dockerd("2026-12-01T08:00:00Z");
        assert!(matches!(
            of(&young, Some(&starting)),
            Phase::Starting(_, Some(_))
        ));
        assert!(matches!(of(&young, None), Phase::Starting(_, None)));
        assert_eq!(of(&old, None), Phase::Running);
        let ready = log(&[
            ("2026-12-01T10:00:22Z", "Starting up"),
            ("2026-12-01T10:00:25Z", "API listen on /run/docker.sock"),
        ]);
        assert_eq!(of(&young, Some(&ready)), Phase::Running);
        let stopping = log(&[("2026-12-01T10:00:27Z", "Processing signal 'terminated'")]);
        assert!(matches!(of(&old, Some(&stopping)), Phase::Stopping(_, _)));
        let hung = log(&[("2026-12-01T09:00:27Z", "Processing signal 'terminated'")]);
        assert_eq!(of(&old, Some(&hung)), Phase::Running);
        // The signal was for the process before this one.
        let before = log(&[("2026-12-01T10:00:10Z", "Processing signal 'terminated'")]);
        assert!(matches!(
            of(&young, Some(&before)),
            Phase::Starting(_, None)
        ));
        let frozen = Process {
            state: 'T',
            ..young
        };
        assert_eq!(of(&frozen, Some(&starting)), Phase::Running);
    }
}
