//! How a host gets an address back that it lost.

use crate::links::local_addresses::uplink_address;
use crate::remedy::shell_quote;
use crate::{CheckContext, Evidence, Remedy, Step};
use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::host::{Address, Interface, NeighbourState};

/// Another machine that answers ARP for an address.
pub struct Holder {
    /// The node, where another of its addresses shows which one it is; else the MAC address.
    pub name: String,
    /// The entry of the neighbour table.
    pub evidence: Evidence,
}

/// The machine that has `addr` now, if another one than this host answers for it: a floating address has moved, or a new
/// machine got the address.
pub fn holder_of(host: &Host, addr: IpAddr, ctx: &CheckContext<'_>) -> Option<Holder> {
    let neighbours = host.neighbours.get().ok()?;
    let answers = |state| matches!(state, NeighbourState::Reachable | NeighbourState::Stale);
    let entry = neighbours
        .iter()
        .find(|one| one.addr == addr && !one.mac.is_empty() && answers(one.state))?;
    let same_machine = neighbours
        .iter()
        .filter(|one| one.mac == entry.mac && one.addr != addr);
    let node = same_machine.map(|one| (one.addr, ctx.name_of(one.addr)));
    let mut named = node.filter(|(addr, name)| name.as_str() != addr.to_string());
    let name = named.next().map(|(_, name)| name.to_string());
    let name = name.unwrap_or_else(|| format!("the machine with the MAC address {}", entry.mac));
    let shown = format!("{addr} dev {} lladdr {}", entry.interface, entry.mac);
    Some(Holder {
        name,
        evidence: Evidence::value(neighbours, shown),
    })
}

/// Adds `addr` to `device` again. Without a known device or prefix length a person has to fill them in.
pub fn restore_address(
    host: &Host,
    addr: IpAddr,
    device: Option<&str>,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let node = host.name.clone();
    let step = match (device, prefix_length(host, addr, ctx)) {
        (Some(device), Some(prefix)) => Step::AddAddress {
            node: node.into(),
            device: device.to_owned(),
            addr,
            prefix,
            as_source: has_to_be_source(host, addr, ctx),
        },
        (device, prefix) => {
            // Beside an address that has the routes, the old one needs no network.
            let has_routes = host
                .interfaces
                .get()
                .is_ok_and(|all| uplink_address(all).is_some());
            let alone = (has_routes && device.is_some() && addr.is_ipv4()).then_some(32);
            let prefix = prefix
                .or(alone)
                .map_or_else(|| "PREFIX".to_owned(), |prefix| prefix.to_string());
            let device = device.map_or_else(|| "INTERFACE".to_owned(), shell_quote);
            step!(
                "shared/start-address-source",
                node.clone(),
                addr,
                prefix,
                shell_device = device
            )
        }
    };
    let place = device.map_or_else(
        || format!("to {}", host.name),
        |device| format!("to {device} of {}", host.name),
    );
    remedy!("shared/add-address-again", host, addr, place).then([step])
}

/// A second address in one subnet is not the source of packets, and the other nodes accept overlay packets only from this one.
fn has_to_be_source(host: &Host, addr: IpAddr, ctx: &CheckContext<'_>) -> bool {
    let mut addresses = host
        .interfaces
        .items()
        .iter()
        .flat_map(|interface| &interface.addresses);
    ctx.snapshot
        .nodes
        .peek()
        .is_some_and(|nodes| nodes.len() > 1)
        && addr.is_ipv4()
        && addresses.any(|own| own.covers(addr))
}

/// Connects the host to the network of the nodes again, in which it had `addr`; `stopped` is the interface that is down.
pub fn restore_network(
    host: &Host,
    addr: IpAddr,
    stopped: Option<&Interface>,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let Some(stopped) = stopped else {
        return restore_address(host, addr, None, ctx);
    };
    remedy!("shared/start-interface", host, stopped = stopped.name, addr)
}

/// Moves `addr` back from another machine. To add it while that one has it would cut off both.
pub fn move_address_back(
    host: &Host,
    addr: IpAddr,
    holder: &Holder,
    device: &str,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let prefix =
        prefix_length(host, addr, ctx).map_or_else(|| "PREFIX".to_owned(), |it| it.to_string());
    let device = shell_quote(device);
    remedy!(
        "shared/move-address-back",
        host,
        addr,
        holder = holder.name,
        shell_device = device,
        prefix
    )
}

/// The prefix length of the network of `addr`: from an interface in that network, here or on another examined host; else 24
/// where every manager that the host knows is in the same /24.
fn prefix_length(host: &Host, addr: IpAddr, ctx: &CheckContext<'_>) -> Option<u8> {
    let here = std::iter::once(host);
    let hosts = here.chain(
        ctx.snapshot
            .hosts
            .iter()
            .filter(|other| other.name != host.name),
    );
    let mut interfaces = hosts
        .filter_map(|host| host.interfaces.get().ok())
        .flat_map(|all| all.iter());
    let covering = interfaces.find_map(|interface| {
        interface
            .addresses
            .iter()
            .find(|own| own.addr.is_ipv4() == addr.is_ipv4() && own.covers(addr))
    });
    if let Some(own) = covering {
        return Some(own.prefix);
    }
    let network = Address { addr, prefix: 24 };
    let info = host.info.get().ok()?;
    let mut others = info
        .swarm
        .managers
        .iter()
        .filter(|manager| manager.addr.ip() != addr)
        .peekable();
    let near = others.peek().is_some() && others.all(|manager| network.covers(manager.addr.ip()));
    (addr.is_ipv4() && near).then_some(24)
}
