//! Finds out why dockerd is not running, from the logs of the engine, systemd and the kernel.

use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::log::{Level, Line, Log, Program};
use swarm_facts::{Host, SignedDuration};
use swarm_model::members::state_files::is_exhaustion;

/// How dockerd ended.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum ExitReason<'a> {
    /// dockerd exited with an error message.
    Failed(&'a Line),
    /// dockerd crashed with a Go panic.
    Panicked(&'a Line),
    /// dockerd received a stop signal.
    Stopped(&'a Line),
    /// The kernel killed it because memory was exhausted.
    OutOfMemory(&'a Line),
}

impl<'a> ExitReason<'a> {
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
///
/// Reads the log backwards until a line explains the end. Failing that, takes unrecognised output of an unfinished start,
/// or systemd's line about a fatal signal.
pub(super) fn exit_reason(log: &Log) -> Option<ExitReason<'_>> {
    for line in log.lines.iter().rev() {
        match line.program {
            Program::Engine if is_panic(line) => return Some(ExitReason::Panicked(line)),
            Program::Engine if is_exit_message(line) => return Some(ExitReason::Failed(line)),
            Program::Engine if line.is_stop_signal() => {
                // A signal is a normal stop, unless systemd sent it on a timeout or a later start failed.
                let failure =
                    find_start_timeout(log, line).or_else(|| find_refused_start(log, line));
                return Some(failure.map_or(ExitReason::Stopped(line), ExitReason::Failed));
            }
            // Earlier lines are about an earlier run of dockerd.
            Program::Engine if line.is_engine_ready() || line.is_engine_start() => break,
            Program::Systemd if has_error(ErrorClass::UnitRefused, &line.message) => {
                return Some(ExitReason::Failed(line));
            }
            Program::Systemd if has_error(ErrorClass::DependencyFailed, &line.message) => {
                return Some(ExitReason::Failed(
                    find_failed_unit(log, line).unwrap_or(line),
                ));
            }
            Program::Kernel if is_oom_kill(line) => return Some(ExitReason::OutOfMemory(line)),
            _ => {}
        }
    }

    find_startup_error(log)
        .or_else(|| find_fatal_signal(log))
        .map(ExitReason::Failed)
}

/// Whether the log shows that dockerd has ended, and not because somebody has stopped it.
pub fn log_shows_failed_engine(log: &Log) -> bool {
    exit_reason(log).is_some_and(|reason| !matches!(reason, ExitReason::Stopped(_)))
}

fn engine_lines_newest_first(log: &Log) -> impl Iterator<Item = &Line> {
    log.lines
        .iter()
        .rev()
        .filter(|line| line.program == Program::Engine)
}

/// The time between two lines, in either order. `None` if a line has no timestamp.
pub(super) fn time_between(line: &Line, other: &Line) -> Option<SignedDuration> {
    Some(line.at?.duration_since(other.at?).abs())
}

/// dockerd prints its exit error without a log level, so look for such lines at the end of a start that never completed.
fn find_startup_error(log: &Log) -> Option<&Line> {
    // The error may take several lines. Reading backwards, `last` gives the first of them.
    let error = engine_lines_newest_first(log)
        .take_while(|line| line.level == Level::Unknown)
        .last()?;
    let milestone = engine_lines_newest_first(log)
        .find(|line| line.is_engine_ready() || line.is_engine_start())?;
    milestone.is_engine_start().then_some(error)
}

/// Finds the error of a dockerd that was started after `signal`, and exited before it could log its start.
fn find_refused_start<'a>(log: &'a Log, signal: &Line) -> Option<&'a Line> {
    let last_pid = engine_lines_newest_first(log).next()?.pid?;
    // If the process that got the signal also wrote the last line, no other dockerd was started since.
    if last_pid == signal.pid? {
        return None;
    }
    engine_lines_newest_first(log)
        .take_while(|line| line.level == Level::Unknown && line.pid == Some(last_pid))
        .last()
}

/// Finds systemd's line about a signal that killed the last dockerd, which logs nothing itself in that case.
fn find_fatal_signal(log: &Log) -> Option<&Line> {
    let since_start = log
        .lines
        .iter()
        .rev()
        .take_while(|line| !line.is_engine_start());
    since_start
        .filter(|line| line.program == Program::Systemd)
        .find(|line| has_error(ErrorClass::Killed, &line.message))
}

/// The line with which systemd ended a start that took too long, if that caused the stop signal.
fn find_start_timeout<'a>(log: &'a Log, signal: &Line) -> Option<&'a Line> {
    const MAX_DELAY_SECS: i64 = 2;

    log.lines
        .iter()
        .rev()
        .filter(|line| {
            time_between(line, signal).is_some_and(|delay| delay.as_secs() <= MAX_DELAY_SECS)
        })
        .filter(|line| line.program == Program::Systemd)
        .find(|line| {
            // The first letter of "start" is left out, to match it in either case.
            line.message
                .contains("tart operation timed out. Terminating")
        })
}

/// Finds the cause of a "Dependency failed" line: the earliest failure of a unit shortly before it.
fn find_failed_unit<'a>(log: &'a Log, dependency: &Line) -> Option<&'a Line> {
    const MAX_DELAY_SECS: i64 = 120;

    let index = log.lines.iter().position(|line| line == dependency)?;
    let mut earliest = None;
    for line in log.lines[..index].iter().rev() {
        if let (Some(later), Some(earlier)) = (dependency.at, line.at)
            && later.duration_since(earlier).as_secs() > MAX_DELAY_SECS
        {
            break;
        }
        if is_unit_failure(line) {
            earliest = Some(line);
        }
    }
    earliest
}

/// Whether a unit failed by itself, and not because a unit that it depends on failed.
fn is_unit_failure(line: &Line) -> bool {
    let is_failure = has_error(ErrorClass::UnitFailed, &line.message)
        || has_error(ErrorClass::UnitRefused, &line.message);
    line.program == Program::Systemd
        && is_failure
        && !has_error(ErrorClass::DependencyFailed, &line.message)
}

/// Finds the last message of a containerd that exited and has not come back, or else systemd's timeout for its start.
/// dockerd does not start without containerd.
pub(super) fn containerd_exit(log: &Log) -> Option<&Line> {
    let (before, after) = log.lines.split_at(find_containerd_end(log)?);
    let has_recovered = after
        .iter()
        .any(|line| line.message.starts_with("containerd successfully booted"));
    if has_recovered {
        return None;
    }

    // "tart" below matches both "Start" and "start".
    let mut last_run = before
        .iter()
        .rev()
        .take_while(|line| !is_systemd_line(line, "Starting containerd"));
    last_run
        .clone()
        .find(|line| is_containerd_exit(line))
        .or_else(|| last_run.find(|line| line.message.contains("tart operation timed out")))
}

/// Returns the index at which containerd's last run ends: that of systemd's line about the exit, or else the one after
/// containerd's last line.
fn find_containerd_end(log: &Log) -> Option<usize> {
    // The first letter of "main" is left out, to match it in either case.
    let logged_by_systemd = log.lines.iter().rposition(|line| {
        is_systemd_line(line, "containerd.service") && line.message.contains("ain process exited")
    });
    if logged_by_systemd.is_some() {
        return logged_by_systemd;
    }

    // Other service managers do not log the exit, so containerd's own last line must show it.
    let last = log
        .lines
        .iter()
        .rposition(|line| line.program == Program::Containerd)?;
    is_containerd_exit(&log.lines[last]).then_some(last + 1)
}

fn is_systemd_line(line: &Line, prefix: &str) -> bool {
    line.program == Program::Systemd && line.message.starts_with(prefix)
}

/// Finds an exit of containerd that keeps dockerd down: dockerd stopped or tried to start, and has not been ready since.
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

/// Finds the crash of the containerd that dockerd started itself, if dockerd exited because of it. Both write to one log.
pub(super) fn own_containerd_crash<'a>(log: &'a Log, exit: &Line) -> Option<&'a Line> {
    if !exit.message.starts_with("failed to start containerd") {
        return None;
    }
    let index = log.lines.iter().position(|line| line == exit)?;
    let before = log
        .lines
        .get(..index)?
        .iter()
        .rev()
        .filter(|line| line.program == Program::Engine);
    before
        .take_while(|line| !line.is_engine_start())
        .find(|line| is_panic(line))
}

/// Whether a line is the message with which containerd, or the loader of its program, exits.
fn is_containerd_exit(line: &Line) -> bool {
    line.program == Program::Containerd
        && (is_fatal(line)
            || shows_any(
                &[ErrorClass::ContainerdExit, ErrorClass::LoaderError],
                &line.message,
            ))
}

fn is_fatal(line: &Line) -> bool {
    matches!(line.level, Level::Fatal | Level::Panic)
}

fn shows_any(kinds: &[ErrorClass], text: &str) -> bool {
    kinds.iter().any(|kind| has_error(*kind, text))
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
    let file_written = host
        .daemon_json
        .peek()
        .and_then(|file| file.as_ref()?.written);
    // The later of the two times counts. `None` is less than any time.
    let last_change = host
        .engine
        .peek()
        .and_then(|engine| engine.settings_changed)
        .max(file_written);

    // syslog truncates timestamps to whole seconds, so there require a full second.
    let is_changed_since = last_change.zip(refusal.at).is_some_and(|(changed, at)| {
        let is_exact = at.subsec_nanosecond() != 0;
        (is_exact && changed > at) || changed.duration_since(at).as_secs() >= 1
    });
    is_changed_since
        && shows_any(
            &[ErrorClass::ConfigRefused, ErrorClass::SettingsRefused],
            &refusal.text(),
        )
}

/// Whether a line is the first one of a Go panic or of a fatal error of the Go runtime.
pub(super) fn is_panic(line: &Line) -> bool {
    line.program == Program::Engine
        && has_error(ErrorClass::Panic, &line.message)
        && !is_exhaustion(line)
}

/// Whether a line shows that the kernel killed dockerd because memory was exhausted.
pub(super) fn is_oom_kill(line: &Line) -> bool {
    line.program == Program::Kernel
        && line.message.contains("Killed process")
        && line.message.contains("(dockerd)")
}

/// Whether a line is the message with which dockerd exits. Newer engines write it without a level.
pub(super) fn is_exit_message(line: &Line) -> bool {
    let kinds = [
        ErrorClass::EngineExit,
        ErrorClass::LoaderError,
        ErrorClass::Exhaustion,
    ];
    is_fatal(line) || (line.level == Level::Unknown && shows_any(&kinds, &line.message))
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
