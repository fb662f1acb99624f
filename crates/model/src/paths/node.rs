//! A failed connection from a container to its own node, at the node's address or at the gateway of a bridge.

use super::Trace;
use super::listening::{
    ListenerMismatch, find_listener_mismatch, format_bind_hint, known_bind_setting,
    listening_program,
};
use crate::links::open_port::Frontend;
use crate::{Change, CheckContext, Remedy, Step};
use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::link::Outcome;

/// The port that Docker's documentation uses for the engine's metrics.
const METRICS_PORT: u16 = 9323;

/// A port of the client's node that takes no connection from containers.
pub struct NodePort<'a> {
    host: &'a Host,
    addr: IpAddr,
    port: u16,
    /// The process with a socket on the port; empty if it is not known.
    program: &'a str,
    /// Why no socket accepts the connection. `None` means that one does, so only the node's firewall can be in the way.
    mismatch: Option<ListenerMismatch>,
}

impl<'a> NodePort<'a> {
    /// Explains a failed connection, if it goes to the client's own node.
    pub(super) fn find(trace: &Trace<'a, '_>, ctx: &CheckContext<'a>) -> Option<Self> {
        let connect = trace.connects().next()?;
        let (_, node) = trace.workload.container?;
        let host = ctx.snapshot.hosts.iter().find(|host| host.name == *node)?;
        let is_node_address = host
            .interfaces
            .items()
            .iter()
            .flat_map(|interface| &interface.addresses)
            .any(|address| address.addr == connect.addr);
        if !is_node_address {
            return None;
        }

        let listeners = &host.listeners.get().ok()?.value;
        let program = listening_program(listeners, connect.port);
        let mismatch = find_listener_mismatch(listeners, &[connect.addr], connect.port);
        // Connections to a published port are forwarded to a container, so the node's own sockets say little about such a port.
        let is_published = is_published_port(connect.port, program, ctx);

        let is_explained = match mismatch {
            Some(ListenerMismatch::Elsewhere(_)) => true,
            Some(ListenerMismatch::OtherPorts(_) | ListenerMismatch::Silent) => !is_published,
            // A socket listens, so suspect the firewall, unless the connection was refused.
            None => !is_published && !matches!(connect.outcome, Outcome::Refused { .. }),
        };
        is_explained.then_some(Self {
            host,
            addr: connect.addr,
            port: connect.port,
            program,
            mismatch,
        })
    }

    /// What stops the connection, as a clause.
    pub(super) fn why(&self) -> String {
        let node = &self.host.name;
        let port = self.port;
        let program = if self.program.is_empty() {
            "a program"
        } else {
            self.program
        };

        match &self.mismatch {
            None => format!(
                "{program} listens there, and the firewall of {node} keeps containers from it"
            ),
            Some(why @ ListenerMismatch::Elsewhere(_)) => {
                format!("{program} on {node} listens on port {port} {why}")
            }
            Some(_) if port == METRICS_PORT => {
                format!("the engine of {node} serves no metrics there")
            }
            Some(_) => format!("nothing listens on port {port} of {node}"),
        }
    }

    pub(super) fn remedy(&self, client: &str) -> Remedy {
        let Self {
            host,
            addr,
            port,
            program,
            ..
        } = *self;

        match &self.mismatch {
            None => {
                remedy!("paths/admit-containers", host, port).with_commands([self.allow_command()])
            }
            Some(_) if port == METRICS_PORT => {
                let edit = Step::new(
                    host,
                    Change::EditJson {
                        file: host.daemon_json_path(),
                        pointer: "/metrics-addr".into(),
                        to: Some(format!("\"0.0.0.0:{METRICS_PORT}\"")),
                        rejected: false,
                    },
                );
                remedy!("paths/serve-metrics", host).then([edit, Step::restart_engine(host)])
            }
            Some(ListenerMismatch::Elsewhere(_)) => {
                let setting = format_bind_hint(known_bind_setting(program), port);
                remedy!("paths/listen-on-node", host, addr, port, setting)
            }
            Some(_) => remedy!("paths/start-on-node", host, client, port),
        }
    }

    /// The command that lets the containers of tasks connect to the port.
    fn allow_command(&self) -> String {
        let port = self.port;
        match Frontend::find(self.host) {
            Some(Frontend::Ufw) => {
                format!("ufw allow in on docker_gwbridge to any port {port} proto tcp")
            }
            Some(Frontend::Firewalld) => {
                let add = format!(
                    "--zone=\"$(firewall-cmd --get-zone-of-interface=docker_gwbridge || firewall-cmd --get-default-zone)\" --add-port={port}/tcp"
                );
                format!("firewall-cmd {add} && firewall-cmd --permanent {add}")
            }
            None => format!("iptables -I INPUT -i docker_gwbridge -p tcp --dport {port} -j ACCEPT"),
        }
    }
}

fn is_published_port(port: u16, program: &str, ctx: &CheckContext<'_>) -> bool {
    // Docker holds a socket for each published port, but the socket for metrics is dockerd's own.
    let is_held_by_docker = ["dockerd", "docker-proxy"].contains(&program) && port != METRICS_PORT;
    let mut service_ports = ctx
        .snapshot
        .services
        .items()
        .iter()
        .flat_map(|service| &service.ports);
    is_held_by_docker || service_ports.any(|service_port| service_port.published == port)
}
