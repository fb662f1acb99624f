//! The data of a service that stays on a node, and the nodes that have it.

use super::history::{SlotHistory, TaskRun, slot_histories};
use crate::CheckContext;
use crate::placement::satisfies_constraints;
use std::fmt;
use std::path::Path;
use swarm_facts::service::{Mount, Service, Task};
use swarm_facts::swarm::{Node, NodeState};
use swarm_facts::{TaskState, Timestamp, only};

/// Folders that serve the same purpose on each node, so a task that moves loses nothing in them.
const SYSTEM_FOLDERS: [&str; 8] = [
    "/dev",
    "/etc/localtime",
    "/etc/timezone",
    "/proc",
    "/run",
    "/sys",
    "/var/lib/docker/containers",
    "/var/run",
];

/// Agents mount these folders to watch a node. Only the exact path is a system folder, because one below it may well hold data.
const SYSTEM_ROOTS: [&str; 3] = ["/", "/var/lib/docker", "/var/lib/docker/volumes"];

/// Data that exists on only one node. The kind that is more certain to be missing elsewhere sorts last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LocalData<'a> {
    /// A folder or a disk of the node, behind which there may be shared storage.
    Path(&'a str),
    /// A volume in the data root of the engine.
    Volume(&'a str),
}

impl<'a> LocalData<'a> {
    /// The data that a task of the service is most certain to miss on another node.
    pub fn used_by(service: &'a Service) -> Option<Self> {
        service.mounts.iter().filter_map(Self::behind).max()
    }

    /// Like [`Self::used_by`], without read-only bind mounts. A node that lacks such a path rejects the task, whereas it silently
    /// creates a missing volume empty.
    pub fn kept_by(service: &'a Service) -> Option<Self> {
        service
            .mounts
            .iter()
            .filter(|mount| !mount.read_only || mount.kind == "volume")
            .filter_map(Self::behind)
            .max()
    }

    /// The data behind a mount. Only bind mounts and volumes of the default driver, `local`, are known to stay on the node.
    pub fn behind(mount: &'a Mount) -> Option<Self> {
        match (mount.kind.as_str(), mount.driver.as_str()) {
            ("bind", _) => Self::in_folder(&mount.source, &mount.target),
            ("volume", "" | "local") => Self::behind_volume(mount),
            _ => None,
        }
    }

    /// The driver `local` passes its options `device`, `type` and `o` to mount(2).
    fn behind_volume(mount: &'a Mount) -> Option<Self> {
        let Some(device) = mount.options.get("device") else {
            // A volume without a name does not outlive its task on any node.
            return (!mount.source.is_empty()).then_some(Self::Volume(&mount.source));
        };

        let option = |name: &str| mount.options.get(name).map_or("", String::as_str);
        if option("o")
            .split(',')
            .any(|flag| matches!(flag, "bind" | "rbind"))
        {
            return Self::in_folder(device, &mount.target);
        }

        // NFS names its device `host:/path`, and CIFS `//host/share`.
        let names_server = device.contains(":/") || device.starts_with("//");
        let is_remote =
            names_server || matches!(option("type"), "nfs" | "nfs4" | "cifs" | "smb3" | "ceph");
        (!is_remote && option("type") != "tmpfs").then_some(Self::Path(device))
    }

    /// `target` is the place of the folder in the container.
    pub fn in_folder(folder: &'a str, target: &str) -> Option<Self> {
        let path = Path::new(folder);
        let is_of_system = SYSTEM_ROOTS.iter().any(|root| path == Path::new(root))
            || SYSTEM_FOLDERS.iter().any(|system| path.starts_with(system));
        // A folder below /var/log may be mounted for something else than logs.
        let has_logs = path == Path::new("/var/log")
            || (path.starts_with("/var/log")
                && target.split('/').any(|name| matches!(name, "log" | "logs")));
        (!is_of_system && !has_logs).then_some(Self::Path(folder))
    }

    pub fn source(self) -> &'a str {
        let (Self::Path(source) | Self::Volume(source)) = self;
        source
    }
}

impl fmt::Display for LocalData<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Path(path) => write!(f, "its files in {path}"),
            Self::Volume(name) => write!(f, "its volume {name}"),
        }
    }
}

/// The nodes on which the service has worked most recently. There are none if swarm no longer shows that.
pub fn data_holders<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> Vec<&'a Node> {
    machines_of(last_working_tasks(service, ctx), ctx)
}

/// All nodes on which the service is seen to have worked. Each has a copy of its data.
pub fn nodes_with_copies<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> Vec<&'a Node> {
    let slots = slot_histories(service, ctx);
    let worked = slots.iter().flat_map(SlotHistory::worked);
    machines_of(worked.map(|run| run.task), ctx)
}

/// Whether the tasks of the service are seen to have only crashed on this node. The engine has created its volumes there all the same.
pub fn has_only_crashed_on<'a>(node: &Node, service: &'a Service, ctx: &CheckContext<'a>) -> bool {
    let slots = slot_histories(service, ctx);
    let runs = slots.iter().flat_map(|slot| &slot.runs);
    let here: Vec<_> = runs
        .filter(|run| run.task.node.as_ref() == Some(&node.id))
        .collect();
    here.iter().any(|run| run.has_crashed) && !here.iter().any(|run| run.has_worked)
}

/// Whether a task of the service may have run. Scaling to 0 removes all tasks from swarm's list.
pub fn may_have_run<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> bool {
    let has_run = |slot: &SlotHistory<'_>| slot.may_be_cut || !slot.runs.is_empty();
    service.replicas == Some(0) || slot_histories(service, ctx).iter().any(has_run)
}

/// The nodes that went down while they ran the service. Swarm may have started an empty copy since.
pub fn holders_before_outage<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> Vec<&'a Node> {
    let last_seen_running = ctx
        .tasks_of(service)
        .filter(|task| matches!(task.state, TaskState::Running | TaskState::Orphaned));
    let mut nodes = machines_of(last_seen_running, ctx);
    nodes.retain(|node| node.state != NodeState::Ready);
    nodes
}

/// A machine that joins the swarm again gets a second entry in the node list, and its `old` one stays down. Finds the new entry.
pub fn rejoined_entry<'a>(old: &Node, ctx: &CheckContext<'a>) -> Option<&'a Node> {
    if old.state != NodeState::Down {
        return None;
    }

    let tasks = ctx.snapshot.tasks.listed().ok()?;
    let last_created_on_old = task_creation_times(old, tasks).max();
    let namesakes = ctx
        .snapshot
        .nodes
        .items()
        .iter()
        .filter(|node| node.name == old.name && node.state == NodeState::Ready);

    // A node with the same name is the same machine if it has the same address, or if it got its first task only after the old
    // entry got its last.
    only(namesakes.filter(|node| {
        node.addr == old.addr
            || task_creation_times(node, tasks).all(|created| Some(created) > last_created_on_old)
    }))
}

fn task_creation_times(node: &Node, tasks: &[Task]) -> impl Iterator<Item = Timestamp> {
    tasks
        .iter()
        .filter(|task| task.container.is_some() && task.node.as_ref() == Some(&node.id))
        .filter_map(|task| task.created)
}

/// The nodes of these tasks. A machine that has joined again appears under its new entry.
fn machines_of<'a>(
    tasks: impl IntoIterator<Item = &'a Task>,
    ctx: &CheckContext<'a>,
) -> Vec<&'a Node> {
    let mut nodes: Vec<&Node> = tasks
        .into_iter()
        .filter_map(|task| node_of(task, ctx))
        .map(|node| rejoined_entry(node, ctx).unwrap_or(node))
        .collect();
    nodes.sort_by_key(|node| (&node.name, &node.id));
    nodes.dedup_by_key(|node| &node.id);
    nodes
}

fn node_of<'a>(task: &Task, ctx: &CheckContext<'a>) -> Option<&'a Node> {
    ctx.node(task.node.as_ref()?).ok()?
}

/// The tasks that last worked with the data: the running ones, or else those that were cut off with their node, or else the
/// last of each slot.
fn last_working_tasks<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> Vec<&'a Task> {
    let slots = slot_histories(service, ctx);
    let worked_and = |is_wanted: &dyn Fn(&Task) -> bool| -> Vec<&'a Task> {
        let worked = slots.iter().flat_map(SlotHistory::worked);
        let tasks = worked.map(|run| run.task);
        tasks.filter(|task| is_wanted(task)).collect()
    };

    let running = worked_and(&|task| ctx.state_of(service).running.contains(&task.id));
    if !running.is_empty() {
        return running;
    }
    let cut_off = worked_and(&|task| was_cut_off_on_eligible_node(task, service, ctx));
    if !cut_off.is_empty() {
        return cut_off;
    }

    let last = slots.iter().filter_map(last_working_task);
    // Other slots are left over from a time with more replicas.
    if service.replicas == Some(1) {
        return Vec::from_iter(last.max_by_key(|task| task.created));
    }
    last.collect()
}

/// A task that has crashed, however late, may have done so because its node lacks the data. So it counts only if no task has
/// worked on another node.
fn last_working_task<'a>(slot: &SlotHistory<'a>) -> Option<&'a Task> {
    let last = slot.worked().next()?;
    let is_elsewhere = |run: &TaskRun<'_>| run.task.node != last.task.node;
    let is_in_doubt = last.has_crashed && slot.worked().any(is_elsewhere);
    (!is_in_doubt).then_some(last.task)
}

/// A task that was cut off while it ran has the data, if the service is still waiting for its node.
fn was_cut_off_on_eligible_node(task: &Task, service: &Service, ctx: &CheckContext<'_>) -> bool {
    let was_cut_off = matches!(task.state, TaskState::Running | TaskState::Orphaned)
        && task.desired != TaskState::Running;
    was_cut_off
        && node_of(task, ctx)
            .is_some_and(|node| satisfies_constraints(&service.placement.constraints, node))
}
