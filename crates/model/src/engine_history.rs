//! Reads from the log when an engine stopped and started, and whether systemd failed to start it.

use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::engine::EngineProcess;
use swarm_facts::log::{Level, Line, Log, Program};
use swarm_facts::{SignedDuration, Timestamp};

/// Each boot sets the clock again, so the last lines before a quick reboot may seem to have been logged after the boot.
const BOOT_TIME_TOLERANCE: SignedDuration = SignedDuration::from_secs(10);

/// One start of an engine.
#[derive(Clone, Copy, Debug)]
pub struct EngineStart {
    /// When the previous engine was asked to stop. `None` after a crash or a power failure.
    pub stopped: Option<Timestamp>,
    pub started: Timestamp,
    /// Whether it was in a swarm already. The swarm component of such an engine starts before its API.
    pub as_member: bool,
}

/// What is known about the restarts of one node.
#[derive(Default)]
pub(crate) struct Restarts {
    /// From the log of the node, if it was examined.
    pub(crate) starts: Option<Vec<EngineStart>>,
    /// From the node list: the latest time at which the node may have got a new session.
    pub(crate) last_session: Option<Timestamp>,
}

/// Whether the line reports a stop or a start. Such lines are kept when a log is cut down to its errors.
pub fn is_history(line: &Line) -> bool {
    line.program == Program::Systemd
        || line.is_engine_start()
        || line.is_engine_ready()
        || line.is_stop_signal()
        || is_of_swarm_component(line)
}

/// The swarm component adds the field `node.id` to its lines. Debug lines do not count.
fn is_of_swarm_component(line: &Line) -> bool {
    line.level >= Level::Info && line.fields.contains_key("node.id")
}

/// The starts in a log, the oldest first.
pub fn engine_starts(log: &Log) -> Vec<EngineStart> {
    let mut starts = Vec::new();
    let mut stopped = None;
    let mut is_ready = true;

    for line in &log.lines {
        if line.is_stop_signal() {
            // If the engine got several signals, its stop began with the first.
            stopped = stopped.or(line.at);
        } else if line.is_engine_start()
            && let Some(started) = line.at
        {
            starts.push(EngineStart {
                stopped: stopped.take(),
                started,
                as_member: false,
            });
            is_ready = false;
        } else if line.is_engine_ready() {
            is_ready = true;
        } else if !is_ready && let Some(start) = starts.last_mut() {
            // A line of the swarm component before the engine is ready shows that it started as a member.
            start.as_member |= is_of_swarm_component(line);
        }
    }
    starts
}

/// The time of the boot, if dockerd has not run since and systemd has not failed to start it.
pub fn idle_since_boot(engine: &EngineProcess, log: &Log) -> Option<Timestamp> {
    let booted = engine.booted?;
    if engine.running().is_some() {
        return None;
    }

    let was_tried = log
        .lines
        .iter()
        .any(|line| shows_start_attempt(line, booted));
    (!was_tried).then_some(booted)
}

/// Whether the line shows that dockerd has run, or that systemd has failed to start it, since the boot.
fn shows_start_attempt(line: &Line, booted: Timestamp) -> bool {
    const FAILURES: [ErrorClass; 3] = [
        ErrorClass::UnitRefused,
        ErrorClass::DependencyFailed,
        ErrorClass::EngineUnitFailed,
    ];

    let seconds_after_boot = -line.age(booted);
    // This also skips a line without a timestamp, whose age is the highest possible.
    if seconds_after_boot <= 0 {
        return false;
    }

    match line.program {
        Program::Engine if seconds_after_boot > BOOT_TIME_TOLERANCE.as_secs() => true,
        // So soon after the boot, the line may still be from the previous engine. Only a start counts then, or a line without a
        // level, which is how an engine that fails at once writes its error.
        Program::Engine => line.is_engine_start() || line.level == Level::Unknown,
        Program::Systemd => FAILURES.iter().any(|kind| has_error(*kind, &line.message)),
        Program::Containerd | Program::Kernel => false,
    }
}

/// The line with which systemd gave up starting the engine.
pub fn start_limit(log: &Log) -> Option<&Line> {
    find_systemd_line_since_ready(log, ErrorClass::StartLimit)
}

/// Whether the engine's unit has failed since the engine was last ready. The next start may then run into the start limit, because
/// systemd retries a failed unit by itself and reaches that limit within seconds.
pub fn has_unit_failed(log: &Log) -> bool {
    start_limit(log).is_some()
        || find_systemd_line_since_ready(log, ErrorClass::EngineUnitFailed).is_some()
}

fn find_systemd_line_since_ready(log: &Log, kind: ErrorClass) -> Option<&Line> {
    let mut since_ready = log
        .lines
        .iter()
        .rev()
        .take_while(|line| !line.is_engine_ready());
    since_ready.find(|line| line.program == Program::Systemd && has_error(kind, &line.message))
}
