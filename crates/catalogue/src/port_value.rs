//! A published port as the value of an option of `docker service update`.
//!
//! Source: docker/cli `cli/command/service/update.go`, `updatePorts`.

use crate::{ServiceChange, UpdateOption};
use std::fmt::Display;
use swarm_facts::host::Protocol;
use swarm_facts::service::PublishedPort;

/// The other ports that `--publish-rm` removes along with this one.
pub fn removed_with(
    port: &PublishedPort,
    service_ports: &[PublishedPort],
) -> impl Iterator<Item = PublishedPort> {
    let key = |port: &PublishedPort| (port.target, port.ingress, port.protocol);
    service_ports
        .iter()
        .filter(move |other| other.published != port.published && key(other) == key(port))
        .cloned()
}

/// The changes that publish these ports.
pub fn add_all(ports: impl Iterator<Item = PublishedPort>) -> Vec<ServiceChange> {
    let values = ports.map(|port| publish_add_value(&port));
    values
        .map(|value| UpdateOption::PublishAdd.with(value))
        .collect()
}

/// The value of `--publish-rm`, which removes all ports with the same target, mode and protocol.
pub fn publish_rm_value(port: &PublishedPort) -> String {
    match (mode_field(port), protocol_field(port)) {
        ("", "") => port.target.to_string(),
        (mode, protocol) => format!("{mode}target={}{protocol}", port.target),
    }
}

/// The value of `--publish-add`, in the short syntax for TCP through the routing mesh.
pub fn publish_add_value(port: &PublishedPort) -> String {
    match (mode_field(port), protocol_field(port)) {
        ("", "") => format!("{}:{}", port.published, port.target),
        _ => publish_add_value_at(port, port.published),
    }
}

/// The value of `--publish-add` with another published port, which may be a placeholder.
pub fn publish_add_value_at(port: &PublishedPort, published: impl Display) -> String {
    format!(
        "{}published={published},target={}{}",
        mode_field(port),
        port.target,
        protocol_field(port)
    )
}

fn mode_field(port: &PublishedPort) -> &'static str {
    if port.ingress { "" } else { "mode=host," }
}

fn protocol_field(port: &PublishedPort) -> &'static str {
    match port.protocol {
        Some(Protocol::Udp) => ",protocol=udp",
        Some(_) => "",
        // `Protocol` has no variant for SCTP.
        None => ",protocol=sctp",
    }
}
