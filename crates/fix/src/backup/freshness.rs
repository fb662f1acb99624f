//! Whether the files of this manager hold every change that the swarm has acknowledged.
//!
//! Reading cannot show that: a leader that was cut off still answers for a while, and a removal leaves no version behind. So
//! the manager saves its own node unchanged. That needs a quorum, and raft orders it after all earlier changes.

use crate::FixContext;
use crate::error::{FixError, Result};
use crate::raft::Log;
use hyper::Method;
use serde_json::Value;
use std::path::Path;
use std::time::Duration;

/// How long the write is tried again, and how long it may then take to reach this manager.
const WRITE_TIMEOUT: Duration = Duration::from_secs(15);
const RETRY_INTERVAL: Duration = Duration::from_millis(300);

/// Waits until the log in `state` has all changes up to now. The error says why that is not known.
pub(super) async fn confirm(state: &Path, info: &Value, context: &FixContext<'_>) -> Result<()> {
    let unknown = |why: &str| Err(FixError::Failed(why.to_owned()));
    match info["Swarm"]["LocalNodeState"].as_str() {
        None => return unknown("dockerd does not answer"),
        Some("locked") => return unknown("the manager is locked"),
        Some(_) if info["Swarm"]["ControlAvailable"] != true => {
            return unknown("the engine is not running as a manager");
        }
        Some(_) => {}
    }
    let node = format!(
        "/nodes/{}",
        info["Swarm"]["NodeID"].as_str().unwrap_or_default()
    );
    let deadline = context.system.uptime() + WRITE_TIMEOUT;
    let commit = loop {
        match save_unchanged(&node, context).await {
            Ok(commit) => break commit,
            // Another update of the node came first, or the managers are electing a leader.
            Err(_) if context.system.uptime() < deadline => {
                context.system.sleep(RETRY_INTERVAL).await
            }
            Err(error) => return unknown(&format!("no leader confirmed it ({error})")),
        }
    };
    let deadline = context.system.uptime() + WRITE_TIMEOUT;
    while !Log::read(state).is_ok_and(|log| log.commit() >= commit) {
        if context.system.uptime() >= deadline {
            return unknown(&format!(
                "the manager has not caught up with entry {commit} of the leader"
            ));
        }
        context.system.sleep(RETRY_INTERVAL).await;
    }
    Ok(())
}

/// Returns the new version of the node, which is the commit index that the leader had before the write.
async fn save_unchanged(path: &str, context: &FixContext<'_>) -> Result<u64> {
    let version = |node: &Value| {
        node["Version"]["Index"]
            .as_u64()
            .ok_or_else(|| FixError::Failed("the node has no version".into()))
    };
    let node = context.get(path).await?;
    context
        .change(
            Method::POST,
            &format!("{path}/update?version={}", version(&node)?),
            &node["Spec"],
        )
        .await?;
    version(&context.get(path).await?)
}
