//! Translates the network IDs in a service's specification into names.

use crate::{CheckContext, CheckResult};
use swarm_facts::service::Service;

/// The name of a network, or its ID if no examined node lists it.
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

/// Fails if no examined node lists the networks, so that [`network_name`] could only return IDs.
pub fn names_are_known(ctx: &CheckContext<'_>) -> CheckResult {
    let results = ctx
        .snapshot
        .hosts
        .iter()
        .map(|host| host.networks.get().map(|_| ()));
    results.reduce(Result::or).unwrap_or(Ok(()))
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
