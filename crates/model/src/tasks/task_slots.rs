//! The slots of a service, and the tasks that filled each, the newest first.
//!
//! A task is *refused* if its node could not create or start a container for it, whether swarm lists it as `Rejected` or as `Failed`.

use super::missing_image::is_missing_image;
use crate::CheckContext;
use crate::listed::items_or_empty;
use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::service::{Service, Task};
use swarm_facts::swarm::NodeState;
use swarm_facts::{NodeId, NodeName, ServiceId, SignedDuration, TaskState, Timestamp};

/// How long a single refusal counts as a retry and not yet as a failure.
const RETRY_GRACE: SignedDuration = SignedDuration::from_secs(15);
/// Up to this many refusals are excused if a race for a network caused them all.
const MAX_LOST_RACES: usize = 2;

/// One slot of a service: a number for a replicated service, a node for a global one.
pub struct Slot<'a> {
    tasks: Vec<&'a Task>,
}

/// The slots of a service that have a task that should run, or whose newest task has failed. A job that is complete has none.
pub fn wanted_slots<'a>(service: &Service, ctx: &CheckContext<'a>) -> Vec<Slot<'a>> {
    let mut slots = select_slots(service, |slot| slot.is_wanted, ctx);
    // Scaling down deletes the running task of a slot, and may leave its older, failed ones.
    let filled = slots.iter().filter(|slot| slot.current().is_some()).count();
    if service
        .replicas
        .is_some_and(|wanted| filled as u64 >= wanted)
    {
        slots.retain(|slot| slot.current().is_some());
    }
    slots
}

/// The last task of each slot that wants none any more, because its task completed or was shut down.
pub fn not_replaced<'a>(service: &Service, ctx: &CheckContext<'a>) -> Vec<&'a Task> {
    select_slots(service, |slot| !slot.is_wanted, ctx)
        .into_iter()
        .filter_map(|slot| slot.tasks.first().copied())
        .filter(|task| task.desired == TaskState::Shutdown)
        .collect()
}

/// A slot as the index keeps it.
pub(crate) struct IndexedSlot {
    /// Positions in the list of tasks.
    tasks: Vec<usize>,
    is_wanted: bool,
}

fn select_slots<'a>(
    service: &Service,
    select: fn(&IndexedSlot) -> bool,
    ctx: &CheckContext<'a>,
) -> Vec<Slot<'a>> {
    if service.replicas == Some(0) {
        return Vec::new();
    }

    let tasks = items_or_empty(&ctx.snapshot.tasks);
    let by_service = ctx.index.slots.get_or_init(|| index_slots(tasks, ctx));
    by_service
        .get(&service.id)
        .into_iter()
        .flatten()
        .filter(|slot| select(slot))
        .map(|slot| Slot::new(&slot.tasks, tasks))
        .collect()
}

fn index_slots(tasks: &[Task], ctx: &CheckContext<'_>) -> HashMap<ServiceId, Vec<IndexedSlot>> {
    let mut by_service: HashMap<&ServiceId, Vec<usize>> = HashMap::new();
    let services = ctx.snapshot.services.peek().into_iter().flatten();
    let jobs = services.clone().filter(|service| service.job);
    let iterations: HashMap<_, _> = jobs.map(|job| (&job.id, job.job_iteration)).collect();
    for (position, task) in tasks.iter().enumerate() {
        if iterations
            .get(&task.service)
            .is_none_or(|present| task.job_iteration >= *present)
        {
            by_service.entry(&task.service).or_default().push(position);
        }
    }
    let replicated_jobs = services.filter(|service| service.job && service.replicas.is_some());
    let replicated_jobs = BTreeSet::from_iter(replicated_jobs.map(|job| &job.id));
    by_service
        .into_iter()
        .map(|(service, positions)| {
            let counts_from_zero = replicated_jobs.contains(service);
            (
                service.clone(),
                group_by_slot(positions, tasks, counts_from_zero),
            )
        })
        .collect()
}

fn group_by_slot(
    mut positions: Vec<usize>,
    tasks: &[Task],
    counts_from_zero: bool,
) -> Vec<IndexedSlot> {
    // All tasks of a global service have slot 0, so their node tells them apart. The slots of a replicated job begin at 0.
    let slot_key = |task: &Task| {
        let is_global = task.slot == 0 && !counts_from_zero;
        (task.slot, task.node.clone().filter(|_| is_global))
    };
    positions.sort_by_key(|&position| {
        let task = &tasks[position];
        (slot_key(task), Reverse((task.created, &task.id)))
    });

    positions
        .chunk_by(|&left, &right| slot_key(&tasks[left]) == slot_key(&tasks[right]))
        .map(|group| IndexedSlot {
            tasks: group.to_vec(),
            is_wanted: Slot::new(group, tasks).is_wanted(),
        })
        .collect()
}

impl<'a> Slot<'a> {
    fn new(positions: &[usize], tasks: &'a [Task]) -> Self {
        Self {
            tasks: positions.iter().map(|position| &tasks[*position]).collect(),
        }
    }

    fn is_wanted(&self) -> bool {
        self.tasks.iter().any(|task| is_current(task))
            || self.tasks.first().is_some_and(|task| has_failed(task))
    }

    /// The task that should run now.
    pub fn current(&self) -> Option<&'a Task> {
        self.tasks.iter().copied().find(|task| is_current(task))
    }

    pub fn running(&self) -> Option<&'a Task> {
        self.tasks
            .iter()
            .copied()
            .find(|task| task.state == TaskState::Running && should_run(task))
    }

    /// The tasks of the slot that were created before this one, the newest first.
    pub fn before(&self, task: &Task) -> impl Iterator<Item = &'a Task> + use<'a> {
        let older = match self.tasks.iter().position(|other| other.id == task.id) {
            Some(position) => self.tasks[position + 1..].to_vec(),
            None => Vec::new(),
        };
        older.into_iter()
    }

    /// The tasks since swarm last stopped a running one. Anything older says nothing about the slot's present state.
    fn since_last_stop(&self) -> impl Iterator<Item = &'a Task> {
        self.tasks
            .iter()
            .copied()
            .take_while(|task| !was_stopped(task))
    }

    /// The tasks that have ended by themselves since swarm last stopped one, the newest first.
    pub fn ended(&self) -> impl Iterator<Item = &'a Task> {
        self.since_last_stop()
            .filter(|task| has_failed(task) || task.state == TaskState::Complete)
    }

    /// Whether the task that ended last was refused, but the next attempt may succeed or has done so.
    pub fn may_recover(&self, ctx: &CheckContext<'_>) -> bool {
        self.ended().next().is_some_and(never_started) && self.refused(ctx).is_empty()
    }

    /// The tasks for which no container could be started, if that is what keeps the slot empty now.
    pub fn refused(&self, ctx: &CheckContext<'_>) -> Vec<&'a Task> {
        if self.running().is_some() {
            return Vec::new();
        }

        let (refused, ran): (Vec<_>, Vec<_>) = self.ended().partition(|task| never_started(task));
        if self.is_blocked_by_refusals(&refused, &ran, ctx) {
            refused
        } else {
            Vec::new()
        }
    }

    /// Whether refusals keep the slot empty. Its ended tasks are split into `refused` and `ran`, each with the newest first.
    fn is_blocked_by_refusals(
        &self,
        refused: &[&Task],
        ran: &[&Task],
        ctx: &CheckContext<'_>,
    ) -> bool {
        let Some(newest_refused) = refused.first() else {
            return false;
        };
        if self.is_current_task_further_than(newest_refused, ctx) {
            return false;
        }

        let is_retry_overdue = ctx.age_of(newest_refused.since) > RETRY_GRACE
            && !self.current().is_some_and(makes_progress);
        let has_only_lost_races =
            refused.len() <= MAX_LOST_RACES && refused.iter().all(|task| lost_a_race(task));
        if has_only_lost_races && !is_retry_overdue {
            return false;
        }

        // Refusals may alternate with tasks that run and exit. They are the slot's main problem if they are the majority.
        let are_most_tasks_refused = refused.len() > ran.len();
        let refusals_since_last_run = self.ended().take_while(|task| never_started(task)).count();
        match refusals_since_last_run {
            // The task that ended last did run. If it ran on the node that refused all the others, the problem is over.
            0 => {
                let ran_on_refusing_node = ran
                    .first()
                    .is_some_and(|last| refused.iter().all(|task| task.node == last.node));
                are_most_tasks_refused && !ran_on_refusing_node
            }
            // In a slot whose tasks usually start, the retry after a single refusal may well succeed.
            1 => are_most_tasks_refused || is_retry_overdue,
            _ => true,
        }
    }

    /// Whether the current task is starting, and so has got further than the one that was refused.
    fn is_current_task_further_than(&self, refused: &Task, ctx: &CheckContext<'_>) -> bool {
        let Some(task) = self
            .current()
            .filter(|task| task.state == TaskState::Starting)
        else {
            return false;
        };

        // A `Failed` task also got as far as starting, so the new one has to last for a while.
        refused.state != TaskState::Failed || ctx.age_of(task.since) > RETRY_GRACE
    }
}

/// Whether the task fills its slot now. One whose desired state is `Ready` is waiting for the restart delay.
fn is_current(task: &Task) -> bool {
    (should_run(task) || task.desired == TaskState::Ready) && !has_failed(task)
}

/// Whether swarm wants the task to run. For a job, the desired state is `Complete` from the start.
fn should_run(task: &Task) -> bool {
    task.desired == TaskState::Running
        || (task.desired == TaskState::Complete && task.state != TaskState::Complete)
}

fn has_failed(task: &Task) -> bool {
    matches!(task.state, TaskState::Failed | TaskState::Rejected)
}

/// Whether a node works on the task, so that its outcome is still open.
fn makes_progress(task: &Task) -> bool {
    matches!(
        task.state,
        TaskState::Assigned
            | TaskState::Accepted
            | TaskState::Preparing
            | TaskState::Ready
            | TaskState::Starting
    )
}

/// Whether the task ran and swarm stopped it, or is stopping it: by an update, a drain or a scale-down.
fn was_stopped(task: &Task) -> bool {
    let should_stop = matches!(task.desired, TaskState::Shutdown | TaskState::Remove);
    let had_container = task.exit_code.is_some();
    let has_run =
        task.state == TaskState::Running || (task.state == TaskState::Shutdown && had_container);
    should_stop && has_run
}

/// Whether no container could be created or started for the task. A container that was lost with its engine did run.
pub fn never_started(task: &Task) -> bool {
    match task.state {
        TaskState::Rejected => true,
        TaskState::Failed => {
            !has_error(ErrorClass::ProgramEnded, &task.error)
                && !has_error(ErrorClass::ContainerGone, &task.error)
        }
        _ => false,
    }
}

/// Whether another task removed a network from the node at the same moment. The next attempt does not meet that again.
fn lost_a_race(task: &Task) -> bool {
    has_error(ErrorClass::NetworkRace, &task.error)
}

/// Whether the node lacks the image of a task and could not pull it.
pub fn lacks_image(task: &Task) -> bool {
    is_missing_image(&task.error)
}

/// Whether the error of a refused task is out of date, because a newer one was refused for a missing image instead. That counts if
/// the newer task was on the same node, which then got as far as the pull, or if the service was changed in between.
pub fn is_superseded(task: &Task, refused: &[&Task]) -> bool {
    let replaces = |other: &Task| other.node == task.node || other.template != task.template;
    refused
        .iter()
        .any(|other| other.created > task.created && replaces(other) && lacks_image(other))
}

/// The seconds from `time` to the examination, or 0 if the time is unknown.
pub fn seconds_since(time: Option<Timestamp>, ctx: &CheckContext<'_>) -> i64 {
    ctx.age_of(time).as_secs()
}

/// Whether a task is on a node that is down. Swarm still counts such a task as running.
pub fn is_on_down_node(task: &Task, nodes: &[swarm_facts::swarm::Node]) -> bool {
    nodes
        .iter()
        .any(|node| task.node.as_ref() == Some(&node.id) && node.state == NodeState::Down)
}

/// The names of these tasks' nodes. A node that is not listed appears with its ID.
pub fn nodes_of<'a>(
    tasks: impl IntoIterator<Item = &'a Task>,
    ctx: &CheckContext<'_>,
) -> Vec<NodeName> {
    let ids: BTreeSet<&NodeId> = tasks
        .into_iter()
        .filter_map(|task| task.node.as_ref())
        .collect();
    let names: BTreeSet<NodeName> = ids.into_iter().map(|id| node_name(id, ctx)).collect();
    names.into_iter().collect()
}

pub(super) fn node_name(id: &NodeId, ctx: &CheckContext<'_>) -> NodeName {
    match ctx.node(id) {
        Ok(Some(node)) => node.name.clone(),
        _ => NodeName(id.to_string()),
    }
}

/// The time from the creation of a task to its end, which includes the restart delay.
pub fn task_lifetime(task: &Task, ctx: &CheckContext<'_>) -> SignedDuration {
    ctx.age_of(task.created) - ctx.age_of(task.since)
}
