//! A published port as the value of an option of `docker service update`.
//!
//! Source: docker/cli `cli/command/service/update.go`, `updatePorts`.

use crate::CheckContext;
use crate::networks::mesh_ports::{PortInMesh, mesh_ports};
use crate::service_change::update_command;
use std::fmt::Display;
use swarm_facts::host::Protocol;
use swarm_facts::service::PublishedPort;

/// The commands that remove the port `old` from a service, and publish `new` in its place.
///
/// `--publish-rm` also removes other ports with the same target. Restoring them takes a second update, because docker skips
/// `--publish-add` for a port that the service had before the update.
pub fn replace_port_commands(
    service: &str,
    old: &PublishedPort,
    new: Option<String>,
    service_ports: &[PublishedPort],
) -> Vec<String> {
    let add = new
        .map(|new| format!(" --publish-add {new}"))
        .unwrap_or_default();
    let mut updates = vec![format!("--publish-rm {}{add}", publish_rm_value(old))];
    updates.extend(add_all(removed_with(old, service_ports)));
    updates
        .iter()
        .map(|options| update_command(options, service))
        .collect()
}

/// The other ports that `--publish-rm` removes along with this one.
pub(crate) fn removed_with(
    port: &PublishedPort,
    service_ports: &[PublishedPort],
) -> impl Iterator<Item = PublishedPort> {
    let key = |port: &PublishedPort| (port.target, port.ingress, port.protocol);
    service_ports
        .iter()
        .filter(move |other| other.published != port.published && key(other) == key(port))
        .cloned()
}

/// The options that publish these ports; `None` without any.
pub(crate) fn add_all(ports: impl Iterator<Item = PublishedPort>) -> Option<String> {
    let options: Vec<String> = ports
        .map(|port| format!("--publish-add {}", publish_add_value(&port)))
        .collect();
    (!options.is_empty()).then(|| options.join(" "))
}

/// The ports that a service publishes. A worker knows only those of the routing mesh.
pub fn ports_of(service: &str, ctx: &CheckContext<'_>) -> Vec<PublishedPort> {
    if let Some(listed) = ctx.service_named(service) {
        return listed.ports.clone();
    }

    // Any node's mesh will do, because each node has all ports of the mesh.
    let no_services = &[];
    let ports = ctx
        .snapshot
        .hosts
        .iter()
        .find_map(|host| mesh_ports(host, no_services).ok())
        .unwrap_or_default();
    ports
        .iter()
        .filter(|port| port.service == service)
        .map(PortInMesh::specified)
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

/// Suggests a replacement for a port that is taken: the next free one, or for a privileged port such as 80, one from 8080 on.
pub fn free_port(taken: u16, in_use: impl Iterator<Item = u16> + Clone) -> u16 {
    const FIRST_UNPRIVILEGED: u16 = 1024;
    const UNPRIVILEGED_OFFSET: u16 = 8000;

    let first = if taken < FIRST_UNPRIVILEGED {
        taken + UNPRIVILEGED_OFFSET
    } else {
        taken.wrapping_add(1).max(FIRST_UNPRIVILEGED)
    };
    (first..=u16::MAX)
        .find(|port| in_use.clone().all(|used| used != *port))
        .unwrap_or(first)
}

/// The ports that services publish.
pub fn published_port_numbers(
    services: &[swarm_facts::service::Service],
) -> impl Iterator<Item = u16> + Clone {
    services
        .iter()
        .flat_map(|service| &service.ports)
        .map(|port| port.published)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_keeps_its_mode_and_protocol() {
        for (ingress, protocol, rm_value, add_value) in [
            (true, Some(Protocol::Tcp), "53", "54:53"),
            (
                true,
                Some(Protocol::Udp),
                "target=53,protocol=udp",
                "published=54,target=53,protocol=udp",
            ),
            (
                true,
                None,
                "target=53,protocol=sctp",
                "published=54,target=53,protocol=sctp",
            ),
            (
                false,
                Some(Protocol::Tcp),
                "mode=host,target=53",
                "mode=host,published=54,target=53",
            ),
        ] {
            let port = PublishedPort {
                protocol,
                published: 54,
                target: 53,
                ingress,
            };
            assert_eq!(publish_rm_value(&port), rm_value);
            assert_eq!(publish_add_value(&port), add_value);
        }
    }
}
