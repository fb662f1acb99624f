//! Networks by name, where a specification has ids.

use crate::{CheckContext, CheckResult};
use swarm_facts::service::Service;

/// The name of a network, or its id where no examined node lists it.
pub fn network_name(id: &str, ctx: &CheckContext<'_>) -> String {
    let lists = ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| host.networks.get().ok());
    let found = lists
        .flat_map(|list| &list.value)
        .find(|network| network.id.as_str() == id);
    found.map_or_else(|| id.to_owned(), |network| network.name.clone())
}

/// Whether an examined node lists the networks, so that [`network_name`] returns names; else why none does.
pub fn names_are_known(ctx: &CheckContext<'_>) -> CheckResult {
    let lists = ctx
        .snapshot
        .hosts
        .iter()
        .map(|host| host.networks.get().map(drop));
    lists
        .reduce(|known, other| known.or(other))
        .unwrap_or(Ok(()))
}

/// The networks of a service, by name, separated by commas.
pub fn network_names(service: &Service, ctx: &CheckContext<'_>) -> String {
    service
        .networks
        .iter()
        .map(|id| network_name(id, ctx))
        .collect::<Vec<_>>()
        .join(", ")
}
