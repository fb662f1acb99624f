//! The network interfaces of this host.

use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::net::if_::InterfaceFlags;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

/// Whether an address means this host. A bind would not tell: with `ip_nonlocal_bind` it succeeds for any address.
pub(super) fn holds(addr: IpAddr) -> bool {
    let mut entries = getifaddrs().into_iter().flatten();
    addr.is_unspecified() || addr.is_loopback() || entries.any(|entry| ip(&entry) == Some(addr))
}

/// The addresses of an interface.
pub(super) fn addresses(name: &str) -> Vec<IpAddr> {
    let entries = getifaddrs().into_iter().flatten();
    entries
        .filter(|entry| entry.interface_name == name)
        .filter_map(|entry| ip(&entry))
        .collect()
}

/// Whether the kernel has a route to an address, from an interface that has a carrier.
pub(super) fn has_route(to: SocketAddr) -> bool {
    let any: IpAddr = if to.is_ipv4() {
        Ipv4Addr::UNSPECIFIED.into()
    } else {
        Ipv6Addr::UNSPECIFIED.into()
    };
    // Connecting a UDP socket looks up the route and sends nothing.
    let source = UdpSocket::bind((any, 0))
        .and_then(|socket| socket.connect(to).and_then(|()| socket.local_addr()));
    let Ok(source) = source else { return false };
    let mut entries = getifaddrs().into_iter().flatten();
    entries.any(|entry| {
        ip(&entry) == Some(source.ip()) && entry.flags.contains(InterfaceFlags::IFF_RUNNING)
    })
}

fn ip(entry: &InterfaceAddress) -> Option<IpAddr> {
    let address = entry.address.as_ref()?;
    address
        .as_sockaddr_in()
        .map(|v4| v4.ip().into())
        .or_else(|| Some(address.as_sockaddr_in6()?.ip().into()))
}
