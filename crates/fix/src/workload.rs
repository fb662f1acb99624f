//! Waits for the tasks after dockerd was stopped or started. The checks cannot do that, because they ignore tasks that do not exist yet.

use crate::api::{items, services_of, text};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;
use swarm_facts::service::{Service, Task};
use swarm_facts::swarm::{Node, NodeState};
use swarm_facts::{Gap, NodeId, Snapshot};
use swarm_model::CheckContext;
use swarm_model::phrase::join_names;
use swarm_model::placement::satisfies_constraints;
use swarm_model::tasks::task_slots::not_replaced;

const RUNNING_CONTAINERS: &str = "/containers/json";
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The reason to believe that tasks are down.
#[derive(Debug)]
pub(crate) enum DownReason {
    /// The engine cannot say what runs.
    Unknown(FixError),
    /// The node has no session with a manager yet.
    Connecting,
    /// The node's swarm component is locked or has failed.
    SwarmStopped,
    /// These services lack tasks.
    Services(Vec<String>),
    /// These services lack tasks, and the restart policy keeps some of them down.
    Ended(Vec<String>),
    /// These services had tasks on this worker, which cannot see whether they run elsewhere now.
    NotBackOnWorker(Vec<String>),
}

impl DownReason {
    /// How long it is worth waiting for the outage to end.
    fn max_wait(&self) -> Duration {
        match self {
            // Waiting does not unlock a node, start its engine, or replace a task that has ended for good.
            Self::SwarmStopped | Self::Ended(_) | Self::Unknown(FixError::NoEngine(_)) => {
                Duration::ZERO
            }
            Self::NotBackOnWorker(_) | Self::Connecting => Duration::from_secs(30),
            Self::Unknown(_) | Self::Services(_) => Duration::from_secs(90),
        }
    }
}

impl fmt::Display for DownReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unknown(error) => write!(f, "the tasks of this node may be down ({error})"),
            Self::Connecting => {
                f.write_str("this node starts no task until it has connected to a manager")
            }
            Self::SwarmStopped => f.write_str(
                "this node starts no task because it is locked or its swarm component has failed",
            ),
            Self::Services(names) | Self::Ended(names) => {
                write!(f, "tasks of {} are not running", join_names(names))
            }
            Self::NotBackOnWorker(names) => write!(
                f,
                "no task of {} runs on this worker; `docker service ls` on a manager shows whether the tasks moved",
                join_names(names)
            ),
        }
    }
}

/// Waits for the tasks, and returns what is still down at the time limit or at a signal.
pub(crate) async fn wait(context: &FixContext<'_>) -> Option<DownReason> {
    let began = context.system.uptime();
    loop {
        // `None` means that all tasks run, which ends the wait.
        let outage = outage(context).await?;
        if context.system.uptime() >= began + outage.max_wait()
            || context.interrupts.caught().is_some()
        {
            return Some(outage);
        }
        context.system.sleep(POLL_INTERVAL).await;
    }
}

/// The current outage, or `None` if all tasks run.
pub(crate) async fn outage(context: &FixContext<'_>) -> Option<DownReason> {
    ask_engine(context)
        .await
        .unwrap_or_else(|error| Some(DownReason::Unknown(error)))
}

async fn ask_engine(context: &FixContext<'_>) -> Result<Option<DownReason>> {
    let info = context.get("/info").await?;
    let swarm = &info["Swarm"];
    let is_manager = swarm["ControlAvailable"] == true;
    match text(&swarm["LocalNodeState"]) {
        // The node is in no swarm, so it has no tasks to wait for.
        "inactive" => Ok(None),
        "pending" => Ok(Some(DownReason::Connecting)),
        "active" if is_manager => {
            find_outage_on_manager(text(&swarm["NodeID"]).into(), context).await
        }
        "active" => find_outage_on_worker(context).await,
        _ => Ok(Some(DownReason::SwarmStopped)),
    }
}

async fn find_outage_on_worker(context: &FixContext<'_>) -> Result<Option<DownReason>> {
    let running = services_of(&context.get(RUNNING_CONTAINERS).await?);
    let missing: Vec<String> = match &context.ran_here {
        Some(before) => before.difference(&running).cloned().collect(),
        // The engine was down before the fix, so only its stopped containers show that it had tasks.
        None if running.is_empty() => services_of(&context.get("/containers/json?all=1").await?)
            .into_iter()
            .collect(),
        // Some tasks run, and it is not known which others ran before.
        None => Vec::new(),
    };
    Ok((!missing.is_empty()).then_some(DownReason::NotBackOnWorker(missing)))
}

async fn find_outage_on_manager(
    id: NodeId,
    context: &FixContext<'_>,
) -> Result<Option<DownReason>> {
    let lists = [
        context.get("/nodes").await?,
        context.get("/services").await?,
        context.get("/tasks").await?,
    ];
    // A snapshot parses raw response bodies, as a bundle stores them, so the JSON is turned back into bytes.
    let lists = lists.map(|list| list.to_string().into_bytes());
    let snapshot = Snapshot::from_lists(context.here.clone(), context.system.now(), lists);

    let containers = context.get(RUNNING_CONTAINERS).await?;
    let containers = items(&containers)
        .map(|container| text(&container["Id"]))
        .collect();
    let manager = RestartedManager {
        id,
        containers,
        ran_here: context.ran_here.as_ref(),
    };
    manager
        .outage(&CheckContext::new(&snapshot))
        .map_err(|gap| FixError::Failed(gap.why.to_string()))
}

/// The manager's own view of its tasks. Swarm's lists lag behind after a restart.
struct RestartedManager<'a> {
    id: NodeId,
    /// The IDs of its running containers.
    containers: BTreeSet<&'a str>,
    /// The services that had a task here before the fix. `None` if the engine was down.
    ran_here: Option<&'a BTreeSet<String>>,
}

impl RestartedManager<'_> {
    fn outage(&self, ctx: &CheckContext<'_>) -> std::result::Result<Option<DownReason>, Gap> {
        // Fail if one of these lists could not be parsed, because the helpers below would take it for empty.
        ctx.snapshot.nodes.get()?;
        ctx.snapshot.tasks.get()?;
        if !is_ready(&self.id, ctx) {
            return Ok(Some(DownReason::Connecting));
        }

        // The tasks of a job are meant to end, so they are not waited for.
        let down = ctx
            .snapshot
            .services
            .get()?
            .iter()
            .filter(|service| !service.job && self.counts_as_down(service, ctx));
        let down = Vec::from_iter(down);
        let names: Vec<String> = down.iter().map(|service| service.name.clone()).collect();
        if down
            .iter()
            .any(|service| !not_replaced(service, ctx).is_empty())
        {
            return Ok(Some(DownReason::Ended(names)));
        }
        Ok((!names.is_empty()).then_some(DownReason::Services(names)))
    }

    fn counts_as_down<'a>(&self, service: &'a Service, ctx: &CheckContext<'a>) -> bool {
        // Waiting is pointless if no node can take the tasks.
        if !has_possible_node(service, ctx) {
            return false;
        }

        let state = ctx.state_of(service);
        let ran_here = self
            .ran_here
            .is_some_and(|names| names.contains(&service.name));
        // A restart policy can keep swarm from replacing a task that ended with the engine.
        let has_ended = ran_here && state.wanted > 0 && state.running.is_empty();
        let has_stale_task = state
            .running
            .iter()
            .filter_map(|id| ctx.task(id))
            .any(|task| self.is_stale(task, ctx));
        has_ended || has_stale_task || state.awaits_tasks()
    }

    /// Whether a task is listed as running although it may not be. Just after a restart, the list still has the ended tasks.
    /// A local task needs a running container. For a remote task, only the state of its node is known.
    fn is_stale(&self, task: &Task, ctx: &CheckContext<'_>) -> bool {
        match &task.node {
            Some(node) if *node == self.id => task
                .container
                .as_ref()
                .is_none_or(|id| !self.containers.contains(id.as_str())),
            Some(node) => !is_ready(node, ctx),
            None => true,
        }
    }
}

/// Whether a node that the service's constraints allow is neither down nor a former manager.
fn has_possible_node(service: &Service, ctx: &CheckContext<'_>) -> bool {
    let nodes = ctx.snapshot.nodes.items().iter();
    nodes
        .filter(|node| satisfies_constraints(&service.placement.constraints, node))
        .any(|node| !is_lost(node))
}

fn is_lost(node: &Node) -> bool {
    let is_former_manager = node.wants_manager && node.manager.is_none();
    node.state == NodeState::Down || is_former_manager
}

fn is_ready(id: &NodeId, ctx: &CheckContext<'_>) -> bool {
    matches!(ctx.node(id), Ok(Some(node)) if node.state == NodeState::Ready)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn a_task_runs_only_with_its_container_and_on_a_ready_node() {
        let task = |node: &str, state: &str, container: &str| json!([{"ID": "t", "ServiceID": "s", "Slot": 1, "DesiredState": "running", "NodeID": node, "Status": {"State": state, "ContainerStatus": {"ContainerID": container}}}]);
        let is_down = |tasks: Value, replicas: u64| {
            let lists = [
                json!([{"ID": "own", "Status": {"State": "ready"}}, {"ID": "lost", "Status": {"State": "unknown"}}]),
                json!([{"ID": "s", "Spec": {"Name": "web", "Mode": {"Replicated": {"Replicas": replicas}}}}]),
                tasks,
            ];
            let lists = lists.map(|list| list.to_string().into_bytes());
            let snapshot = Snapshot::from_lists("own".into(), Default::default(), lists);
            let ran_here = ["web".to_owned()].into();
            let manager = RestartedManager {
                id: "own".into(),
                containers: ["new"].into(),
                ran_here: Some(&ran_here),
            };
            manager
                .outage(&CheckContext::new(&snapshot))
                .unwrap()
                .is_some()
        };
        assert!(!is_down(task("own", "running", "new"), 1));
        assert!(is_down(task("own", "running", "old"), 1));
        assert!(is_down(task("own", "starting", "new"), 1));
        assert!(is_down(task("lost", "running", "other"), 1));
        assert!(is_down(json!([]), 1) && !is_down(json!([]), 0));
    }
}
