//! When an engine stopped and started, and what systemd made of it.

use swarm_catalogue::{Kind, shows};
use swarm_facts::engine::EngineProcess;
use swarm_facts::log::{Level, Line, Log, Program};
use swarm_facts::{SignedDuration, Timestamp};

/// The clock is set anew at each boot, so the last lines before a quick reboot may seem to come after it.
const BOOT_TIME_TOLERANCE: SignedDuration = SignedDuration::from_secs(10);

/// One start of an engine.
#[derive(Clone, Copy, Debug)]
pub struct EngineStart {
    /// When the engine before it was asked to stop; `None` after a crash or a power failure.
    pub stopped: Option<Timestamp>,
    /// When it started.
    pub started: Timestamp,
    /// Whether it was in a swarm already. The swarm component of such an engine starts before its API.
    pub as_member: bool,
}

/// What is known about the restarts of one node.
#[derive(Default)]
pub(crate) struct Restarts {
    /// From the log of the node, if it was examined.
    pub(crate) starts: Option<Vec<EngineStart>>,
    /// From the node list: the latest time at which it may have got a new session.
    pub(crate) last_session: Option<Timestamp>,
}

/// Whether the line tells of a stop or a start. Such lines stay when a log is cut down to its errors.
pub fn is_history(line: &Line) -> bool {
    line.program == Program::Systemd
        || line.is_engine_start()
        || line.is_engine_ready()
        || line.is_stop_signal()
        || is_of_swarm_component(line)
}

fn is_of_swarm_component(line: &Line) -> bool {
    line.level >= Level::Info && line.fields.contains_key("node.id")
}

/// The starts in a log, the oldest first.
pub fn engine_starts(log: &Log) -> Vec<EngineStart> {
    let (mut starts, mut stopped, mut is_ready) = (Vec::new(), None, true);
    for line in &log.lines {
        if line.is_stop_signal() {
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
            start.as_member |= is_of_swarm_component(line);
        }
    }
    starts
}

/// The time of the boot, if dockerd has not run since and systemd has not failed to start it.
pub fn idle_since_boot(engine: &EngineProcess, log: &Log) -> Option<Timestamp> {
    let booted = engine.booted?;
    let is_attempt = |line: &Line| match line.program {
        Program::Engine if line.age(booted) < -BOOT_TIME_TOLERANCE.as_secs() => true,
        // An engine that fails at once writes its error without a level.
        Program::Engine => line.is_engine_start() || line.level == Level::Unknown,
        Program::Systemd => [
            Kind::UnitRefused,
            Kind::DependencyFailed,
            Kind::EngineUnitFailed,
        ]
        .iter()
        .any(|kind| shows(*kind, &line.message)),
        Program::Containerd | Program::Kernel => false,
    };
    let is_after_boot = |line: &&Line| line.age(booted) < 0;
    let was_tried =
        engine.running().is_some() || log.lines.iter().filter(is_after_boot).any(is_attempt);
    (!was_tried).then_some(booted)
}

/// The line with which systemd gave up starting the engine.
pub fn start_limit(log: &Log) -> Option<&Line> {
    of_systemd_since_ready(log, Kind::StartLimit)
}

/// Whether the next start may run into the start limit. systemd retries a failed unit by itself, and reaches it within seconds.
pub fn has_unit_failed(log: &Log) -> bool {
    start_limit(log)
        .or_else(|| of_systemd_since_ready(log, Kind::EngineUnitFailed))
        .is_some()
}

fn of_systemd_since_ready(log: &Log, kind: Kind) -> Option<&Line> {
    let mut since_ready = log
        .lines
        .iter()
        .rev()
        .take_while(|line| !line.is_engine_ready());
    since_ready.find(|line| line.program == Program::Systemd && shows(kind, &line.message))
}
