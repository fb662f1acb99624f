//! The packets that a node forwards between its containers on overlay networks and the outside.

use crate::links::local_addresses::OUTSIDE;
use crate::networks::gateway_bridge::GATEWAY;
use std::net::{IpAddr, Ipv4Addr};
use swarm_facts::firewall::{Direction, Expr, Flow, Link, Packet, Ruleset, Xt};
use swarm_facts::host::{Address, Interface, Protocol};
use swarm_facts::{Gap, Host};

const HTTPS: u16 = 443;

/// Both ends of the forwarded flows.
pub struct Forwarding {
    bridge: Link,
    container: IpAddr,
    uplink: Link,
    outside: IpAddr,
}

impl Forwarding {
    /// Returns `None` if the host has no docker_gwbridge or no route to the outside.
    pub fn of(host: &Host) -> Result<Option<Self>, Gap> {
        let interfaces = &host.interfaces.get()?.value;
        let find_interface = |name: &str| {
            interfaces
                .iter()
                .find(|interface| interface.name == name && interface.up)
        };

        // The route with the shortest prefix leads outside, which is the default route if there is one. Routes over bridges lead to containers.
        let routes = host.routes.get()?.value.iter().filter_map(|route| {
            let interface = find_interface(route.interface.as_ref()?)
                .filter(|interface| interface.kind != "bridge")?;
            Some((route.prefix, as_ipv4(route.network)?, interface))
        });
        let widest_route = routes.min_by_key(|(prefix, network, _)| (*prefix, *network));
        let (Some(bridge), Some((prefix, network, interface))) =
            (find_interface(GATEWAY), widest_route)
        else {
            return Ok(None);
        };
        let Some(gateway) = bridge
            .addresses
            .iter()
            .find_map(|address| as_ipv4(address.addr))
        else {
            return Ok(None);
        };

        // Without a default route, the first host of the routed network stands for the outside.
        let outside = if prefix == 0 {
            OUTSIDE
        } else {
            next_address(network).into()
        };
        Ok(Some(Self {
            bridge: Link {
                name: bridge.name.clone(),
                index: bridge.index,
            },
            // The first address after the gateway belongs to the ingress sandbox.
            container: next_address(gateway).into(),
            uplink: Link {
                name: interface.name.clone(),
                index: interface.index,
            },
            outside,
        }))
    }

    /// The same flows for the container with this address.
    pub fn with_container(&self, container: IpAddr) -> Self {
        Self {
            bridge: self.bridge.clone(),
            container,
            uplink: self.uplink.clone(),
            outside: self.outside,
        }
    }

    /// Whether the rules may treat tasks differently, because one uses a set or names a task's address in the subnet.
    pub fn may_differ(&self, ruleset: &Ruleset, subnet: Address) -> bool {
        // `self.container` is the ingress sandbox here, and the tasks get the addresses after it.
        let is_task_address = |addr: IpAddr| addr > self.container && subnet.covers(addr);
        let rules = ruleset
            .tables
            .iter()
            .flat_map(|table| &table.chains)
            .flat_map(|chain| &chain.rules);

        rules.flat_map(|rule| &rule.exprs).any(|expr| match expr {
            Expr::Compare { data, .. } | Expr::Range { from: data, .. } => {
                <[u8; 4]>::try_from(data.0.as_slice())
                    .is_ok_and(|octets| is_task_address(IpAddr::from(octets)))
            }
            Expr::Match {
                ask: Xt::Source(net) | Xt::Destination(net),
                ..
            } => is_task_address(net.addr),
            Expr::Lookup { .. }
            | Expr::Match {
                ask: Xt::Set { .. } | Xt::AddressRange { .. },
                ..
            } => true,
            _ => false,
        })
    }

    /// A connection from a container to the outside: its first packet, the reply, and the next outgoing packet.
    pub fn outward(&self) -> [Packet; 3] {
        let outgoing = |flow| Packet {
            flow,
            link: Some(self.bridge.clone()),
            onward: Some(self.uplink.clone()),
            ..Packet::first(
                Direction::Forward,
                Protocol::Tcp,
                self.container,
                self.outside,
                Some(HTTPS),
            )
        };
        // The reply takes the way of an inward packet. The port 0 is a placeholder, which `destination_port` overrides.
        let reply = Packet {
            flow: Flow::Answer,
            source_port: Some(HTTPS),
            destination_port: None,
            redirected: false,
            ..self.inward(Protocol::Tcp, 0)
        };
        [outgoing(Flow::New), reply, outgoing(Flow::Further)]
    }

    /// The first packet to a published port, on its way to the ingress sandbox.
    pub fn inward(&self, protocol: Protocol, port: u16) -> Packet {
        Packet {
            link: Some(self.uplink.clone()),
            onward: Some(self.bridge.clone()),
            redirected: true,
            ..Packet::first(
                Direction::Forward,
                protocol,
                self.outside,
                self.container,
                Some(port),
            )
        }
    }

    /// A packet of [`Self::inward`] before DNAT, as it arrives at a published port. `None` if its interface has no IPv4 address.
    pub fn arrival(forwarded: &Packet, port: u16, interfaces: &[Interface]) -> Option<Packet> {
        let link = forwarded.link.as_ref()?;
        let interface = interfaces
            .iter()
            .find(|interface| interface.index == link.index)?;
        let address = interface
            .addresses
            .iter()
            .find(|address| address.addr.is_ipv4())?;
        Some(Packet {
            link: Some(link.clone()),
            ..Packet::first(
                Direction::In,
                forwarded.protocol,
                forwarded.source,
                address.addr,
                Some(port),
            )
        })
    }
}

/// The address that a container has in the subnet of the bridge. `subnet.addr` is the bridge's own address.
pub fn address_on_bridge(interfaces: &[Interface], subnet: Address) -> Option<IpAddr> {
    let mut addresses = interfaces
        .iter()
        .flat_map(|interface| &interface.addresses)
        .map(|address| address.addr);
    addresses.find(|addr| *addr != subnet.addr && subnet.covers(*addr))
}

fn as_ipv4(addr: IpAddr) -> Option<Ipv4Addr> {
    match addr {
        IpAddr::V4(addr) => Some(addr),
        IpAddr::V6(_) => None,
    }
}

fn next_address(addr: Ipv4Addr) -> Ipv4Addr {
    Ipv4Addr::from(addr.to_bits().wrapping_add(1))
}
