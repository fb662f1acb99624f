//! The server end of a connection: the service or container behind a name or an address, with its tasks and their sockets.

use super::RunningWorkload;
use crate::CheckContext;
use crate::tasks::task_slots::{is_on_down_node, seconds_since};
use std::net::IpAddr;
use swarm_facts::connection::Client;
use swarm_facts::container::{Container, Netns};
use swarm_facts::host::{Listener, Protocol};
use swarm_facts::network::{EndpointRecord, Network};
use swarm_facts::service::{Service, Task};
use swarm_facts::swarm::Node;
use swarm_facts::{NodeName, Sourced, TaskId, TaskState};

/// The service or plain container that a client connects to.
pub struct Server<'a> {
    pub name: &'a str,
    /// The specification, if this is a service and a manager was examined.
    pub service: Option<&'a Service>,
    /// The id of a network that it shares with the client.
    pub network: Option<&'a str>,
    /// Its running tasks.
    pub instances: Vec<Instance<'a>>,
    /// For a service, the sockets that its log announces. For a plain container, its real sockets.
    pub announced: &'a [Listener],
}

/// One running task.
#[derive(Clone)]
pub struct Instance<'a> {
    /// Its addresses on the networks of the client.
    pub addrs: Vec<IpAddr>,
    pub node: Option<NodeName>,
    /// For how many seconds the task has been running.
    pub age: Option<i64>,
    /// The task's network namespace, if its node was examined.
    pub netns: Option<&'a Sourced<Netns>>,
}

impl<'a> Instance<'a> {
    fn from_task(task: &Task, networks: &[&str], nodes: &[Node], ctx: &CheckContext<'a>) -> Self {
        let addrs = task
            .attachments
            .iter()
            .filter(|attachment| {
                !attachment.ingress && networks.contains(&attachment.network.as_str())
            })
            .flat_map(|attachment| attachment.addresses.iter().copied());
        let node = nodes
            .iter()
            .find(|node| Some(&node.id) == task.node.as_ref());

        Self {
            addrs: addrs.collect(),
            node: node.map(|node| node.name.clone()),
            age: Some(seconds_since(task.since, ctx)),
            netns: container_of_task(&task.id, ctx)
                .and_then(|container| container.netns.get().ok()),
        }
    }

    fn from_record(record: &EndpointRecord, ctx: &CheckContext<'a>) -> Self {
        let container = record.task().and_then(|task| container_of_task(&task, ctx));
        Self {
            addrs: vec![record.addr],
            node: record.host.map(|addr| ctx.name_of(addr)),
            age: container.map(|container| seconds_since(container.created, ctx)),
            netns: container.and_then(|container| container.netns.get().ok()),
        }
    }
}

impl<'a> Server<'a> {
    /// Finds the server that a client means by `host`, even if they share no network.
    pub fn behind(
        host: &str,
        client: &RunningWorkload<'a>,
        ctx: &CheckContext<'a>,
    ) -> Option<Self> {
        if let Some(container) = Self::find_plain_container(host, client, ctx) {
            return Some(container);
        }

        let client_networks = client.networks();
        let name = without_tasks_prefix(host);
        let addr = host.parse::<IpAddr>().ok();
        // Only a manager can list the services.
        let Ok(services) = ctx.snapshot.services.get() else {
            return Self::find_in_records(name, addr, &client_networks, ctx);
        };
        let service = match addr {
            Some(addr) => services
                .iter()
                .find(|service| has_address(service, addr, ctx))?,
            None => find_service_by_name(host, client, services, ctx)?,
        };

        // An address or a hostname works on any shared network, but an alias only on its own.
        let works_on_any_network = addr.is_some() || service.has_hostname(host);
        let network = client_networks.iter().copied().find(|id| {
            if works_on_any_network {
                service.networks.iter().any(|network| network == id)
            } else {
                service.goes_by(name, id)
            }
        });
        Some(Self {
            network,
            ..Self::of(service, &client_networks, ctx)
        })
    }

    /// Finds the container outside any service that has this name or address, or to which the client resolves it.
    fn find_plain_container(
        host: &str,
        client: &RunningWorkload<'a>,
        ctx: &CheckContext<'a>,
    ) -> Option<Self> {
        // A service with that name takes precedence.
        if ctx.services_called(host).next().is_some() {
            return None;
        }

        let client_networks = client.networks();
        for node in &ctx.snapshot.hosts {
            let containers = node.clients.peek().into_iter().flatten();
            for container in containers.filter(|container| is_started_plain_container(container)) {
                let shared_attachments: Vec<_> = container
                    .attachments
                    .iter()
                    .filter(|attachment| client_networks.contains(&attachment.network.as_str()))
                    .collect();
                let addrs: Vec<IpAddr> = shared_attachments
                    .iter()
                    .filter_map(|attachment| attachment.addr)
                    .collect();

                let shares_network = !addrs.is_empty();
                let is_candidate = shares_network || is_beside_proxy(container, &node.name, client);
                let matches_host = container.name == host
                    || resolve(host, client).is_some_and(|addr| addrs.contains(&addr));
                if is_candidate && matches_host {
                    let instance = Instance {
                        addrs,
                        node: Some(node.name.clone()),
                        age: Some(seconds_since(container.started, ctx)),
                        netns: None,
                    };
                    return Some(Self {
                        name: &container.name,
                        service: None,
                        network: shared_attachments
                            .first()
                            .map(|attachment| attachment.network.as_str()),
                        instances: vec![instance],
                        announced: &container.listeners,
                    });
                }
            }
        }
        None
    }

    /// A service with the addresses of its tasks on these networks.
    pub fn of(service: &'a Service, networks: &[&str], ctx: &CheckContext<'a>) -> Self {
        let nodes = ctx.snapshot.nodes.items();
        let instances = ctx
            .tasks_of(service)
            .filter(|task| task.state == TaskState::Running && task.desired == TaskState::Running)
            .filter(|task| !is_on_down_node(task, nodes))
            .map(|task| Instance::from_task(task, networks, nodes, ctx));
        let log_source =
            RunningWorkload::called(&service.name, ctx).and_then(|workload| workload.log_source);

        Self {
            name: &service.name,
            service: Some(service),
            network: None,
            instances: instances.collect(),
            announced: log_source.map_or(&[], |(container, _)| &container.announced),
        }
    }

    /// Whether `instances` is complete. A manager may list the services, and then fail to list their tasks.
    pub(crate) fn are_tasks_known(&self, ctx: &CheckContext<'_>) -> bool {
        self.service.is_none() || ctx.snapshot.tasks.peek().is_some()
    }

    /// Guesses the server's port from its sockets and its log, then from its published ports, and then from its image.
    pub fn likely_port(&self) -> Option<u16> {
        let open_ports: Vec<u16> = self
            .instances
            .iter()
            .filter_map(|task| task.netns)
            .flat_map(|netns| &netns.listeners)
            .chain(self.announced)
            .filter(|socket| socket.protocol == Protocol::Tcp && !socket.addr.is_loopback())
            .map(|socket| socket.port)
            .collect();
        if let Some(port) = prefer_http_port(&open_ports) {
            return Some(port);
        }

        let service = self.service?;
        let targets: Vec<u16> = service
            .ports
            .iter()
            .filter(|port| port.protocol == Some(Protocol::Tcp))
            .map(|port| port.target)
            .collect();
        prefer_http_port(&targets).or_else(|| usual_port(&service.image))
    }

    /// Finds the server in the records of service discovery, which are all that a worker has.
    fn find_in_records(
        name: &str,
        addr: Option<IpAddr>,
        client_networks: &[&str],
        ctx: &CheckContext<'a>,
    ) -> Option<Self> {
        let mut shared_networks = known_networks(ctx)
            .filter(|network| !network.ingress && client_networks.contains(&network.id.as_str()));
        shared_networks.find_map(|network| {
            let records = network.records.as_ref()?;
            // A record without a service belongs to a plain container.
            let found = records
                .iter()
                .filter(|record| !record.service.is_empty())
                .find(|record| Some(record.addr) == addr || record.may_go_by(name))?;
            let instances = records
                .iter()
                .filter(|record| record.service == found.service)
                .map(|record| Instance::from_record(record, ctx));

            Some(Self {
                name: &found.service,
                service: None,
                network: Some(network.id.as_str()),
                instances: instances.collect(),
                announced: &[],
            })
        })
    }
}

fn is_started_plain_container(container: &Client) -> bool {
    container.service.is_empty() && container.started.is_some()
}

fn without_tasks_prefix(host: &str) -> &str {
    host.strip_prefix("tasks.").unwrap_or(host)
}

pub fn has_address(service: &Service, addr: IpAddr, ctx: &CheckContext<'_>) -> bool {
    service.vips.iter().any(|(_, vip)| *vip == addr)
        || ctx
            .tasks_of(service)
            .any(|task| task.state == TaskState::Running && task.addresses.contains(&addr))
}

/// Prefers a service with this alias on a network of the client, then one with this hostname there, and then any with the name.
fn find_service_by_name<'a>(
    host: &str,
    client: &RunningWorkload<'a>,
    services: &'a [Service],
    ctx: &CheckContext<'a>,
) -> Option<&'a Service> {
    let client_networks = client.networks();
    let name = without_tasks_prefix(host);
    let mut with_name = ctx.services_called(name);

    let by_alias = with_name
        .clone()
        .find(|service| client_networks.iter().any(|id| service.goes_by(name, id)));
    if by_alias.is_some() {
        return by_alias;
    }

    let by_hostname = services
        .iter()
        .filter(|service| service.has_hostname(host))
        .find(|service| {
            service
                .networks
                .iter()
                .any(|id| client_networks.contains(&id.as_str()))
        });
    if by_hostname.is_some() {
        return by_hostname;
    }

    // The client reaches no service by this name. Many stacks have a `db`, so prefer the one in the client's own stack.
    let stack = client.service.and_then(Service::stack);
    let in_stack = with_name
        .clone()
        .find(|service| stack.is_some() && service.stack() == stack);
    in_stack.or_else(|| with_name.next())
}

/// The host itself if it is an address, or else the first address that the client resolved it to.
fn resolve(host: &str, client: &RunningWorkload<'_>) -> Option<IpAddr> {
    if let Ok(addr) = host.parse() {
        return Some(addr);
    }
    let probe = client.dependency(host, None)?.probe.as_ref()?;
    probe.resolved.as_ref().ok()?.first().copied()
}

/// A route of a proxy may mean a container on the same node, even if the two share no network.
fn is_beside_proxy(container: &Client, node: &NodeName, proxy: &RunningWorkload<'_>) -> bool {
    let is_on_same_node = proxy
        .container
        .is_some_and(|(_, proxy_node)| proxy_node == node);
    let has_address = container
        .attachments
        .iter()
        .any(|attachment| attachment.addr.is_some());
    let has_routes = proxy.routing().is_some();
    // A proxy on the host network reaches the containers of its node without sharing a network, so it is left out.
    let proxy_uses_host_network = proxy
        .log_source
        .iter()
        .flat_map(|(proxy, _)| &proxy.attachments)
        .any(|attachment| attachment.name == "host");

    has_routes && is_on_same_node && has_address && !proxy_uses_host_network
}

fn prefer_http_port(ports: &[u16]) -> Option<u16> {
    const HTTP_PORTS: [u16; 6] = [8080, 80, 3000, 8000, 5000, 9000];
    HTTP_PORTS
        .into_iter()
        .find(|port| ports.contains(port))
        .or(ports.first().copied())
}

fn container_of_task<'a>(task: &TaskId, ctx: &CheckContext<'a>) -> Option<&'a Container> {
    ctx.snapshot
        .hosts
        .iter()
        .flat_map(|host| host.containers.items())
        .find(|container| container.task == *task)
}

/// The networks that the examined nodes know.
pub(super) fn known_networks<'a>(
    ctx: &CheckContext<'a>,
) -> impl Iterator<Item = &'a Network> + use<'a> {
    ctx.snapshot
        .hosts
        .iter()
        .filter_map(|host| host.networks.get().ok())
        .flat_map(|list| &list.value)
}

/// The ports that a name such as `shop_db` or `redis` suggests.
pub(super) fn implied_ports(name: &str) -> Vec<u16> {
    let images = name.split('_').flat_map(|word| match word {
        "db" | "database" | "sql" => vec!["postgres", "mysql", "mongo"],
        "cache" => vec!["redis"],
        word => vec![word],
    });
    images.filter_map(usual_port).collect()
}

/// The port of a well-known image.
pub fn usual_port(image: &str) -> Option<u16> {
    Some(match swarm_facts::service::base_name(image) {
        "postgres" | "postgresql" | "postgis" | "timescaledb" => 5432,
        "mysql" | "mariadb" => 3306,
        "redis" | "valkey" => 6379,
        "mongo" | "mongodb" => 27017,
        "rabbitmq" => 5672,
        "elasticsearch" | "opensearch" => 9200,
        "memcached" => 11211,
        "nginx" | "httpd" | "whoami" | "wordpress" | "nextcloud" => 80,
        "grafana" => 3000,
        "prometheus" => 9090,
        _ => return None,
    })
}
