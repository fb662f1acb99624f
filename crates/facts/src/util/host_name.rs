//! Names of hosts, which resolvers compare without case and without a final dot.

use std::net::IpAddr;

/// The form in which two names can be compared.
pub fn normalized(name: &str) -> String {
    name.strip_suffix('.').unwrap_or(name).to_ascii_lowercase()
}

pub fn is_same(one: &str, other: &str) -> bool {
    normalized(one) == normalized(other)
}

pub fn is_loopback(host: &str) -> bool {
    let host = normalized(host.trim_matches(['[', ']']));
    ["localhost", "ip6-localhost", "localhost.localdomain"].contains(&host.as_str())
        || host.parse().is_ok_and(|addr: IpAddr| addr.is_loopback())
}

/// Whether the name has the form of a container's default hostname.
pub fn is_container_id(name: &str) -> bool {
    name.len() == 12 && name.bytes().all(|digit| digit.is_ascii_hexdigit())
}
