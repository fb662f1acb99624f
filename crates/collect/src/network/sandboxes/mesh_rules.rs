//! The node's firewall and its ingress load balancer are read at different moments. They fit together only if the firewall's rules
//! for published ports are the same before and after the load balancer was read.

use crate::kernel::firewall::Reader;
use crate::{Session, spawn_detached};
use swarm_facts::firewall::Ruleset;
use swarm_facts::network::Network;
use swarm_facts::{FactGroup, artifact};

/// Waits for the firewall's rules. `None` if no port is published, or they are not read in time.
pub(super) async fn count_mesh_rules(session: &Session, networks: &[Network]) -> Option<usize> {
    let has_ports = networks
        .iter()
        .any(|network| network.ingress && !network.ports.is_empty());
    if !has_ports || !session.options.needs.contains(&FactGroup::Firewall) {
        return None;
    }
    let firewall = session.fact::<artifact::Firewall>();
    let firewall = tokio::time::timeout(session.options.deadline / 4, firewall)
        .await
        .ok()?;
    firewall.peek().map(count)
}

pub(super) async fn has_other_mesh_rules(count_before: usize, reader: Reader) -> bool {
    let now = spawn_detached(move || Ok(reader.all())).await;
    now.ok()
        .flatten()
        .is_some_and(|rules| count(&rules) != count_before)
}

fn count(rules: &Ruleset) -> usize {
    let chains = rules.tables.iter().flat_map(|table| {
        let is_of_ports = |name: &str| {
            table.name == "docker-bridges" || matches!(name, "DOCKER" | "DOCKER-INGRESS")
        };
        table
            .chains
            .iter()
            .filter(move |chain| is_of_ports(&chain.name))
    });
    chains.map(|chain| chain.rules.len()).sum()
}
