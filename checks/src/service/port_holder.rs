//! The program of a node that listens on a port which a task needs.

use swarm_facts::host::{Listener, Owner};
use swarm_facts::service::Service;
use swarm_facts::swarm::{GOSSIP_PORT, MANAGER_PORT};
use swarm_facts::{NodeName, Sourced};
use swarm_model::{CheckContext, Evidence, Remedy, Target, port_option};

/// Servers whose systemd unit has the name of their process.
const UNITS: &[&str] = &[
    "apache2", "caddy", "haproxy", "httpd", "lighttpd", "nginx", "dnsmasq",
];

/// A process with a socket on the port.
pub(super) struct Holder<'a> {
    node: &'a NodeName,
    listeners: &'a Sourced<Vec<Listener>>,
    listener: &'a Listener,
    pid: u32,
    name: &'a str,
}

impl<'a> Holder<'a> {
    /// The holder on the first of these nodes that was examined and shows one.
    pub(super) fn find(port: u16, nodes: &[NodeName], ctx: &CheckContext<'a>) -> Option<Self> {
        ctx.snapshot
            .hosts
            .iter()
            .filter(|host| nodes.contains(&host.name))
            .find_map(|host| {
                let listeners = host.listeners.get().ok()?;
                listeners
                    .iter()
                    .filter(|listener| listener.port == port)
                    .find_map(|listener| {
                        match &listener.owner {
                            // The ports of the swarm itself cannot be freed.
                            Owner::Process { name, .. }
                                if name == "dockerd"
                                    && [MANAGER_PORT, GOSSIP_PORT].contains(&port) =>
                            {
                                None
                            }
                            Owner::Process { pid, name } => Some(Self {
                                node: &host.name,
                                listeners,
                                listener,
                                pid: *pid,
                                name,
                            }),
                            _ => None,
                        }
                    })
            })
    }

    /// Whether the engine holds the port, for a container or for the routing mesh.
    fn is_engine(&self) -> bool {
        ["docker-proxy", "dockerd"].contains(&self.name)
    }

    /// As it follows "node2 cannot start web: ".
    pub(super) fn state(&self) -> String {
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

    pub(super) fn evidence(&self) -> Evidence {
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

    pub(super) fn remedy(&self, service: &Service) -> Remedy {
        let Self {
            node, name, pid, ..
        } = *self;
        let port = self.listener.port;
        let (text, command) = if self.is_engine() {
            (
                "stop the container that this lists",
                format!("docker ps --filter publish={port}"),
            )
        } else if UNITS.contains(&name) {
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
        let moved = service
            .ports
            .iter()
            .find(|it| it.published == port)
            .map(|own| {
                let free = port_option::free_port(
                    port,
                    self.listeners.iter().map(|listener| listener.port),
                );
                let commands = port_option::replace(
                    &service.name,
                    own,
                    Some(port_option::added_at(own, free)),
                    &service.ports,
                );
                step!("service/publish-elsewhere", Target::AnyManager)
                    .running(commands)
                    .instead()
            });
        remedy!(
            "service/free-port",
            node,
            port,
            service = service.name,
            text
        )
        .running([command])
        .then(moved)
    }
}
