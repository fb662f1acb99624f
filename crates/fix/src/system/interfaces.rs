//! The network interfaces of this host.

use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::net::if_::InterfaceFlags;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

/// Whether an address belongs to this host. Trying to bind it would not tell, because `ip_nonlocal_bind` allows any address.
pub(super) fn holds(addr: IpAddr) -> bool {
    let mut entries = getifaddrs().into_iter().flatten();
    addr.is_unspecified()
        || addr.is_loopback()
        || entries.any(|entry| ip_address(&entry) == Some(addr))
}

/// The addresses of an interface.
pub(super) fn addresses(name: &str) -> Vec<IpAddr> {
    let entries = getifaddrs().into_iter().flatten();
    entries
        .filter(|entry| entry.interface_name == name)
        .filter_map(|entry| ip_address(&entry))
        .collect()
}

/// Whether the kernel has a route to an address, from an interface that has a carrier.
pub(super) fn has_route(to: SocketAddr) -> bool {
    let Ok(source) = source_address(to) else {
        return false;
    };
    let mut entries = getifaddrs().into_iter().flatten();
    entries.any(|entry| {
        ip_address(&entry) == Some(source) && entry.flags.contains(InterfaceFlags::IFF_RUNNING)
    })
}

fn source_address(to: SocketAddr) -> std::io::Result<IpAddr> {
    let any: IpAddr = if to.is_ipv4() {
        Ipv4Addr::UNSPECIFIED.into()
    } else {
        Ipv6Addr::UNSPECIFIED.into()
    };

    // Connecting a UDP socket looks up the route and sends nothing.
    let socket = UdpSocket::bind((any, 0))?;
    socket.connect(to)?;
    Ok(socket.local_addr()?.ip())
}

fn ip_address(entry: &InterfaceAddress) -> Option<IpAddr> {
    let address = entry.address.as_ref()?;
    match address.as_sockaddr_in() {
        Some(v4) => Some(v4.ip().into()),
        None => Some(address.as_sockaddr_in6()?.ip().into()),
    }
}
