//! Predicts whether a name becomes ambiguous when a service joins another network.

use super::{Loss, LossKind, SimulatedState};
use swarm_facts::service::Service;
use swarm_model::networks::network_names::network_name;
use swarm_model::phrase::join_names;

/// Stacks often give their services the same short names, and Docker's DNS answers from whichever network comes first.
pub(crate) fn ambiguous_name(
    before: &Service,
    after: &Service,
    simulated: &SimulatedState<'_>,
) -> Option<Loss> {
    let ctx = simulated.ctx;
    let old_networks: Vec<String> = before
        .networks
        .iter()
        .map(|id| network_name(id, ctx))
        .collect();
    let mut added_networks: Vec<String> = after
        .networks
        .iter()
        .map(|id| network_name(id, ctx))
        .collect();
    added_networks.retain(|network| !old_networks.contains(network));
    if added_networks.is_empty() {
        return None;
    }

    let mut names_in_use = names_on(&old_networks, before, simulated);
    // The service also resolves its own name. Each pair is a name and the service behind it.
    names_in_use.push((&before.name, &before.name));
    for (name, newcomer) in names_on(&added_networks, before, simulated) {
        let Some((_, present_owner)) = names_in_use
            .iter()
            .find(|(known_name, owner)| *known_name == name && *owner != newcomer)
        else {
            continue;
        };

        let summary = format!(
            "with {} on {}, the name {name} would mean both {present_owner} and {newcomer}",
            before.name,
            join_names(&added_networks)
        );
        return Some(Loss::new(LossKind::Address, &before.name, summary));
    }
    None
}

/// The names and aliases of the other services on these networks, each with the name of its service.
fn names_on<'a>(
    networks: &[String],
    client: &Service,
    simulated: &SimulatedState<'a>,
) -> Vec<(&'a str, &'a str)> {
    let mut names = Vec::new();
    for service in simulated
        .ctx
        .known_services()
        .iter()
        .filter(|service| service.id != client.id)
    {
        let is_among = |network: &String| networks.contains(&network_name(network, simulated.ctx));
        if service.networks.iter().any(is_among) {
            names.push((service.name.as_str(), service.name.as_str()));
        }
        for (_, alias) in service
            .network_aliases
            .iter()
            .filter(|(network, _)| is_among(network))
        {
            names.push((alias.as_str(), service.name.as_str()));
        }
    }
    names
}
