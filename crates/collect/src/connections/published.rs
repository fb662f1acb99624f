//! Half-open connections from a manager to the published ports of all nodes, and to those of its own plain proxies.

use super::Directory;
use crate::probe::tcp;
use crate::{Artifact, ArtifactLocation, Session, join_at_most};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use swarm_facts::connection::{PortProbe, Proxy};
use swarm_facts::host::Protocol;
use swarm_facts::service::{PublishedPort, Service, Task};
use swarm_facts::swarm::{Node, NodeState};
use swarm_facts::{TaskState, artifact};

const MAX_PROBES: usize = 192;
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);

pub(crate) async fn port_probes(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::PortProbes>("a connection to each published port");
    let directory = Directory::of(session).await;
    let services = directory.services();
    let proxies = directory.containers().iter().filter(|container| {
        container.service().is_none() && Proxy::in_image(&container.image).is_some()
    });
    let of_proxies: Vec<_> = proxies
        .flat_map(|proxy| {
            proxy
                .ports_at_all_addresses()
                .into_keys()
                .map(|port| (proxy.name(), port))
        })
        .collect();
    if session.elsewhere().is_some()
        || services.is_empty()
        || of_proxies.is_empty() && services.iter().all(|service| service.ports.is_empty())
    {
        return Vec::new();
    }
    let (nodes, tasks, sandboxes) = tokio::join!(
        session.fact::<artifact::Nodes>(),
        session.fact::<artifact::Tasks>(),
        session.fact::<artifact::Sandboxes>()
    );
    // A kernel without IPVS has no routing mesh to try.
    let has_mesh = sandboxes
        .items()
        .iter()
        .any(|sandbox| sandbox.backends.is_some());

    let mut targets = Vec::new();
    if let Some(info) = session.fact::<artifact::Info>().await.peek()
        && let Some(addr) = info.swarm.node_addr.filter(IpAddr::is_ipv4)
        && let Some(here) = nodes
            .items()
            .iter()
            .find(|node| node.id == info.swarm.node_id)
    {
        targets.extend(
            of_proxies
                .into_iter()
                .map(|(name, port)| (0, name, here, SocketAddr::new(addr, port))),
        );
    }
    for service in services
        .iter()
        .filter(|service| service.replicas != Some(0))
    {
        let ports = service
            .ports
            .iter()
            .filter(|port| port.protocol == Some(Protocol::Tcp) && port.published != 0);
        for port in ports.filter(|port| has_mesh || !port.ingress) {
            for (rank, (node, addr)) in
                serving_nodes(service, port, nodes.items(), tasks.items()).enumerate()
            {
                targets.push((
                    rank,
                    service.name.as_str(),
                    node,
                    SocketAddr::new(addr, port.published),
                ));
            }
        }
    }
    // In a large swarm, each port is tried on at least one node.
    targets.sort_by_key(|(rank, ..)| *rank);
    targets.truncate(MAX_PROBES.max(targets.partition_point(|(rank, ..)| *rank == 0)));
    let probes = targets
        .into_iter()
        .map(async |(_, service, node, addr)| PortProbe {
            service: service.to_owned(),
            node: node.name.clone(),
            addr,
            outcome: tcp::connect_despite_loss(addr, CONNECT_TIMEOUT).await,
        });
    vec![place.collected_as_json(&join_at_most(MAX_PROBES, probes).await)]
}

/// The nodes at which clients should reach a published port, with their addresses.
pub(super) fn serving_nodes<'a>(
    service: &Service,
    port: &PublishedPort,
    nodes: &'a [Node],
    tasks: &[Task],
) -> impl Iterator<Item = (&'a Node, IpAddr)> {
    let running = tasks.iter().filter(|task| {
        task.service == service.id && task.state == TaskState::Running && task.desired == task.state
    });
    let with_task: BTreeSet<_> = running.filter_map(|task| task.node.as_ref()).collect();
    let serves = move |node: &&Node| {
        node.state == NodeState::Ready && (port.ingress || with_task.contains(&node.id))
    };
    nodes.iter().filter(serves).filter_map(|node| {
        let of_manager = node
            .manager
            .as_ref()
            .and_then(|manager| manager.addr)
            .map(|addr| addr.ip());
        let addr = of_manager
            .or(node.addr)
            .filter(|addr| !addr.is_unspecified() && !addr.is_loopback())?;
        Some((node, addr))
    })
}
