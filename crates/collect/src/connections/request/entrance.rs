//! Chooses the node and the container at which a request enters the swarm.

use crate::connections::listed::RunningContainer;
use crate::connections::published::serving_nodes;
use std::net::IpAddr;
use swarm_facts::host::Protocol;
use swarm_facts::link::Peer;
use swarm_facts::service::{PublishedPort, Service};
use swarm_facts::{GapReason, Host, NodeName, Snapshot};

/// In a larger swarm, a worker sends the request only if it runs the service. Otherwise `--all-nodes` would flood the site.
const MAX_SENDING_PEERS: usize = 4;

/// What this node knows of the swarm.
pub(super) struct Surroundings<'a> {
    pub(super) snapshot: Snapshot,
    pub(super) peers: &'a [Peer],
    pub(super) containers: &'a [RunningContainer],
    /// A node that a manager says serves the port.
    pub(super) serving: Option<IpAddr>,
}

/// Where the request enters the swarm.
pub(super) struct Entrance<'a> {
    pub(super) addr: IpAddr,
    pub(super) other_node: Option<NodeName>,
    /// The service or plain container that has the port.
    pub(super) service: Option<String>,
    /// A container of it on this node.
    pub(super) container: Option<&'a RunningContainer>,
    /// The port inside that container.
    pub(super) target: u16,
    /// Whether anything is known to have the port.
    pub(super) is_taken: bool,
}

impl<'a> Entrance<'a> {
    /// Whether clients reach the same program there, and not one that only this node may talk to.
    pub(super) fn is_public(&self, port: u16, around: &Surroundings<'_>) -> bool {
        let (snapshot, serving) = (&around.snapshot, around.serving);
        let Some(host) = snapshot.hosts.first() else {
            return false;
        };
        let mut of_mesh = host
            .networks
            .items()
            .iter()
            .flat_map(|network| &network.ports);
        if of_mesh.any(|published| published.published == port) {
            return true;
        }
        if self.other_node.is_some() {
            let service = snapshot
                .services
                .items()
                .iter()
                .find(|service| Some(&service.name) == self.service.as_ref());
            let Some(service) = service else {
                return serving == Some(self.addr);
            };
            let published = service.ports.iter().filter(|own| own.published == port);
            let mut nodes = published.flat_map(|own| {
                serving_nodes(service, own, snapshot.nodes.items(), snapshot.tasks.items())
            });
            return nodes.any(|(node, addr)| addr == self.addr || node.addr == Some(self.addr));
        }
        // A web server in front of the swarm may trust requests from the loopback address.
        let is_web_server = [80, 443].contains(&port)
            && !self.addr.is_loopback()
            && swarm_facts::connection::sockets(host.listeners.items())
                .any(|socket| socket.port == port && socket.addr.is_unspecified());
        let is_published = self.container.is_some_and(|container| {
            container.service().is_some() || [80, 443].contains(&port) && !self.addr.is_loopback()
        });
        is_published || is_web_server
    }

    /// `named` has the addresses that the URL stands for. One of a node is used as it is.
    pub(super) fn find(
        number: u16,
        named: &[IpAddr],
        around: &Surroundings<'a>,
    ) -> Result<Self, GapReason> {
        let Surroundings {
            snapshot,
            peers,
            containers,
            serving,
        } = around;
        let not_here = |reason: &str| GapReason::NotApplicable {
            reason: reason.to_owned(),
        };
        let host = snapshot
            .hosts
            .first()
            .ok_or_else(|| not_here("no node was examined"))?;
        let own = &host.info.get().map_err(|gap| gap.why)?.swarm;
        let listed = service_publishing(number, snapshot);
        let of_service = listed.map(|(service, port)| (service.name.as_str(), port.target));
        // A worker knows the ports of the routing mesh, and those of its own tasks.
        let of_task = behind_host_port(number, containers);
        let (service, target) = of_service
            .or(behind_mesh_port(number, host))
            .or(of_task)
            .unzip();
        let container = containers
            .iter()
            .find(|container| Some(container.workload()) == service);
        if !own.control_available && container.is_none() && peers.len() > MAX_SENDING_PEERS {
            return Err(not_here("this worker runs no task behind that port"));
        }
        let mut sockets = swarm_facts::connection::sockets(host.listeners.items());
        let is_taken = service.is_some() || sockets.any(|socket| socket.port == number);
        let (service, target) = (service.map(str::to_owned), target.unwrap_or(number));
        let at = |addr, other_node| {
            Ok(Self {
                addr,
                other_node,
                service: service.clone(),
                container,
                target,
                is_taken,
            })
        };

        for &addr in named.iter().filter(|addr| addr.is_ipv4()) {
            if addr.is_loopback()
                || host
                    .interfaces
                    .items()
                    .iter()
                    .any(|interface| interface.holds(addr))
            {
                return at(addr, None);
            }
            if let Some(name) = node_at(addr, snapshot, peers) {
                return at(addr, Some(name));
            }
        }
        // Only a request to another node passes a firewall and the address translation, as that of a client does.
        if let Some((service, port)) = listed
            && let Some((node, addr)) = serving_nodes(
                service,
                port,
                snapshot.nodes.items(),
                snapshot.tasks.items(),
            )
            .find(|(node, _)| node.id != own.node_id)
        {
            return at(addr, Some(node.name.clone()));
        }
        if let Some(peer) = peers
            .iter()
            .find(|peer| Some(peer.addr) == *serving && of_task.is_none())
        {
            return at(peer.addr, Some(NodeName(peer.label())));
        }
        match own.node_addr {
            Some(addr) if is_taken || own.control_available => at(addr, None),
            _ => Err(not_here("this node knows of nothing that has that port")),
        }
    }
}

fn service_publishing(number: u16, snapshot: &Snapshot) -> Option<(&Service, &PublishedPort)> {
    let is_asked =
        |port: &&PublishedPort| port.published == number && port.protocol == Some(Protocol::Tcp);
    snapshot
        .services
        .items()
        .iter()
        .find_map(|service| Some((service, service.ports.iter().find(is_asked)?)))
}

/// The service behind a port of the routing mesh, and its target port.
fn behind_mesh_port(number: u16, host: &Host) -> Option<(&str, u16)> {
    let mut ports = host
        .networks
        .items()
        .iter()
        .flat_map(|network| &network.ports);
    let port = ports.find(|port| port.published == number)?;
    Some((port.service.as_str(), port.target))
}

/// The workload whose container on this node has a port, and its target port.
fn behind_host_port(number: u16, containers: &[RunningContainer]) -> Option<(&str, u16)> {
    containers.iter().find_map(|container| {
        Some((
            container.workload(),
            *container.public_ports().get(&number)?,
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
