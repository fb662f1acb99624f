//! The state of a service: how many tasks it wants, how many run, in which version, and whether that is good enough.
//!
//! Checks, `why`, the deployment gates and `--fix` all read it, so they cannot disagree. A [`Slot`] is the place of one replica,
//! with the tasks that have filled it one after the other.

use super::ending::{EndedBy, ended_by};
use super::exit_output::is_killed;
use super::pending::awaits_room;
use super::purpose::{Purpose, describe_rest, has_clients, purpose};
use super::task_slots::{
    Slot, is_on_down_node, never_started, node_name, not_replaced, task_lifetime, wanted_slots,
};
use crate::CheckContext;
use crate::placement::{has_to_run, satisfies_constraints};
use swarm_facts::service::{RestartCondition, Service, Task};
use swarm_facts::{NodeName, SignedDuration, TaskId, TaskState, Timestamp};

/// How long a new task has to run before it counts. Swarm lists even a program that exits at once as running for a moment.
pub const PROBATION: SignedDuration = SignedDuration::from_secs(9);
/// How long swarm may take to create a task, after a service has changed or a task has ended.
const REACTION_TIME: SignedDuration = SignedDuration::from_secs(5);
/// A task that lived longer did not fail at its start.
pub const MAX_CRASH_LIFETIME: SignedDuration = SignedDuration::from_mins(2);
/// This many early exits in a row are a crash loop. A program may exit once or twice until its database is up.
pub const EXITS_IN_LOOP: usize = 3;
/// How long a slot may stay without a task before it counts as stuck.
const MAX_EMPTY_SECS: i64 = 30;
/// How long a task may stay in each state before `Preparing`.
const MAX_SCHEDULING_SECS: i64 = 30;
const MAX_PREPARING_SECS: i64 = 180;
/// How long a task may take to start, unless its health check allows more.
const MAX_STARTING_SECS: i64 = 300;
/// After a failure, a task that waits for a longer restart delay than this counts as stuck after [`MAX_READY_SECS`].
const LONG_RESTART_DELAY_SECS: u64 = 60;
const MAX_READY_SECS: i64 = 15;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceState {
    /// The number of tasks that should run now. A job that is complete wants none.
    pub wanted: usize,
    /// The tasks that run, one for each slot. Swarm also lists those on a node that is down, and they do not count.
    pub running: Vec<TaskId>,
    /// The node of each running task.
    pub nodes: Vec<NodeName>,
    /// How many running tasks have the present specification.
    pub up_to_date: usize,
    /// The number of slots with a task that runs or is on its way.
    scheduled: usize,
    pub version: Version,
    pub phase: Phase,
}

/// How far the last change of a service has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    /// Each task has the present specification.
    Present,
    /// Swarm is replacing tasks, or may be about to.
    Changing,
    /// A new task failed, and swarm replaces no more.
    Paused,
    /// A new task failed, and swarm has returned to the previous specification or is doing so.
    RolledBack,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Phase {
    /// The wanted tasks run, and have had the time to fail.
    Running,
    /// The service needs no task now, for this reason.
    AtRest(String),
    /// The program has exited with 0, and the restart policy starts no other task. It is unclear whether that was intended.
    Ended,
    /// The wanted tasks run, and some have only just started.
    JustStarted,
    /// Tasks run, and none has yet outlived one of the same version that crashed.
    AfterCrash,
    /// Tasks are on their way, or those of a job are at work.
    Starting,
    /// Waiting will not help.
    Failed(Failure),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// Each new task fails soon after it was created. This is the last one.
    Exiting(TaskId),
    /// These tasks have stayed in one state for too long.
    Stuck(Vec<TaskId>),
    /// Tasks are missing, and swarm creates no others.
    NotReplaced,
}

impl ServiceState {
    /// Prefer [`CheckContext::state_of`], which caches the result.
    pub(crate) fn new<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> Self {
        let slots = wanted_slots(service, ctx);
        let nodes = ctx.snapshot.nodes.items();
        let running: Vec<&Task> = slots
            .iter()
            .filter_map(Slot::running)
            .filter(|task| !is_on_down_node(task, nodes))
            .collect();
        let wanted = match service.replicas {
            _ if service.job => slots.len(),
            Some(replicas) => usize::try_from(replicas).unwrap_or(usize::MAX),
            // A global service wants one task on each eligible node.
            None => nodes
                .iter()
                .filter(|node| has_to_run(service, node))
                .count(),
        };
        let up_to_date = running
            .iter()
            .filter(|task| is_up_to_date(task, service, ctx))
            .count();
        let scheduled = slots.iter().filter_map(Slot::current).count();

        let tasks = Tasks {
            service,
            slots: &slots,
            running: &running,
            wanted,
            scheduled,
            ctx,
        };
        Self {
            wanted,
            running: running.iter().map(|task| task.id.clone()).collect(),
            nodes: running
                .iter()
                .flat_map(|task| &task.node)
                .map(|id| node_name(id, ctx))
                .collect(),
            up_to_date,
            scheduled,
            version: tasks.version(up_to_date),
            phase: tasks.phase(),
        }
    }

    /// Whether fewer tasks run than should, without a good reason.
    pub fn lacks_tasks(&self) -> bool {
        self.running.len() < self.wanted && !matches!(self.phase, Phase::AtRest(_) | Phase::Ended)
    }

    /// Whether it lacks tasks, and swarm is still trying to start some.
    pub fn awaits_tasks(&self) -> bool {
        self.lacks_tasks() && (self.scheduled > self.running.len() || self.phase == Phase::Starting)
    }

    /// Whether its tasks exit soon after their start.
    #[doc(hidden)]
    pub fn is_crashing(&self) -> bool {
        matches!(
            self.phase,
            Phase::AfterCrash | Phase::Failed(Failure::Exiting(_))
        )
    }

    /// The tasks that have stayed in one state for too long.
    pub fn stuck(&self) -> &[TaskId] {
        match &self.phase {
            Phase::Failed(Failure::Stuck(tasks)) => tasks,
            _ => &[],
        }
    }
}

/// When a service was last deployed or updated.
pub fn changed_at(service: &Service) -> Option<Timestamp> {
    service
        .update
        .as_ref()
        .and_then(|update| update.started)
        .or(service.updated)
}

/// The newest error among the tasks of a service, as `: ERROR` to append to a sentence. Empty if no task has an error.
pub(crate) fn last_error(service: &Service, ctx: &CheckContext<'_>) -> String {
    let failed = ctx.tasks_of(service).filter(|task| {
        matches!(
            task.state,
            TaskState::Failed | TaskState::Rejected | TaskState::Pending
        ) && !task.error.is_empty()
    });
    failed
        .max_by_key(|task| task.since)
        .map(|task| format!(": {}", task.error))
        .unwrap_or_default()
}

/// The inputs from which the version and the phase are worked out.
struct Tasks<'a, 't> {
    service: &'a Service,
    slots: &'t [Slot<'a>],
    running: &'t [&'a Task],
    wanted: usize,
    scheduled: usize,
    ctx: &'t CheckContext<'a>,
}

impl<'a> Tasks<'a, '_> {
    fn version(&self, up_to_date: usize) -> Version {
        let update = self.service.update_state();
        let has_old_task = up_to_date < self.running.len();
        // Swarm also pauses an update whose new task has done its work at once, as a migration may.
        let lacks_tasks =
            self.running.len() < self.wanted && describe_rest(self.service, self.ctx).is_none();
        let is_unfinished = has_old_task || lacks_tasks;
        // Swarm's automatic rollback drops the previous specification, whereas a manual one keeps it.
        let was_rolled_back_by_swarm =
            update.is_rollback() && self.service.previous_image.is_none();

        if update.is_paused() && is_unfinished {
            Version::Paused
        } else if was_rolled_back_by_swarm {
            Version::RolledBack
        } else if update.is_in_progress()
            || has_old_task
            || self.is_recent(changed_at(self.service))
        {
            Version::Changing
        } else {
            Version::Present
        }
    }

    /// Looks for a definite failure first, then for a reason to run no task, and then at the age and number of the running tasks.
    fn phase(&self) -> Phase {
        if self.service.replicas == Some(0) {
            return Phase::AtRest("scaled to 0".to_owned());
        }

        let lacks_tasks = self.running.len() < self.wanted;
        if lacks_tasks
            && let Some(failure) = self.find_stuck_tasks().or_else(|| self.find_crash_loop())
        {
            return Phase::Failed(failure);
        }
        if self.running.is_empty()
            && let Some(rest) = describe_rest(self.service, self.ctx)
        {
            return Phase::AtRest(rest);
        }
        // The new iteration of a job has no slot until swarm has created its tasks.
        if self.service.job && self.slots.is_empty() && self.is_recent(changed_at(self.service)) {
            return Phase::Starting;
        }
        if self.wanted == 0 && self.running.is_empty() {
            return Phase::AtRest(
                "it has no task, because no node matches its constraints".to_owned(),
            );
        }

        let running_phase = self.phase_of_running_tasks();
        if running_phase == Phase::AfterCrash {
            Phase::AfterCrash
        } else if lacks_tasks {
            self.phase_with_missing_tasks()
        } else if self.service.job {
            // A job whose tasks still run has not completed yet.
            Phase::Starting
        } else {
            running_phase
        }
    }

    /// The phase while tasks are missing, and none is stuck.
    fn phase_with_missing_tasks(&self) -> Phase {
        let Self { service, ctx, .. } = *self;
        let may_get_more_tasks = self.scheduled >= self.wanted
            || service.update_state().is_in_progress()
            || self.is_recent(changed_at(service))
            || ctx.tasks_of(service).any(|task| self.is_recent(task.since));
        if may_get_more_tasks {
            return Phase::Starting;
        }

        let ended = not_replaced(service, ctx);
        let has_finished =
            !ended.is_empty() && ended.iter().all(|task| task.state == TaskState::Complete);
        match purpose(service, ctx) {
            Purpose::Run if has_finished && !has_clients(service, ctx) => Phase::Ended,
            Purpose::Run => Phase::Failed(Failure::NotReplaced),
            // Some slot still wants a task. If its failed task is never replaced, `find_stuck_task` reports that later.
            _ if self.slots.len() > self.running.len() => Phase::Starting,
            _ if has_finished => {
                Phase::AtRest(format!("{} of its tasks have completed", ended.len()))
            }
            _ => Phase::Ended,
        }
    }

    /// The phase according to the age of the running tasks. They count as `Running` once they are past [`PROBATION`] and have
    /// outlived the tasks that crashed before them. A program that is meant to exit counts at once.
    fn phase_of_running_tasks(&self) -> Phase {
        // The time comes from the node of the task, whose clock may be far ahead, hence `abs`.
        let mut ages = self
            .running
            .iter()
            .map(|task| self.ctx.age_of(task.since).abs());
        // Tasks that are all older than `MAX_CRASH_LIFETIME` have outlived any crash at the start.
        let Some(youngest_age) = ages.clone().min().filter(|age| *age < MAX_CRASH_LIFETIME) else {
            return Phase::Running;
        };

        let replaced = self.slots.iter().filter_map(|slot| slot.ended().next());
        let crashes = replaced.filter(|task| self.crashed_at_start(task));
        let longest_crashed_life = crashes.map(|task| task_lifetime(task, self.ctx)).max();
        let required_age = longest_crashed_life.map_or(PROBATION, |life| life.max(PROBATION));

        if youngest_age >= required_age || purpose(self.service, self.ctx) != Purpose::Run {
            Phase::Running
        } else if longest_crashed_life.is_some() && ages.all(|age| age < required_age) {
            Phase::AfterCrash
        } else {
            Phase::JustStarted
        }
    }

    fn crashed_at_start(&self, task: &Task) -> bool {
        let is_own_fault = match ended_by(task, self.service, self.ctx) {
            EndedBy::Program => !is_killed(task) && !never_started(task),
            EndedBy::HealthCheck | EndedBy::MemoryLimit => true,
            EndedBy::Swarm | EndedBy::Shutdown => false,
        };
        is_own_fault && self.was_brief(task)
    }

    /// Whether a task of the present version ended soon after it was created.
    fn was_brief(&self, task: &Task) -> bool {
        task.template == self.service.template
            && task_lifetime(task, self.ctx) <= MAX_CRASH_LIFETIME
    }

    fn exited_too_soon(&self, task: &Task) -> bool {
        let is_intended =
            task.state == TaskState::Complete && purpose(self.service, self.ctx) != Purpose::Run;
        !is_intended
            && self.was_brief(task)
            && ended_by(task, self.service, self.ctx) != EndedBy::Shutdown
    }

    fn find_crash_loop(&self) -> Option<Failure> {
        let mut empty_slots = self.slots.iter().filter(|slot| slot.running().is_none());
        empty_slots.find_map(|slot| {
            let exits: Vec<&Task> = slot
                .ended()
                .take_while(|task| self.exited_too_soon(task))
                .collect();
            let is_loop = exits.len() >= EXITS_IN_LOOP && !slot.may_recover(self.ctx);
            is_loop.then(|| Failure::Exiting(exits[0].id.clone()))
        })
    }

    fn find_stuck_tasks(&self) -> Option<Failure> {
        let stuck = self
            .slots
            .iter()
            .filter_map(|slot| self.find_stuck_task(slot));
        let tasks: Vec<TaskId> = stuck.map(|task| task.id.clone()).collect();
        (!tasks.is_empty()).then_some(Failure::Stuck(tasks))
    }

    /// The task that a slot has been waiting for longer than its state should take.
    fn find_stuck_task(&self, slot: &Slot<'a>) -> Option<&'a Task> {
        use TaskState::{Accepted, Assigned, Complete, New, Pending, Preparing, Ready};

        if slot.running().is_some() {
            return None;
        }
        let service = self.service;
        let last_ended = slot.ended().next();
        let seconds_in_state = |task: &Task| self.ctx.age_of(task.since).as_secs();

        // Swarm creates the next task at once or never, so a slot that stays without one is stuck at the task that ended last.
        let Some(task) = slot.current() else {
            // If swarm never restarts a service that publishes a port, there is no next task to wait for.
            let is_unrestarted_server =
                service.restart == RestartCondition::None && !service.ports.is_empty();
            return last_ended
                .filter(|task| is_unrestarted_server || seconds_in_state(task) > MAX_EMPTY_SECS);
        };

        // A ready task waits for the restart delay. That is a problem only if a long delay follows a failure.
        if task.desired == Ready || task.state == Ready {
            let has_failed = last_ended.is_some_and(|last| last.state != Complete);
            let is_delayed = service.restart_delay > Some(LONG_RESTART_DELAY_SECS)
                && seconds_in_state(task) > MAX_READY_SECS;
            return (has_failed && is_delayed).then_some(task);
        }

        let max_seconds = match task.state {
            New | Pending | Assigned | Accepted => MAX_SCHEDULING_SECS,
            Preparing => MAX_PREPARING_SECS,
            _ => service.health_deadline.max(MAX_STARTING_SECS),
        };
        (seconds_in_state(task) > max_seconds && !awaits_room(task, self.ctx)).then_some(task)
    }

    fn is_recent(&self, event: Option<Timestamp>) -> bool {
        // `age_of` takes an unknown time for now, which must not count as recent.
        event.is_some() && self.ctx.age_of(event).abs() < REACTION_TIME
    }
}

/// Whether an update leaves the task alone, as `IsTaskDirty` of swarmkit decides it.
fn is_up_to_date(task: &Task, service: &Service, ctx: &CheckContext<'_>) -> bool {
    if task.template == service.template {
        return true;
    }

    // If only the placement has changed, a task stays as long as its node still satisfies the constraints.
    let node = task.node.as_ref().and_then(|id| ctx.node(id).ok()?);
    task.unplaced_template == service.unplaced_template
        && node.is_some_and(|node| satisfies_constraints(&service.placement.constraints, node))
}
