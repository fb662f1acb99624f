//! docker_gwbridge, which connects tasks and the load balancer of the ingress network to their node.

use crate::CheckContext;
use std::net::IpAddr;
use swarm_facts::host::{Address, Interface};
use swarm_facts::network::Network;
use swarm_facts::{Gap, Host, SignedDuration, Sourced};

/// The name of the network and of its bridge.
pub const GATEWAY: &str = "docker_gwbridge";

/// The engine first creates the interfaces of a network and then configures them. After this long it has done both.
const SET_UP_GRACE: SignedDuration = SignedDuration::from_secs(10);

/// The bridge with its IPv4 address. Returns `None` if it is missing, down or has no address, which other checks report.
pub fn working_gateway_bridge(host: &Host) -> Result<Option<(&Interface, Address)>, Gap> {
    working_bridge(host, GATEWAY)
}

/// The bridge of this name with its IPv4 address, if it is up and has one.
pub fn working_bridge<'a>(
    host: &'a Host,
    name: &str,
) -> Result<Option<(&'a Interface, Address)>, Gap> {
    let bridge = host
        .interfaces
        .get()?
        .iter()
        .find(|interface| interface.name == name && interface.up);
    Ok(bridge.and_then(|bridge| {
        let address = bridge
            .addresses
            .iter()
            .find(|address| address.addr.is_ipv4())?;
        Some((bridge, *address))
    }))
}

/// The subnet of docker_gwbridge that contains the address.
pub fn gateway_subnet_of(addr: IpAddr, networks: &[Network]) -> Option<Address> {
    networks
        .iter()
        .find(|network| network.name == GATEWAY)?
        .subnet_of(addr)
}

/// Fails while the engine may still be configuring a network that it has just created.
pub fn ensure_set_up(
    network: &Network,
    networks: &Sourced<Vec<Network>>,
    ctx: &CheckContext<'_>,
) -> Result<(), Gap> {
    // If the time of creation is unknown, the network counts as set up.
    if network.created.is_none() || ctx.age_of(network.created) >= SET_UP_GRACE {
        return Ok(());
    }

    let reason = format!(
        "{} was created less than {} s ago",
        network.name,
        SET_UP_GRACE.as_secs()
    );
    Err(networks.starting(reason))
}
