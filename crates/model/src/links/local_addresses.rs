//! The addresses of one host: which interface has which, and which of them other nodes can reach.
//!
//! An *uplink* is an interface that can lead to other hosts, unlike loopback and the devices that Docker creates.

use std::cmp::Reverse;
use std::net::IpAddr;
use swarm_facts::host::{Address, Interface};
use swarm_facts::only;
use swarm_facts::{Gap, Host};

/// The interface of this host that has `addr`; loopback addresses belong to every host.
pub fn local_holder(host: &Host, addr: IpAddr) -> Option<String> {
    if addr.is_loopback() {
        return Some("loopback".to_owned());
    }
    let interfaces = host.interfaces.get().ok()?;
    interfaces
        .iter()
        .find(|interface| interface.holds(addr))
        .map(|interface| interface.name.clone())
}

/// Whether this host has `addr` as a second address from the subnet of its advertised address, on the same interface or on `lo`.
/// Such an address was taken from another host, unlike one that every host has for itself, such as that of `docker0`.
pub fn is_beside_own(host: &Host, addr: IpAddr) -> Result<bool, Gap> {
    let advertised = host.info.get()?.swarm.node_addr;
    let interfaces = host.interfaces.get()?;
    if advertised == Some(addr) {
        return Ok(false);
    }
    let Some(uplink) = interfaces
        .iter()
        .find(|interface| is_in_advertised_subnet(addr, interface, advertised))
    else {
        return Ok(false);
    };

    let is_on_loopback = interfaces
        .iter()
        .any(|interface| interface.name == "lo" && interface.holds(addr));
    Ok(uplink.holds(addr) || is_on_loopback)
}

/// Whether a Docker bridge on this host has `addr`, although it belongs to the network of the advertised address.
/// The bridge then hides the other host that has `addr`.
pub fn is_hidden_by_bridge(host: &Host, addr: IpAddr) -> Result<bool, Gap> {
    let advertised = host.info.get()?.swarm.node_addr;
    let interfaces = host.interfaces.get()?;

    let is_on_bridge = interfaces
        .iter()
        .any(|interface| is_docker_bridge(interface) && interface.holds(addr));
    let is_on_node_network = interfaces.iter().any(|interface| {
        !is_docker_bridge(interface) && is_in_advertised_subnet(addr, interface, advertised)
    });
    Ok(is_on_bridge && is_on_node_network)
}

/// Whether the interface has the `advertised` address, in a subnet that contains `addr`.
fn is_in_advertised_subnet(
    addr: IpAddr,
    interface: &Interface,
    advertised: Option<IpAddr>,
) -> bool {
    interface
        .addresses
        .iter()
        .any(|address| Some(address.addr) == advertised && address.covers(addr))
}

/// Whether the interface is a bridge that the engine creates with the same address on every host.
pub fn is_docker_bridge(interface: &Interface) -> bool {
    // The bridge of a user's network is named after the short ID of the network, as in `br-3a5f0c2b7d11`.
    let is_network_id =
        |id: &str| id.len() == 12 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    matches!(interface.name.as_str(), "docker0" | "docker_gwbridge")
        || interface
            .name
            .strip_prefix("br-")
            .is_some_and(is_network_id)
}

/// Whether other hosts can reach the address at all: not loopback, not link-local, not unspecified.
pub fn is_routable(addr: IpAddr) -> bool {
    let link_local = match addr {
        IpAddr::V4(addr) => addr.is_link_local(),
        IpAddr::V6(addr) => addr.is_unicast_link_local(),
    };
    !link_local && !addr.is_loopback() && !addr.is_unspecified()
}

/// The first routable address of an uplink, IPv4 before IPv6, with its interface.
pub fn uplink_address(interfaces: &[Interface]) -> Option<(&str, &Address)> {
    uplinks(interfaces).find_map(|uplink| Some((uplink.name.as_str(), routable_address(uplink)?)))
}

/// The address that has taken the place of `old`, with its interface. Among several uplinks that is the one in the old subnet,
/// or else the one in the subnet of a manager, or else the first that is as private as `old` was.
pub fn address_in_place_of(old: IpAddr, host: &Host) -> Option<(&str, &Address)> {
    nearest_address(old, &other_managers(host), host.interfaces.items())
}

/// An address of the host in the subnet of a manager, if `chosen` is in none.
pub fn rival_address<'a>(chosen: &Address, host: &'a Host) -> Option<&'a Address> {
    let managers = other_managers(host);
    let has_manager = |address: &Address| managers.iter().any(|it| address.covers(*it));
    let mut addresses = uplinks(host.interfaces.items()).filter_map(routable_address);
    addresses.find(|address| has_manager(address) && !has_manager(chosen))
}

fn other_managers(host: &Host) -> Vec<IpAddr> {
    let reported = host.info.peek().into_iter();
    let reported = reported.flat_map(|info| &info.swarm.managers);
    let managers = reported.chain(host.remembered_managers.items());
    let own_id = host.own_id();
    let others = managers.filter(|manager| Some(&manager.node_id) != own_id.as_ref());
    others.map(|manager| manager.addr.ip()).collect()
}

fn nearest_address<'a>(
    old: IpAddr,
    managers: &[IpAddr],
    interfaces: &'a [Interface],
) -> Option<(&'a str, &'a Address)> {
    let candidates = uplinks(interfaces).filter_map(|uplink| {
        let in_old_subnet = uplink.addresses.iter().find(|address| address.covers(old));
        let address = in_old_subnet.or_else(|| routable_address(uplink))?;
        Some((uplink.name.as_str(), address))
    });
    candidates.min_by_key(|(_, address)| {
        Reverse((
            address.covers(old),
            managers.iter().any(|manager| address.covers(*manager)),
            address.addr.is_ipv4() == old.is_ipv4(),
            is_private(address.addr) == is_private(old),
        ))
    })
}

/// Where a host that had `addr` probably is, if this host has kept its own number in a move from `old` to the subnet of `new`.
pub fn carried_over(addr: IpAddr, old: IpAddr, new: &Address) -> Option<IpAddr> {
    let (IpAddr::V4(addr), IpAddr::V4(old), IpAddr::V4(own)) = (addr, old, new.addr) else {
        return None;
    };
    let number = u32::MAX.checked_shr(new.prefix.into())?;
    let has_kept_number = old.to_bits() & number == own.to_bits() & number;
    let bits = own.to_bits() & !number | addr.to_bits() & number;
    has_kept_number.then(|| std::net::Ipv4Addr::from_bits(bits).into())
}

/// The address of an interface that other hosts can reach, IPv4 before IPv6.
pub fn routable_address(interface: &Interface) -> Option<&Address> {
    let routable = |address: &&Address| is_routable(address.addr);
    let v4 = interface
        .addresses
        .iter()
        .filter(routable)
        .find(|address| address.addr.is_ipv4());
    v4.or_else(|| interface.addresses.iter().find(routable))
}

/// Whether the address is in a subnet of one of these interfaces. If so, it cannot come from NAT, whereas any other address may.
pub fn is_in_own_network(addr: IpAddr, interfaces: &[Interface]) -> bool {
    interfaces
        .iter()
        .flat_map(|interface| &interface.addresses)
        .any(|address| address.covers(addr))
}

/// The private address of a host behind NAT, which advertises a public address that none of its interfaces has.
/// It has to be derived, because a node that joined with `--advertise-addr` saves no local address.
pub fn private_side_of(advertised: IpAddr, interfaces: &[Interface]) -> Option<IpAddr> {
    let (_, uplink) = uplink_address(interfaces)?;
    let is_on_interface = interfaces
        .iter()
        .any(|interface| interface.holds(advertised));
    let advertises_public = is_routable(advertised) && !is_private(advertised);
    let is_behind_nat = advertises_public && !is_on_interface && is_private(uplink.addr);
    is_behind_nat.then_some(uplink.addr)
}

/// Whether the address is for use inside a site (RFC 1918, RFC 4193) or behind the NAT of a provider (RFC 6598).
pub fn is_private(addr: IpAddr) -> bool {
    match addr {
        IpAddr::V4(addr) => {
            let is_carrier_nat = addr.octets()[0] == 100 && addr.octets()[1] & 0xc0 == 64; // 100.64.0.0/10
            addr.is_private() || is_carrier_nat
        }
        IpAddr::V6(addr) => addr.is_unique_local(),
    }
}

/// Stands for any host behind the default route. It is from the benchmarking range, because example configurations put the
/// documentation ranges on their allow lists.
pub const OUTSIDE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(198, 19, 255, 254));

/// Whether an address can be reached from the Internet.
pub fn is_public(addr: IpAddr) -> bool {
    match addr {
        IpAddr::V4(v4) => is_routable(addr) && !is_private(addr) && !v4.is_documentation(),
        IpAddr::V6(addr) => {
            let is_global_unicast = addr.segments()[0] & 0xe000 == 0x2000; // 2000::/3
            let is_documentation = addr.segments()[..2] == [0x2001, 0x0db8]; // 2001:db8::/32
            is_global_unicast && !is_documentation
        }
    }
}

/// The only uplink without a routable address, which has probably lost it. `None` if there are several.
pub fn uplink_without_address(interfaces: &[Interface]) -> Option<&Interface> {
    let bare = uplinks(interfaces).filter(|uplink| routable_address(uplink).is_none());
    only(bare)
}

/// The only uplink that is down, which may have led to the other nodes. `None` if there are several.
pub fn stopped_uplink(interfaces: &[Interface]) -> Option<&Interface> {
    let stopped = interfaces
        .iter()
        .filter(|interface| !interface.up && leads_out(interface));
    only(stopped)
}

/// Interfaces that can lead to other nodes.
fn uplinks(interfaces: &[Interface]) -> impl Iterator<Item = &Interface> {
    interfaces
        .iter()
        .filter(|interface| interface.up && leads_out(interface))
}

/// Whether an interface leads out of the host, and is not made by the engine.
fn leads_out(interface: &Interface) -> bool {
    interface.name != "lo"
        && !["docker", "veth", "br-"]
            .iter()
            .any(|prefix| interface.name.starts_with(prefix))
        && !matches!(interface.kind.as_str(), "bridge" | "vxlan" | "dummy")
}

#[cfg(test)]
mod tests {
    use super::{carried_over, nearest_address, uplink_address, uplink_without_address};
    use swarm_facts::host::{Address, Interface};

    fn interface(name: &str, kind: &str, addresses: &[&str]) -> Interface {
        let addresses = addresses
            .iter()
            .map(|text| text.parse::<Address>().unwrap())
            .collect();
        Interface {
            name: name.into(),
            kind: kind.into(),
            up: true,
            addresses,
            ..Interface::default()
        }
    }

    #[test]
    fn a_link_local_address_is_never_the_address_for_other_nodes() {
        let lost = [
            interface("eth0", "", &["fe80::1/64"]),
            interface("docker0", "bridge", &["172.17.0.1/16"]),
        ];
        assert!(uplink_address(&lost).is_none());
        assert_eq!(uplink_without_address(&lost).unwrap().name, "eth0");
        let both = [interface(
            "eth0",
            "",
            &["fe80::1/64", "2001:db8::2/64", "192.0.2.2/24"],
        )];
        assert_eq!(
            uplink_address(&both).unwrap().1.addr.to_string(),
            "192.0.2.2"
        );
        assert!(uplink_without_address(&both).is_none());
    }

    #[test]
    fn a_new_address_is_looked_for_on_the_network_of_the_swarm() {
        let chosen = |second: &str, old: &str, manager: &str| {
            let cards = [
                interface("eth0", "", &["203.0.113.4/24"]),
                interface("eth1", "", &[second]),
            ];
            let managers = [manager.parse().unwrap()];
            let (device, _) = nearest_address(old.parse().unwrap(), &managers, &cards).unwrap();
            device.to_owned()
        };
        assert_eq!(chosen("10.1.0.50/24", "10.1.0.4", "203.0.113.1"), "eth1");
        assert_eq!(chosen("10.2.0.4/24", "198.51.100.4", "10.2.0.1"), "eth1");
        assert_eq!(chosen("10.2.0.4/32", "10.1.0.4", "10.1.0.1"), "eth1");
        assert_eq!(chosen("10.2.0.4/24", "10.1.0.4", "203.0.113.1"), "eth0");
        assert_eq!(
            chosen("10.2.0.4/24", "198.51.100.4", "198.51.100.1"),
            "eth0"
        );
    }

    #[test]
    fn other_hosts_keep_their_numbers_only_if_this_one_has() {
        let guess = |own: &str| {
            let [other, old] = ["192.0.2.7", "192.0.2.1"].map(|addr| addr.parse().unwrap());
            carried_over(other, old, &own.parse().unwrap())
        };
        assert_eq!(guess("203.0.113.1/24"), "203.0.113.7".parse().ok());
        assert_eq!(guess("203.0.113.121/24"), None);
        assert_eq!(guess("203.0.113.1/32"), None);
    }

    #[test]
    fn of_two_interfaces_without_an_address_neither_is_named() {
        let two = [
            interface("eth0", "", &["169.254.7.7/16"]),
            interface("eth1", "", &[]),
        ];
        assert!(uplink_address(&two).is_none() && uplink_without_address(&two).is_none());
    }
}
