//! Whether the files of this manager hold every change that the swarm has acknowledged.
//!
//! A read cannot prove that, because a leader that was cut off still answers for a while, and a removal leaves no version
//! to compare. So we update the manager's own node object without changing it.
//! That write needs a quorum, and raft orders it after all earlier changes.

use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::raft::Log;
use hyper::Method;
use serde_json::Value;
use std::path::Path;
use std::time::Duration;

/// The time limit of each of two phases: retrying the write, and waiting until it is in the log of this manager.
const WRITE_TIMEOUT: Duration = Duration::from_secs(15);
const RETRY_INTERVAL: Duration = Duration::from_millis(300);

/// Waits until the log in `state` has all changes up to now. An error says why the log may be out of date.
pub(super) async fn confirm(state: &Path, info: &Value, context: &FixContext<'_>) -> Result<()> {
    ensure_running_manager(info)?;

    let node_id = info["Swarm"]["NodeID"].as_str().unwrap_or_default();
    let commit = save_with_retries(&format!("/nodes/{}", node_id), context).await?;
    wait_for_commit(state, commit, context).await
}

fn ensure_running_manager(info: &Value) -> Result<()> {
    let why = match info["Swarm"]["LocalNodeState"].as_str() {
        None => "dockerd does not answer",
        Some("locked") => "the manager is locked",
        Some(_) if info["Swarm"]["ControlAvailable"] != true => {
            "the engine is not running as a manager"
        }
        Some(_) => return Ok(()),
    };
    Err(FixError::Failed(why.to_owned()))
}

async fn save_with_retries(path: &str, context: &FixContext<'_>) -> Result<u64> {
    let deadline = context.system.uptime() + WRITE_TIMEOUT;
    loop {
        match save_unchanged(path, context).await {
            Ok(commit) => return Ok(commit),
            // Another update of the node came first, or the managers are electing a leader.
            Err(_) if context.system.uptime() < deadline => {
                context.system.sleep(RETRY_INTERVAL).await
            }
            Err(error) => {
                return Err(FixError::Failed(format!(
                    "no leader confirmed it ({error})"
                )));
            }
        }
    }
}

async fn wait_for_commit(state: &Path, commit: u64, context: &FixContext<'_>) -> Result<()> {
    let deadline = context.system.uptime() + WRITE_TIMEOUT;
    while !Log::read(state).is_ok_and(|log| log.commit() >= commit) {
        if context.system.uptime() >= deadline {
            return Err(FixError::Failed(format!(
                "the manager has not caught up with entry {commit} of the leader"
            )));
        }
        context.system.sleep(RETRY_INTERVAL).await;
    }
    Ok(())
}

/// Returns the new version of the node, which is the commit index that the leader had before the write.
async fn save_unchanged(path: &str, context: &FixContext<'_>) -> Result<u64> {
    let node = context.get(path).await?;
    let update = format!("{path}/update?version={}", version_of(&node)?);
    context.change(Method::POST, &update, &node["Spec"]).await?;
    version_of(&context.get(path).await?)
}

fn version_of(node: &Value) -> Result<u64> {
    node["Version"]["Index"]
        .as_u64()
        .ok_or_else(|| FixError::Failed("the node has no version".into()))
}
