//! Follows probes that get no answer through the network namespaces of this node. It only watches, and adds no rule or table.

mod follow;
mod misaddressed;
mod routing;
mod tap;
mod unresolved;

use crate::connections::request;
use crate::{Artifact, ArtifactLocation, Session, firewall, join_all, overlay, spawn_detached};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use swarm_facts::connection::request::Reply;
use swarm_facts::connection::{Client, sockets};
use swarm_facts::container::Container;
use swarm_facts::link::Outcome;
use swarm_facts::loss::{Loss, Namespace};
use swarm_facts::network::Network;
use swarm_facts::{ContainerId, FactGroup, Host, Snapshot, artifact};

/// The most failed connections that are followed.
const MAX_FOLLOWED: usize = 3;
/// The most tasks that are probed from their own node.
const MAX_TASKS: usize = 16;

/// The losses on this node; no artifact where there is none.
pub(super) async fn losses(session: &Session, clients: &[Client]) -> Option<Artifact> {
    let place =
        ArtifactLocation::of::<artifact::Losses>("a probe, watched in each network namespace");
    let unanswered = unanswered(clients);
    if unanswered.is_empty() && !session.options.has_requests() {
        return None;
    }

    let snapshot = Snapshot::from_bundle(
        &session
            .partial(&[
                FactGroup::Networks,
                FactGroup::Containers,
                FactGroup::TaskNetns,
            ])
            .await,
    );
    let node = Node {
        host: snapshot.hosts.first()?,
        files: overlay::namespaces(session).await.ok()?,
    };
    let containers = node.host.containers.items();
    let mut ways = Vec::new();
    for (client, target) in unanswered.into_iter().take(MAX_FOLLOWED) {
        let client = containers.iter().find(|container| container.id == *client);
        ways.extend(client.map(|client| node.way(task(client), target)));
    }
    let request = request::outcomes(session)
        .await
        .sent()
        .min_by_key(|request| request.front.reply != Reply::Unreachable);
    let front_service = request.and_then(|request| request.service.as_ref());
    let proxy = containers
        .iter()
        .find(|container| front_service == Some(&container.service_name));
    if let Some(request) = request
        && request.front.reply == Reply::Unreachable
    {
        let mut way = node.way(Namespace::Node, request.front.addr);
        for ingress in node
            .host
            .networks
            .items()
            .iter()
            .filter(|network| network.ingress)
        {
            way.watched.extend(node.of_network(ingress));
        }
        way.watched.extend(proxy.map(task));
        ways.push(way);
    }
    // A client on another node sees only that its packets leave. The rest of their way shows here.
    if request::may_have_failed(session).await {
        ways.extend(
            containers
                .iter()
                .filter_map(|container| node.last_hop(container))
                .take(MAX_TASKS),
        );
    }
    let rules = firewall::Reader::of(session).await;
    let followed = join_all(
        ways.into_iter()
            .map(|way| spawn_detached(move || Ok(follow::follow(way, rules).ok().flatten()))),
    )
    .await;
    let mut losses: Vec<Loss> = followed.into_iter().flatten().flatten().collect();
    if let Some(proxy) = proxy {
        losses.extend(lost_replies(proxy, session).await);
    }
    (!losses.is_empty()).then(|| place.collected_as_json(&losses))
}

/// The probes that got no answer, each with the container that sent it.
fn unanswered(clients: &[Client]) -> Vec<(&ContainerId, SocketAddr)> {
    let mut unanswered = Vec::new();
    for client in clients {
        let probes = client
            .dependencies
            .iter()
            .flat_map(|dependency| &dependency.probe);
        for connect in probes.flat_map(|probe| &probe.connects) {
            if !is_answer(&connect.outcome) {
                unanswered.push((
                    &client.container,
                    SocketAddr::new(connect.addr, connect.port),
                ));
            }
        }
    }
    unanswered.dedup();
    unanswered
}

/// Where the replies of a proxy with ports on the host are lost on their way to clients.
async fn lost_replies(proxy: &Container, session: &Session) -> Option<Loss> {
    if proxy.ports.is_empty() {
        return None;
    }
    let (namespace, addr) = (task(proxy), outer_address(proxy)?);
    let peers = session.peer_addresses().await;
    spawn_detached(move || Ok(routing::to_clients(namespace, addr, &peers)))
        .await
        .ok()?
}

fn is_answer(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Open | Outcome::Refused { .. })
}

fn task(container: &Container) -> Namespace {
    Namespace::Task {
        service: container.service_name.clone(),
        pid: container.pid,
    }
}

/// Its address on docker_gwbridge, which is none of its attachments.
fn outer_address(container: &Container) -> Option<IpAddr> {
    let own = container
        .netns
        .get()
        .ok()?
        .interfaces
        .iter()
        .flat_map(|interface| &interface.addresses)
        .map(|own| own.addr);
    own.filter(|addr| addr.is_ipv4() && !addr.is_loopback())
        .find(|addr| !has_address(container, *addr))
}

fn has_address(container: &Container, addr: IpAddr) -> bool {
    container
        .attachments
        .iter()
        .any(|attachment| attachment.addr == Some(addr))
}

/// A probe, and the namespaces that it may pass.
struct Way {
    origin: Namespace,
    target: SocketAddr,
    watched: Vec<Namespace>,
    /// Whether no probe has failed here yet.
    is_untried: bool,
}

struct Node<'a> {
    host: &'a Host,
    /// The namespaces of the engine by name.
    files: BTreeMap<String, PathBuf>,
}

impl Node<'_> {
    fn way(&self, origin: Namespace, target: SocketAddr) -> Way {
        let networks = self
            .host
            .networks
            .items()
            .iter()
            .filter(|network| network.cidrs().any(|subnet| subnet.covers(target.ip())));
        let mut watched: Vec<Namespace> = networks
            .flat_map(|network| self.of_network(network))
            .collect();
        watched.extend(
            self.host
                .containers
                .items()
                .iter()
                .filter(|container| has_address(container, target.ip()))
                .map(task),
        );
        watched.push(Namespace::Node);
        watched.retain(|namespace| *namespace != origin);
        Way {
            origin,
            target,
            watched,
            is_untried: false,
        }
    }

    /// The bridge and the load balancer of a network.
    fn of_network(&self, network: &Network) -> impl Iterator<Item = Namespace> {
        self.files.iter().filter_map(move |(file, path)| {
            let is_balancer = file
                .strip_prefix("lb_")
                .map_or(network.ingress && file == "ingress_sbox", |id| {
                    network.id.as_str().starts_with(id)
                });
            let namespace = || Namespace::Network {
                name: network.name.clone(),
                is_balancer,
                path: path.display().to_string(),
            };
            (is_balancer || network.has_namespace(file)).then(namespace)
        })
    }

    /// From the load balancer of its first network to a port on which a task listens.
    fn last_hop(&self, container: &Container) -> Option<Way> {
        let port = sockets(&container.netns.get().ok()?.listeners)
            .find(|socket| socket.addr.is_unspecified())?
            .port;
        container.attachments.iter().find_map(|attachment| {
            let network = self
                .host
                .networks
                .items()
                .iter()
                .find(|network| network.id == attachment.network && !network.ingress)?;
            let balancer = self.of_network(network).find(|namespace| {
                matches!(
                    namespace,
                    Namespace::Network {
                        is_balancer: true,
                        ..
                    }
                )
            })?;
            Some(Way {
                is_untried: true,
                ..self.way(balancer, SocketAddr::new(attachment.addr?, port))
            })
        })
    }
}
