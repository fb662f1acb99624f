//! Publishing a port on the nodes that run a task, without the routing mesh.

use crate::Change;
use crate::port_option;
use std::fmt::Display;
use swarm_facts::service::PublishedPort;

/// The commands that replace `old` with a port in host mode, and leave the ports in `kept` as they are.
pub fn publish_in_host_mode(
    service: &str,
    old: &PublishedPort,
    published: impl Display,
    target: u16,
    kept: &[PublishedPort],
) -> Vec<Change> {
    let new = PublishedPort {
        ingress: false,
        target,
        ..*old
    };
    let added = port_option::publish_add_value_at(&new, published);
    port_option::replace_port_commands(service, old, Some(added), kept)
}

#[cfg(test)]
mod tests {
    use super::*;
    use swarm_facts::host::Protocol;

    #[test]
    fn the_old_port_is_named_with_its_mode_and_protocol() {
        for (ingress, protocol, removed) in [
            (true, Protocol::Tcp, "53"),
            (true, Protocol::Udp, "target=53,protocol=udp"),
            (false, Protocol::Tcp, "mode=host,target=53"),
        ] {
            let old = PublishedPort {
                protocol: Some(protocol),
                published: 5353,
                target: 53,
                ingress,
            };
            let command =
                publish_in_host_mode("dns", &old, old.published, old.target, &[])[0].line();
            assert!(
                command.contains(&format!("--publish-rm {removed} ")),
                "{command}"
            );
        }
    }
}
