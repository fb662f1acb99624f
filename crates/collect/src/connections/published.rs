//! Half-open connections from a manager to the published ports of all nodes.

use super::Directory;
use crate::probe::tcp;
use crate::{Artifact, ArtifactLocation, Session, join_all};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;
use swarm_facts::connection::PortProbe;
use swarm_facts::host::Protocol;
use swarm_facts::swarm::NodeState;
use swarm_facts::{TaskState, artifact};

const MAX_PROBES: usize = 192;
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);

pub(crate) async fn port_probes(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::PortProbes>("a connection to each published port");
    let services = Directory::of(session).await.services();
    if session.elsewhere().is_some() || services.iter().all(|service| service.ports.is_empty()) {
        return Vec::new();
    }
    let (nodes, tasks, sandboxes) = tokio::join!(
        session.fact::<artifact::Nodes>(),
        session.fact::<artifact::Tasks>(),
        session.fact::<artifact::Sandboxes>()
    );
    // A kernel without IPVS has no routing mesh to try.
    let has_mesh = sandboxes.items().iter().any(|sandbox| sandbox.backends.is_some());
    let running =
        tasks.items().iter().filter(|task| task.state == TaskState::Running && task.desired == task.state);
    let placed: BTreeSet<_> = running.filter_map(|task| Some((&task.service, task.node.as_ref()?))).collect();

    let mut targets = Vec::new();
    for service in services.iter().filter(|service| service.replicas != Some(0)) {
        for port in
            service.ports.iter().filter(|port| port.protocol == Some(Protocol::Tcp) && port.published != 0)
        {
            let ready = nodes.items().iter().filter(|node| node.state == NodeState::Ready);
            let serving =
                ready.filter(
                    |node| if port.ingress { has_mesh } else { placed.contains(&(&service.id, &node.id)) },
                );
            for (rank, node) in serving.enumerate() {
                let of_manager = node.manager.as_ref().and_then(|manager| manager.addr).map(|addr| addr.ip());
                if let Some(addr) =
                    of_manager.or(node.addr).filter(|addr| !addr.is_unspecified() && !addr.is_loopback())
                {
                    targets.push((rank, service, node, SocketAddr::new(addr, port.published)));
                }
            }
        }
    }
    // In a large swarm, each port is tried somewhere before any is tried everywhere.
    targets.sort_by_key(|(rank, ..)| *rank);
    targets.truncate(MAX_PROBES);
    let probes = targets.into_iter().map(async |(_, service, node, addr)| PortProbe {
        service: service.name.clone(),
        node: node.name.clone(),
        addr,
        outcome: tcp::connect_despite_loss(addr, CONNECT_TIMEOUT).await,
    });
    vec![place.collected_as_json(&join_all(probes).await)]
}
