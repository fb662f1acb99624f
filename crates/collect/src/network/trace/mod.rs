//! Follows probes that get no answer through the network namespaces of this node. It only watches, and adds no rule or table.

mod follow;
mod misaddressed;
mod routing;
mod tap;
mod unresolved;

use crate::kernel::firewall;
use crate::network::overlay;
use crate::workloads::connections::request;
use crate::{Artifact, ArtifactLocation, Session, join_all, spawn_detached};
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

/// Traces the failed probes and requests. Returns no artifact if nothing is lost on this node.
pub(crate) async fn collect_losses(session: &Session, clients: &[Client]) -> Option<Artifact> {
    let place =
        ArtifactLocation::of::<artifact::Losses>("a probe, watched in each network namespace");
    let unanswered = unanswered_probes(clients);
    let is_request_of_interest =
        session.options.asks_for_request() || request::may_have_failed(session).await;
    if unanswered.is_empty() && !is_request_of_interest {
        return None;
    }

    let needs = [
        FactGroup::Networks,
        FactGroup::Containers,
        FactGroup::TaskNetns,
    ];
    let snapshot = Snapshot::from_bundle(&session.partial(&needs).await);
    let node = Node {
        host: snapshot.hosts.first()?,
        files: overlay::list_namespaces(session).await.ok()?,
    };
    let containers = node.host.containers.items();

    let mut ways = Vec::new();
    for (client, target) in unanswered.into_iter().take(MAX_FOLLOWED) {
        let client = containers.iter().find(|container| container.id == *client);
        if let Some(client) = client {
            ways.push(node.way(task_namespace(client), target));
        }
    }

    // Take the first request that could not connect, or else the first of all, which still shows the proxy.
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
        ways.push(node.way_through_mesh(request.front.addr, proxy));
    }

    // A client on another node sees only that its packets leave, so trace the last hop to each local task.
    if request::may_have_failed(session).await {
        ways.extend(
            containers
                .iter()
                .filter_map(|container| node.last_hop(container))
                .take(MAX_TASKS),
        );
    }

    let rules = firewall::Reader::of(session).await;
    let traces = ways.into_iter().map(|way| follow_on_thread(way, rules));
    let mut losses: Vec<Loss> = join_all(traces).await.into_iter().flatten().collect();
    if let Some(proxy) = proxy {
        losses.extend(lost_replies(proxy, session).await);
    }
    (!losses.is_empty()).then(|| place.collected_as_json(&losses))
}

/// A trace that fails is treated like one that finds no loss.
async fn follow_on_thread(way: Way, rules: firewall::Reader) -> Option<Loss> {
    match spawn_detached(move || Ok(follow::follow(way, rules))).await {
        Ok(Ok(loss)) => loss,
        _ => None,
    }
}

/// The probes that got no answer, each with the container that sent it.
fn unanswered_probes(clients: &[Client]) -> Vec<(&ContainerId, SocketAddr)> {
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

/// For a proxy with ports on the host, finds where its replies to clients are lost.
async fn lost_replies(proxy: &Container, session: &Session) -> Option<Loss> {
    if proxy.ports.is_empty() {
        return None;
    }
    let namespace = task_namespace(proxy);
    let addr = outer_address(proxy)?;
    let peers = session.peer_addresses().await;
    spawn_detached(move || Ok(routing::find_loss_towards_clients(namespace, addr, &peers)))
        .await
        .ok()?
}

/// A refusal is an answer too: the SYN has arrived, and the reset has come back.
fn is_answer(outcome: &Outcome) -> bool {
    outcome.is_answered()
}

/// Whether this is the namespace that has an overlay's bridge and VXLAN device.
fn is_bridge(namespace: &Namespace) -> bool {
    matches!(
        namespace,
        Namespace::Network {
            is_balancer: false,
            ..
        }
    )
}

fn is_balancer(namespace: &Namespace) -> bool {
    matches!(
        namespace,
        Namespace::Network {
            is_balancer: true,
            ..
        }
    )
}

fn task_namespace(container: &Container) -> Namespace {
    Namespace::Task {
        service: container.service_name.clone(),
        pid: container.pid,
    }
}

/// Finds the container's address on docker_gwbridge, which the engine does not list among its attachments.
fn outer_address(container: &Container) -> Option<IpAddr> {
    let netns = container.netns.get().ok()?;
    netns
        .interfaces
        .iter()
        .flat_map(|interface| &interface.addresses)
        .map(|address| address.addr)
        .filter(|addr| addr.is_ipv4() && !addr.is_loopback())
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
    /// Whether the target has not been probed yet. If so, a plain probe comes first.
    is_untried: bool,
}

struct Node<'a> {
    host: &'a Host,
    /// The namespaces of the engine by name.
    files: BTreeMap<String, PathBuf>,
}

impl Node<'_> {
    /// A way that watches the target's networks, the local container with its address, and the node.
    fn way(&self, origin: Namespace, target: SocketAddr) -> Way {
        let networks = self
            .host
            .networks
            .items()
            .iter()
            .filter(|network| network.cidrs().any(|subnet| subnet.covers(target.ip())));
        let mut watched: Vec<Namespace> = networks
            .flat_map(|network| self.namespaces_of(network))
            .collect();
        watched.extend(
            self.host
                .containers
                .items()
                .iter()
                .filter(|container| has_address(container, target.ip()))
                .map(task_namespace),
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

    /// The way from the node to a published port, which passes the ingress network and ends in the proxy.
    fn way_through_mesh(&self, target: SocketAddr, proxy: Option<&Container>) -> Way {
        let mut way = self.way(Namespace::Node, target);
        for network in self.host.networks.items() {
            if network.ingress {
                way.watched.extend(self.namespaces_of(network));
            }
        }
        way.watched.extend(proxy.map(task_namespace));
        way
    }

    /// The bridge and the load balancer of a network.
    fn namespaces_of(&self, network: &Network) -> Vec<Namespace> {
        let mut namespaces = Vec::new();
        for (file, path) in &self.files {
            let is_balancer = match file.strip_prefix("lb_") {
                Some(short_id) => network.id.as_str().starts_with(short_id),
                None => network.ingress && file == "ingress_sbox",
            };
            if is_balancer || network.has_namespace(file) {
                namespaces.push(Namespace::Network {
                    name: network.name.clone(),
                    is_balancer,
                    path: path.display().to_string(),
                });
            }
        }
        namespaces
    }

    /// The way to a port on which a task listens at all addresses. It starts at the load balancer of the task's first network
    /// other than ingress.
    fn last_hop(&self, container: &Container) -> Option<Way> {
        let port = sockets(&container.netns.get().ok()?.listeners)
            .find(|socket| socket.addr.is_unspecified())?
            .port;

        let networks = self.host.networks.items();
        for attachment in &container.attachments {
            let network = networks
                .iter()
                .find(|network| network.id == attachment.network && !network.ingress);
            if let Some(network) = network
                && let Some(balancer) = self.namespaces_of(network).into_iter().find(is_balancer)
                && let Some(addr) = attachment.addr
            {
                return Some(Way {
                    is_untried: true,
                    ..self.way(balancer, SocketAddr::new(addr, port))
                });
            }
        }
        None
    }
}
