//! Finds the process that holds a host port which a task needs.

use swarm_facts::host::{Listener, Owner};
use swarm_facts::service::Service;
use swarm_facts::swarm::{GOSSIP_PORT, MANAGER_PORT};
use swarm_facts::{Host, NodeName, Sourced};
use swarm_model::{CheckContext, Evidence, Remedy, Step, Target, port_option};

/// Servers whose systemd unit has the name of their process.
const SERVERS_WITH_UNIT: &[&str] = &[
    "apache2", "caddy", "haproxy", "httpd", "lighttpd", "nginx", "dnsmasq",
];

/// A process with a socket on the port.
pub(in crate::service) struct PortHolder<'a> {
    node: &'a NodeName,
    listeners: &'a Sourced<Vec<Listener>>,
    listener: &'a Listener,
    pid: u32,
    name: &'a str,
}

impl<'a> PortHolder<'a> {
    /// Searches those of `nodes` that were examined.
    pub(in crate::service) fn find(
        port: u16,
        nodes: &[NodeName],
        ctx: &CheckContext<'a>,
    ) -> Option<Self> {
        ctx.snapshot
            .hosts
            .iter()
            .filter(|host| nodes.contains(&host.name))
            .find_map(|host| Self::find_on_host(port, host))
    }

    fn find_on_host(port: u16, host: &'a Host) -> Option<Self> {
        let listeners = host.listeners.get().ok()?;
        for listener in listeners.iter().filter(|listener| listener.port == port) {
            let Owner::Process { pid, name } = &listener.owner else {
                continue;
            };
            // The ports of the swarm itself cannot be freed.
            if name == "dockerd" && [MANAGER_PORT, GOSSIP_PORT].contains(&port) {
                continue;
            }
            return Some(Self {
                node: &host.name,
                listeners,
                listener,
                pid: *pid,
                name,
            });
        }
        None
    }

    /// Whether the engine holds the port, for a container or for the routing mesh.
    fn is_engine(&self) -> bool {
        ["docker-proxy", "dockerd"].contains(&self.name)
    }

    /// Completes the sentence "node2 cannot start web: ...".
    pub(in crate::service) fn describe(&self) -> String {
        let Self {
            node,
            name,
            pid,
            listener,
            ..
        } = self;
        let holder = if self.is_engine() {
            "another container or service".to_owned()
        } else {
            format!("{name} (pid {pid})")
        };
        format!("{holder} holds host port {} on {node}", listener.port)
    }

    pub(in crate::service) fn evidence(&self) -> Evidence {
        let Self {
            name,
            pid,
            listener,
            ..
        } = self;
        Evidence::value(
            self.listeners,
            format!(
                "{name} (pid {pid}) listens on {}:{}",
                listener.addr, listener.port
            ),
        )
    }

    pub(in crate::service) fn remedy(&self, service: &Service) -> Remedy {
        let Self {
            node, name, pid, ..
        } = *self;
        let port = self.listener.port;
        let (text, command) = if self.is_engine() {
            (
                "stop the container that this lists",
                format!("docker ps --filter publish={port}"),
            )
        } else if SERVERS_WITH_UNIT.contains(&name) {
            (
                "stop it, and keep it from starting at boot",
                format!("systemctl disable --now {name}"),
            )
        } else {
            (
                "stop the unit that this names, and keep it from starting at boot",
                format!("systemctl status {pid}"),
            )
        };

        remedy!(
            "service/free-port",
            node,
            port,
            service = service.name,
            text
        )
        .with_commands([command])
        .then(self.publish_elsewhere(service))
    }

    /// The alternative to freeing the port: the service publishes one on which nothing listens on that node.
    fn publish_elsewhere(&self, service: &Service) -> Option<Step> {
        let taken = self.listener.port;
        let old = service.ports.iter().find(|port| port.published == taken)?;
        let free =
            port_option::free_port(taken, self.listeners.iter().map(|listener| listener.port));

        let new = port_option::publish_add_value_at(old, free);
        let commands =
            port_option::replace_port_commands(&service.name, old, Some(new), &service.ports);
        Some(
            step!("service/publish-elsewhere", Target::AnyManager)
                .with_commands(commands)
                .instead(),
        )
    }
}
