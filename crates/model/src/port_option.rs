//! The commands that move a published port, and the choice of a free one.

use crate::networks::mesh_ports::{PortInMesh, mesh_ports};
use crate::service_change::update_command;
use crate::{Change, CheckContext, UpdateOption};
pub use swarm_catalogue::port_value::{
    add_all, publish_add_value, publish_add_value_at, publish_rm_value, removed_with,
};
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
) -> Vec<Change> {
    let mut first = vec![UpdateOption::PublishRm.with(publish_rm_value(old))];
    first.extend(new.map(|new| UpdateOption::PublishAdd.with(new)));
    let second = add_all(removed_with(old, service_ports));

    let updates = [first, second].into_iter();
    updates
        .filter(|changes| !changes.is_empty())
        .map(|changes| update_command(changes, service))
        .collect()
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
    use swarm_facts::host::Protocol;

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
