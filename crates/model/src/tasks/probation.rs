//! How long a new task has to run before it proves anything. Swarm lists even a program that exits at once as running for a moment.

use super::ending::{EndedBy, ended_by};
use super::exit_output::is_killed;
use super::purpose::{Purpose, purpose};
use super::task_slots::{Slot, lifetime, never_started, slots};
use crate::CheckContext;
use swarm_facts::SignedDuration;
use swarm_facts::service::{Service, Task};

/// How long a state has to last. Swarm watches a new task as long.
pub(super) const MIN_STABLE_TIME: SignedDuration = SignedDuration::from_secs(5);
/// A task that lived longer did not fail at its start.
const MAX_CRASH_LIFETIME: SignedDuration = SignedDuration::from_mins(2);

/// Why none of the running tasks of a service can be trusted yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probation {
    /// They have only just started, and nothing speaks against them.
    JustStarted,
    /// They have not yet outlived a task of the same version that crashed.
    AfterCrash,
}

impl Probation {
    /// `None` if a task has proved itself, if none runs, or if the program is meant to exit.
    pub fn of<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> Option<Self> {
        let slots = slots(service, ctx);
        // The time comes from the node of the task, whose clock may be far ahead.
        let ages = slots.iter().filter_map(Slot::running).map(|task| ctx.age_of(task.since).abs());
        let oldest = ages.max().filter(|age| *age < MAX_CRASH_LIFETIME)?;
        let replaced = slots.iter().filter_map(|slot| slot.ended().next());
        let crashes: Vec<&Task> = replaced.filter(|task| crashed_at_start(task, service, ctx)).collect();
        if oldest >= time_to_outlive(crashes.iter().copied(), ctx) || purpose(service, ctx) != Purpose::Run {
            return None;
        }
        Some(if crashes.is_empty() { Self::JustStarted } else { Self::AfterCrash })
    }
}

/// How long a task has to run after these have exited.
pub(super) fn time_to_outlive<'t>(
    exits: impl Iterator<Item = &'t Task>,
    ctx: &CheckContext<'_>,
) -> SignedDuration {
    exits
        .map(|task| lifetime(task, ctx))
        .filter(|life| *life <= MAX_CRASH_LIFETIME)
        .fold(MIN_STABLE_TIME, Ord::max)
}

fn crashed_at_start(task: &Task, service: &Service, ctx: &CheckContext<'_>) -> bool {
    let is_own_fault = match ended_by(task, service, ctx) {
        EndedBy::Program => !is_killed(task) && !never_started(task),
        EndedBy::HealthCheck | EndedBy::MemoryLimit => true,
        EndedBy::Swarm | EndedBy::Shutdown => false,
    };
    is_own_fault && task.template == service.template && lifetime(task, ctx) <= MAX_CRASH_LIFETIME
}
