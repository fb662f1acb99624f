//! Predicts whether a name becomes ambiguous when a service joins another network.

use super::{Loss, LossKind, Outlook};
use swarm_facts::service::Service;
use swarm_model::networks::network_names::network_name;
use swarm_model::phrase::join_names;

/// Stacks often give their services the same short names, and Docker's DNS answers from whichever network comes first.
pub(super) fn ambiguous_name(
    before: &Service,
    after: &Service,
    outlook: &Outlook<'_>,
) -> Option<Loss> {
    let ctx = outlook.ctx;
    let old: Vec<String> = before
        .networks
        .iter()
        .map(|id| network_name(id, ctx))
        .collect();
    let mut new: Vec<String> = after
        .networks
        .iter()
        .map(|id| network_name(id, ctx))
        .collect();
    new.retain(|network| !old.contains(network));
    if new.is_empty() {
        return None;
    }

    let mut known = names_on(&old, before, outlook);
    known.push((&before.name, &before.name));
    for (name, newcomer) in names_on(&new, before, outlook) {
        let Some((_, meant)) = known
            .iter()
            .find(|(known_name, server)| *known_name == name && *server != newcomer)
        else {
            continue;
        };

        let summary = format!(
            "with {} on {}, the name {name} would mean both {meant} and {newcomer}",
            before.name,
            join_names(&new)
        );
        return Some(Loss::new(LossKind::Address, &before.name, summary));
    }
    None
}

/// The names and aliases of the other services on these networks, each with the name of its service.
fn names_on<'a>(
    networks: &[String],
    client: &Service,
    outlook: &Outlook<'a>,
) -> Vec<(&'a str, &'a str)> {
    let mut names = Vec::new();
    for service in outlook
        .ctx
        .known_services()
        .iter()
        .filter(|service| service.id != client.id)
    {
        let is_among = |network: &String| networks.contains(&network_name(network, outlook.ctx));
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
