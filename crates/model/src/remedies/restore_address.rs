//! How a host gets an address back that it lost.

use crate::links::local_addresses::uplink_address;
use crate::remedy::shell_quote;
use crate::{Change, CheckContext, Evidence, Remedy, Step};
use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::host::{Address, Interface, NeighbourState};

/// Another machine that answers ARP for an address.
pub struct Holder {
    /// The node's name, if another of its addresses identifies it. Otherwise a description with the MAC address.
    pub name: String,
    /// The entry of the neighbour table.
    pub evidence: Evidence,
}

/// Finds another machine that now answers for `addr`, for example because a floating address has moved.
pub fn holder_of(host: &Host, addr: IpAddr, ctx: &CheckContext<'_>) -> Option<Holder> {
    let neighbours = host.neighbours.get().ok()?;
    let answers = |state| matches!(state, NeighbourState::Reachable | NeighbourState::Stale);
    let entry = neighbours.iter().find(|neighbour| {
        neighbour.addr == addr && !neighbour.mac.is_empty() && answers(neighbour.state)
    })?;

    let mut same_machine = neighbours
        .iter()
        .filter(|neighbour| neighbour.mac == entry.mac && neighbour.addr != addr);
    let node = same_machine.find_map(|neighbour| {
        // `name_of` falls back to the address itself, which identifies no node.
        let name = ctx.name_of(neighbour.addr).to_string();
        (name != neighbour.addr.to_string()).then_some(name)
    });
    let name = node.unwrap_or_else(|| format!("the machine with the MAC address {}", entry.mac));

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
    let step = match (device, prefix_length(host, addr, ctx)) {
        (Some(device), Some(prefix)) => Step::new(
            host,
            Change::AddAddress {
                device: device.to_owned(),
                addr,
                prefix,
                as_source: has_to_be_source(host, addr, ctx),
            },
        ),
        (device, prefix) => add_address_by_hand(host, addr, device, prefix),
    };

    let place = match device {
        Some(device) => format!("to {device} of {}", host.name),
        None => format!("to {}", host.name),
    };
    remedy!("shared/add-address-again", host, addr, place).then([step])
}

fn add_address_by_hand(
    host: &Host,
    addr: IpAddr,
    device: Option<&str>,
    prefix: Option<u8>,
) -> Step {
    let has_other_address = uplink_address(host.interfaces.items()).is_some();
    let prefix = match prefix {
        Some(prefix) => prefix.to_string(),
        // Another address already provides the routes, so the old one needs no subnet.
        None if has_other_address && device.is_some() && addr.is_ipv4() => "32".to_owned(),
        None => "PREFIX".to_owned(),
    };
    let shell_device = device.map_or_else(|| "INTERFACE".to_owned(), shell_quote);
    step!(
        "shared/start-address-source",
        host,
        addr,
        prefix,
        shell_device
    )
}

/// Whether the host needs a route that makes it send from `addr`. If it has another address in that subnet, the kernel would send
/// from that one, but other nodes accept overlay packets only from `addr`.
fn has_to_be_source(host: &Host, addr: IpAddr, ctx: &CheckContext<'_>) -> bool {
    let mut addresses = host
        .interfaces
        .items()
        .iter()
        .flat_map(|interface| &interface.addresses);
    let has_peers = ctx
        .snapshot
        .nodes
        .peek()
        .is_some_and(|nodes| nodes.len() > 1)
        || host
            .info
            .peek()
            .is_some_and(|info| info.swarm.managers.len() > 1);
    has_peers && addr.is_ipv4() && addresses.any(|address| address.covers(addr))
}

/// Reconnects a host to the network in which it had `addr`. Starts the `stopped` interface if there is one, or else adds the address.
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

/// Moves `addr` back from another machine. Adding it while that machine still has it would cut off both.
pub fn move_address_back(
    host: &Host,
    addr: IpAddr,
    holder: &Holder,
    device: &str,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let prefix = prefix_length(host, addr, ctx)
        .map_or_else(|| "PREFIX".to_owned(), |prefix| prefix.to_string());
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

/// The prefix length of the network of `addr`, preferably from an interface in that network on any examined host.
fn prefix_length(host: &Host, addr: IpAddr, ctx: &CheckContext<'_>) -> Option<u8> {
    const ASSUMED_PREFIX: u8 = 24;

    let other_hosts = ctx
        .snapshot
        .hosts
        .iter()
        .filter(|other| other.name != host.name);
    let covering = std::iter::once(host)
        .chain(other_hosts)
        .flat_map(|host| host.interfaces.items())
        .flat_map(|interface| &interface.addresses)
        .find(|address| address.addr.is_ipv4() == addr.is_ipv4() && address.covers(addr));
    if let Some(address) = covering {
        return Some(address.prefix);
    }

    // Otherwise assume a /24, if all other managers are in it.
    let network = Address {
        addr,
        prefix: ASSUMED_PREFIX,
    };
    let info = host.info.get().ok()?;
    let mut others = info
        .swarm
        .managers
        .iter()
        .filter(|manager| manager.addr.ip() != addr)
        .peekable();
    let has_all_managers =
        others.peek().is_some() && others.all(|manager| network.covers(manager.addr.ip()));
    (addr.is_ipv4() && has_all_managers).then_some(ASSUMED_PREFIX)
}
