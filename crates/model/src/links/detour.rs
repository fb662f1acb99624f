//! Follows an address that does not answer to its route and its owner on one node.

use crate::{Remedy, shell_quote};
use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::host::{Address, Interface, Route};

/// A setting for one address alone, which keeps packets from the network that has it.
pub struct Detour {
    /// As a sentence.
    pub cause: String,
    pub remedy: Remedy,
}

impl Detour {
    /// For the address of a neighbour or a container.
    pub fn to(addr: IpAddr, host: &Host) -> Option<Self> {
        let (node, interfaces, alone) = (
            &host.name,
            host.interfaces.peek()?,
            Address { addr, prefix: 32 },
        );
        let has_subnet = |interface: &&Interface| {
            interface
                .addresses
                .iter()
                .any(|own| own.covers(addr) && own.addr != addr && !own.addr.is_loopback())
        };
        let home = &interfaces.iter().find(has_subnet)?.name;
        let (cause, command) = match interfaces
            .iter()
            .find(|interface| interface.addresses.contains(&alone))
        {
            Some(Interface { name, .. }) => (
                format!("{node} has the address {addr} itself, on {name}"),
                format!("ip addr del {addr}/32 dev {}", shell_quote(name)),
            ),
            None => {
                let route = Route::to(addr, host.routes.peek()?)
                    .filter(|route| route.prefix == alone.prefix)?;
                let other = route.interface.as_ref().filter(|name| *name != home)?;
                (
                    format!("a route on {node} sends {addr} to {other} instead of {home}"),
                    format!("ip route del {addr} dev {}", shell_quote(other)),
                )
            }
        };
        Some(Self {
            cause,
            remedy: remedy!("paths/end-detour", host, addr, home).running([command]),
        })
    }

    /// For the addresses at which a node reaches the tasks of a service.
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
            .filter(|own| {
                bridge
                    .addresses
                    .iter()
                    .any(|subnet| subnet.covers(own.addr))
            })
            .find_map(|own| Self::to(own.addr, host))
    }
}
