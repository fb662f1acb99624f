//! Where the scheduler puts the tasks of a node that goes away.
//!
//! Source: swarmkit `manager/scheduler/filter.go`, `scheduler.go` (`scheduleTaskGroup`).

use super::images::Images;
use super::restarts;
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::host::Protocol;
use swarm_facts::service::{Resources, RestartCondition, Service};
use swarm_facts::swarm::Node;
use swarm_facts::{Gap, NodeId, TaskState};
use swarm_model::CheckContext;
use swarm_model::placement::{fits_platform, is_open, satisfies};
use swarm_model::tasks::task_slots::slots;

/// Why a task gets no other node; of the nodes that fail for different reasons, the one that comes closest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Obstacle {
    NoOtherNode,
    Constraints,
    Platform,
    MaxReplicas,
    HostPort(u16),
    Reservations,
    /// The restart condition is none.
    NotRestarted,
    /// Its slot has no restart attempt left.
    AttemptsUsedUp,
    /// It is the last task of a global service.
    Global,
}

/// What becomes of the tasks that one service has on the node.
pub(super) struct Fate<'a> {
    pub(super) service: &'a Service,
    /// The number of its tasks that run on other nodes, before.
    pub(super) elsewhere: usize,
    /// The new node of each task that gets one.
    pub(super) moved: Vec<&'a Node>,
    /// The reason for each other task.
    pub(super) stranded: Vec<Obstacle>,
    /// A new node that may be unable to get the image, where no node that has it would take over.
    pub(super) may_lack_image: Option<&'a Node>,
}

/// The nodes that accept tasks.
type Candidates<'a> = BTreeMap<&'a NodeId, Candidate<'a>>;

/// The fate of each service with a task on the node.
pub(super) fn without<'a>(gone: &Node, ctx: &CheckContext<'a>) -> Result<Vec<Fate<'a>>, Gap> {
    let (nodes, services) = (ctx.snapshot.nodes.get()?, ctx.snapshot.services.get()?);
    let images = Images::from_tasks(&ctx.snapshot.tasks.get()?.value);
    let open = nodes
        .value
        .iter()
        .filter(|node| node.id != gone.id && is_open(node));
    let mut candidates: Candidates<'a> =
        open.map(|node| (&node.id, Candidate::new(node))).collect();
    let mut leaving = Vec::new();
    for service in &services.value {
        let mut fate = Fate {
            service,
            elsewhere: 0,
            moved: Vec::new(),
            stranded: Vec::new(),
            may_lack_image: None,
        };
        let mut replaced = 0;
        for slot in slots(service, ctx) {
            let Some(task) = slot.running().or_else(|| slot.current()) else {
                continue;
            };
            let Some(node) = &task.node else { continue };
            if *node != gone.id {
                fate.elsewhere += usize::from(task.state == TaskState::Running);
                candidates
                    .entry(node)
                    .and_modify(|candidate| candidate.add(service, task.reserved));
            } else if service.replicas.is_none() {
                fate.stranded.push(Obstacle::Global);
            } else if service.restart == RestartCondition::None {
                fate.stranded.push(Obstacle::NotRestarted);
            } else if restarts::are_used_up(service, &slot, task) {
                fate.stranded.push(Obstacle::AttemptsUsedUp);
            } else {
                replaced += 1;
            }
        }
        // A drain lets the task of a job run to its end, and a global service is meant to lose the task of that node.
        let is_unharmed = service.job || service.replicas.is_none() && fate.elsewhere > 0;
        if !is_unharmed && replaced + fate.stranded.len() > 0 {
            leaving.push((fate, replaced));
        }
    }
    for (fate, replaced) in &mut leaving {
        place(fate, *replaced, &mut candidates, &images);
    }
    Ok(leaving.into_iter().map(|(fate, _)| fate).collect())
}

/// Gives each of `count` new tasks the best node that fits.
fn place<'a>(
    fate: &mut Fate<'a>,
    count: usize,
    candidates: &mut Candidates<'a>,
    images: &Images<'_>,
) {
    let service = fate.service;
    let mut queue: BTreeMap<_, _> = candidates
        .values_mut()
        .map(|candidate| (candidate.rank(service), candidate))
        .collect();
    let mut closest = Obstacle::NoOtherNode;
    while fate.moved.len() < count
        && let Some((_, best)) = queue.pop_first()
    {
        match best.obstacle(service) {
            // A node only gets fuller, so it is not asked again.
            Some(obstacle) => closest = closest.max(obstacle),
            None => {
                best.add(service, service.reserved);
                fate.moved.push(best.node);
                queue.insert(best.rank(service), best);
            }
        }
    }
    fate.stranded
        .extend(std::iter::repeat_n(closest, count - fate.moved.len()));
    let has_image = |node: &Node| images.is_available(&service.image, &node.id);
    // After five rejections the scheduler prefers another node, but each rejection uses a restart attempt.
    let is_taken_over = service.restart_attempts == 0
        && queue
            .values()
            .any(|other| has_image(other.node) && other.obstacle(service).is_none());
    fate.may_lack_image = fate
        .moved
        .iter()
        .copied()
        .find(|node| !is_taken_over && !has_image(node));
}

/// A node that accepts tasks, with the sums of what its tasks use.
struct Candidate<'a> {
    node: &'a Node,
    tasks: usize,
    tasks_by_service: BTreeMap<&'a str, u64>,
    reserved: Resources,
    host_ports: BTreeSet<(u16, Option<Protocol>)>,
}

impl<'a> Candidate<'a> {
    fn new(node: &'a Node) -> Self {
        let (tasks_by_service, reserved, host_ports) = Default::default();
        Self {
            node,
            tasks: 0,
            tasks_by_service,
            reserved,
            host_ports,
        }
    }

    fn add(&mut self, service: &'a Service, reserved: Resources) {
        self.tasks += 1;
        *self
            .tasks_by_service
            .entry(service.id.as_str())
            .or_default() += 1;
        self.reserved = self.reserved.saturating_add(reserved);
        self.host_ports.extend(host_ports(service));
    }

    fn replicas(&self, service: &Service) -> u64 {
        self.tasks_by_service
            .get(service.id.as_str())
            .copied()
            .unwrap_or(0)
    }

    /// The scheduler prefers the node with the fewest tasks of the service, then with the fewest of all.
    fn rank(&self, service: &Service) -> (u64, usize, &'a NodeId) {
        (self.replicas(service), self.tasks, &self.node.id)
    }

    /// What keeps a further task of the service from this node.
    fn obstacle(&self, service: &Service) -> Option<Obstacle> {
        let placement = &service.placement;
        if !satisfies(&placement.constraints, self.node) {
            return Some(Obstacle::Constraints);
        }
        if !fits_platform(&placement.platforms, self.node) {
            return Some(Obstacle::Platform);
        }
        if placement.max_replicas > 0 && self.replicas(service) >= placement.max_replicas {
            return Some(Obstacle::MaxReplicas);
        }
        if let Some((port, _)) = host_ports(service).find(|port| self.host_ports.contains(port)) {
            return Some(Obstacle::HostPort(port));
        }
        let (wanted, capacity) = (service.reserved, self.node.resources);
        let total = self.reserved.saturating_add(wanted);
        let lacks_memory = wanted.memory_bytes > 0 && total.memory_bytes > capacity.memory_bytes;
        let lacks_cpu = wanted.nano_cpus > 0 && total.nano_cpus > capacity.nano_cpus;
        (lacks_memory || lacks_cpu).then_some(Obstacle::Reservations)
    }
}

fn host_ports(service: &Service) -> impl Iterator<Item = (u16, Option<Protocol>)> {
    let fixed = service
        .ports
        .iter()
        .filter(|port| !port.ingress && port.published != 0);
    fixed.map(|port| (port.published, port.protocol))
}
