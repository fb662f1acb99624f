//! The starts of dockerd in its log, and the errors that need no finding because of how their start ended.

use super::exit_reason::is_exit_message;
use std::ops::RangeInclusive;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::log::{Line, Log, Program};

/// The indices of the lines of each start, by its outcome.
#[derive(Default)]
pub(super) struct Starts {
    failed: Vec<RangeInclusive<usize>>,
    completed: Vec<RangeInclusive<usize>>,
}

impl Starts {
    pub(super) fn of(log: &Log) -> Self {
        let mut starts = Self::default();
        let mut first = None;
        let lines = log.lines.iter().enumerate();
        for (index, line) in lines.filter(|(_, line)| line.program == Program::Engine) {
            if line.is_engine_start() {
                first = Some(index);
            } else if line.is_engine_ready() {
                starts.completed.extend(first.take().map(|it| it..=index));
            } else if is_exit_message(line) {
                starts.failed.extend(first.take().map(|it| it..=index));
            }
        }
        starts
    }

    /// Whether the start in which this error was logged accounts for it.
    ///
    /// `engine/unreachable` reports a failed start while the engine is down, and a later start makes it irrelevant.
    /// A start that completes has a working containerd. Before that, a healthy dockerd may dial its new containerd a moment
    /// too early, kill it, and start another.
    pub(super) fn explain(&self, index: usize, line: &Line) -> bool {
        let is_in = |starts: &[RangeInclusive<usize>]| starts.iter().any(|it| it.contains(&index));
        is_in(&self.failed)
            || (is_in(&self.completed) && has_error(ErrorClass::ContainerdEnded, &line.message))
    }
}
