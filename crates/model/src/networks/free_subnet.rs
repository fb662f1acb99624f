//! A free subnet for the command that creates a network again.

use std::net::Ipv4Addr;
use swarm_facts::host::Address;
use swarm_facts::network::Network;

/// Stands in a printed command where a person has to choose the subnet.
pub const PLACEHOLDER: &str = "SUBNET";

/// The subnet for a printed command: a free one, or else [`PLACEHOLDER`].
pub fn free_subnet(networks: &[Network], taken: &[Address], prefix: u8) -> String {
    find_free_subnet(networks, taken, prefix).unwrap_or_else(|| PLACEHOLDER.to_owned())
}

/// Finds a subnet that overlaps none of `networks` and none of `taken`.
pub fn find_free_subnet(networks: &[Network], taken: &[Address], prefix: u8) -> Option<String> {
    let mut taken = taken.to_vec();
    taken.extend(networks.iter().flat_map(Network::cidrs));

    // These lie outside the engine's pools for bridges, and far from the first subnets that swarm gives to overlays.
    for second_byte in 201..=250 {
        let addr = Ipv4Addr::new(10, second_byte, 0, 0).into();
        let candidate = Address { addr, prefix };
        if !taken.iter().any(|other| other.overlaps(&candidate)) {
            return Some(format!("{addr}/{prefix}"));
        }
    }
    None
}
