//! Giving a node a label.

use super::nodes::{inspect_node, update_node};
use super::{Operation, PlannedOperations, Procedure};
use crate::api::text;
use crate::context::FixContext;
use crate::error::{FixError, Result};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Duration;
use swarm_options::Level;

/// Sets a label of a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct NodeLabel {
    pub(super) id: String,
    pub(super) name: String,
    pub(super) label: String,
    pub(super) before: Option<String>,
    pub(super) after: String,
}

pub(super) async fn plan(
    planned: &mut PlannedOperations,
    name: &str,
    label: &str,
    value: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    let node = inspect_node(name, context).await?;
    let before = node["Spec"]["Labels"][label].as_str().map(str::to_owned);
    planned.push(Operation::NodeLabel(NodeLabel {
        id: text(&node["ID"]).to_owned(),
        name: name.to_owned(),
        label: label.to_owned(),
        before,
        after: value.to_owned(),
    }));
    Ok(())
}

impl NodeLabel {
    /// Changes the label, provided that it still has the value `from`. `None` stands for no label.
    async fn set(
        &self,
        from: Option<&str>,
        to: Option<&str>,
        context: &FixContext<'_>,
    ) -> Result<()> {
        let mut node = inspect_node(&self.id, context).await?;
        let labels = &mut node["Spec"]["Labels"];
        let current = labels[&self.label].as_str();
        if current == to {
            return Ok(());
        }
        if current != from {
            return Err(FixError::Changed {
                what: format!("the label {} of {}", self.label, self.name),
            });
        }

        if let Some(value) = to {
            labels[&self.label] = value.into();
        } else if let Some(labels) = labels.as_object_mut() {
            labels.remove(&self.label);
        }
        update_node(&self.id, &node, context).await
    }

    fn old_value(&self) -> &str {
        self.before.as_deref().unwrap_or("(none)")
    }
}

impl Procedure for NodeLabel {
    fn describe(&self) -> String {
        format!(
            "label {} of {}: {} → {}",
            self.label,
            self.name,
            self.old_value(),
            self.after
        )
    }

    fn describe_revert(&self) -> String {
        format!(
            "label {} of {}: {} → {}",
            self.label,
            self.name,
            self.after,
            self.old_value()
        )
    }

    fn level(&self) -> Level {
        Level::Disruptive
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(60)
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        self.set(self.before.as_deref(), Some(&self.after), context)
            .await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(inspect_node(&self.id, context).await?["Spec"]["Labels"][&self.label] == self.after)
    }

    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        self.set(Some(&self.after), self.before.as_deref(), context)
            .await
    }
}
