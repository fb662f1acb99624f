//! What a name or an address stands for: a service, and its tasks with their sockets.

use super::ClientService;
use crate::CheckContext;
use crate::tasks::task_slots::{is_on_down_node, seconds_since};
use std::net::IpAddr;
use swarm_facts::container::{Container, Netns};
use swarm_facts::host::{Listener, Protocol};
use swarm_facts::network::{EndpointRecord, Network};
use swarm_facts::service::Service;
use swarm_facts::{NodeName, Sourced, TaskId, TaskState};

/// The service or plain container that a client connects to.
pub struct Server<'a> {
    pub name: &'a str,
    /// Its specification, where a manager was examined.
    pub service: Option<&'a Service>,
    /// The id of a network that it shares with the client.
    pub network: Option<&'a str>,
    /// Its running tasks.
    pub instances: Vec<Instance<'a>>,
    /// Where it says that it listens, for tasks whose sockets were not seen; or the sockets of a plain container.
    pub announced: &'a [Listener],
}

/// One running task.
#[derive(Clone)]
pub struct Instance<'a> {
    /// Its addresses on the networks of the client.
    pub addrs: Vec<IpAddr>,
    pub node: Option<NodeName>,
    /// For how many seconds it has been running, where that is known.
    pub age: Option<i64>,
    /// Its network namespace, where its node was examined.
    pub netns: Option<&'a Sourced<Netns>>,
}

impl<'a> Server<'a> {
    /// The service behind a host: on a network of the client, else on any.
    pub fn behind(
        host: &str,
        client_service: &ClientService<'a>,
        ctx: &CheckContext<'a>,
    ) -> Option<Self> {
        let own = client_service.networks();
        let name = host.strip_prefix("tasks.").unwrap_or(host);
        let addr = host.parse::<IpAddr>().ok();
        if let Some(plain) = Self::plain(host, client_service, ctx) {
            return Some(plain);
        }
        let Ok(services) = ctx.snapshot.services.get() else {
            return Self::recorded(name, addr, &own, ctx);
        };
        let found = match addr {
            Some(addr) => services.iter().find(|service| {
                let mut running = ctx
                    .tasks_of(service)
                    .filter(|task| task.state == TaskState::Running);
                service.vips.iter().any(|(_, vip)| *vip == addr)
                    || running.any(|task| task.addresses.contains(&addr))
            }),
            None => {
                let mut called = ctx.services_called(name);
                let shared = called
                    .clone()
                    .find(|service| own.iter().any(|id| service.goes_by(name, id)));
                // Many stacks have a db.
                let stack = client_service.service.and_then(Service::stack);
                let of_stack = called
                    .clone()
                    .find(|service| stack.is_some() && service.stack() == stack);
                let is_near = |service: &Service| {
                    service.networks.iter().any(|id| own.contains(&id.as_str()))
                };
                let by_hostname = || {
                    services
                        .iter()
                        .find(|service| service.has_hostname(host) && is_near(service))
                };
                shared
                    .or_else(by_hostname)
                    .or(of_stack)
                    .or_else(|| called.next())
            }
        };
        let service = found?;
        let shares = |id: &&str| {
            if addr.is_some() || service.has_hostname(host) {
                service.networks.iter().any(|network| network == id)
            } else {
                service.goes_by(name, id)
            }
        };
        Some(Self {
            network: own.iter().copied().find(shares),
            ..Self::of(service, &own, ctx)
        })
    }

    /// The plain container that has this name or address, or to which the client resolves it.
    fn plain(
        host: &str,
        client_service: &ClientService<'a>,
        ctx: &CheckContext<'a>,
    ) -> Option<Self> {
        let own = client_service.networks();
        if ctx.services_called(host).next().is_some() {
            return None;
        }
        let resolved = || {
            client_service
                .dependency(host, None)?
                .probe
                .as_ref()?
                .resolved
                .as_ref()
                .ok()?
                .first()
                .copied()
        };
        for node in &ctx.snapshot.hosts {
            for client in node
                .clients
                .peek()
                .into_iter()
                .flatten()
                .filter(|client| client.service.is_empty() && client.started.is_some())
            {
                let shared = client
                    .attachments
                    .iter()
                    .filter(|attachment| own.contains(&attachment.network.as_str()));
                let addrs: Vec<IpAddr> = shared
                    .clone()
                    .filter_map(|attachment| attachment.addr)
                    .collect();
                let has_address = host
                    .parse()
                    .ok()
                    .or_else(resolved)
                    .is_some_and(|addr| addrs.contains(&addr));
                // A neighbour of a proxy that lacks its network is still the one that a route means.
                let is_neighbour = client_service.routing().is_some()
                    && client_service
                        .container
                        .is_some_and(|(_, here)| *here == node.name)
                    && client
                        .attachments
                        .iter()
                        .any(|attachment| attachment.addr.is_some())
                    && client_service.log_source.is_some_and(|(own, _)| {
                        own.attachments
                            .iter()
                            .all(|attachment| attachment.name != "host")
                    });
                if addrs.is_empty() && !is_neighbour || client.name != host && !has_address {
                    continue;
                }
                let age = Some(seconds_since(client.started, ctx));
                return Some(Self {
                    name: &client.name,
                    service: None,
                    network: shared.map(|attachment| attachment.network.as_str()).next(),
                    instances: vec![Instance {
                        addrs,
                        node: Some(node.name.clone()),
                        age,
                        netns: None,
                    }],
                    announced: &client.listeners,
                });
            }
        }
        None
    }

    /// A service with the addresses of its tasks on these networks.
    pub fn of(service: &'a Service, networks: &[&str], ctx: &CheckContext<'a>) -> Self {
        let nodes = ctx
            .snapshot
            .nodes
            .get()
            .map(|nodes| nodes.as_slice())
            .unwrap_or_default();
        let running = ctx
            .tasks_of(service)
            .filter(|it| it.state == TaskState::Running && it.desired == TaskState::Running);
        let instances = running
            .filter(|task| !is_on_down_node(task, nodes))
            .map(|task| {
                let shared = task.attachments.iter().filter(|attachment| {
                    !attachment.ingress && networks.contains(&attachment.network.as_str())
                });
                Instance {
                    addrs: shared.flat_map(|it| it.addresses.iter().copied()).collect(),
                    node: nodes
                        .iter()
                        .find(|node| Some(&node.id) == task.node.as_ref())
                        .map(|node| node.name.clone()),
                    age: Some(seconds_since(task.since, ctx)),
                    netns: container(&task.id, ctx).and_then(|it| it.netns.get().ok()),
                }
            });
        let read = ClientService::called(&service.name, ctx).and_then(|it| it.log_source);
        let announced = read.map_or(&[][..], |(client, _)| &client.announced);
        Self {
            name: &service.name,
            service: Some(service),
            network: None,
            instances: instances.collect(),
            announced,
        }
    }

    /// Whether `instances` is complete. A manager may list the services, and then fail to list their tasks.
    pub(crate) fn are_tasks_known(&self, ctx: &CheckContext<'_>) -> bool {
        self.service.is_none() || ctx.snapshot.tasks.peek().is_some()
    }

    /// The port on which it serves: by its sockets, its output, its published ports or its image. Of several, a usual one of HTTP.
    pub fn likely_port(&self) -> Option<u16> {
        const OF_HTTP: [u16; 6] = [8080, 80, 3000, 8000, 5000, 9000];
        let seen = self
            .instances
            .iter()
            .filter_map(|it| it.netns)
            .flat_map(|it| &it.listeners)
            .chain(self.announced);
        let open = seen
            .filter(|it| it.protocol == Protocol::Tcp && !it.addr.is_loopback())
            .map(|it| it.port);
        let published = self.service.into_iter().flat_map(|it| &it.ports);
        let published = published
            .filter(|it| it.protocol == Some(Protocol::Tcp))
            .map(|it| it.target);
        let ports = [open.collect::<Vec<u16>>(), published.collect()]
            .into_iter()
            .find(|it| !it.is_empty());
        let best = ports.and_then(|all| {
            OF_HTTP
                .into_iter()
                .find(|it| all.contains(it))
                .or(all.first().copied())
        });
        best.or_else(|| usual_port(&self.service?.image))
    }

    /// The same from service discovery, which is all that a worker knows.
    fn recorded(
        name: &str,
        addr: Option<IpAddr>,
        own: &[&str],
        ctx: &CheckContext<'a>,
    ) -> Option<Self> {
        let networks = ctx
            .snapshot
            .hosts
            .iter()
            .filter_map(|host| host.networks.get().ok());
        let is_it = |endpoint_record: &&EndpointRecord| {
            !endpoint_record.service.is_empty()
                && (Some(endpoint_record.addr) == addr || endpoint_record.may_go_by(name))
        };
        let has =
            |network: &'a Network| Some((network, network.records.iter().flatten().find(is_it)?));
        let shared = networks
            .flat_map(|network| &network.value)
            .filter(|it| !it.ingress && own.contains(&it.id.as_str()));
        let (network, first) = shared.into_iter().find_map(has)?;
        let records = network
            .records
            .iter()
            .flatten()
            .filter(|it| it.service == first.service);
        let instances = records.map(|record| {
            let container = record.task().and_then(|task| container(&task, ctx));
            Instance {
                addrs: vec![record.addr],
                node: record.host.map(|addr| ctx.name_of(addr)),
                age: container.map(|container| seconds_since(container.created, ctx)),
                netns: container.and_then(|container| container.netns.get().ok()),
            }
        });
        let network = Some(network.id.as_str());
        Some(Self {
            name: &first.service,
            service: None,
            network,
            instances: instances.collect(),
            announced: &[],
        })
    }
}

fn container<'a>(task: &TaskId, ctx: &CheckContext<'a>) -> Option<&'a Container> {
    let all = ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| host.containers.get().ok());
    all.flat_map(|containers| &containers.value)
        .find(|container| container.task == *task)
}

/// The networks that the examined nodes know.
pub(super) fn networks<'a>(ctx: &CheckContext<'a>) -> impl Iterator<Item = &'a Network> + use<'a> {
    ctx.snapshot
        .hosts
        .iter()
        .filter_map(|host| host.networks.get().ok())
        .flat_map(|list| &list.value)
}

/// The usual ports of the servers that the words of a name, joined by `_`, stand for.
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
