//! How a dockerd that does not run ended, from the log of the engine, of systemd and of the kernel.

use swarm_catalogue::{Kind, shows};
use swarm_facts::Host;
use swarm_facts::log::{Level, Line, Log, Program};
use swarm_model::members::state_files::is_exhaustion;

/// How dockerd ended.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum ExitReason<'a> {
    /// It exited with an error message.
    Failed(&'a Line),
    /// It crashed with a Go panic.
    Panicked(&'a Line),
    /// It received a signal to stop.
    Stopped(&'a Line),
    /// The kernel killed it because memory was exhausted.
    OutOfMemory(&'a Line),
}

impl<'a> ExitReason<'a> {
    /// The log line that shows it.
    pub(super) fn line(self) -> &'a Line {
        match self {
            Self::Failed(line)
            | Self::Panicked(line)
            | Self::Stopped(line)
            | Self::OutOfMemory(line) => line,
        }
    }
}

/// How dockerd last ended, if the log shows it. Lines before its last successful start do not count.
pub(super) fn exit_reason(log: &Log) -> Option<ExitReason<'_>> {
    for line in log.lines.iter().rev() {
        match line.program {
            Program::Engine if is_panic(line) => return Some(ExitReason::Panicked(line)),
            Program::Engine if is_exit_message(line) => return Some(ExitReason::Failed(line)),
            Program::Engine if line.is_stop_signal() => {
                return Some(match start_timeout(log, line) {
                    Some(timeout) => ExitReason::Failed(timeout),
                    None => refused_start(log, line)
                        .map_or(ExitReason::Stopped(line), ExitReason::Failed),
                });
            }
            Program::Engine if line.is_engine_ready() || line.is_engine_start() => break,
            Program::Systemd if shows(Kind::UnitRefused, &line.message) => {
                return Some(ExitReason::Failed(line));
            }
            Program::Systemd if shows(Kind::DependencyFailed, &line.message) => {
                return Some(ExitReason::Failed(failed_unit(log, line).unwrap_or(line)));
            }
            Program::Kernel if is_oom_kill(line) => return Some(ExitReason::OutOfMemory(line)),
            _ => {}
        }
    }
    last_words(log)
        .or_else(|| killed(log))
        .map(ExitReason::Failed)
}

/// What dockerd wrote last during a start that it did not complete: it prints the error with which it exits without a level.
fn last_words(log: &Log) -> Option<&Line> {
    let mut lines = log
        .lines
        .iter()
        .rev()
        .filter(|line| line.program == Program::Engine);
    let last = lines
        .clone()
        .take_while(|line| line.level == Level::Unknown)
        .last()?;
    lines
        .find(|line| line.is_engine_ready() || line.is_engine_start())?
        .is_engine_start()
        .then_some(last)
}

/// What a later process of dockerd wrote without a level: it exited before it logged its start.
fn refused_start<'a>(log: &'a Log, signal: &Line) -> Option<&'a Line> {
    let lines = log
        .lines
        .iter()
        .rev()
        .filter(|line| line.program == Program::Engine);
    let is_later = |line: &Line| {
        line.pid
            .zip(signal.pid)
            .is_some_and(|(later, stopped)| later != stopped)
    };
    let last = lines.clone().next().filter(|line| is_later(line))?;
    lines
        .take_while(|line| line.level == Level::Unknown && line.pid == last.pid)
        .last()
}

/// The line of systemd about a dockerd that a signal ended without a word, if it was the last one.
fn killed(log: &Log) -> Option<&Line> {
    let last = log
        .lines
        .iter()
        .rev()
        .take_while(|line| !line.is_engine_start());
    last.filter(|line| line.program == Program::Systemd)
        .find(|line| shows(Kind::Killed, &line.message))
}

/// The line with which systemd ended a start that took too long, if that caused the stop signal.
fn start_timeout<'a>(log: &'a Log, signal: &Line) -> Option<&'a Line> {
    let near = |line: &&Line| {
        line.at
            .zip(signal.at)
            .is_some_and(|(one, other)| one.duration_since(other).abs().as_secs() <= 2)
    };
    let ended = |line: &&Line| {
        line.program == Program::Systemd
            && line
                .message
                .contains("tart operation timed out. Terminating")
    };
    log.lines.iter().rev().filter(near).find(ended)
}

/// What systemd logged about the unit whose failure is the reason for `dependency`: the first such line shortly before it.
fn failed_unit<'a>(log: &'a Log, dependency: &Line) -> Option<&'a Line> {
    let at = log.lines.iter().position(|line| line == dependency)?;
    let near = |line: &&Line| {
        let age = dependency
            .at
            .zip(line.at)
            .map(|(later, earlier)| later.duration_since(earlier));
        age.is_none_or(|age| age.as_secs() <= 120)
    };
    let failed = |line: &&Line| {
        let reports =
            shows(Kind::UnitFailed, &line.message) || shows(Kind::UnitRefused, &line.message);
        line.program == Program::Systemd && reports && !shows(Kind::DependencyFailed, &line.message)
    };
    log.lines
        .get(..at)?
        .iter()
        .rev()
        .take_while(near)
        .filter(failed)
        .last()
}

/// The last message of a containerd that systemd starts and that exits again, or the one of systemd where it wrote none. Without
/// containerd dockerd does not start.
pub(super) fn containerd_exit(log: &Log) -> Option<&Line> {
    let ended = |line: &Line| {
        line.program == Program::Systemd
            && line.message.starts_with("containerd.service")
            && line.message.contains("ain process exited")
    };
    // Another service manager logs no end: then the last line of containerd itself has to be its last message.
    let last = || {
        log.lines
            .iter()
            .rposition(|line| line.program == Program::Containerd)
    };
    let at = match log.lines.iter().rposition(ended) {
        Some(at) => at,
        None => last().filter(|at| log.lines.get(*at).is_some_and(is_containerd_exit))? + 1,
    };
    let (before, after) = log.lines.split_at(at);
    if after
        .iter()
        .any(|line| line.message.starts_with("containerd successfully booted"))
    {
        return None;
    }
    let started = |line: &Line| {
        line.program == Program::Systemd && line.message.starts_with("Starting containerd")
    };
    let mut start = before.iter().rev().take_while(|line| !started(line));
    let too_slow = |line: &&Line| line.message.contains("tart operation timed out");
    start
        .clone()
        .find(|line| is_containerd_exit(line))
        .or_else(|| start.find(too_slow))
}

/// The exit of containerd, where dockerd stopped or began a start, and has not served its API after both.
pub(super) fn blocking_containerd_exit(log: &Log) -> Option<&Line> {
    let exit = containerd_exit(log)?;
    let mut since_ready = log
        .lines
        .iter()
        .rev()
        .take_while(|line| !line.is_engine_ready());
    let is_down = since_ready
        .clone()
        .any(|line| line.is_engine_start() || line.is_stop_signal());
    (is_down && since_ready.any(|line| line == exit)).then_some(exit)
}

/// The crash of the containerd that dockerd started itself, where dockerd exited because of it. Both write to one log.
pub(super) fn own_containerd_crash<'a>(log: &'a Log, exit: &Line) -> Option<&'a Line> {
    if !exit.message.starts_with("failed to start containerd") {
        return None;
    }
    let at = log.lines.iter().position(|line| line == exit)?;
    let before = log
        .lines
        .get(..at)?
        .iter()
        .rev()
        .filter(|line| line.program == Program::Engine);
    before
        .take_while(|line| !line.is_engine_start())
        .find(|line| is_panic(line))
}

/// Whether a line is the message with which containerd, or the loader of its program, exits.
fn is_containerd_exit(line: &Line) -> bool {
    let by_program = || {
        [Kind::ContainerdExit, Kind::LoaderError]
            .iter()
            .any(|kind| shows(*kind, &line.message))
    };
    line.program == Program::Containerd
        && (matches!(line.level, Level::Fatal | Level::Panic) || by_program())
}

/// The message with which dockerd exited, if it did.
pub(super) fn exit_message(log: &Log) -> Option<&Line> {
    match exit_reason(log)? {
        ExitReason::Failed(line) | ExitReason::Panicked(line) => Some(line),
        ExitReason::Stopped(_) | ExitReason::OutOfMemory(_) => None,
    }
}

/// Whether the line refuses settings that were changed afterwards, so that it says nothing about the present ones.
pub(super) fn is_outdated(refusal: &Line, host: &Host) -> bool {
    let written = host
        .daemon_json
        .peek()
        .and_then(|file| file.as_ref()?.written);
    let changed = host
        .engine
        .peek()
        .and_then(|engine| engine.settings_changed)
        .max(written);
    // The stamps of syslog are cut to whole seconds.
    let is_later = changed
        .zip(refusal.at)
        .is_some_and(|(changed, at)| changed.duration_since(at).as_secs() >= 1);
    is_later
        && [Kind::ConfigRefused, Kind::SettingsRefused]
            .iter()
            .any(|kind| shows(*kind, &refusal.text()))
}

/// Whether a line is the first one of a Go panic or of a fatal error of the Go runtime.
pub(super) fn is_panic(line: &Line) -> bool {
    line.program == Program::Engine && shows(Kind::Panic, &line.message) && !is_exhaustion(line)
}

/// Whether a line shows that the kernel killed dockerd because memory was exhausted.
pub(super) fn is_oom_kill(line: &Line) -> bool {
    line.program == Program::Kernel
        && line.message.contains("Killed process")
        && line.message.contains("(dockerd)")
}

/// Whether a line is the message with which dockerd exits. Newer engines write it without a level.
pub(super) fn is_exit_message(line: &Line) -> bool {
    let kinds = [Kind::EngineExit, Kind::LoaderError, Kind::Exhaustion];
    let by_program = || kinds.iter().any(|kind| shows(*kind, &line.message));
    matches!(line.level, Level::Fatal | Level::Panic)
        || (line.level == Level::Unknown && by_program())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(lines: &[(Program, Level, &str)]) -> Log {
        let line = |(program, level, message): &(Program, Level, &str)| Line {
            file: "messages".into(),
            number: 1,
            at: None,
            host: None,
            program: *program,
            pid: None,
            level: *level,
            message: (*message).into(),
            fields: Default::default(),
            repeated: 1,
            truncated: false,
        };
        Log {
            lines: lines.iter().map(line).collect(),
            ..Log::default()
        }
    }

    #[test]
    fn distinguishes_a_failure_a_panic_a_stop_and_an_oom_kill() {
        use Program::{Engine, Kernel};
        let ready = (Engine, Level::Info, "API listen on /run/docker.sock");
        let stopped = (Engine, Level::Info, "Processing signal 'terminated'");
        let failed = (
            Engine,
            Level::Unknown,
            "failed to start daemon: no space left on device",
        );
        let panicked = (
            Engine,
            Level::Unknown,
            "panic: runtime error: invalid memory address",
        );
        let frame = (Engine, Level::Unknown, "goroutine 412 [running]:");
        let flag = (Engine, Level::Unknown, "Status: unknown flag: --nosuch");
        assert!(matches!(
            exit_reason(&log(&[ready, stopped, flag])),
            Some(ExitReason::Failed(_))
        ));
        let killed = (
            Kernel,
            Level::Unknown,
            "Out of memory: Killed process 41 (dockerd) total-vm:1kB",
        );
        assert!(matches!(
            exit_reason(&log(&[ready, failed])),
            Some(ExitReason::Failed(_))
        ));
        assert!(matches!(
            exit_reason(&log(&[ready, panicked, frame])),
            Some(ExitReason::Panicked(_))
        ));
        assert!(matches!(
            exit_reason(&log(&[failed, ready, stopped])),
            Some(ExitReason::Stopped(_))
        ));
        assert!(matches!(
            exit_reason(&log(&[ready, killed])),
            Some(ExitReason::OutOfMemory(_))
        ));
        assert_eq!(exit_reason(&log(&[failed, ready])), None);
        assert_eq!(exit_message(&log(&[stopped, ready, killed])), None);
        let start = (Engine, Level::Info, "Starting up");
        let words = (Engine, Level::Unknown, "mkdir /var/lib/docker: file exists");
        let systemd = (
            Program::Systemd,
            Level::Unknown,
            "Failed to start Docker Application Container Engine.",
        );
        let line = exit_message(&log(&[ready, start, words, frame, systemd]))
            .map(|line| line.message.clone());
        assert_eq!(line.as_deref(), Some(words.2));
        assert_eq!(exit_reason(&log(&[start, ready, words])), None);
        let killed = "docker.service: Main process exited, code=dumped, status=11/SEGV";
        let line = (Program::Systemd, Level::Unknown, killed);
        assert!(matches!(
            exit_reason(&log(&[start, ready, line, systemd])),
            Some(ExitReason::Failed(_))
        ));
        assert_eq!(exit_reason(&log(&[ready, line, start])), None);
    }

    #[test]
    fn a_failed_dependency_leads_to_the_unit_that_failed() {
        let systemd = |message| (Program::Systemd, Level::Unknown, message);
        let engine =
            systemd("Dependency failed for docker.service - Docker Application Container Engine.");
        let reason = |lines: &[(Program, Level, &str)]| {
            exit_message(&log(lines))
                .map(|line| line.message.clone())
                .unwrap_or_default()
        };
        let mount = systemd("Dependency failed for srv-docker.mount - /srv/docker.");
        assert_eq!(reason(&[mount, engine]), mount.2);
        let socket = systemd(
            "docker.socket: Failed to create listening socket (/run/docker.sock): Address already in use",
        );
        let result = systemd("docker.socket: Failed with result 'resources'.");
        assert_eq!(reason(&[socket, result, engine]), socket.2);
        assert_eq!(reason(&[engine]), engine.2);
        let ready = (
            Program::Engine,
            Level::Info,
            "API listen on /run/docker.sock",
        );
        assert_eq!(reason(&[mount, engine, ready]), "");
    }
}
