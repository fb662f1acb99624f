//! Creates docker_gwbridge if the engine finds no free subnet for it. Without the bridge, a node has no ingress network.

use crate::Change;
use crate::Step;
use crate::networks::free_subnet::{PLACEHOLDER, find_free_subnet};
use crate::networks::gateway_bridge::GATEWAY;
use swarm_facts::Host;
use swarm_facts::host::Address;

const PREFIX_LENGTH: u8 = 24;

/// The options with which the engine creates the bridge itself.
pub const OPTIONS: [(&str, &str); 3] = [
    ("com.docker.network.bridge.name", GATEWAY),
    ("com.docker.network.bridge.enable_icc", "false"),
    ("com.docker.network.bridge.enable_ip_masquerade", "true"),
];

/// Whether the node is seen to have the bridge.
pub fn has_gateway_bridge(host: &Host) -> bool {
    host.networks
        .peek()
        .is_some_and(|networks| networks.iter().any(|network| network.name == GATEWAY))
}

/// The step that `--fix` can apply. `None` unless the bridge is seen to be missing, and a subnet to be free.
pub fn create_step(host: &Host) -> Option<Step> {
    if has_gateway_bridge(host) {
        return None;
    }

    let subnet = free_subnet(host)?;
    Some(Step::new(host, Change::CreateGatewayBridge { subnet }))
}

/// The subnet for a printed command, or a placeholder if none is known to be free.
pub fn subnet_to_print(host: &Host) -> String {
    free_subnet(host).unwrap_or_else(|| PLACEHOLDER.to_owned())
}

/// A subnet that no network, address or route of the node overlaps.
fn free_subnet(host: &Host) -> Option<String> {
    find_free_subnet(&[], &subnets_in_use(host)?, PREFIX_LENGTH)
}

/// The subnets of the node's networks, addresses and routes.
pub(super) fn subnets_in_use(host: &Host) -> Option<Vec<Address>> {
    let networks = host.networks.peek()?.iter();
    let mut taken = Vec::from_iter(networks.flat_map(|network| network.cidrs()));
    for interface in host.interfaces.peek()? {
        taken.extend(&interface.addresses);
    }
    // Skip default routes (/0, or the two /1 routes of a VPN). They cover every address, so they would leave no subnet free.
    for route in host.routes.peek()?.iter().filter(|route| route.prefix > 1) {
        taken.push(Address {
            addr: route.network,
            prefix: route.prefix,
        });
    }
    Some(taken)
}

pub(crate) fn create_command(subnet: &str) -> String {
    let options = OPTIONS.map(|(name, value)| format!("--opt {name}={value}"));
    format!(
        "docker network create --subnet {subnet} {} {GATEWAY}",
        options.join(" ")
    )
}
