//! Finds a /32 address or route on a node that diverts the packets for another host or a container.

use crate::{Remedy, shell_quote};
use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::host::{Address, Interface, Route};

/// A setting that keeps packets for a single address away from the network that the address belongs to.
pub struct Detour {
    /// The setting and its effect, as a sentence.
    pub cause: String,
    pub remedy: Remedy,
}

impl Detour {
    /// Looks for a detour to the address of a neighbour or a container.
    pub fn to(addr: IpAddr, host: &Host) -> Option<Self> {
        let node = &host.name;
        let interfaces = host.interfaces.peek()?;
        // `home` is the interface by which the packets should leave.
        let home = &interfaces
            .iter()
            .find(|interface| is_neighbour(addr, interface))?
            .name;

        let single_address = Address { addr, prefix: 32 };
        let holder = interfaces
            .iter()
            .find(|interface| interface.addresses.contains(&single_address));
        let (cause, command) = match holder {
            Some(Interface { name, .. }) => (
                format!("{node} has the address {addr} itself, on {name}"),
                format!("ip addr del {addr}/32 dev {}", shell_quote(name)),
            ),
            // Otherwise the detour has to be a /32 route by another interface than `home`.
            None => {
                let route = Route::to(addr, host.routes.peek()?)
                    .filter(|route| route.prefix == single_address.prefix)?;
                let other = route.interface.as_ref().filter(|name| *name != home)?;
                (
                    format!("a route on {node} sends {addr} to {other} instead of {home}"),
                    format!("ip route del {addr} dev {}", shell_quote(other)),
                )
            }
        };

        Some(Self {
            cause,
            remedy: remedy!("paths/end-detour", host, addr, home).with_commands([command]),
        })
    }

    /// Looks for a detour to the addresses that a service's tasks have on `docker_gwbridge`.
    pub fn to_tasks(service: &str, host: &Host) -> Option<Self> {
        let tasks = host
            .containers
            .items()
            .iter()
            .filter(|task| task.service_name == service);
        let interfaces = tasks
            .filter_map(|task| task.netns.peek())
            .flat_map(|netns| &netns.interfaces);
        let bridge = host
            .interfaces
            .peek()?
            .iter()
            .find(|interface| interface.name == "docker_gwbridge")?;

        let addresses = interfaces.flat_map(|interface| &interface.addresses);
        addresses
            .filter(|address| {
                bridge
                    .addresses
                    .iter()
                    .any(|subnet| subnet.covers(address.addr))
            })
            .find_map(|address| Self::to(address.addr, host))
    }
}

/// Whether `addr` is another address in one of the interface's subnets.
fn is_neighbour(addr: IpAddr, interface: &Interface) -> bool {
    interface
        .addresses
        .iter()
        .any(|local| local.covers(addr) && local.addr != addr && !local.addr.is_loopback())
}
