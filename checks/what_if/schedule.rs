//! Where the scheduler puts the tasks of a node that goes away.
//!
//! Source: swarmkit `manager/scheduler/filter.go`, `scheduler.go` (`scheduleTaskGroup`).

use crate::View;
use crate::placement::{fits_platform, is_open, satisfies};
use facts::service::{RestartCondition, Service};
use facts::swarm::Node;
use facts::{Gap, NodeId, TaskState};
use std::collections::BTreeMap;

/// Why a task gets no other node; of the nodes that fail for different reasons, the one that comes closest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Obstacle {
    NoOtherNode,
    Constraints,
    Platform,
    MaxReplicas,
    HostPort(u16),
    Reservations,
    /// Swarm starts no task in its place.
    NotRestarted,
    /// It is the last task of a global service.
    Global,
}

/// What becomes of the tasks that one service has on the node.
pub(super) struct Fate<'a> {
    pub(super) service: &'a Service,
    /// The number of its tasks on other nodes, before.
    pub(super) elsewhere: usize,
    /// The new node of each task that gets one.
    pub(super) moved: Vec<&'a Node>,
    /// The reason for each other task.
    pub(super) stranded: Vec<Obstacle>,
}

/// The fate of each service with a task on the node.
pub(super) fn without<'a>(gone: &Node, view: &View<'a>) -> Result<Vec<Fate<'a>>, Gap> {
    let (nodes, services) = (view.snapshot.nodes.get()?, view.snapshot.services.get()?);
    view.snapshot.tasks.get()?;
    let mut load: BTreeMap<&NodeId, Vec<&Service>> = BTreeMap::new();
    let mut leaving = Vec::new();
    for service in services.value.iter().filter(|service| !service.job) {
        let wanted = view.tasks_of(service).filter(|task| task.desired == TaskState::Running);
        let (here, others): (Vec<_>, Vec<_>) =
            wanted.filter_map(|task| task.node.as_ref()).partition(|node| **node == gone.id);
        others.iter().for_each(|node| load.entry(node).or_default().push(service));
        leaving.extend((!here.is_empty()).then_some((service, here.len(), others.len())));
    }
    let open: Vec<&Node> = nodes.value.iter().filter(|node| node.id != gone.id && is_open(node)).collect();
    let fate = |(service, count, elsewhere): (&'a Service, usize, usize)| {
        let mut fate = Fate { service, elsewhere, moved: Vec::new(), stranded: Vec::new() };
        if service.replicas.is_none() {
            fate.stranded.extend((elsewhere == 0).then_some(Obstacle::Global));
            return fate;
        }
        for _ in 0..count {
            match place(service, &open, &load) {
                Ok(node) => {
                    load.entry(&node.id).or_default().push(service);
                    fate.moved.push(node);
                }
                Err(obstacle) => fate.stranded.push(obstacle),
            }
        }
        fate
    };
    Ok(leaving.into_iter().map(fate).collect())
}

/// The fitting node with the fewest tasks of the service, then with the fewest of all.
fn place<'a>(
    service: &Service,
    open: &[&'a Node],
    load: &BTreeMap<&NodeId, Vec<&Service>>,
) -> Result<&'a Node, Obstacle> {
    if service.restart == RestartCondition::None {
        return Err(Obstacle::NotRestarted);
    }
    let tasks = |node: &Node| load.get(&node.id).map_or(&[][..], Vec::as_slice);
    let obstacles = || open.iter().map(|node| (*node, obstacle(service, node, tasks(node))));
    let fitting = obstacles().filter(|(_, obstacle)| obstacle.is_none()).map(|(node, _)| node);
    let best = fitting.min_by_key(|node| (count(service, tasks(node)), tasks(node).len()));
    best.ok_or_else(|| {
        obstacles().filter_map(|(_, obstacle)| obstacle).max().unwrap_or(Obstacle::NoOtherNode)
    })
}

fn count(service: &Service, tasks: &[&Service]) -> u64 {
    tasks.iter().filter(|other| other.id == service.id).count() as u64
}

/// What keeps a further task of the service from a node that runs these.
fn obstacle(service: &Service, node: &Node, tasks: &[&Service]) -> Option<Obstacle> {
    let placement = &service.placement;
    let host_ports = |it: &Service| {
        let fixed = it.ports.iter().filter(|port| !port.ingress && port.published != 0);
        fixed.map(|port| (port.published, port.protocol)).collect::<Vec<_>>()
    };
    let taken =
        host_ports(service).into_iter().find(|port| tasks.iter().any(|it| host_ports(it).contains(port)));
    let exceeds = |of: fn(&facts::service::Resources) -> i64| {
        let used = tasks.iter().fold(0_i64, |sum, it| sum.saturating_add(of(&it.reserved)));
        of(&service.reserved) > 0 && used.saturating_add(of(&service.reserved)) > of(&node.resources)
    };
    let is_full = placement.max_replicas > 0 && count(service, tasks) >= placement.max_replicas;
    [
        (!satisfies(&placement.constraints, node)).then_some(Obstacle::Constraints),
        (!fits_platform(&placement.platforms, node)).then_some(Obstacle::Platform),
        is_full.then_some(Obstacle::MaxReplicas),
        taken.map(|(port, _)| Obstacle::HostPort(port)),
        (exceeds(|it| it.memory_bytes) || exceeds(|it| it.nano_cpus)).then_some(Obstacle::Reservations),
    ]
    .into_iter()
    .flatten()
    .next()
}
