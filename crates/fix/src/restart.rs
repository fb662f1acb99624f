//! What only this host can say about a restart of its dockerd. Reading it would take too long for each run.

use crate::FixContext;
use crate::comeback::read_node_key;
use crate::error::Result;
use crate::ops::{TASKS, items, path_segment, swarm_state, text};
use crate::raft::{is_always_restarted, node_key};
use serde_json::Value;
use swarm_checks::forecast::Impact;
use swarm_facts::Timestamp;

/// A worker's database of tasks can grow to gigabytes.
const MAX_DATABASE_BYTES: u64 = 256 << 20;

/// The most stopped containers that are inspected, the newest first.
const MAX_STOPPED: usize = 500;

/// Adds what follows a restart on this host, if the impacts have one.
pub(crate) async fn add_impacts(impacts: &mut Vec<Impact>, context: &FixContext<'_>) {
    if !impacts.contains(&Impact::RestartEngine) || context.system.engine_pid().is_none() {
        return;
    }

    impacts.push(Impact::StartContainers);
    if read_node_key(context)
        .await
        .is_some_and(|file| node_key::is_locked(&file))
    {
        impacts.push(Impact::Lock);
    }
    if context.restart_key.get().is_some() {
        impacts.push(Impact::Unlock);
    }

    // If the engine does not list its containers, the forecast is unknown anyway.
    impacts.extend(limited_restarts(context).await.unwrap_or_default());
    for container in stopped_containers(context).await.unwrap_or_default() {
        if is_started_with_engine(&container) {
            impacts.push(Impact::WakeContainer(name_of(&container)));
        }
    }
}

/// Only the policy `unless-stopped` remembers that somebody has stopped a container.
///
/// Source: moby `daemon/internal/restartmanager/restartmanager.go`, `ShouldRestart`.
fn is_started_with_engine(stopped: &Value) -> bool {
    let policy = &stopped["HostConfig"]["RestartPolicy"];
    let limit = policy["MaximumRetryCount"].as_u64().unwrap_or(0);
    let has_attempts_left = limit == 0 || stopped["RestartCount"].as_u64() < Some(limit);

    match text(&policy["Name"]) {
        "always" => true,
        "on-failure" => stopped["State"]["ExitCode"] != 0 && has_attempts_left,
        _ => false,
    }
}

/// A worker cannot ask for services, but stores each task with its restart policy.
async fn limited_restarts(context: &FixContext<'_>) -> Result<Vec<Impact>> {
    let path = swarm_state(&context.get("/info").await?).join(TASKS);
    let is_readable = context
        .system
        .size(&path)
        .is_some_and(|size| size <= MAX_DATABASE_BYTES);
    let database = is_readable
        .then(|| context.system.read(&path).ok()?)
        .flatten()
        .unwrap_or_default();

    let mut impacts = Vec::new();
    for container in items(&context.get("/containers/json").await?) {
        let labels = &container["Labels"];
        if let Some(task) = labels["com.docker.swarm.task.id"].as_str()
            && !is_always_restarted(task, &database)
        {
            impacts.push(Impact::LimitedRestart(
                text(&labels["com.docker.swarm.service.name"]).to_owned(),
            ));
        }
    }
    Ok(impacts)
}

/// The names of the plain containers that have started since then, and have ended by themselves with success.
pub(crate) async fn finished_containers(
    since: Timestamp,
    context: &FixContext<'_>,
) -> Result<Vec<String>> {
    let has_finished = |container: &&Value| {
        let state = &container["State"];
        state["ExitCode"] == 0
            && text(&state["StartedAt"])
                .parse()
                .is_ok_and(|started: Timestamp| started > since)
    };
    Ok(stopped_containers(context)
        .await?
        .iter()
        .filter(has_finished)
        .map(name_of)
        .collect())
}

async fn stopped_containers(context: &FixContext<'_>) -> Result<Vec<Value>> {
    let query = swarm_collect::filters(&[("is-task", &["false"]), ("status", &["exited"])]);
    let listed = context
        .get(&format!(
            "/containers/json?all=1&limit={MAX_STOPPED}&{query}"
        ))
        .await?;

    let mut inspected = Vec::new();
    for container in items(&listed) {
        inspected.extend(
            context
                .find(&format!(
                    "/containers/{}/json",
                    path_segment(text(&container["Id"]))?
                ))
                .await?,
        );
    }
    Ok(inspected)
}

fn name_of(container: &Value) -> String {
    text(&container["Name"]).trim_start_matches('/').to_owned()
}
