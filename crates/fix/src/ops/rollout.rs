//! Waits while swarm replaces the tasks of an updated service.

use super::service::find;
use crate::api::{items, text};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::spec::ServiceSpec;
use serde_json::Value;
use std::time::Duration;
use swarm_facts::{Snapshot, TaskState};

/// How long the new tasks may take to run. A longer update continues without swarm-doctor.
const ROLLOUT_TIMEOUT: Duration = Duration::from_secs(120);
/// How long the managers may take to begin an update.
const UPDATE_START_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the scheduler may refuse each new task, although no old one is still stopping.
const SCHEDULING_TIMEOUT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The kind of rollout that an edit starts.
#[derive(Clone, Copy)]
pub(super) enum Rollout {
    Update,
    Rollback,
}

/// Waits until the tasks of a service are replaced; an update that was paused has failed.
pub(super) async fn wait_for_rollout(id: &str, context: &FixContext<'_>) -> Result<()> {
    wait_for_tasks(id, Rollout::Update, context).await
}

pub(super) async fn wait_for_tasks(
    id: &str,
    rollout: Rollout,
    context: &FixContext<'_>,
) -> Result<()> {
    let began = context.system.uptime();
    let mut last_hope_at = began;
    loop {
        let Some(service) = find(id, context).await? else {
            return Ok(());
        };
        let name = ServiceSpec::current(&service).name().to_owned();
        let update = &service["UpdateStatus"];
        let state = match rollout {
            Rollout::Update => text(&update["State"]),
            // A rollback that we asked for is not a sign of failure.
            Rollout::Rollback => text(&update["State"]).trim_start_matches("rollback_"),
        };

        let now = context.system.uptime();
        match state {
            "completed" => return Ok(()),
            "paused" | "rollback_started" | "rollback_paused" | "rollback_completed" => {
                let why = text(&update["Message"]);
                return Err(FixError::Failed(format!(
                    "the new tasks of {name} fail: {why}"
                )));
            }
            // The manager clears the status when it accepts an update, and sets no new one if no task is replaced.
            "" if now >= began + UPDATE_START_TIMEOUT => return Ok(()),
            // A slow update has not failed. It continues without us.
            _ if now >= began + ROLLOUT_TIMEOUT => return Ok(()),
            _ => {}
        }

        // Swarm never gives up an update whose task finds no node.
        match scheduling_error(&list_tasks(id, context).await, update) {
            Some(why) if now >= last_hope_at + SCHEDULING_TIMEOUT => {
                return Err(FixError::Failed(format!(
                    "no node takes the new task of {name}: {why}"
                )));
            }
            Some(_) => {}
            None => last_hope_at = now,
        }
        context.system.sleep(POLL_INTERVAL).await;
    }
}

/// The scheduler's error, if it refuses each task of this update, and no old task is about to make room.
fn scheduling_error<'a>(tasks: &'a Value, update: &Value) -> Option<&'a str> {
    let time = |value: &Value| text(value).parse::<swarm_facts::Timestamp>().ok();
    let started = time(&update["StartedAt"])?;
    let (new, old): (Vec<&Value>, _) =
        items(tasks).partition(|task| time(&task["CreatedAt"]) >= Some(started));

    let is_stopping =
        |task: &&Value| task["DesiredState"] != "running" && task["Status"]["State"] == "running";
    if old.iter().any(is_stopping) || new.iter().any(|task| task["Status"]["State"] != "pending") {
        return None;
    }
    new.first()?["Status"]["Err"].as_str()
}

/// Whether the engine itself has cancelled the newest failed task, which says nothing about the change.
pub(super) async fn was_task_cancelled(id: &str, context: &FixContext<'_>) -> bool {
    let tasks = list_tasks(id, context).await;
    let failed = items(&tasks).filter(|task| task["Status"]["Err"].is_string());
    failed
        .max_by_key(|task| text(&task["CreatedAt"]))
        .is_some_and(|task| text(&task["Status"]["Err"]).ends_with("context canceled"))
}

/// The IDs of the running tasks that have other settings than their service, apart from the placement.
pub(super) async fn outdated_tasks(
    service: &Value,
    context: &FixContext<'_>,
) -> Result<Vec<String>> {
    let tasks = context.get(&tasks_path(text(&service["ID"]))).await?;
    let lists = [Value::Null, Value::from(vec![service.clone()]), tasks];
    let lists = lists.map(|list| list.to_string().into_bytes());
    let facts = Snapshot::from_lists(context.here.clone(), context.system.now(), lists);
    let Some(service) = facts.services.items().first() else {
        return Ok(Vec::new());
    };

    let mut outdated = Vec::new();
    for task in facts.tasks.items() {
        let runs = task.state == TaskState::Running && task.desired == TaskState::Running;
        if runs && task.unplaced_template != service.unplaced_template {
            outdated.push(task.id.to_string());
        }
    }
    outdated.sort();
    Ok(outdated)
}

async fn list_tasks(id: &str, context: &FixContext<'_>) -> Value {
    context.get(&tasks_path(id)).await.unwrap_or_default()
}

fn tasks_path(service: &str) -> String {
    let filters = swarm_collect::filters(&[("service", &[service])]);
    format!("/tasks?{filters}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_update_is_hopeless_only_if_no_task_can_make_room() {
        let task = |second: u8, desired: &str, state: &str| {
            let created = format!("2026-01-01T00:00:{second}Z");
            json!({"CreatedAt": created, "DesiredState": desired, "Status": {"State": state, "Err": "no suitable node"}})
        };
        let update = json!({"StartedAt": "2026-01-01T00:00:20Z"});
        let pending = task(30, "running", "pending");
        for (tasks, is_hopeless) in [
            (json!([pending]), true),
            (json!([pending, task(10, "running", "running")]), true),
            (json!([pending, task(10, "shutdown", "running")]), false),
            (json!([pending, task(25, "running", "running")]), false),
            (json!([task(10, "running", "pending")]), false),
        ] {
            assert_eq!(
                scheduling_error(&tasks, &update).is_some(),
                is_hopeless,
                "{tasks}"
            );
        }
    }
}
