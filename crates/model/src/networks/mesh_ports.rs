//! The ports of the routing mesh with their protocols, which the records of the ingress network leave out.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use swarm_facts::balancer::Sandbox;
use swarm_facts::engine::Info;
use swarm_facts::host::{Listener, Owner, Protocol};
use swarm_facts::network::MeshPort;
use swarm_facts::service::{PublishedPort, Service};
use swarm_facts::{Gap, Host};

/// The protocols that are checked. SCTP is left out, because neither its packets nor its sockets are collected.
pub const PROTOCOLS: [Protocol; 2] = [Protocol::Tcp, Protocol::Udp];

/// A port that a service publishes through the routing mesh, for one protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PortInMesh<'a> {
    pub service: &'a str,
    pub published: u16,
    pub target: u16,
    pub protocol: Protocol,
    pub certainty: ProtocolCertainty,
}

/// How much is known of the protocol of a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ProtocolCertainty {
    Known,
    /// The number is published for this protocol, but perhaps by another service or to another target.
    Shared,
    /// Nothing names the protocol, and TCP is the default.
    Assumed,
}

impl PortInMesh<'_> {
    /// Converts to the form that a service's specification uses.
    pub fn specified(&self) -> PublishedPort {
        let protocol = Some(self.protocol);
        PublishedPort {
            protocol,
            published: self.published,
            target: self.target,
            ingress: true,
        }
    }

    /// Whether the node's load balancer lacks the rule that the engine writes after it has published the port.
    /// If the load balancer was not examined, the port counts as published.
    pub fn is_unpublished(&self, host: &Host) -> bool {
        let Some(sandbox) = ingress_sandbox(host) else {
            return false;
        };
        match sandbox.protocols_of(self.published) {
            // nftables has the port in its map before the engine tries to publish it, so there only Docker's socket tells.
            _ if host.info.peek().is_some_and(Info::uses_nftables) => {
                !has_docker_socket(host, self.published, self.protocol)
            }
            Some(protocols) => !protocols.contains(&Some(self.protocol)),
            // The rules were not read, so go by a load balancer without any backend.
            None => sandbox.backends.as_ref().is_some_and(Vec::is_empty),
        }
    }

    /// The socket of another program that keeps the engine from publishing this port. The socket may be on any of the service's
    /// ports, because one conflict keeps them all from being published.
    pub fn held_by<'h>(
        &self,
        host: &'h Host,
        all_ports: &[PortInMesh<'_>],
    ) -> Option<&'h Listener> {
        if !self.is_unpublished(host) {
            return None;
        }

        let service_ports: Vec<_> = all_ports
            .iter()
            .filter(|port| port.service == self.service)
            .collect();
        host.listeners
            .peek()?
            .iter()
            .filter(|listener| PortHolder::of(listener) != PortHolder::Engine)
            .find(|listener| {
                service_ports
                    .iter()
                    .any(|port| port.conflicts_with(listener))
            })
    }

    fn conflicts_with(&self, listener: &Listener) -> bool {
        let may_share_protocol =
            self.protocol == listener.protocol || self.certainty == ProtocolCertainty::Assumed;
        self.published == listener.port && may_share_protocol
    }
}

/// Shows `53/udp`, or only the number if the protocol is not known.
impl fmt::Display for PortInMesh<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.certainty {
            ProtocolCertainty::Assumed => write!(f, "{}", self.published),
            ProtocolCertainty::Known | ProtocolCertainty::Shared => {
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
        let inferred = infer_protocols(host, published, &records);
        for record in records {
            let (protocols, certainty) = match protocols_in_specification(record, services) {
                Some(protocols) => (protocols, ProtocolCertainty::Known),
                None => inferred.clone(),
            };
            for protocol in protocols {
                ports.insert(PortInMesh {
                    service: &record.service,
                    published,
                    target: record.target,
                    protocol,
                    certainty,
                });
            }
        }
    }
    Ok(ports.into_iter().collect())
}

/// Works out the protocols of the `records` for one port number from the node alone.
fn infer_protocols(
    host: &Host,
    published: u16,
    records: &[&MeshPort],
) -> (Vec<Protocol>, ProtocolCertainty) {
    let has_sctp = protocols_in_balancer(host, published).contains(&None);
    // There is one record for each protocol, so all but that for SCTP have to be TCP or UDP.
    let tcp_and_udp_count = records.len() - usize::from(has_sctp);
    let protocols = protocols_on_node(host, published, tcp_and_udp_count);

    let shows_no_protocol = protocols.is_empty() && !has_sctp;
    // If the records differ in their service or target, the node does not show which protocol belongs to which.
    let are_records_equal = records.iter().all(|record| *record == records[0]);
    if shows_no_protocol {
        (vec![Protocol::Tcp], ProtocolCertainty::Assumed)
    } else if are_records_equal {
        (protocols, ProtocolCertainty::Known)
    } else {
        (protocols, ProtocolCertainty::Shared)
    }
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

/// The program that has a socket on a published port.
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

/// Returns `None` if no known service has this port, and an empty list if it is published only for SCTP.
fn protocols_in_specification(record: &MeshPort, services: &[Service]) -> Option<Vec<Protocol>> {
    let service = services
        .iter()
        .find(|service| service.name == record.service)?;
    let ports: Vec<_> = service
        .ports
        .iter()
        .filter(|port| {
            port.ingress && port.published == record.published && port.target == record.target
        })
        .collect();
    if ports.is_empty() {
        return None;
    }

    Some(ports.iter().filter_map(|port| port.protocol).collect())
}

/// The protocols for which the node has set up a port number.
fn protocols_on_node(host: &Host, published: u16, expected_count: usize) -> Vec<Protocol> {
    let in_balancer = protocols_in_balancer(host, published);
    let with_rule: Vec<Protocol> = in_balancer.into_iter().flatten().collect();
    if with_rule.len() >= expected_count {
        return with_rule;
    }

    // A socket may belong to a port in host mode, so sockets count only if rules are missing.
    PROTOCOLS
        .into_iter()
        .filter(|protocol| {
            with_rule.contains(protocol) || has_docker_socket(host, published, *protocol)
        })
        .collect()
}

/// The protocols for which the load balancer has a rule. `None` stands for SCTP.
fn protocols_in_balancer(host: &Host, published: u16) -> BTreeSet<Option<Protocol>> {
    ingress_sandbox(host)
        .and_then(|sandbox| sandbox.protocols_of(published))
        .unwrap_or_default()
}

fn has_docker_socket(host: &Host, port: u16, protocol: Protocol) -> bool {
    let mut listeners = host.listeners.peek().into_iter().flatten();
    listeners.any(|listener| {
        listener.port == port
            && listener.protocol == protocol
            && PortHolder::of(listener) != PortHolder::Other
    })
}
