//! Whether a new task of a service can start on a node that lacks its data.

use crate::CheckContext;
use crate::phrase::join_names;
use crate::placement::{fits_platform, is_open, satisfies};
use crate::tasks::state::Phase;
use crate::tasks::task_slots::never_started;
use std::fmt;
use std::path::Path;
use swarm_facts::service::{Mount, Service, Task};
use swarm_facts::swarm::Node;
use swarm_facts::{NodeName, TaskState};

/// What each node has of its own, and no program keeps its data in.
const SYSTEM_PATHS: [&str; 8] = [
    "/dev",
    "/proc",
    "/run",
    "/sys",
    "/var/run",
    "/var/log",
    "/etc/localtime",
    "/etc/timezone",
];

/// The data that a service keeps on the disks of some nodes.
pub struct LocalData<'a> {
    service: &'a Service,
    mount: &'a Mount,
    /// Never empty.
    holders: Vec<&'a Node>,
}

/// What it takes to keep new tasks with their data.
#[derive(Debug, PartialEq, Eq)]
pub enum Safeguard {
    /// They can start only where the data is.
    NotNeeded,
    /// This constraint.
    Pin(String),
    /// No constraint does it, so a person has to decide.
    Decision,
}

impl<'a> LocalData<'a> {
    /// `None` if the service has no such mount, runs on every node, or has no task left that shows where it ran.
    pub fn find(service: &'a Service, ctx: &CheckContext<'a>) -> Option<Self> {
        service.replicas?;
        let mount = service.mounts.iter().find(|mount| holds_data(mount))?;
        let tasks = writers(service, ctx);
        let nodes = ctx.snapshot.nodes.peek()?.iter();
        let holders =
            Vec::from_iter(nodes.filter(|node| tasks.iter().any(|task| is_on(task, node))));
        (!holders.is_empty()).then_some(Self {
            service,
            mount,
            holders,
        })
    }

    pub fn is_on(&self, node: &NodeName) -> bool {
        self.holders.iter().any(|holder| holder.name == *node)
    }

    /// For tasks that start with these constraints.
    pub fn safeguard(&self, constraints: &[String], ctx: &CheckContext<'a>) -> Safeguard {
        let may_run_on = |node: &&Node| {
            is_open(node)
                && satisfies(constraints, node)
                && fits_platform(&self.service.placement.platforms, node)
        };
        let eligible: Vec<&Node> = ctx
            .snapshot
            .nodes
            .items()
            .iter()
            .filter(may_run_on)
            .collect();
        if eligible.iter().all(|node| self.is_on(&node.name)) {
            return Safeguard::NotNeeded;
        }
        match self.holders[..] {
            [holder] if may_run_on(&holder) && self.service.replicas == Some(1) => {
                Safeguard::Pin(format!("node.hostname=={}", holder.name))
            }
            _ => Safeguard::Decision,
        }
    }
}

/// A clause such as `db keeps its volume data on node1`.
impl fmt::Display for LocalData<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = if self.mount.is_local_volume() {
            "its volume"
        } else {
            "its files in"
        };
        let nodes = join_names(&Vec::from_iter(self.holders.iter().map(|node| &node.name)));
        write!(
            f,
            "{} keeps {what} {} on {nodes}",
            self.service.name, self.mount.source
        )
    }
}

/// Whether a program can write there what only this node will have.
pub fn holds_data(mount: &Mount) -> bool {
    let is_of_system = SYSTEM_PATHS
        .iter()
        .any(|path| Path::new(&mount.source).starts_with(path));
    !mount.read_only && (mount.is_local_volume() || mount.kind == "bind" && !is_of_system)
}

/// The tasks that have worked most recently. One that crashes at once may already be on the wrong node.
fn writers<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> Vec<&'a Task> {
    let state = ctx.state_of(service);
    if !state.running.is_empty() && state.phase != Phase::AfterCrash {
        return state.running.iter().filter_map(|id| ctx.task(id)).collect();
    }
    let started = ctx
        .tasks_of(service)
        .filter(|task| task.container.is_some() && !never_started(task));
    let stopped = started
        .clone()
        .filter(|task| task.state == TaskState::Shutdown);
    match stopped.max_by_key(|task| task.created) {
        Some(last) if service.replicas == Some(1) => vec![last],
        _ => started.collect(),
    }
}

fn is_on(task: &Task, node: &Node) -> bool {
    task.node.as_ref() == Some(&node.id)
}
