//! Whether the tasks run again after dockerd was stopped or started. Checks are silent about a task that does not exist yet.

use crate::FixContext;
use crate::error::{FixError, Result};
use crate::ops::{items, text};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;
use swarm_model::phrase::join_names;

/// The tasks whose desired state is `running` or `ready`.
const CURRENT_TASKS: &str = "/tasks?filters=%7B%22desired-state%22%3A%5B%22running%22%2C%22ready%22%5D%7D";
const RUNNING_CONTAINERS: &str = "/containers/json";
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// What does not run.
#[derive(Debug)]
pub(crate) enum Outage {
    /// The engine cannot say what runs.
    Unknown(FixError),
    /// The node has no session with a manager yet.
    Connecting,
    /// Its swarm component is locked or has failed.
    SwarmStopped,
    /// These services lack tasks.
    Services(Vec<String>),
    /// These services had tasks on this worker, which cannot see whether they run elsewhere now.
    NotBackOnWorker(Vec<String>),
}

impl Outage {
    /// How long it is worth waiting for its end.
    fn patience(&self) -> Duration {
        match self {
            Self::SwarmStopped | Self::Unknown(FixError::NoEngine(_)) => Duration::ZERO,
            Self::NotBackOnWorker(_) | Self::Connecting => Duration::from_secs(30),
            Self::Unknown(_) | Self::Services(_) => Duration::from_secs(90),
        }
    }
}

impl fmt::Display for Outage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unknown(error) => write!(f, "the tasks of this node may be down ({error})"),
            Self::Connecting => f.write_str("this node starts no task until it has connected to a manager"),
            Self::SwarmStopped => {
                f.write_str("this node starts no task because it is locked or its swarm component has failed")
            }
            Self::Services(names) => write!(f, "tasks of {} are not running", join_names(names)),
            Self::NotBackOnWorker(names) => write!(
                f,
                "no task of {} runs on this worker; `docker service ls` on a manager shows whether the tasks moved",
                join_names(names)
            ),
        }
    }
}

/// The services that have a running container on this node; `None` if the engine does not list them.
pub(crate) async fn local_services(context: &FixContext<'_>) -> Option<BTreeSet<String>> {
    context.get(RUNNING_CONTAINERS).await.ok().map(|containers| services_of(&containers))
}

fn services_of(containers: &Value) -> BTreeSet<String> {
    let names = items(containers)
        .filter_map(|container| container["Labels"]["com.docker.swarm.service.name"].as_str());
    names.map(str::to_owned).collect()
}

/// Waits for the tasks, and returns what is still down at the time limit or at a signal.
pub(crate) async fn wait(context: &FixContext<'_>) -> Option<Outage> {
    let began = context.system.uptime();
    loop {
        let outage = outage(context).await?;
        if context.system.uptime() >= began + outage.patience() || context.interrupts.caught().is_some() {
            return Some(outage);
        }
        context.system.sleep(POLL_INTERVAL).await;
    }
}

/// What is down now.
pub(crate) async fn outage(context: &FixContext<'_>) -> Option<Outage> {
    ask_engine(context).await.unwrap_or_else(|error| Some(Outage::Unknown(error)))
}

async fn ask_engine(context: &FixContext<'_>) -> Result<Option<Outage>> {
    let info = context.get("/info").await?;
    let swarm = &info["Swarm"];
    match text(&swarm["LocalNodeState"]) {
        "inactive" => Ok(None),
        "pending" => Ok(Some(Outage::Connecting)),
        "active" if swarm["ControlAvailable"] == true => {
            let lists = Lists {
                nodes: context.get("/nodes").await?,
                services: context.get("/services").await?,
                tasks: context.get(CURRENT_TASKS).await?,
                containers: context.get(RUNNING_CONTAINERS).await?,
            };
            Ok(lists.outage(text(&swarm["NodeID"]), context.ran_here.as_ref()))
        }
        "active" => on_worker(context).await,
        _ => Ok(Some(Outage::SwarmStopped)),
    }
}

async fn on_worker(context: &FixContext<'_>) -> Result<Option<Outage>> {
    let running = services_of(&context.get(RUNNING_CONTAINERS).await?);
    let missing: Vec<String> = match &context.ran_here {
        Some(before) => before.difference(&running).cloned().collect(),
        // The engine was down, so only its stopped containers show that it had tasks.
        None if running.is_empty() => {
            services_of(&context.get("/containers/json?all=1").await?).into_iter().collect()
        }
        None => Vec::new(),
    };
    Ok((!missing.is_empty()).then_some(Outage::NotBackOnWorker(missing)))
}

/// What a manager lists.
struct Lists {
    nodes: Value,
    services: Value,
    tasks: Value,
    containers: Value,
}

impl Lists {
    fn outage(&self, own_id: &str, ran_here: Option<&BTreeSet<String>>) -> Option<Outage> {
        let ready = items(&self.nodes).filter(|node| node["Status"]["State"] == "ready");
        let ready: BTreeSet<&str> = ready.map(|node| text(&node["ID"])).collect();
        if !ready.contains(own_id) {
            return Some(Outage::Connecting);
        }
        let containers: BTreeSet<&str> =
            items(&self.containers).map(|container| text(&container["Id"])).collect();
        let (mut running, mut waiting) = (BTreeSet::new(), BTreeSet::new());
        for task in items(&self.tasks) {
            let (node, status) = (text(&task["NodeID"]), &task["Status"]);
            // Just after a restart, the managers still list the tasks that it ended as running.
            let exists =
                node != own_id || containers.contains(text(&status["ContainerStatus"]["ContainerID"]));
            let runs = status["State"] == "running" && ready.contains(node) && exists;
            if runs { &mut running } else { &mut waiting }.insert(text(&task["ServiceID"]));
        }
        let mut down = Vec::new();
        for service in items(&self.services) {
            let (id, name, mode) =
                (text(&service["ID"]), text(&service["Spec"]["Name"]), &service["Spec"]["Mode"]);
            let is_meant_to_run =
                mode["Global"].is_object() || mode["Replicated"]["Replicas"].as_u64() > Some(0);
            // A restart policy can keep the swarm from replacing a task that ended with the engine.
            let has_ended = !running.contains(id) && ran_here.is_some_and(|names| names.contains(name));
            if is_meant_to_run && (waiting.contains(id) || has_ended) {
                down.push(name.to_owned());
            }
        }
        (!down.is_empty()).then_some(Outage::Services(down))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_task_runs_only_with_its_container_and_on_a_ready_node() {
        let task = |node: &str, state: &str, container: &str| json!([{"ServiceID": "s", "NodeID": node, "Status": {"State": state, "ContainerStatus": {"ContainerID": container}}}]);
        let is_down = |tasks: Value, replicas: u64| {
            let lists = Lists {
                nodes: json!([{"ID": "own", "Status": {"State": "ready"}}, {"ID": "lost", "Status": {"State": "unknown"}}]),
                services: json!([{"ID": "s", "Spec": {"Name": "web", "Mode": {"Replicated": {"Replicas": replicas}}}}]),
                tasks,
                containers: json!([{"Id": "new"}]),
            };
            lists.outage("own", Some(&["web".to_owned()].into())).is_some()
        };
        assert!(!is_down(task("own", "running", "new"), 1));
        assert!(is_down(task("own", "running", "old"), 1));
        assert!(is_down(task("own", "starting", "new"), 1));
        assert!(is_down(task("lost", "running", "other"), 1));
        assert!(is_down(json!([]), 1) && !is_down(json!([]), 0));
    }
}
