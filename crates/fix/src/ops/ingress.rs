//! Removing and creating the ingress network. No service may publish through it while it is absent.

use super::mesh_ports::MeshPorts;
use super::network::{creation_request, find};
use super::nodes::update_node;
use super::{Operation, PlannedOperations, Procedure};
use crate::api::{items, path_segment, text};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;
use swarm_options::Level;

/// How long a removed network may take to be gone on every node.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(40);

/// Plans to give the network another subnet: unpublish the ports of all services, replace the network, and publish them again.
pub(super) async fn plan(
    planned: &mut PlannedOperations,
    subnet: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    let old = find_ingress(context).await?;
    let old =
        old.ok_or_else(|| FixError::Refused("the ingress network no longer exists".into()))?;
    let mut new = creation_request(&old);
    new["IPAM"]["Config"] = json!([{"Subnet": subnet}]);

    let services = context.get("/services").await?;
    let unpublish: Vec<_> = items(&services).filter_map(MeshPorts::removal).collect();

    for ports in &unpublish {
        planned.notes.push(ports.side_effects());
        planned.push(Operation::MeshPorts(ports.clone()));
    }
    planned.push(Operation::IngressRemove(IngressRemove {
        network: creation_request(&old),
    }));
    planned.push(Operation::IngressCreate(IngressCreate { network: new }));
    for ports in &unpublish {
        planned.push(Operation::MeshPorts(ports.inverse()));
    }
    Ok(())
}

/// Removes the ingress network.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct IngressRemove {
    /// The request that creates the network again.
    network: Value,
}

/// Creates the ingress network.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct IngressCreate {
    /// The body of the request.
    network: Value,
}

impl Procedure for IngressRemove {
    fn describe(&self) -> String {
        format!("remove the network {}", text(&self.network["Name"]))
    }

    fn describe_revert(&self) -> String {
        format!("create the network {} again", text(&self.network["Name"]))
    }

    fn level(&self) -> Level {
        Level::Destructive
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(90)
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        remove(context).await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(find_ingress(context)
            .await?
            .is_none_or(|network| !matches_request(&network, &self.network)))
    }

    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        // If another ingress network exists, fail, so that this step is not recorded as reverted. Otherwise a later undo
        // would remove that network and not create the old one.
        if find_ingress(context)
            .await?
            .is_some_and(|network| !matches_request(&network, &self.network))
        {
            return Err(FixError::Failed(
                "another ingress network is in its place".into(),
            ));
        }
        create(&self.network, context).await
    }
}

impl IngressCreate {
    pub(super) fn new(
        name: &str,
        subnet: Option<&str>,
        options: &BTreeMap<String, String>,
    ) -> Self {
        let mut network =
            json!({"Name": name, "Driver": "overlay", "Ingress": true, "CheckDuplicate": true});
        if let Some(subnet) = subnet {
            network["IPAM"] = json!({"Driver": "default", "Config": [{"Subnet": subnet}]});
        }
        if !options.is_empty() {
            network["Options"] = json!(options);
        }
        Self { network }
    }

    /// Empty if swarm chooses it.
    pub(super) fn subnet(&self) -> &str {
        text(&self.network["IPAM"]["Config"][0]["Subnet"])
    }
}

impl Procedure for IngressCreate {
    fn describe(&self) -> String {
        let subnet = Some(self.subnet()).filter(|subnet| !subnet.is_empty());
        let mtu = self.network["Options"]["com.docker.network.driver.mtu"].as_str();
        let settings = [("the subnet", subnet), ("the MTU", mtu)];
        let given = settings.map(|(name, value)| Some(format!("{name} {}", value?)));
        let given = Vec::from_iter(given.into_iter().flatten()).join(" and ");
        let with = if given.is_empty() { "" } else { " with " };
        format!(
            "create the ingress network {}{with}{given}",
            text(&self.network["Name"])
        )
    }

    fn describe_revert(&self) -> String {
        format!("remove the network {}", text(&self.network["Name"]))
    }

    fn level(&self) -> Level {
        Level::Safe
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(90)
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        create(&self.network, context).await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(find_ingress(context)
            .await?
            .is_some_and(|network| matches_request(&network, &self.network)))
    }

    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        match find_ingress(context).await? {
            Some(network) if matches_request(&network, &self.network) => remove(context).await,
            // An ingress network that someone else has created since then stays.
            _ => Ok(()),
        }
    }
}

/// Whether a network is the one that a request creates. A request without a subnet lets swarm choose, so any subnet matches.
fn matches_request(network: &Value, request: &Value) -> bool {
    let subnet = &request["IPAM"]["Config"][0]["Subnet"];
    network["Name"] == request["Name"]
        && (subnet.is_null() || network["IPAM"]["Config"][0]["Subnet"] == *subnet)
}

pub(super) async fn remove(context: &FixContext<'_>) -> Result<()> {
    let Some(ingress) = find_ingress(context).await? else {
        return Ok(());
    };

    let path = format!("/networks/{}", path_segment(text(&ingress["Id"]))?);
    let deadline = context.system.uptime() + REMOVAL_TIMEOUT;
    loop {
        match context.change(Method::DELETE, &path, &Value::Null).await {
            // The manager refuses until the last task that used the network is gone, so try again. Give up at once if a
            // service has published a new port in the meantime.
            Err(error) if error.refused_by_engine() && context.system.uptime() < deadline => {
                let no_exceptions = BTreeSet::new();
                ensure_unused(&no_exceptions, context).await?;
            }
            Err(error) => return Err(error),
            Ok(()) => break,
        }
        context.system.sleep(Duration::from_millis(500)).await;
    }

    while find_ingress(context).await?.is_some() {
        if context.system.uptime() >= deadline {
            return Err(FixError::Failed(
                "the ingress network was removed and is still listed".into(),
            ));
        }
        context.system.sleep(Duration::from_millis(300)).await;
    }
    Ok(())
}

pub(super) async fn create(network: &Value, context: &FixContext<'_>) -> Result<()> {
    if find_ingress(context).await?.is_some() {
        return Ok(());
    }

    let deadline = context.system.uptime() + REMOVAL_TIMEOUT;
    loop {
        match context
            .change(Method::POST, "/networks/create", network)
            .await
        {
            // The engine releases the previous network a moment later.
            Err(error) if error.refused_by_engine() && context.system.uptime() < deadline => {
                context.system.sleep(Duration::from_millis(500)).await;
            }
            created => {
                created?;
                return attach_nodes(context).await;
            }
        }
    }
}

/// The managers give a node its address on a new ingress network only when its entry is written (swarmkit `doNodeAlloc`).
async fn attach_nodes(context: &FixContext<'_>) -> Result<()> {
    for listed in items(&context.get("/nodes").await?) {
        let id = text(&listed["ID"]);
        // The manager refuses if somebody else has just written the entry, which has the same effect.
        match update_node(id, listed, context).await {
            Err(error) if !error.refused_by_engine() => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

async fn find_ingress(context: &FixContext<'_>) -> Result<Option<Value>> {
    find(|network| network["Ingress"] == true, context).await
}

/// Refuses while a service publishes a port through the network. The services whose IDs are in `except` do not count.
pub(super) async fn ensure_unused(except: &BTreeSet<&str>, context: &FixContext<'_>) -> Result<()> {
    let services = context.get("/services").await?;
    // `removal` returns `Some` for exactly those services that have ports in the routing mesh.
    let user = items(&services)
        .filter_map(MeshPorts::removal)
        .find(|user| !except.contains(user.id.as_str()));
    match user {
        None => Ok(()),
        Some(user) => Err(FixError::Refused(format!(
            "the ingress network cannot be removed while the service {} publishes a port through it",
            user.name
        ))),
    }
}
