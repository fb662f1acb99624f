//! The slots of a service, and the tasks that filled each, the newest first.

use super::missing_image::is_missing_image;
use crate::CheckContext;
use crate::listed::listed;
use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use swarm_catalogue::{Kind, shows};
use swarm_facts::service::{Service, Task};
use swarm_facts::swarm::NodeState;
use swarm_facts::{NodeId, NodeName, ServiceId, SignedDuration, TaskState, Timestamp};

/// How long a single rejection counts as a retry and not yet as a failure.
const RETRY_GRACE: SignedDuration = SignedDuration::from_secs(15);

/// One slot of a service: a number for a replicated service, a node for a global one.
pub struct Slot<'a> {
    tasks: Vec<&'a Task>,
}

/// The slots of a service that should run a task, or should have until it failed. Those of a job are empty once it is complete.
pub fn slots<'a>(service: &Service, ctx: &CheckContext<'a>) -> Vec<Slot<'a>> {
    listed_slots(service, true, ctx)
}

/// The last task of each of the other slots: it is complete or was shut down, and no task replaces it.
pub fn not_replaced<'a>(service: &Service, ctx: &CheckContext<'a>) -> Vec<&'a Task> {
    listed_slots(service, false, ctx)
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

fn listed_slots<'a>(service: &Service, is_wanted: bool, ctx: &CheckContext<'a>) -> Vec<Slot<'a>> {
    if service.replicas == Some(0) {
        return Vec::new();
    }
    let tasks = listed(&ctx.snapshot.tasks);
    let own = ctx
        .index
        .slots
        .get_or_init(|| index_slots(tasks))
        .get(&service.id)
        .into_iter()
        .flatten();
    own.filter(|slot| slot.is_wanted == is_wanted)
        .map(|slot| Slot::new(&slot.tasks, tasks))
        .collect()
}

fn index_slots(tasks: &[Task]) -> HashMap<ServiceId, Vec<IndexedSlot>> {
    let mut by_service: HashMap<&ServiceId, Vec<usize>> = HashMap::new();
    for (at, task) in tasks.iter().enumerate() {
        by_service.entry(&task.service).or_default().push(at);
    }
    let slot_of = |at: &usize| match &tasks[*at] {
        Task { slot: 0, node, .. } => (0, node.as_ref()),
        task => (task.slot, None),
    };
    let indexed = |own: &[usize]| IndexedSlot {
        tasks: own.to_vec(),
        is_wanted: Slot::new(own, tasks).is_wanted(),
    };
    let slots = by_service.into_iter().map(|(service, mut own)| {
        own.sort_by_key(|at| (slot_of(at), Reverse((tasks[*at].created, &tasks[*at].id))));
        let groups = own.chunk_by(|one, other| slot_of(one) == slot_of(other));
        (service.clone(), groups.map(indexed).collect())
    });
    slots.collect()
}

impl<'a> Slot<'a> {
    fn new(positions: &[usize], tasks: &'a [Task]) -> Self {
        Self {
            tasks: positions.iter().map(|at| &tasks[*at]).collect(),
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

    /// The task that runs.
    pub fn running(&self) -> Option<&'a Task> {
        self.tasks
            .iter()
            .copied()
            .find(|task| task.state == TaskState::Running && should_run(task))
    }

    /// The tasks of the slot that were created before this one, the newest first.
    pub fn before(&self, task: &Task) -> impl Iterator<Item = &'a Task> + use<'a> {
        let at = self
            .tasks
            .iter()
            .position(|other| other.id == task.id)
            .map_or(self.tasks.len(), |at| at + 1);
        self.tasks
            .iter()
            .copied()
            .skip(at)
            .collect::<Vec<_>>()
            .into_iter()
    }

    /// The tasks since swarm last stopped one that ran: what came before is no longer true of the slot.
    fn episode(&self) -> impl Iterator<Item = &'a Task> {
        self.tasks
            .iter()
            .copied()
            .take_while(|task| !was_stopped(task))
    }

    /// The tasks that ended by themselves in this episode, the newest first.
    pub fn ended(&self) -> impl Iterator<Item = &'a Task> {
        self.episode()
            .filter(|task| has_failed(task) || task.state == TaskState::Complete)
    }

    /// Whether its next task has got further than the last one that failed.
    pub fn may_recover(&self, ctx: &CheckContext<'_>) -> bool {
        self.ended().next().is_some_and(never_started) && self.refused(ctx).is_empty()
    }

    /// The tasks that no container could be started for, where that is what keeps the slot empty now.
    pub fn refused(&self, ctx: &CheckContext<'_>) -> Vec<&'a Task> {
        if self.running().is_some() {
            return Vec::new();
        }
        let (refused, ran): (Vec<_>, Vec<_>) = self.ended().partition(|task| never_started(task));
        let in_a_row = self.ended().take_while(|task| never_started(task)).count();

        // A node on which the last task has run is no longer one that rejects them.
        if in_a_row == 0
            && let Some(last) = ran.first()
            && refused.iter().all(|task| task.node == last.node)
        {
            return Vec::new();
        }

        // One retry may well succeed. Two rejections are a pattern, and so is a slot that stays empty.
        let lasting = refused
            .first()
            .is_some_and(|task| ctx.age_of(task.since) > RETRY_GRACE)
            && !self.current().is_some_and(makes_progress);
        let fails = in_a_row > 1 || (in_a_row > 0 && lasting) || refused.len() > ran.len();
        let fails = fails
            && (lasting || refused.len() > 2 || !refused.iter().all(|task| lost_a_race(task)));
        // A container that starts has left behind what the rejections were about, unless they failed in that state, too.
        let fails_at_start = refused
            .first()
            .is_some_and(|task| task.state == TaskState::Failed);
        let starts = self
            .current()
            .filter(|task| task.state == TaskState::Starting)
            .is_some_and(|task| !fails_at_start || ctx.age_of(task.since) > RETRY_GRACE);
        if !starts && fails {
            refused
        } else {
            Vec::new()
        }
    }
}

fn is_current(task: &Task) -> bool {
    (should_run(task) || task.desired == TaskState::Ready) && !has_failed(task)
}

/// Whether swarm wants the task to run. It wants that of a job to be complete in the end.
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
    let stopping = matches!(task.desired, TaskState::Shutdown | TaskState::Remove);
    stopping
        && (task.state == TaskState::Running
            || (task.state == TaskState::Shutdown && task.exit_code.is_some()))
}

/// Whether no container could be created or started for the task. A container that was lost with its engine did run.
pub fn never_started(task: &Task) -> bool {
    let ran = || shows(Kind::ProgramEnded, &task.error) || shows(Kind::ContainerGone, &task.error);
    task.state == TaskState::Rejected || (task.state == TaskState::Failed && !ran())
}

/// Whether another task removed a network from the node at the same moment. The next attempt does not meet that again.
fn lost_a_race(task: &Task) -> bool {
    shows(Kind::NetworkRace, &task.error)
}

/// Whether the node lacks the image of a task and could not pull it.
pub fn lacks_image(task: &Task) -> bool {
    is_missing_image(&task.error)
}

/// Whether a rejection is over, because a newer task lacks its image: the same node got that far, or the service was changed.
pub fn is_superseded(task: &Task, refused: &[&Task]) -> bool {
    let replaces = |other: &Task| other.node == task.node || other.template != task.template;
    refused
        .iter()
        .any(|other| other.created > task.created && replaces(other) && lacks_image(other))
}

/// Seconds from a time to now; 0 where the time is not known.
pub fn seconds_since(at: Option<Timestamp>, ctx: &CheckContext<'_>) -> i64 {
    ctx.age_of(at).as_secs()
}

/// Whether a task is on a node that is down: swarm counts it as running, and it is unreachable.
pub fn is_on_down_node(task: &Task, nodes: &[swarm_facts::swarm::Node]) -> bool {
    nodes
        .iter()
        .any(|node| task.node.as_ref() == Some(&node.id) && node.state == NodeState::Down)
}

/// The nodes of these tasks, by name where the node list has them.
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
pub fn lifetime(task: &Task, ctx: &CheckContext<'_>) -> SignedDuration {
    ctx.age_of(task.created) - ctx.age_of(task.since)
}
