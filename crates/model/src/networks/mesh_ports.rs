//! The ports of the routing mesh with their protocols, which the records of the ingress network leave out.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use swarm_facts::balancer::Sandbox;
use swarm_facts::host::{Listener, Owner, Protocol};
use swarm_facts::network::MeshPort;
use swarm_facts::service::{PublishedPort, Service};
use swarm_facts::{Gap, Host};

/// The protocols of the ports that are judged. Those for SCTP are left out, because neither its packets nor its sockets are known.
pub const PROTOCOLS: [Protocol; 2] = [Protocol::Tcp, Protocol::Udp];

/// A port that a service publishes through the routing mesh, for one protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PortInMesh<'a> {
    pub service: &'a str,
    pub published: u16,
    pub target: u16,
    pub protocol: Protocol,
    pub certainty: Certainty,
}

/// How much is known of the protocol of a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Certainty {
    Known,
    /// The number is published for this protocol, but perhaps by another service or to another target.
    Shared,
    /// Nothing names the protocol, and TCP is the default.
    Assumed,
}

impl PortInMesh<'_> {
    /// The port as the specification of its service has it.
    pub fn specified(&self) -> PublishedPort {
        let protocol = Some(self.protocol);
        PublishedPort {
            protocol,
            published: self.published,
            target: self.target,
            ingress: true,
        }
    }

    /// Whether the load balancer of the node has no rule for it. The engine writes that rule after it has published the port.
    pub fn is_unpublished(&self, host: &Host) -> bool {
        let Some(sandbox) = ingress_sandbox(host) else {
            return false;
        };
        match &sandbox.rules {
            Some(rules) => !rules
                .marked_ports
                .contains(&(self.published, self.protocol)),
            None => sandbox.backends.as_ref().is_some_and(Vec::is_empty),
        }
    }

    /// The socket of another program that keeps the engine from publishing it. That may be on any port of its service.
    pub fn held_by<'h>(&self, host: &'h Host, all: &[PortInMesh<'_>]) -> Option<&'h Listener> {
        if !self.is_unpublished(host) {
            return None;
        }
        let is_needed = |listener: &Listener| {
            all.iter()
                .filter(|port| port.service == self.service)
                .any(|port| {
                    port.published == listener.port
                        && (port.protocol == listener.protocol
                            || port.certainty == Certainty::Assumed)
                })
        };
        let mut listeners = host.listeners.peek()?.iter();
        listeners
            .find(|listener| PortHolder::of(listener) != PortHolder::Engine && is_needed(listener))
    }
}

/// `53/udp`, or only the number where the protocol is not known.
impl fmt::Display for PortInMesh<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.certainty {
            Certainty::Assumed => write!(f, "{}", self.published),
            Certainty::Known | Certainty::Shared => {
                write!(f, "{}/{}", self.published, self.protocol)
            }
        }
    }
}

/// Whether a client has just sent a request over IPv6 to the socket with which dockerd reserves a port. dockerd never reads it.
pub fn has_hanging_request(listener: &Listener) -> bool {
    listener
        .unread_seconds
        .is_some_and(|age| i64::from(age) < crate::freshness::CONTINUOUS.as_secs())
        && PortHolder::of(listener) == PortHolder::Engine
}

/// The ports that a node has to serve, sorted. A manager has the protocols in `services`; a worker shows them in the rules of its load
/// balancer and in the sockets of its engine.
pub fn mesh_ports<'a>(host: &'a Host, services: &[Service]) -> Result<Vec<PortInMesh<'a>>, Gap> {
    let ingress = host
        .networks
        .get()?
        .iter()
        .filter(|network| network.ingress);
    let mut by_number: BTreeMap<u16, Vec<&MeshPort>> = BTreeMap::new();
    for record in ingress.flat_map(|network| &network.ports) {
        by_number.entry(record.published).or_default().push(record);
    }
    let mut ports = BTreeSet::new();
    for (published, records) in by_number {
        let rules = ingress_sandbox(host).and_then(|sandbox| sandbox.rules.as_ref());
        let has_sctp = rules.is_some_and(|rules| rules.marked_sctp_ports.contains(&published));
        let on_node = protocols_on_node(host, published, records.len() - usize::from(has_sctp));
        let is_unambiguous = records.iter().all(|record| *record == records[0]);
        for record in records {
            let in_specification = protocols_in_specification(record, services);
            let (protocols, certainty) = if !in_specification.is_empty() {
                (
                    in_specification.into_iter().flatten().collect(),
                    Certainty::Known,
                )
            } else if on_node.is_empty() && !has_sctp {
                (vec![Protocol::Tcp], Certainty::Assumed)
            } else if is_unambiguous {
                (on_node.clone(), Certainty::Known)
            } else {
                (on_node.clone(), Certainty::Shared)
            };
            let (service, target) = (record.service.as_str(), record.target);
            let port = |protocol| PortInMesh {
                service,
                published,
                target,
                protocol,
                certainty,
            };
            ports.extend(protocols.into_iter().map(port));
        }
    }
    Ok(ports.into_iter().collect())
}

/// The load balancer of the routing mesh.
pub fn ingress_sandbox(host: &Host) -> Option<&Sandbox> {
    let ingress = host
        .networks
        .peek()?
        .iter()
        .find(|network| network.ingress)?;
    host.sandboxes
        .peek()?
        .iter()
        .find(|sandbox| sandbox.serves(ingress))
}

/// What has a socket on a published port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PortHolder {
    /// dockerd, which only reserves the port and accepts no connection.
    Engine,
    /// docker-proxy, which passes on what reaches it.
    Proxy,
    Other,
}

impl PortHolder {
    pub fn of(listener: &Listener) -> Self {
        match &listener.owner {
            Owner::Process { name, .. } if name.starts_with("docker-proxy") => Self::Proxy,
            Owner::Process { name, .. } if name.starts_with("docker") => Self::Engine,
            _ => Self::Other,
        }
    }
}

/// `None` stands for SCTP.
fn protocols_in_specification(record: &MeshPort, services: &[Service]) -> Vec<Option<Protocol>> {
    let service = services
        .iter()
        .find(|service| service.name == record.service);
    let ports = service.into_iter().flat_map(|service| &service.ports);
    ports
        .filter(|port| {
            port.ingress && (port.published, port.target) == (record.published, record.target)
        })
        .map(|port| port.protocol)
        .collect()
}

/// The protocols for which the node has set up a port number that is published `times` times.
fn protocols_on_node(host: &Host, published: u16, times: usize) -> Vec<Protocol> {
    let rules = ingress_sandbox(host).and_then(|sandbox| sandbox.rules.as_ref());
    let is_marked = |protocol: &Protocol| {
        rules.is_some_and(|rules| rules.marked_ports.contains(&(published, *protocol)))
    };
    let marked: Vec<Protocol> = PROTOCOLS.into_iter().filter(is_marked).collect();
    // A socket is weaker evidence: it may belong to a port in host mode.
    if marked.len() >= times {
        return marked;
    }
    let is_held = |protocol: &Protocol| {
        let mut listeners = host.listeners.peek().into_iter().flatten();
        listeners.any(|listener| {
            (listener.port, listener.protocol) == (published, *protocol)
                && PortHolder::of(listener) != PortHolder::Other
        })
    };
    PROTOCOLS
        .into_iter()
        .filter(|protocol| is_marked(protocol) || is_held(protocol))
        .collect()
}
