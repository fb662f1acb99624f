//! A node's identity. The engine is asked first, and the swarm's files answer if the engine is down.

use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::swarm::saved_ip;

/// The engine sends an empty string for an unknown value.
pub(super) fn non_empty(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

pub(super) fn node_id(host: &Host) -> Option<String> {
    if let Ok(info) = host.info.get()
        && let Some(id) = non_empty(info.swarm.node_id.as_str())
    {
        return Some(id);
    }
    non_empty(&host.certificate.get().ok()?.value.as_ref()?.common_name)
}

pub(super) fn cluster_id(host: &Host) -> Option<String> {
    host.swarm_id().map(str::to_owned)
}

pub(super) fn advertise_addr(host: &Host) -> Option<IpAddr> {
    if let Ok(info) = host.info.get() {
        return info.swarm.node_addr;
    }
    // The engine is down. Its state file has an advertise address only if one was given, and else the local one counts.
    let state = host.swarm_state.get().ok()?.value.as_ref()?;
    saved_ip(&state.advertise_addr).or_else(|| state.local_addr.parse().ok())
}

/// The series of its kernel, such as `6.1`.
pub(super) fn kernel_series(host: &Host) -> Option<String> {
    let numbers: Vec<&str> = host.os.get().ok()?.kernel.split('.').take(2).collect();
    non_empty(&numbers.join("."))
}

/// The MTU of the interface with the address that its engine advertises.
pub(super) fn underlay_mtu(host: &Host) -> Option<String> {
    let addr = host.info.get().ok()?.swarm.node_addr?;
    let underlay = host
        .interfaces
        .items()
        .iter()
        .find(|interface| interface.holds(addr))?;
    Some(underlay.mtu.to_string())
}

/// The sorted MAC addresses of its plain interfaces: those without a kind such as `bridge`, `veth` or `vxlan`.
pub(super) fn macs(host: &Host) -> Vec<String> {
    let plain = host
        .interfaces
        .items()
        .iter()
        .filter(|interface| interface.kind.is_empty());
    let mut macs: Vec<String> = plain
        .filter_map(|interface| non_empty(&interface.mac))
        .collect();
    macs.sort();
    macs
}
