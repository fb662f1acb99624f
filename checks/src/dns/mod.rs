//! Names and VIPs of services, as containers resolve them.

mod embedded_resolver_unreachable;
mod health_check_deadlock;
mod name_shared;
mod no_common_network;
mod record_missing;
mod resolver_bypassed;
mod search_domain_first;
mod server_unreachable;
mod stale_record;
mod upstream_unreachable;
pub(crate) mod vip_pinned_in_hosts;

use swarm_facts::NetworkId;
use swarm_facts::container::Container;
use swarm_facts::network::Network;
use swarm_model::BuiltIn;

/// Whether the embedded DNS server knows services for this container: it is on an overlay other than ingress.
fn resolves_services(container: &Container, networks: &[Network]) -> bool {
    let is_overlay = |id: &NetworkId| {
        networks
            .iter()
            .any(|network| network.id == *id && network.scope == "swarm" && !network.ingress)
    };
    container
        .attachments
        .iter()
        .any(|attachment| is_overlay(&attachment.network))
}

pub const CHECKS: &[&BuiltIn] = &[
    &health_check_deadlock::CHECK,
    &embedded_resolver_unreachable::CHECK,
    &resolver_bypassed::CHECK,
    &search_domain_first::CHECK,
    &no_common_network::CHECK,
    &name_shared::CHECK,
    &server_unreachable::CHECK,
    &upstream_unreachable::CHECK,
    &record_missing::CHECK,
    &stale_record::CHECK,
    &vip_pinned_in_hosts::CHECK,
];
