//! Newer engines reach a registry on the loopback address only if their list of insecure registries is empty or has it.

use serde_json::Value;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::host::Address;
use swarm_facts::service::Service;
use swarm_facts::{Gap, Host};

pub const KEY: &str = "insecure-registries";
const FIRST_WITHOUT_IMPLIED_LOOPBACK: EngineVersion = EngineVersion(29, 10, 0);

/// The local registries of these services that dockerd would no longer reach once it has read its present settings.
pub fn refused_registries(host: &Host, services: &[Service]) -> Result<Vec<String>, Gap> {
    let listed = exclusive_list(host)?;
    Ok(listed.map_or_else(Vec::new, |listed| unlisted_registries(&listed, services)))
}

/// The insecure registries, if the engine adds none to them.
pub fn exclusive_list(host: &Host) -> Result<Option<Vec<String>>, Gap> {
    if EngineVersion::parse(&host.version.get()?.engine) < Some(FIRST_WITHOUT_IMPLIED_LOOPBACK) {
        return Ok(None);
    }

    let in_file = host.daemon_options()?.and_then(|options| options.get(KEY));
    if let Some(entries) = in_file.and_then(Value::as_array) {
        let texts = entries.iter().filter_map(Value::as_str);
        return Ok(Some(texts.map(str::to_owned).collect()));
    }
    let process = host.engine.get()?.running();
    let flags = process
        .into_iter()
        .flat_map(|process| process.flags("insecure-registry"));
    let flags = Vec::from_iter(flags.map(str::to_owned));
    Ok((!flags.is_empty()).then_some(flags))
}

pub fn unlisted_registries(listed: &[String], services: &[Service]) -> Vec<String> {
    let mut unlisted = BTreeSet::new();
    for service in services {
        if let Some((registry, _)) = service.image.split_once('/')
            && let Some(addr) = loopback_address(registry)
            && !listed.iter().any(|entry| allows(entry, registry, addr))
        {
            unlisted.insert(registry.to_owned());
        }
    }
    unlisted.into_iter().collect()
}

fn loopback_address(registry: &str) -> Option<IpAddr> {
    if registry.split(':').next() == Some("localhost") {
        return Some(Ipv4Addr::LOCALHOST.into());
    }
    let with_port = registry.parse().map(|addr: SocketAddr| addr.ip());
    let addr = with_port.or_else(|_| registry.parse()).ok()?;
    addr.is_loopback().then_some(addr)
}

/// An entry is a registry with its port, or a subnet. dockerd ignores a scheme before it.
fn allows(entry: &str, registry: &str, addr: IpAddr) -> bool {
    let entry = entry.split_once("://").map_or(entry, |(_, rest)| rest);
    entry == registry
        || entry
            .parse()
            .is_ok_and(|subnet: Address| subnet.covers(addr))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_local_registry_is_allowed_by_its_name_or_by_a_subnet() {
        let is_allowed =
            |entry, registry| allows(entry, registry, loopback_address(registry).unwrap());
        assert!(is_allowed("http://localhost:5000", "localhost:5000"));
        assert!(is_allowed("127.0.0.0/8", "localhost") && is_allowed("::1/128", "[::1]:5000"));
        assert!(!is_allowed("127.0.0.1", "127.0.0.1:5000"));
        assert!(!is_allowed("10.0.0.0/8", "127.0.0.1:5000"));
        assert_eq!(loopback_address("localhost.example.com"), None);
    }
}
