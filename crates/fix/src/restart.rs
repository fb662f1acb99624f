//! Finds the impacts of restarting dockerd that only this host knows. They take too long to read in an ordinary run.

use crate::after_restart::read_node_key;
use crate::api::{items, path_segment, text};
use crate::context::FixContext;
use crate::engine_unit;
use crate::error::Result;
use crate::raft::{is_always_restarted, node_key};
use crate::stopped_engine::impacts_of_start;
use crate::task_database::read_task_database;
use serde_json::Value;
use swarm_facts::Timestamp;
use swarm_forecast::Impact;

/// The most stopped containers that are inspected, the newest first.
const MAX_STOPPED: usize = 500;

/// If `impacts` include a restart of dockerd, adds its consequences on this host.
pub(crate) async fn add_impacts(impacts: &mut Vec<Impact>, context: &FixContext<'_>) {
    if !impacts.contains(&Impact::RestartEngine) {
        return;
    }
    // A request would start a stopped engine through its socket.
    if context.system.engine_pid().is_none() {
        return impacts.extend(impacts_of_start(context));
    }

    match engine_unit::bound_units(context) {
        Some(units) => impacts.extend(units.into_iter().map(Impact::StopUnit)),
        None => impacts.push(Impact::Unknown(
            "systemd did not say which units stop with dockerd".into(),
        )),
    }

    impacts.extend(engine_unit::started_with_engine(context));

    // The fix itself starts the plain containers again that ran before.
    impacts.push(Impact::StartContainers);
    if read_node_key(context)
        .await
        .is_some_and(|file| node_key::is_locked(&file))
    {
        impacts.push(Impact::Lock);
    }
    let has_unlock_key = context.restart_key.get().is_some();
    if has_unlock_key {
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

/// Whether dockerd starts this stopped container when it starts. `always` and `on-failure` do so even after a manual stop,
/// which only the policy `unless-stopped` remembers.
///
/// Source: moby `daemon/internal/restartmanager/restartmanager.go`, `ShouldRestart`.
fn is_started_with_engine(stopped: &Value) -> bool {
    let policy = &stopped["HostConfig"]["RestartPolicy"];
    let limit = policy["MaximumRetryCount"].as_u64().unwrap_or(0);
    let is_unlimited = limit == 0;
    let has_attempts_left = is_unlimited
        || stopped["RestartCount"]
            .as_u64()
            .is_none_or(|count| count < limit);

    match text(&policy["Name"]) {
        "always" => true,
        "on-failure" => stopped["State"]["ExitCode"] != 0 && has_attempts_left,
        _ => false,
    }
}

/// Finds the tasks that swarm may not restart. A worker cannot list services, but stores each task with its restart policy.
async fn limited_restarts(context: &FixContext<'_>) -> Result<Vec<Impact>> {
    // Without the database, every task counts as one that may not be restarted.
    let database = read_task_database(context).await.unwrap_or_default();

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

/// The names of the plain containers that started after `since`, and have exited successfully.
pub(crate) async fn finished_containers(
    since: Timestamp,
    context: &FixContext<'_>,
) -> Result<Vec<String>> {
    let stopped = stopped_containers(context).await?;
    Ok(stopped
        .iter()
        .filter(|container| has_finished(container, since))
        .map(name_of)
        .collect())
}

fn has_finished(container: &Value, since: Timestamp) -> bool {
    let state = &container["State"];
    let started = text(&state["StartedAt"]).parse::<Timestamp>();
    state["ExitCode"] == 0 && started.is_ok_and(|started| started > since)
}

/// Inspects the plain containers that have exited. A container that is removed meanwhile is left out.
async fn stopped_containers(context: &FixContext<'_>) -> Result<Vec<Value>> {
    let query = swarm_collect::filters(&[("is-task", &["false"]), ("status", &["exited"])]);
    let listed = context
        .get(&format!(
            "/containers/json?all=1&limit={MAX_STOPPED}&{query}"
        ))
        .await?;

    let mut inspected = Vec::new();
    for container in items(&listed) {
        let id = path_segment(text(&container["Id"]))?;
        inspected.extend(context.find(&format!("/containers/{id}/json")).await?);
    }
    Ok(inspected)
}

fn name_of(container: &Value) -> String {
    text(&container["Name"]).trim_start_matches('/').to_owned()
}
