//! Lists the ports of this node that lead to containers.
//!
//! The engine does not say through which of its networks a container gets a port. The arguments of docker-proxy do.

use super::listed::RunningContainer;
use super::processes::Processes;
use crate::Session;
use crate::concurrency::spawn_detached;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use swarm_facts::artifact;
use swarm_facts::inventory::HostPort;

/// The target of each protocol and port of the node.
type Targets = BTreeMap<(String, SocketAddr), SocketAddr>;

pub(super) async fn list_host_ports(
    session: &Session,
    running: &[RunningContainer],
) -> Vec<HostPort> {
    let mut ports = Vec::from_iter(running.iter().flat_map(RunningContainer::host_ports));
    if ports.is_empty() {
        return ports;
    }

    let targets = read_targets(session).await.unwrap_or_default();
    for port in &mut ports {
        let listening = SocketAddr::new(port.addr, port.port);
        port.target = targets
            .get(&(port.protocol.to_string(), listening))
            .copied();
    }
    ports.sort_by_key(|port| (port.port, port.protocol, port.addr));
    ports
}

async fn read_targets(session: &Session) -> Option<Targets> {
    if session.off_node_gap().is_some() {
        return None;
    }
    let engine = session.fact::<artifact::EngineProcess>().await.peek()?;
    let dockerd = engine.running()?.pid;
    let read = move || {
        let processes = Processes::below(dockerd, Path::new("/proc")).all;
        let proxies = processes
            .iter()
            .filter(|child| child.name == "docker-proxy");
        Ok(proxies
            .filter_map(|proxy| parse_proxy(&proxy.command_line()))
            .collect())
    };
    spawn_detached(read).await.ok()
}

/// Source: moby `cmd/docker-proxy`.
fn parse_proxy(command_line: &[String]) -> Option<((String, SocketAddr), SocketAddr)> {
    let value = |flag: &str| {
        let mut words = command_line.iter();
        words.find(|word| *word == flag)?;
        words.next()
    };
    let end = |side: &str| {
        let addr: IpAddr = value(&format!("-{side}-ip"))?.parse().ok()?;
        let port = value(&format!("-{side}-port"))?.parse().ok()?;
        Some(SocketAddr::new(addr, port))
    };
    Some((
        (value("-proto")?.to_owned(), end("host")?),
        end("container")?,
    ))
}
