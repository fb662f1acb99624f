//! Tasks for which the scheduler has found no node yet.
//!
//! Such a task is not always stuck. In each update of a service with a host port or a large reservation, swarm creates the new task
//! first, and the scheduler refuses it until the old one has ended.

use super::task_slots::{Slot, wanted_slots};
use crate::CheckContext;
use crate::placement::{accepts_tasks, satisfies_constraints, share_host_port};
use std::collections::{HashMap, HashSet};
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::service::{Resources, Service, Task};
use swarm_facts::swarm::Node;
use swarm_facts::{NodeId, SignedDuration, TaskId, TaskState, Timestamp};

/// How long the scheduler may take to find a node.
const SCHEDULING_GRACE: SignedDuration = SignedDuration::from_secs(10);
/// How long the scheduler may take to use the room that a task has left.
const RESCHEDULING_TIME: SignedDuration = SignedDuration::from_secs(5);
/// How much longer than its grace period a task may take to stop. This also covers the engine's default of 10 s.
const MAX_STOP_DELAY_SECS: u64 = 60;

/// Whether the scheduler has had its time, and has found no node for the task.
pub fn has_found_no_node(task: &Task, ctx: &CheckContext<'_>) -> bool {
    is_turned_down(task) && ctx.age_of(task.created) >= SCHEDULING_GRACE
}

/// Whether a pending task lacks a host port or resources, and will fit on a node once the tasks that are leaving it have stopped.
pub fn awaits_room(task: &Task, ctx: &CheckContext<'_>) -> bool {
    let awaiting = &ctx.index.awaiting_room;
    awaiting
        .get_or_init(|| find_awaiting_room(ctx))
        .contains(&task.id)
}

/// The scheduler writes an error into a pending task once it has tried and found no node.
fn is_turned_down(task: &Task) -> bool {
    task.state == TaskState::Pending && !task.error.is_empty()
}

/// A task that gets a node lets its update go on, which may free room for others. So this takes all tasks for blocked at first, and
/// clears them round by round. Updates that wait for each other are never cleared.
fn find_awaiting_room(ctx: &CheckContext<'_>) -> HashSet<TaskId> {
    let tasks = ctx.snapshot.tasks.items().iter();
    let mut blocked: HashMap<&TaskId, &Task> = tasks
        .filter(|task| is_turned_down(task))
        .map(|task| (&task.id, task))
        .collect();

    let mut awaiting = HashSet::new();
    while !blocked.is_empty() {
        let outlooks = outlook_by_node(&blocked, ctx);
        let known = awaiting.len();
        let cleared = blocked.extract_if(|_, task| will_fit(task, &outlooks, ctx));
        awaiting.extend(cleared.map(|(id, _)| id.clone()));
        if awaiting.len() == known {
            break;
        }
    }
    awaiting
}

/// What a node will hold once its leaving tasks have stopped.
#[derive(Default)]
struct Outlook<'a> {
    has_leaving_task: bool,
    reserved: Resources,
    services: Vec<&'a Service>,
}

impl Outlook<'_> {
    fn frees_room_for(&self, task: &Task, service: &Service, node: &Node) -> bool {
        let reserved = self.reserved.saturating_add(task.reserved);
        let mut staying = self.services.iter();
        self.has_leaving_task
            && reserved.memory_bytes <= node.resources.memory_bytes
            && reserved.nano_cpus <= node.resources.nano_cpus
            && !staying.any(|other| share_host_port(service, other))
    }
}

fn will_fit(task: &Task, outlooks: &HashMap<&NodeId, Outlook<'_>>, ctx: &CheckContext<'_>) -> bool {
    let lacks_room = has_error(ErrorClass::HostPortInUse, &task.error)
        || has_error(ErrorClass::NoResources, &task.error);
    let Some(service) = ctx.service(&task.service).filter(|_| lacks_room) else {
        return false;
    };

    ctx.snapshot.nodes.items().iter().any(|node| {
        let outlook = outlooks.get(&node.id);
        outlook.is_some_and(|outlook| outlook.frees_room_for(task, service, node))
            && accepts_tasks(node)
            && satisfies_constraints(&service.placement.constraints, node)
            // The task of a global service has its node from the start.
            && task.node.as_ref().is_none_or(|own| *own == node.id)
    })
}

fn outlook_by_node<'a>(
    blocked: &HashMap<&TaskId, &Task>,
    ctx: &CheckContext<'a>,
) -> HashMap<&'a NodeId, Outlook<'a>> {
    let services = ctx.snapshot.services.items().iter();
    let to_be_replaced: HashSet<&TaskId> = services
        .flat_map(|service| tasks_to_be_replaced(service, blocked, ctx))
        .collect();
    let newest_blocked = blocked.values().filter_map(|task| task.created).max();

    let mut outlooks: HashMap<&NodeId, Outlook> = HashMap::new();
    for task in ctx.snapshot.tasks.items() {
        let Some(node) = task.node.as_ref().filter(|_| takes_room(task, ctx)) else {
            continue;
        };
        let outlook = outlooks.entry(node).or_default();
        if to_be_replaced.contains(&task.id) || is_stopping(task, newest_blocked, ctx) {
            outlook.has_leaving_task = true;
        } else {
            outlook.reserved = outlook.reserved.saturating_add(task.reserved);
            outlook.services.extend(ctx.service(&task.service));
        }
    }
    outlooks
}

/// Whether the scheduler counts the task on its node, or did so a moment ago.
fn takes_room(task: &Task, ctx: &CheckContext<'_>) -> bool {
    use TaskState::{Accepted, Assigned, Preparing, Ready, Running, Shutdown, Starting};

    match task.state {
        Assigned | Accepted | Preparing | Ready | Starting | Running => true,
        Shutdown => ctx.age_of(task.since).abs() < RESCHEDULING_TIME,
        _ => false,
    }
}

/// The running tasks that the update of a service will get to, even if the `blocked` tasks never get a node.
fn tasks_to_be_replaced<'a>(
    service: &Service,
    blocked: &HashMap<&TaskId, &Task>,
    ctx: &CheckContext<'a>,
) -> Vec<&'a TaskId> {
    if !service.update_state().is_in_progress() {
        return Vec::new();
    }
    let started = service.update.as_ref().and_then(|update| update.started);
    // The template lacks the ports, so a change of them shows only in the task's age.
    let is_outdated = |task: &Task| task.template != service.template || task.created < started;
    let has_blocked_replacement = |slot: &Slot<'_>| {
        slot.current().is_some_and(|task| {
            blocked.contains_key(&task.id) && slot.before(task).next().is_some()
        })
    };

    // Each blocked replacement occupies one of the update's workers. A task that fills a new slot does not.
    let (held_up, others): (Vec<_>, Vec<_>) = wanted_slots(service, ctx)
        .into_iter()
        .partition(has_blocked_replacement);
    let workers = service.update_config.parallelism;
    let has_free_worker = workers == 0 || (held_up.len() as u64) < workers;

    let leaving = others.iter().filter_map(|slot| {
        let old = slot.running().filter(|task| is_outdated(task))?;
        let has_replacement = slot.current().is_some_and(|task| task.id != old.id);
        (has_replacement || has_free_worker).then_some(&old.id)
    });
    leaving.collect()
}

/// Whether swarm has told the task to stop, and it is not overdue. No fact says when that was, so the time counts from the last
/// step of its service. For a service that was removed, it counts from `fallback`.
fn is_stopping(task: &Task, fallback: Option<Timestamp>, ctx: &CheckContext<'_>) -> bool {
    if !matches!(task.desired, TaskState::Shutdown | TaskState::Remove) {
        return false;
    }

    let last_step = ctx.service(&task.service).map_or(fallback, |service| {
        // With start-first, the old task is told to stop once the new one runs.
        let steps = ctx.tasks_of(service).map(|sibling| match sibling.state {
            TaskState::Running => sibling.since,
            _ => sibling.created,
        });
        steps.fold(service.updated, Ord::max)
    });
    let allowed = MAX_STOP_DELAY_SECS.saturating_add(task.stop_grace.unwrap_or(0));
    task.state == TaskState::Shutdown || ctx.age_of(last_step).as_secs().unsigned_abs() < allowed
}
