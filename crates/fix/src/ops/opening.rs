//! Opens a published port to everyone, and says what else that opens.

use super::{Planned, firewall, items, text};
use crate::FixContext;
use crate::error::Result;
use std::collections::BTreeSet;
use swarm_model::FirewallChange;
use swarm_model::phrase::join_names;

/// A forwarding rule sees only the port `inside` the container, and several containers may use that one.
pub(super) async fn plan(
    planned: &mut Planned,
    change: FirewallChange,
    protocol: &str,
    inside: u16,
    context: &FixContext<'_>,
) -> Result<()> {
    let mut opened = BTreeSet::new();
    for container in items(&context.get("/containers/json").await?) {
        let service = container["Labels"]["com.docker.swarm.service.name"].as_str();
        let name = service.unwrap_or(text(&container["Names"][0]).trim_start_matches('/'));
        let same = items(&container["Ports"])
            .filter(|port| port["PrivatePort"] == inside && port["Type"] == protocol);
        opened.extend(
            same.filter_map(|port| {
                Some(format!("port {} of {name}", port["PublicPort"].as_u64()?))
            }),
        );
    }
    let mut opened = Vec::from_iter(opened);
    opened.push(format!(
        "any other published port that leads to {inside}/{protocol}, now or later"
    ));
    planned
        .notes
        .push(format!("This can open {}.", join_names(&opened)));
    firewall::plan(planned, &[change], context)
}
