//! Simulates the scheduler, to predict where the tasks go that a plan stops.
//!
//! First, the tasks of each service are sorted into those that stay and those that stop. Then each node is loaded with the tasks
//! that stay. Last, each replacement goes to the emptiest node that fits, or is "stranded" with an [`Obstacle`].
//!
//! Source: swarmkit `manager/scheduler/filter.go`, `scheduler.go` (`scheduleTaskGroup`).

use super::images::Images;
use super::restarts;
use super::simulated_state::{SimulatedState, StopReason};
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::host::Protocol;
use swarm_facts::service::{Resources, RestartCondition, Service, Task};
use swarm_facts::swarm::Node;
use swarm_facts::{NodeId, TaskState};
use swarm_model::phrase::join_names;
use swarm_model::placement::{
    accepts_tasks, fits_platform, has_to_run, occupied_ports, satisfies_constraints,
};
use swarm_model::tasks::task_slots::{Slot, wanted_slots};

/// Why a task gets no other node. If nodes fail for different reasons, the later variant counts, because that node came closer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Obstacle {
    NoOtherNode,
    Constraints,
    Platform,
    MaxReplicas,
    HostPort(u16),
    Reservations,
    /// The restart condition is none.
    NotRestarted,
    /// Its node is paused, and takes no new task after its restart.
    Paused,
    /// Its slot has no restart attempt left.
    AttemptsUsedUp,
    /// It is the last task of a global service.
    Global,
}

/// What becomes of the tasks of one service that a plan stops.
pub struct Rescheduling<'a> {
    pub service: &'a Service,
    /// The tasks that stop.
    pub stopped: Vec<&'a Task>,
    /// The number of its tasks that keep running.
    pub elsewhere: usize,
    /// The new node of each task that gets one.
    pub moved: Vec<&'a Node>,
    /// The reason for each task that gets no node.
    pub stranded: Vec<Obstacle>,
    /// A new node that may be unable to get the image, unless a node that has the image would take over.
    pub may_lack_image: Option<&'a Node>,
}

/// The nodes that accept tasks.
type Candidates<'a> = BTreeMap<&'a NodeId, Candidate<'a>>;

/// The fate of each service of which the plan stops a task.
pub fn fates<'a>(simulated: &'a SimulatedState<'a>) -> Vec<Rescheduling<'a>> {
    let mut unplaced: Vec<_> = simulated
        .affected_services()
        .filter_map(|service| stop_tasks(service, simulated))
        .collect();
    if unplaced.is_empty() {
        return Vec::new();
    }

    // The tasks of a global service, which has no replica count, never move, so they keep their share of the node.
    let mut candidates = candidate_nodes(simulated, |task, service| {
        service.replicas.is_none() || simulated.stop_reason(task, service).is_none()
    });
    let images = Images::from_tasks(simulated.ctx.snapshot.tasks.items());
    for (fate, replacements) in &mut unplaced {
        place_tasks(fate, *replacements, &mut candidates, &images);
        // A paused node does not take its own tasks back, which is then the reason to give for each stranded task.
        if fate
            .stopped
            .iter()
            .all(|task| is_on_paused_node(task, simulated))
        {
            fate.stranded.fill(Obstacle::Paused);
        }
    }
    unplaced.into_iter().map(|(fate, _)| fate).collect()
}

/// Sorts the tasks of a service into those that stay and those that stop. Also returns how many need a new node.
fn stop_tasks<'a>(
    present: &'a Service,
    simulated: &'a SimulatedState<'a>,
) -> Option<(Rescheduling<'a>, usize)> {
    let service = simulated.service_after(present);
    let mut fate = Rescheduling {
        service,
        stopped: Vec::new(),
        elsewhere: 0,
        moved: Vec::new(),
        stranded: Vec::new(),
        may_lack_image: None,
    };
    let mut replacements = 0;

    for slot in wanted_slots(present, simulated.ctx) {
        // A slot without a live task has nothing to stop.
        let Some(task) = slot.running().or_else(|| slot.current()) else {
            continue;
        };
        // A drain lets the task of a job run to its end.
        let reason = simulated
            .stop_reason(task, present)
            .filter(|reason| !service.job || *reason != StopReason::Eviction);
        let Some(reason) = reason else {
            fate.elsewhere += usize::from(task.state == TaskState::Running);
            continue;
        };
        fate.stopped.push(task);

        let obstacle = restart_obstacle(present, &slot, task, reason);
        // A global service has no replica count.
        let Some(wanted_replicas) = service.replicas else {
            match node_of_global_task(task, service, reason, simulated) {
                Ok(node) => match obstacle {
                    Some(obstacle) => fate.stranded.push(obstacle),
                    None => fate.moved.push(node),
                },
                Err(node_obstacle) => fate.stranded.push(node_obstacle),
            }
            continue;
        };
        if let Some(obstacle) = obstacle {
            fate.stranded.push(obstacle);
        } else if (replacements as u64) < wanted_replicas {
            // If the plan scales the service down, fewer tasks start than stop.
            replacements += 1;
        }
    }

    // A global service is meant to lose its task on a node that it may no longer use.
    // That counts as a loss only if the service is left without any task.
    let remaining_tasks = fate.elsewhere + fate.moved.len();
    if remaining_tasks > 0 {
        fate.stranded
            .retain(|obstacle| *obstacle != Obstacle::Global);
    }
    (!fate.stopped.is_empty()).then_some((fate, replacements))
}

/// The task of a global service can come back only on its own node.
fn node_of_global_task<'a>(
    task: &Task,
    service: &Service,
    reason: StopReason,
    simulated: &'a SimulatedState<'a>,
) -> Result<&'a Node, Obstacle> {
    match task.node.as_ref().and_then(|id| simulated.node_after(id)) {
        Some(node) if has_to_run(service, node) => Ok(node),
        _ if reason != StopReason::Eviction && is_on_paused_node(task, simulated) => {
            Err(Obstacle::Paused)
        }
        _ => Err(Obstacle::Global),
    }
}

fn is_on_paused_node(task: &Task, simulated: &SimulatedState<'_>) -> bool {
    let node = task.node.as_ref().and_then(|id| simulated.node_after(id));
    node.is_some_and(|node| node.availability == swarm_facts::Availability::Pause)
}

/// Why the restart policy does not replace a task.
fn restart_obstacle(
    service: &Service,
    slot: &Slot<'_>,
    task: &Task,
    reason: StopReason,
) -> Option<Obstacle> {
    match (reason, service.restart) {
        (StopReason::Update, _) => None,
        (_, RestartCondition::None) => Some(Obstacle::NotRestarted),
        _ if restarts::are_used_up(service, slot, task) => Some(Obstacle::AttemptsUsedUp),
        _ => None,
    }
}

/// Whether an update starts its first new task before the old one stops, and no node has room for both.
pub(crate) fn blocks_its_own_update(
    fate: &Rescheduling<'_>,
    simulated: &SimulatedState<'_>,
) -> bool {
    let service = fate.service;
    if !service.update_config.start_first
        || !simulated.replaces_tasks_of(&service.name)
        || fate.moved.is_empty()
    {
        return false;
    }

    // The old tasks still run when the first new one needs its place.
    candidate_nodes(simulated, |task, _| task.state == TaskState::Running)
        .values()
        .all(|candidate| candidate.obstacle(service).is_some())
}

/// The nodes that accept tasks afterwards, with the tasks that stay on them.
fn candidate_nodes<'a>(
    simulated: &'a SimulatedState<'a>,
    stays: impl Fn(&Task, &Service) -> bool,
) -> Candidates<'a> {
    let accepting = simulated.nodes.iter().filter(|node| accepts_tasks(node));
    let mut candidates: Candidates<'a> = accepting
        .map(|node| (&node.id, Candidate::new(node)))
        .collect();

    for service in simulated.ctx.known_services() {
        for slot in wanted_slots(service, simulated.ctx) {
            let Some(task) = slot.running().or_else(|| slot.current()) else {
                continue;
            };
            let Some(candidate) = task.node.as_ref().and_then(|node| candidates.get_mut(node))
            else {
                continue;
            };
            if stays(task, service) {
                candidate.add(service, task.reserved);
            }
        }
    }
    candidates
}

impl Obstacle {
    /// A clause that can follow "because".
    pub fn reason(self, service: &Service) -> String {
        match self {
            Self::NoOtherNode => "no other node accepts tasks".into(),
            Self::Constraints => format!(
                "no other node satisfies {}",
                join_names(&service.placement.constraints)
            ),
            Self::Platform => "its image is not built for the other nodes".into(),
            Self::MaxReplicas => format!(
                "the other nodes already run their maximum of {}",
                service.placement.max_replicas
            ),
            Self::HostPort(port) => format!("host port {port} is taken on the other nodes"),
            Self::Reservations => "no other node has room for its reservations".into(),
            Self::NotRestarted => "its restart condition is none".into(),
            Self::Paused => "its node is paused".into(),
            Self::AttemptsUsedUp => "its restart attempts are used up".into(),
            Self::Global => "it is global and runs on no other node".into(),
        }
    }
}

/// Gives each of `count` new tasks the best node that fits.
fn place_tasks<'a>(
    fate: &mut Rescheduling<'a>,
    count: usize,
    candidates: &mut Candidates<'a>,
    images: &Images<'_>,
) {
    let service = fate.service;
    let mut queue: BTreeMap<_, _> = candidates
        .values_mut()
        .map(|candidate| (candidate.rank(service), candidate))
        .collect();

    let mut closest_miss = Obstacle::NoOtherNode;
    while fate.moved.len() < count
        && let Some((_, best)) = queue.pop_first()
    {
        match best.obstacle(service) {
            // A node only gets fuller, so it is not asked again.
            Some(obstacle) => closest_miss = closest_miss.max(obstacle),
            None => {
                best.add(service, service.reserved);
                fate.moved.push(best.node);
                queue.insert(best.rank(service), best);
            }
        }
    }
    fate.stranded.extend(std::iter::repeat_n(
        closest_miss,
        count.saturating_sub(fate.moved.len()),
    ));

    let has_image = |node: &Node| images.is_available(&service.image, &node.id);
    // A node without the image rejects the task. After five rejections the scheduler prefers another node,
    // but each rejection uses a restart attempt.
    let has_unlimited_attempts = service.restart_attempts == 0;
    let other_node_takes_over = has_unlimited_attempts
        && queue
            .values()
            .any(|other| has_image(other.node) && other.obstacle(service).is_none());
    if !other_node_takes_over {
        fate.may_lack_image = fate.moved.iter().copied().find(|node| !has_image(node));
    }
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
        Self {
            node,
            tasks: 0,
            tasks_by_service: BTreeMap::new(),
            reserved: Resources::default(),
            host_ports: BTreeSet::new(),
        }
    }

    fn add(&mut self, service: &'a Service, reserved: Resources) {
        self.tasks += 1;
        *self
            .tasks_by_service
            .entry(service.id.as_str())
            .or_default() += 1;
        self.reserved = self.reserved.saturating_add(reserved);
        self.host_ports.extend(occupied_ports(service));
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

    /// Why this node cannot take another task of the service.
    fn obstacle(&self, service: &Service) -> Option<Obstacle> {
        let placement = &service.placement;
        if !satisfies_constraints(&placement.constraints, self.node) {
            return Some(Obstacle::Constraints);
        }
        if !fits_platform(&placement.platforms, self.node) {
            return Some(Obstacle::Platform);
        }
        if placement.max_replicas > 0 && self.replicas(service) >= placement.max_replicas {
            return Some(Obstacle::MaxReplicas);
        }
        if let Some((port, _)) = occupied_ports(service).find(|port| self.host_ports.contains(port))
        {
            return Some(Obstacle::HostPort(port));
        }

        let wanted = service.reserved;
        let capacity = self.node.resources;
        let total = self.reserved.saturating_add(wanted);
        let lacks_memory = wanted.memory_bytes > 0 && total.memory_bytes > capacity.memory_bytes;
        let lacks_cpu = wanted.nano_cpus > 0 && total.nano_cpus > capacity.nano_cpus;
        (lacks_memory || lacks_cpu).then_some(Obstacle::Reservations)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Impact, Site};
    use serde_json::{Value, json};
    use swarm_facts::Snapshot;
    use swarm_model::CheckContext;

    /// Drains node1, which runs the only task of a service. Returns the new node of that task, or why it gets none.
    fn drain(spec: &Value, node2: &Value, neighbour: &Value) -> Result<String, Obstacle> {
        let node = |name: &str, spec: &Value| {
            json!({"ID": name, "Spec": spec, "Status": {"State": "ready"}, "Description": {
                "Hostname": name, "Platform": {"Architecture": "x86_64", "OS": "linux"}, "Resources": {"MemoryBytes": 1000}}})
        };
        let service = |name: &str, mut spec: Value| {
            (spec["Name"], spec["Mode"]) = (json!(name), json!({"Replicated": {"Replicas": 1}}));
            json!({"ID": name, "Endpoint": spec.get("EndpointSpec").unwrap_or(&json!({})), "Spec": spec})
        };
        let task = |service: &str, node: &str, spec: &Value| {
            json!({"ID": service, "ServiceID": service, "NodeID": node, "Slot": 1, "Spec": spec["TaskTemplate"],
                "DesiredState": "running", "Status": {"State": "running"}})
        };
        let lists = [
            json!([
                node(
                    "node1",
                    &json!({"Availability": "active", "Labels": {"ssd": "true"}})
                ),
                node("node2", node2)
            ]),
            json!([
                service("web", spec.clone()),
                service("other", neighbour.clone())
            ]),
            json!([
                task("web", "node1", spec),
                task("other", "node2", neighbour)
            ]),
        ];
        let lists = lists.map(|list| list.to_string().into_bytes());
        let snapshot = Snapshot::from_lists("node1".into(), Default::default(), lists);

        snapshot
            .nodes
            .get()
            .and(snapshot.services.get())
            .and(snapshot.tasks.get())
            .unwrap();

        let ctx = CheckContext::new(&snapshot);
        let drain = Impact::SetAvailability {
            node: "node1".into(),
            to: "drain".into(),
        };
        let plan = [(Site::named(&"node1".into(), &ctx), drain)];
        let simulated = SimulatedState::new(&plan, &ctx);
        let fate = &fates(&simulated)[0];
        let new_node = fate.moved.first().map(|node| node.name.to_string());
        new_node.ok_or_else(|| fate.stranded[0])
    }

    #[test]
    fn a_task_moves_unless_a_filter_or_its_restart_policy_stops_it() {
        let template = |mut template: Value| {
            template["ContainerSpec"] = json!({"Image": "web"});
            json!({"TaskTemplate": template})
        };
        let plain = template(json!({}));
        let needs_ssd = template(json!({"Placement": {"Constraints": ["node.labels.ssd==true"]}}));
        let pinned = template(json!({"Placement": {"Constraints": ["node.hostname==node1"]}}));
        let for_arm = template(
            json!({"Placement": {"Platforms": [{"Architecture": "arm64", "OS": "linux"}]}}),
        );
        let restarted =
            |condition: &str| template(json!({"RestartPolicy": {"Condition": condition}}));
        let reserving =
            |bytes: u32| template(json!({"Resources": {"Reservations": {"MemoryBytes": bytes}}}));
        let publishing = |mode: &str| json!({"TaskTemplate": plain["TaskTemplate"], "EndpointSpec": {"Ports": [{"Protocol": "tcp", "TargetPort": 80, "PublishedPort": 80, "PublishMode": mode}]}});
        let active = json!({"Availability": "active", "Labels": {"ssd": "true"}});
        let paused = json!({"Availability": "pause"});
        let moves = || Ok("node2".to_owned());

        for (row, (spec, node2, neighbour, expected)) in (1..).zip([
            (&plain, &active, &plain, moves()),
            (&plain, &paused, &plain, Err(Obstacle::NoOtherNode)),
            (&needs_ssd, &active, &plain, moves()),
            (&pinned, &active, &plain, Err(Obstacle::Constraints)),
            (&for_arm, &active, &plain, Err(Obstacle::Platform)),
            (&restarted("on-failure"), &active, &plain, moves()),
            (
                &restarted("none"),
                &active,
                &plain,
                Err(Obstacle::NotRestarted),
            ),
            (&reserving(600), &active, &reserving(400), moves()),
            (
                &reserving(600),
                &active,
                &reserving(401),
                Err(Obstacle::Reservations),
            ),
            (
                &publishing("host"),
                &active,
                &publishing("host"),
                Err(Obstacle::HostPort(80)),
            ),
            (&publishing("ingress"), &active, &plain, moves()),
        ]) {
            assert_eq!(drain(spec, node2, neighbour), expected, "row {row}");
        }
    }
}
