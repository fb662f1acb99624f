//! After a restart of dockerd, unlocks the manager and starts the plain containers again. dockerd does neither by itself.

use crate::api::{items, path_segment, swarm_state, text};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::ops::Operation;
use crate::raft::node_key;
use crate::stopped_engine::orphaned_containers;
use hyper::Method;
use serde_json::{Value, json};
use std::time::Duration;
use swarm_collect::Secret;
use swarm_terminal::{Console, MessageKind};

/// A container on an overlay network starts only once the node is back in its swarm.
const START_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) async fn read_node_key(context: &FixContext<'_>) -> Option<Vec<u8>> {
    let info = context.get("/info").await.unwrap_or_default();
    context
        .system
        .read(&swarm_state(&info).join(node_key::PATH))
        .ok()?
}

/// Tries the key on this manager's own files, and keeps it for the restart.
///
/// The key comes from the user rather than the engine, so that the user still has it if the doctor is killed halfway.
pub(crate) async fn keep_unlock_key(key: &str, context: &FixContext<'_>) -> Result<()> {
    let key = key.trim();
    let file = read_node_key(context).await.unwrap_or_default();
    // We cannot decrypt the file in FIPS mode, so there the key is compared with the one that the engine reports.
    let is_right = if node_key::is_fips(&file) {
        context.get("/swarm/unlockkey").await?["UnlockKey"] == key
    } else {
        node_key::decrypt(&file, key).is_some()
    };
    if !is_right {
        return Err(FixError::Refused(format!(
            "this is not the unlock key of {}; `docker swarm unlock-key` prints it",
            context.here
        )));
    }

    context.restart_key.get_or_init(|| Secret(key.to_owned()));
    Ok(())
}

/// The IDs of the running plain containers, if applying or reverting one of the operations may stop them.
pub(crate) async fn plain_containers<'o>(
    operations: impl IntoIterator<Item = &'o Operation>,
    context: &FixContext<'_>,
) -> Vec<String> {
    if operations.into_iter().any(Operation::may_stop_engine) {
        running_plain_containers(context).await
    } else {
        Vec::new()
    }
}

/// The IDs of the running containers that are not swarm tasks. The oldest comes first, because newer ones may depend on it.
pub(crate) async fn running_plain_containers(context: &FixContext<'_>) -> Vec<String> {
    // A request would start a stopped engine through its socket.
    if context.system.engine_pid().is_none() {
        let orphans = orphaned_containers(context).unwrap_or_default();
        let plain = orphans.into_iter().filter(|orphan| !orphan.is_task);
        return plain.map(|orphan| orphan.id).collect();
    }

    let listed = context.get("/containers/json").await.unwrap_or_default();
    let plain = items(&listed)
        .filter(|container| container["Labels"]["com.docker.swarm.task.id"].is_null());

    let mut ids: Vec<String> = plain
        .map(|container| text(&container["Id"]).to_owned())
        .collect();
    // The engine lists the newest container first.
    ids.reverse();
    ids
}

/// Unlocks the manager and starts the containers. Failures are only printed, because the comparison after the fix finds them.
pub(crate) async fn unlock_and_start_containers(
    containers: &[String],
    context: &FixContext<'_>,
    console: &Console,
) {
    if let Err(error) = unlock(context, console).await {
        console.say(
            MessageKind::Bad,
            &format!("The manager could not be unlocked: {error}"),
        );
    }

    let deadline = context.system.uptime() + START_TIMEOUT;
    loop {
        let mut errors = Vec::new();
        for id in containers {
            errors.extend(start_container(id, context, console).await.err());
        }

        if errors.is_empty() || context.system.uptime() >= deadline {
            for error in errors {
                console.say(
                    MessageKind::Bad,
                    &format!("A container did not start again: {error}"),
                );
            }
            return;
        }
        context.system.sleep(RETRY_INTERVAL).await;
    }
}

async fn unlock(context: &FixContext<'_>, console: &Console) -> Result<()> {
    // A key is kept only if the restart was expected to lock the manager.
    let Some(Secret(key)) = context.restart_key.get() else {
        return Ok(());
    };
    if context.get("/info").await?["Swarm"]["LocalNodeState"] == "locked" {
        console.say(MessageKind::Plain, "... unlock the manager");
        context
            .change(Method::POST, "/swarm/unlock", &json!({"UnlockKey": key}))
            .await?;
    }
    Ok(())
}

/// Starts a container, unless it runs already or has been removed.
async fn start_container(id: &str, context: &FixContext<'_>, console: &Console) -> Result<()> {
    let path = format!("/containers/{}", path_segment(id)?);
    let Some(container) = context.find(&format!("{path}/json")).await? else {
        return Ok(());
    };

    if container["State"]["Running"] != true {
        context
            .change(Method::POST, &format!("{path}/start"), &Value::Null)
            .await?;
        let name = text(&container["Name"]).trim_start_matches('/');
        console.say(
            MessageKind::Plain,
            &format!("... start the container {name} again"),
        );
    }
    Ok(())
}
