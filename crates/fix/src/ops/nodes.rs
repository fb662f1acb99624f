//! Changing entries of the node list.

use super::{Operation, PlannedOperations, Procedure, Reversal};
use crate::api::{items, path_segment, text};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::Path;
use std::time::Duration;
use swarm_options::Level;

/// How long raft may take to release a demoted manager.
const DEMOTION_TIMEOUT: Duration = Duration::from_secs(40);
const SETTLE_TIMEOUT: Duration = Duration::from_secs(90);

/// Sets the availability of a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Availability {
    pub(super) id: String,
    pub(super) before: String,
    pub(super) after: String,
}

/// Removes an entry from the node list.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct NodeRemove {
    pub(super) id: String,
    /// The node is a manager, so it has to be demoted before it can be removed.
    pub(super) manager: bool,
}

/// Makes a manager a worker.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Demote {
    pub(super) id: String,
}

pub(super) async fn plan_activate(
    planned: &mut PlannedOperations,
    id: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    let node = inspect_node(id, context).await?;
    let before = node["Spec"]["Availability"].as_str().unwrap_or("active");
    planned.push(Operation::Availability(Availability::activation(
        id, before,
    )));
    Ok(())
}

pub(super) fn plan_remove(planned: &mut PlannedOperations, id: &str, manager: bool) -> Result<()> {
    planned.push(Operation::NodeRemove(NodeRemove {
        id: path_segment(id)?.into(),
        manager,
    }));
    Ok(())
}

pub(super) fn plan_demote(planned: &mut PlannedOperations, id: &str) -> Result<()> {
    planned.push(Operation::Demote(Demote {
        id: path_segment(id)?.into(),
    }));
    Ok(())
}

pub(super) async fn inspect_node(id: &str, context: &FixContext<'_>) -> Result<Value> {
    context.get(&format!("/nodes/{}", path_segment(id)?)).await
}

/// Changes one key of a node's specification, provided that it still has the value `from`.
async fn change_spec(
    id: &str,
    key: &str,
    from: &str,
    to: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    let mut node = inspect_node(id, context).await?;
    let current = text(&node["Spec"][key]);
    if current == to {
        return Ok(());
    }
    if current != from {
        return Err(FixError::Changed {
            what: format!("{key} of the node {id}"),
        });
    }

    node["Spec"][key] = to.into();
    update_node(id, &node, context).await
}

/// Sends the specification of an inspected node back to the manager.
pub(super) async fn update_node(id: &str, node: &Value, context: &FixContext<'_>) -> Result<()> {
    let path = format!(
        "/nodes/{}/update?version={}",
        path_segment(id)?,
        node["Version"]["Index"]
    );
    context.change(Method::POST, &path, &node["Spec"]).await
}

impl Availability {
    pub(super) fn activation(id: &str, before: &str) -> Self {
        Self {
            id: id.into(),
            before: before.into(),
            after: "active".into(),
        }
    }
}

impl Procedure for Availability {
    fn describe(&self) -> String {
        format!(
            "set the availability of the node {} to {} (now {})",
            self.id, self.after, self.before
        )
    }

    fn describe_revert(&self) -> String {
        format!(
            "set the availability of the node {} back to {}",
            self.id, self.before
        )
    }

    fn level(&self) -> Level {
        Level::Disruptive
    }

    fn settles_within(&self) -> Duration {
        SETTLE_TIMEOUT
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        change_spec(&self.id, "Availability", &self.before, &self.after, context).await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(text(&inspect_node(&self.id, context).await?["Spec"]["Availability"]) == self.after)
    }

    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        change_spec(&self.id, "Availability", &self.after, &self.before, context).await
    }
}

impl Procedure for Demote {
    fn describe(&self) -> String {
        format!("demote the manager {} to worker", self.id)
    }

    fn describe_revert(&self) -> String {
        format!("promote the node {} to manager", self.id)
    }

    fn level(&self) -> Level {
        Level::Destructive
    }

    fn settles_within(&self) -> Duration {
        SETTLE_TIMEOUT
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        change_spec(&self.id, "Role", "manager", "worker", context).await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(inspect_node(&self.id, context).await?["Spec"]["Role"] == "worker")
    }

    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        change_spec(&self.id, "Role", "worker", "manager", context).await
    }
}

impl NodeRemove {
    async fn is_listed(&self, context: &FixContext<'_>) -> Result<bool> {
        let nodes = context.get("/nodes").await?;
        Ok(items(&nodes).any(|node| node["ID"] == self.id.as_str()))
    }
}

impl Procedure for NodeRemove {
    fn describe(&self) -> String {
        let demote = if self.manager {
            "demote the manager and "
        } else {
            ""
        };
        format!("{demote}remove the node {} from the node list", self.id)
    }

    fn describe_revert(&self) -> String {
        "nothing: the entry cannot be restored".into()
    }

    fn level(&self) -> Level {
        Level::Disruptive
    }

    fn reversal(&self) -> Reversal {
        Reversal::Impossible("an entry that was removed from the node list cannot be restored")
    }

    fn settles_within(&self) -> Duration {
        SETTLE_TIMEOUT
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        let node = inspect_node(&self.id, context).await?;
        // The node may have come back since it was examined.
        if node["Status"]["State"] != "down" {
            let state = text(&node["Status"]["State"]);
            return Err(FixError::Refused(format!(
                "the node {} is {state} and is not removed",
                self.id
            )));
        }

        if self.manager && node["Spec"]["Role"] == "manager" {
            change_spec(&self.id, "Role", "manager", "worker", context).await?;
        }

        let path = format!("/nodes/{}", path_segment(&self.id)?);
        let deadline = context.system.uptime() + DEMOTION_TIMEOUT;
        loop {
            match context.change(Method::DELETE, &path, &Value::Null).await {
                // Raft releases a manager a moment after its demotion.
                Err(error)
                    if self.manager
                        && error.refused_by_engine()
                        && context.system.uptime() < deadline =>
                {
                    context.system.sleep(Duration::from_millis(500)).await;
                }
                done => return done,
            }
        }
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(!self.is_listed(context).await?)
    }

    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        // This is called only while the entry is still listed, so only the demotion has to be reverted.
        if self.manager {
            change_spec(&self.id, "Role", "worker", "manager", context).await
        } else {
            Ok(())
        }
    }
}
