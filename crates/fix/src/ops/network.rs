//! Removes a network that nothing uses.

use super::{Operation, PlannedOperations, Procedure};
use crate::api::{items, path_segment, text};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::path::Path;
use std::time::Duration;
use swarm_options::Level;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct NetworkRemove {
    id: String,
    /// The request that creates the network again.
    network: Value,
}

pub(super) async fn plan_remove(
    planned: &mut PlannedOperations,
    name: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    let network = find(|network| network["Name"] == name, context).await?;
    let network = network.ok_or_else(|| FixError::Changed {
        what: format!("the network {name}"),
    })?;
    planned.push(Operation::NetworkRemove(NetworkRemove {
        id: text(&network["Id"]).to_owned(),
        network: creation_request(&network),
    }));
    Ok(())
}

impl Procedure for NetworkRemove {
    fn describe(&self) -> String {
        format!("remove the network {}", text(&self.network["Name"]))
    }

    fn describe_revert(&self) -> String {
        format!("create the network {} again", text(&self.network["Name"]))
    }

    fn level(&self) -> Level {
        Level::Disruptive
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(15)
    }

    fn needs_engine(&self) -> bool {
        true
    }

    /// The engine refuses to remove a network that a service or a container uses.
    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        let path = format!("/networks/{}", path_segment(&self.id)?);
        context.change(Method::DELETE, &path, &Value::Null).await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        let is_it = |network: &Value| {
            network["Name"] == self.network["Name"] && network["Ingress"] == self.network["Ingress"]
        };
        Ok(find(is_it, context).await?.is_none())
    }

    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        if !self.is_applied(context).await? {
            return Ok(());
        }
        context
            .change(Method::POST, "/networks/create", &self.network)
            .await
    }
}

pub(super) async fn find(
    is_wanted: impl Fn(&Value) -> bool,
    context: &FixContext<'_>,
) -> Result<Option<Value>> {
    let networks = context.get("/networks").await?;
    Ok(items(&networks).find(|network| is_wanted(network)).cloned())
}

/// The request that creates a network with the same settings.
pub(super) fn creation_request(network: &Value) -> Value {
    let mut options = network["Options"].as_object().cloned().unwrap_or_default();
    // The managers assign the VXLAN id.
    options.remove("com.docker.network.driver.overlay.vxlanid_list");
    let mut request = json!({
        "Name": network["Name"],
        "Driver": network["Driver"],
        "Ingress": network["Ingress"],
        "CheckDuplicate": true,
        "EnableIPv6": network["EnableIPv6"],
        "Labels": network["Labels"],
        "Options": options,
        "IPAM": {"Driver": network["IPAM"]["Driver"], "Config": network["IPAM"]["Config"]},
    });
    for switch in ["Attachable", "Internal"] {
        if network[switch] == true {
            request[switch] = true.into();
        }
    }
    request
}
