//! Opens a published port to everyone, and says what else that opens.

use super::{PlannedOperations, firewall};
use crate::api::{items, text};
use crate::context::FixContext;
use crate::error::Result;
use serde_json::Value;
use std::collections::BTreeSet;
use swarm_model::FirewallChange;
use swarm_model::phrase::join_names;

/// Plans a forwarding rule, with a note on the ports that it opens. Such a rule matches only the port inside the container,
/// so it opens every published port that leads to `container_port`.
pub(super) async fn plan(
    planned: &mut PlannedOperations,
    change: FirewallChange,
    protocol: &str,
    container_port: u16,
    context: &FixContext<'_>,
) -> Result<()> {
    let containers = context.get("/containers/json").await?;
    let mut opened = describe_published_ports(&containers, protocol, container_port);
    opened.push(format!(
        "any other published port that leads to {container_port}/{protocol}, now or later"
    ));
    planned
        .notes
        .push(format!("This can open {}.", join_names(&opened)));

    firewall::plan(planned, &[change], context)
}

fn describe_published_ports(
    containers: &Value,
    protocol: &str,
    container_port: u16,
) -> Vec<String> {
    let mut descriptions = BTreeSet::new();
    for container in items(containers) {
        let service = container["Labels"]["com.docker.swarm.service.name"].as_str();
        let name = service.unwrap_or(text(&container["Names"][0]).trim_start_matches('/'));

        for port in items(&container["Ports"]) {
            if port["PrivatePort"] == container_port
                && port["Type"] == protocol
                && let Some(published) = port["PublicPort"].as_u64()
            {
                descriptions.insert(format!("port {published} of {name}"));
            }
        }
    }
    descriptions.into_iter().collect()
}
