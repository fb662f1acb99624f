//! Creating docker_gwbridge with a subnet of its own.

use super::{Operation, PlannedOperations, Procedure};
use crate::api::text;
use crate::context::FixContext;
use crate::error::{FixError, Result};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;
use swarm_model::networks::gateway_bridge::GATEWAY;
use swarm_model::remedies::gateway_bridge::OPTIONS;
use swarm_options::Level;

/// Creates the bridge with this subnet.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct GatewayBridge {
    subnet: String,
}

pub(super) async fn plan(
    planned: &mut PlannedOperations,
    subnet: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    // The bridge was missing when the node was examined.
    if context.find(&api_path()).await?.is_some() {
        return Err(FixError::Changed {
            what: format!("the network {GATEWAY}"),
        });
    }
    planned.push(Operation::GatewayBridge(GatewayBridge {
        subnet: subnet.to_owned(),
    }));
    Ok(())
}

fn api_path() -> String {
    format!("/networks/{GATEWAY}")
}

impl Procedure for GatewayBridge {
    fn describe(&self) -> String {
        format!(
            "create the network {GATEWAY} with the subnet {}",
            self.subnet
        )
    }

    fn describe_revert(&self) -> String {
        format!("remove the network {GATEWAY}, unless it is in use")
    }

    fn level(&self) -> Level {
        Level::Safe
    }

    /// The effect shows only when swarm gives this node its next task.
    fn settles_within(&self) -> Duration {
        Duration::from_secs(90)
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        let network = json!({
            "Name": GATEWAY,
            "Driver": "bridge",
            "CheckDuplicate": true,
            "IPAM": {"Driver": "default", "Config": [{"Subnet": self.subnet}]},
            "Options": BTreeMap::from(OPTIONS),
        });
        context
            .change(Method::POST, "/networks/create", &network)
            .await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        let network = context.find(&api_path()).await?;
        Ok(network
            .is_some_and(|network| text(&network["IPAM"]["Config"][0]["Subnet"]) == self.subnet))
    }

    /// The engine refuses to remove a network that containers or the routing mesh use.
    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        if !self.is_applied(context).await? {
            return Ok(());
        }
        context
            .change(Method::DELETE, &api_path(), &Value::Null)
            .await
    }
}
