//! The addresses of one host: which interface has which, and which of them other nodes can reach.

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

/// Whether an interface has `addr` in the network of the address that this node advertises, beside it or on `lo`: there it is the
/// address of another host, and not one that every host has for itself.
pub fn is_beside_own(host: &Host, addr: IpAddr) -> Result<bool, Gap> {
    let own = host.info.get()?.swarm.node_addr.filter(|own| *own != addr);
    let is_own = |address: &Address| Some(address.addr) == own && address.covers(addr);
    let interfaces = host.interfaces.get()?;
    let uplink = interfaces
        .iter()
        .find(|one| one.addresses.iter().any(is_own));
    let on_loopback = || {
        interfaces
            .iter()
            .any(|one| one.name == "lo" && one.holds(addr))
    };
    Ok(uplink.is_some_and(|one| one.holds(addr) || on_loopback()))
}

/// Whether a bridge of Docker on this host has `addr` although the address is in the network of the address that this node
/// advertises: the subnet of the bridge overlaps that network, where another host has `addr`.
pub fn is_hidden_by_bridge(host: &Host, addr: IpAddr) -> Result<bool, Gap> {
    let own = host.info.get()?.swarm.node_addr;
    let interfaces = host.interfaces.get()?;
    let on_its_network = |address: &Address| Some(address.addr) == own && address.covers(addr);
    let mut uplinks = interfaces.iter().filter(|one| !is_docker_bridge(one));
    Ok(interfaces
        .iter()
        .any(|one| is_docker_bridge(one) && one.holds(addr))
        && uplinks.any(|one| one.addresses.iter().any(on_its_network)))
}

/// Whether the interface is a bridge that the engine creates with the same address on every host.
pub fn is_docker_bridge(interface: &Interface) -> bool {
    let numbered = |id: &str| id.len() == 12 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    matches!(interface.name.as_str(), "docker0" | "docker_gwbridge")
        || interface.name.strip_prefix("br-").is_some_and(numbered)
}

/// Whether other hosts can reach the address at all: not loopback, not link-local, not unspecified.
pub fn is_routable(addr: IpAddr) -> bool {
    let link_local = match addr {
        IpAddr::V4(addr) => addr.is_link_local(),
        IpAddr::V6(addr) => addr.segments()[0] & 0xffc0 == 0xfe80,
    };
    !link_local && !addr.is_loopback() && !addr.is_unspecified()
}

/// The first routable address of an uplink, IPv4 before IPv6, with its interface.
pub fn uplink_address(interfaces: &[Interface]) -> Option<(&str, &Address)> {
    uplinks(interfaces).find_map(|uplink| Some((uplink.name.as_str(), routable_address(uplink)?)))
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

/// The private address of a host that advertises a public one which no interface has: NAT is between them. A node that joined
/// with `--advertise-addr` saves no local address.
pub fn private_side_of(advertised: IpAddr, interfaces: &[Interface]) -> Option<IpAddr> {
    let (_, uplink) = uplink_address(interfaces)?;
    let held = interfaces
        .iter()
        .any(|interface| interface.holds(advertised));
    (!held && is_private(uplink.addr) && is_routable(advertised) && !is_private(advertised))
        .then_some(uplink.addr)
}

/// Whether the address is for use inside a site (RFC 1918, RFC 4193) or behind the NAT of a provider (RFC 6598).
pub fn is_private(addr: IpAddr) -> bool {
    match addr {
        IpAddr::V4(addr) => {
            addr.is_private() || (addr.octets()[0] == 100 && addr.octets()[1] & 0xc0 == 64)
        }
        IpAddr::V6(addr) => addr.segments()[0] & 0xfe00 == 0xfc00,
    }
}

/// Stands for any host behind the default route. It is an address for benchmarks, because examples put those for documentation on allow lists.
pub const OUTSIDE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(198, 19, 255, 254));

/// Whether an address can be reached from the Internet.
pub fn is_public(addr: IpAddr) -> bool {
    match addr {
        IpAddr::V4(v4) => is_routable(addr) && !is_private(addr) && !v4.is_documentation(),
        IpAddr::V6(addr) => {
            addr.segments()[0] & 0xe000 == 0x2000 && addr.segments()[..2] != [0x2001, 0x0db8]
        }
    }
}

/// The interface that is up and has no routable address, where there is exactly one: it lost the address it had.
pub fn uplink_without_address(interfaces: &[Interface]) -> Option<&Interface> {
    let bare = uplinks(interfaces).filter(|uplink| routable_address(uplink).is_none());
    only(bare)
}

/// The interface that is down, where there is exactly one: the network of the nodes may have been behind it.
pub fn stopped_uplink(interfaces: &[Interface]) -> Option<&Interface> {
    let stopped = interfaces.iter().filter(|one| !one.up && leads_out(one));
    only(stopped)
}

/// Interfaces that can lead to other nodes.
fn uplinks(interfaces: &[Interface]) -> impl Iterator<Item = &Interface> {
    interfaces.iter().filter(|one| one.up && leads_out(one))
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
    use super::{uplink_address, uplink_without_address};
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
    fn of_two_interfaces_without_an_address_neither_is_named() {
        let two = [
            interface("eth0", "", &["169.254.7.7/16"]),
            interface("eth1", "", &[]),
        ];
        assert!(uplink_address(&two).is_none() && uplink_without_address(&two).is_none());
    }
}
