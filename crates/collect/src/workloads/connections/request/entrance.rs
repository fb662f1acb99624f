//! Chooses the node and the container at which a request enters the swarm.

use crate::workloads::connections::listed::RunningContainer;
use crate::workloads::connections::published::serving_nodes;
use std::net::IpAddr;
use swarm_facts::host::Protocol;
use swarm_facts::link::Peer;
use swarm_facts::service::{PublishedPort, Service};
use swarm_facts::{GapReason, Host, NodeName, Snapshot};

/// In a larger swarm, a worker sends the request only if it runs the service. Otherwise `--all-nodes` would flood the site.
const MAX_SENDING_PEERS: usize = 4;

/// This node's view of the swarm.
pub(super) struct Surroundings<'a> {
    pub(super) snapshot: Snapshot,
    pub(super) peers: &'a [Peer],
    pub(super) containers: &'a [RunningContainer],
    /// A node that a manager says serves the port.
    pub(super) serving: Option<IpAddr>,
    /// Whether requests are sent from another machine, such as the runner of a pipeline.
    pub(super) is_off_node: bool,
}

impl Surroundings<'_> {
    pub(super) fn is_node(&self, addr: IpAddr) -> bool {
        addr.is_loopback() || node_at(addr, &self.snapshot, self.peers).is_some()
    }
}

/// Where the request enters the swarm.
pub(super) struct Entrance<'a> {
    pub(super) addr: IpAddr,
    /// The node at `addr`, unless it is this one.
    pub(super) other_node: Option<NodeName>,
    /// The service or plain container that has the port.
    pub(super) service: Option<String>,
    /// A local container of that service.
    pub(super) container: Option<&'a RunningContainer>,
    /// The port inside that container.
    pub(super) target: u16,
    /// Whether anything is known to have the port.
    pub(super) is_taken: bool,
}

impl<'a> Entrance<'a> {
    /// Whether outside clients can reach the same program on this port. Otherwise it may be meant only for this node.
    pub(super) fn is_public(&self, port: u16, surroundings: &Surroundings<'_>) -> bool {
        let Some(host) = surroundings.snapshot.hosts.first() else {
            return false;
        };
        let is_in_routing_mesh = behind_mesh_port(port, host).is_some();
        let is_seen_from_outside = surroundings.is_off_node && !self.addr.is_loopback();
        if is_in_routing_mesh || (is_seen_from_outside && [80, 443].contains(&port)) {
            return true;
        }
        if self.other_node.is_some() {
            return self.is_served_by_other_node(port, surroundings);
        }

        // A web server in front of the swarm may trust requests from the loopback address, so that address does not count.
        let is_public_web_port = [80, 443].contains(&port) && !self.addr.is_loopback();
        let is_web_server = is_public_web_port
            && swarm_facts::connection::sockets(host.listeners.items())
                .any(|socket| socket.port == port && socket.addr.is_unspecified());
        // A task's published port is always meant for clients. A plain container's counts only if it is a public web port.
        let is_published = self
            .container
            .is_some_and(|container| container.service().is_some() || is_public_web_port);
        is_published || is_web_server
    }

    fn is_served_by_other_node(&self, port: u16, surroundings: &Surroundings<'_>) -> bool {
        let snapshot = &surroundings.snapshot;
        let service = snapshot
            .services
            .items()
            .iter()
            .find(|service| Some(&service.name) == self.service.as_ref());
        let Some(service) = service else {
            // A worker lists no services, so it relies on the node that a manager has named.
            return surroundings.serving == Some(self.addr);
        };

        service
            .ports
            .iter()
            .filter(|mapping| mapping.published == port)
            .flat_map(|mapping| {
                serving_nodes(
                    service,
                    mapping,
                    snapshot.nodes.items(),
                    snapshot.tasks.items(),
                )
            })
            .any(|(node, addr)| addr == self.addr || node.addr == Some(self.addr))
    }

    /// Chooses the entrance for a port. `resolved` has the addresses of the URL's host. If one belongs to a node, that node is used.
    pub(super) fn find(
        port_number: u16,
        resolved: &[IpAddr],
        surroundings: &Surroundings<'a>,
    ) -> Result<Self, GapReason> {
        let Surroundings {
            snapshot,
            peers,
            containers,
            serving,
            is_off_node,
        } = surroundings;
        let host = snapshot
            .hosts
            .first()
            .ok_or_else(|| not_applicable("no node was examined"))?;
        let membership = &host.info.get().map_err(|gap| gap.why)?.swarm;

        let publishing = service_publishing(port_number, snapshot);
        let service_target = publishing.map(|(service, port)| (service.name.as_str(), port.target));
        // A worker knows the ports of the routing mesh, and those of its own tasks.
        let container_target = behind_host_port(port_number, containers);
        let (service, target) = service_target
            .or(behind_mesh_port(port_number, host))
            .or(container_target)
            .unzip();
        let container = containers
            .iter()
            .find(|container| Some(container.workload()) == service);
        let is_manager = membership.control_available;
        if !is_manager && container.is_none() && peers.len() > MAX_SENDING_PEERS {
            return Err(not_applicable("this worker runs no task behind that port"));
        }

        let mut sockets = swarm_facts::connection::sockets(host.listeners.items());
        let is_taken = service.is_some() || sockets.any(|socket| socket.port == port_number);
        let enter_at = |addr, other_node| {
            Ok(Self {
                addr,
                other_node,
                service: service.map(str::to_owned),
                container,
                target: target.unwrap_or(port_number),
                is_taken,
            })
        };

        for &addr in resolved.iter().filter(|addr| addr.is_ipv4()) {
            if addr.is_loopback() || has_address(host, addr) {
                return enter_at(addr, None);
            }
            if let Some(name) = node_at(addr, snapshot, peers) {
                return enter_at(addr, Some(name));
            }
        }

        // Another machine may have no route to the nodes, so it asks where any client would.
        if *is_off_node && let Some(&addr) = resolved.iter().min_by_key(|addr| addr.is_ipv6()) {
            return enter_at(addr, Some(NodeName(addr.to_string())));
        }

        // Prefer another node, because only then does the request pass the firewall and NAT as a client's request does.
        if let Some((service, port)) = publishing
            && let Some((node, addr)) = serving_nodes(
                service,
                port,
                snapshot.nodes.items(),
                snapshot.tasks.items(),
            )
            .find(|(node, _)| *is_off_node || node.id != membership.node_id)
        {
            return enter_at(addr, Some(node.name.clone()));
        }
        // Without a local container on the port, use the node that a manager has named.
        if container_target.is_none()
            && let Some(peer) = peers.iter().find(|peer| Some(peer.addr) == *serving)
        {
            return enter_at(peer.addr, Some(NodeName(peer.label())));
        }

        // A manager knows all published ports, so it sends the request even if nothing has the port. A worker may just not
        // know who has it.
        match membership.node_addr {
            Some(addr) if is_taken || is_manager => enter_at(addr, None),
            _ => Err(not_applicable(
                "this node knows of nothing that has that port",
            )),
        }
    }
}

fn not_applicable(reason: &str) -> GapReason {
    GapReason::NotApplicable {
        reason: reason.to_owned(),
    }
}

fn has_address(host: &Host, addr: IpAddr) -> bool {
    host.interfaces
        .items()
        .iter()
        .any(|interface| interface.holds(addr))
}

fn service_publishing(port_number: u16, snapshot: &Snapshot) -> Option<(&Service, &PublishedPort)> {
    let is_asked = |port: &&PublishedPort| {
        port.published == port_number && port.protocol == Some(Protocol::Tcp)
    };
    snapshot
        .services
        .items()
        .iter()
        .find_map(|service| Some((service, service.ports.iter().find(is_asked)?)))
}

/// The service behind a port of the routing mesh, and its target port.
fn behind_mesh_port(port_number: u16, host: &Host) -> Option<(&str, u16)> {
    let mut ports = host
        .networks
        .items()
        .iter()
        .flat_map(|network| &network.ports);
    let port = ports.find(|port| port.published == port_number)?;
    Some((port.service.as_str(), port.target))
}

/// The workload whose container on this node has a port, and its target port.
fn behind_host_port(port_number: u16, containers: &[RunningContainer]) -> Option<(&str, u16)> {
    containers.iter().find_map(|container| {
        Some((
            container.workload(),
            *container.public_ports().get(&port_number)?,
        ))
    })
}

fn node_at(addr: IpAddr, snapshot: &Snapshot, peers: &[Peer]) -> Option<NodeName> {
    if let Some(node) = snapshot
        .nodes
        .items()
        .iter()
        .find(|node| node.addr == Some(addr))
    {
        return Some(node.name.clone());
    }
    Some(NodeName(
        peers.iter().find(|peer| peer.addr == addr)?.label(),
    ))
}
