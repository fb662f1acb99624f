//! How to keep the network manager of a host away from the interfaces of Docker.

use crate::Step;
use swarm_facts::NodeName;
use swarm_facts::host::Interface;

/// Gives commands if systemd-networkd manages this interface, and otherwise names the setting for each network manager.
pub fn unmanage(node: &NodeName, interface: &Interface) -> Step {
    match interface.network_file {
        Some(_) => step!("shared/unmanage-in-networkd", node),
        None => step!("shared/unmanage-in-network-manager", node),
    }
}
