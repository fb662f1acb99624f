//! Which tasks of a service have worked, and so have used its data.
//!
//! A task that crashes at its start gets a volume too, which the engine creates empty on whatever node swarm has chosen. Swarm
//! lists only the last few tasks of a slot, so a crash loop soon pushes out the one that had the data.

use super::ending::{EndedBy, ended_by};
use super::purpose::{Purpose, purpose};
use super::task_slots::{never_started, task_lifetime};
use crate::CheckContext;
use std::cmp::Reverse;
use swarm_facts::service::{Service, Task};
use swarm_facts::{SignedDuration, TaskState};

/// Swarm lists even a program that exits at once as running for a moment.
const MIN_RUN_TIME: SignedDuration = SignedDuration::from_secs(9);
/// One of several crashes has to come this late. The time includes the pull of the image, and a slow start.
const MIN_RUN_TIME_AMONG_CRASHES: SignedDuration = SignedDuration::from_mins(10);
const DEFAULT_RESTART_DELAY_SECS: u64 = 5;
const DEFAULT_TASK_HISTORY: i64 = 5;

/// A task whose container was started.
#[derive(Clone, Copy)]
pub struct TaskRun<'a> {
    pub task: &'a Task,
    /// How long it has run at most.
    pub run_time: SignedDuration,
    /// Whether it ended by itself, and was not meant to.
    pub has_crashed: bool,
    /// Whether it got past the start of its program.
    pub has_worked: bool,
}

/// What swarm still lists of one slot of a replicated service.
pub struct SlotHistory<'a> {
    /// The newest comes first.
    pub runs: Vec<TaskRun<'a>>,
    /// Whether swarm may have removed older tasks from its list.
    pub may_be_cut: bool,
}

/// The history of each slot of a replicated service.
pub fn slot_histories<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> Vec<SlotHistory<'a>> {
    let mut tasks: Vec<&Task> = ctx.tasks_of(service).collect();
    tasks.sort_by_key(|task| (task.slot, Reverse((task.created, &task.id))));
    tasks
        .chunk_by(|one, other| one.slot == other.slot)
        .map(|slot| SlotHistory::new(slot, service, ctx))
        .collect()
}

impl<'a> SlotHistory<'a> {
    /// `tasks` are those of one slot, the newest first.
    fn new(tasks: &[&'a Task], service: &Service, ctx: &CheckContext<'_>) -> Self {
        let cluster = ctx.snapshot.cluster.peek();
        let limit = cluster.and_then(|cluster| cluster.task_history);
        let limit = limit.unwrap_or(DEFAULT_TASK_HISTORY);
        // A negative limit keeps all tasks.
        let may_be_cut = usize::try_from(limit).is_ok_and(|limit| tasks.len() >= limit);

        let mut runs = Vec::new();
        for (index, task) in tasks.iter().enumerate() {
            if has_started(task) {
                runs.push(TaskRun {
                    task,
                    run_time: run_time(task, tasks.get(index + 1).copied(), service, ctx),
                    has_crashed: has_crashed(task, service, ctx),
                    has_worked: false,
                });
            }
        }

        let mut history = Self { runs, may_be_cut };
        for index in (0..history.runs.len()).rev() {
            history.runs[index].has_worked = history.shows_work(index);
        }
        history
    }

    /// The tasks that have worked, the newest first.
    pub fn worked(&self) -> impl Iterator<Item = &TaskRun<'a>> {
        self.runs.iter().filter(|run| run.has_worked)
    }

    /// Judges one run. The older ones have to be judged already.
    fn shows_work(&self, index: usize) -> bool {
        let run = &self.runs[index];
        if run.has_crashed {
            let is_only_crash = self.runs.iter().filter(|run| run.has_crashed).count() == 1;
            let required = if is_only_crash {
                MIN_RUN_TIME
            } else {
                MIN_RUN_TIME_AMONG_CRASHES
            };
            return run.run_time >= required;
        }

        // No earlier task can have the data instead of the very first one.
        let older = &self.runs[index + 1..];
        if older.is_empty() && !self.may_be_cut {
            return true;
        }

        // A task of a crash loop may still be running, or may have been stopped before its crash.
        let longest_crash = older
            .iter()
            .filter(|old| old.has_crashed && !old.has_worked)
            .filter(|old| old.task.unplaced_template == run.task.unplaced_template)
            .map(|old| old.run_time)
            .max();
        run.run_time >= longest_crash.unwrap_or_default() + MIN_RUN_TIME
    }
}

fn has_started(task: &Task) -> bool {
    use TaskState::{Complete, Failed, Orphaned, Running, Shutdown};

    match task.state {
        Running => true,
        Complete | Failed | Shutdown | Orphaned => task.container.is_some() && !never_started(task),
        _ => false,
    }
}

fn has_ended_by_itself(task: &Task) -> bool {
    use TaskState::{Complete, Failed, Rejected};

    matches!(task.state, Complete | Failed | Rejected)
}

fn has_crashed(task: &Task, service: &Service, ctx: &CheckContext<'_>) -> bool {
    let is_finished = || task.state == TaskState::Complete && purpose(service, ctx) != Purpose::Run;
    has_ended_by_itself(task) && ended_by(task, service, ctx) != EndedBy::Shutdown && !is_finished()
}

fn run_time(
    task: &Task,
    predecessor: Option<&Task>,
    service: &Service,
    ctx: &CheckContext<'_>,
) -> SignedDuration {
    if task.state == TaskState::Running {
        // The time comes from the node of the task, whose clock may be far ahead.
        return ctx.age_of(task.since).abs();
    }

    // A replacement is created at once, and then waits for the restart delay. The oldest listed task may be one too.
    let may_have_waited = predecessor.is_none_or(has_ended_by_itself);
    let delay = service.restart_delay.unwrap_or(DEFAULT_RESTART_DELAY_SECS);
    let waited = if may_have_waited { delay } else { 0 };
    let waited = SignedDuration::from_secs(waited.try_into().unwrap_or(i64::MAX));
    task_lifetime(task, ctx)
        .saturating_sub(waited)
        .max(SignedDuration::ZERO)
}
