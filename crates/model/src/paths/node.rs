//! A dependency on the node of the client itself: at its address, or at the gateway of a bridge.

use super::Trace;
use super::listening::{ListenerMismatch, deaf, owner};
use crate::links::open_port::Frontend;
use crate::{CheckContext, Remedy, Step};
use std::net::IpAddr;
use swarm_catalogue::programs::PROGRAMS;
use swarm_facts::Host;
use swarm_facts::link::Outcome;

/// The port that Docker's documentation gives the metrics of the engine.
const METRICS: u16 = 9323;

/// A port of the client's node that takes no connection from containers.
pub struct NodePort<'a> {
    host: &'a Host,
    addr: IpAddr,
    port: u16,
    /// The process with a socket on the port; empty if it is not known.
    program: &'a str,
    /// Why no socket accepts the connection. If one does, only the firewall of the node is between.
    deaf: Option<ListenerMismatch>,
}

impl<'a> NodePort<'a> {
    /// For a connection that failed. A port that a service publishes has another path.
    pub(super) fn find(trace: &Trace<'a, '_>, ctx: &CheckContext<'a>) -> Option<Self> {
        let (connect, (_, node)) = (trace.connects().next()?, trace.client_service.container?);
        let (addr, port) = (connect.addr, connect.port);
        let host = ctx.snapshot.hosts.iter().find(|host| host.name == *node)?;
        host.interfaces
            .get()
            .ok()?
            .iter()
            .flat_map(|it| &it.addresses)
            .find(|it| it.addr == addr)?;
        let listeners = &host.listeners.get().ok()?.value;
        let (program, deaf) = (owner(listeners, port), deaf(listeners, &[addr], port));
        let services = ctx.snapshot.services.get();
        let is_published = (["dockerd", "docker-proxy"].contains(&program) && port != METRICS)
            || services
                .iter()
                .flat_map(|all| all.iter())
                .flat_map(|it| &it.ports)
                .any(|it| it.published == port);
        let is_explained = deaf.is_some() || !matches!(connect.outcome, Outcome::Refused { .. });
        let is_loopback = matches!(deaf, Some(ListenerMismatch::Elsewhere(_)));
        (is_explained && (is_loopback || !is_published)).then_some(Self {
            host,
            addr,
            port,
            program,
            deaf,
        })
    }

    /// What stops the connection, as a clause.
    pub(super) fn why(&self) -> String {
        let (node, port) = (&self.host.name, self.port);
        let program = if self.program.is_empty() {
            "a program"
        } else {
            self.program
        };
        match &self.deaf {
            None => format!(
                "{program} listens there, and the firewall of {node} keeps containers from it"
            ),
            Some(why @ ListenerMismatch::Elsewhere(_)) => {
                format!("{program} on {node} listens on port {port} {why}")
            }
            Some(_) if port == METRICS => format!("the engine of {node} serves no metrics there"),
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
        match &self.deaf {
            None => remedy!("paths/admit-containers", host, port).running([self.allow()]),
            Some(_) if port == METRICS => {
                let (file, to) = (
                    host.daemon_json_path(),
                    Some(format!("\"0.0.0.0:{METRICS}\"")),
                );
                let edit = Step::EditJson {
                    node: host.into(),
                    file,
                    pointer: "/metrics-addr".into(),
                    to,
                    rejected: false,
                };
                remedy!("paths/serve-metrics", host).then([edit, Step::restart_engine(host)])
            }
            Some(ListenerMismatch::Elsewhere(_)) => {
                let setting = PROGRAMS
                    .bind_settings
                    .iter()
                    .find(|(of, _)| program.starts_with(*of));
                let setting =
                    setting.map(|(_, it)| format!(" ({})", it.replace("PORT", &port.to_string())));
                remedy!(
                    "paths/listen-on-node",
                    host,
                    addr,
                    port,
                    setting = setting.unwrap_or_default()
                )
            }
            Some(_) => remedy!("paths/start-on-node", host, client, port),
        }
    }

    /// The command that lets the containers of tasks connect to the port.
    fn allow(&self) -> String {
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
