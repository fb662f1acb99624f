use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_facts::network::Network;
use swarm_facts::service::{Service, Task};
use swarm_facts::{NetworkId, NodeName, Sourced};
use swarm_model::links::gossip::service_discovery::is_live;
use swarm_model::networks::network_names::network_name;
use swarm_model::remedies::rejoin::{rejoin_manager, rejoin_worker};
use swarm_model::remedies::remove_network::save_and_remove;
use swarm_model::{
    CheckContext, CheckResult, Evidence, Findings, Headline, Remedy, Subject, Target,
};

check! {
    /// Two tasks, or a task and a VIP, have the same address on one network.
    ///
    /// ## Why it matters
    /// Connections to the address reach one of the two by chance. On an overlay the managers assign addresses; after a
    /// change of the leader or a restored backup they can assign one twice. On a swarm-scoped macvlan or ipvlan network
    /// each node assigns addresses by itself: with the same IP range on all nodes, the first task on every node gets the
    /// same address. Each node also has an ingress address for its load balancer. If two nodes share that address, one of
    /// them loses its requests through the mesh.
    ///
    /// ## How to fix it
    /// On an overlay, replace the tasks of one service, or give it a new VIP. On macvlan or ipvlan, create the
    /// config-only network of each node again, each with a separate `--ip-range`. A node that leaves and joins again gets a
    /// new address on the ingress network.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if one of the two tasks has ended since the facts were collected. Tasks that have ended
    /// are not counted.
    ///
    /// Source: moby#33795, moby#33402, moby#41576, moby#49921, moby#36949, moby#41444; swarmkit `manager/allocator`.
    "network/duplicate-address": Error, "two endpoints have the same address on one network";
    healthy "every endpoint has a unique address on its network";
    needs Tasks, Services, Nodes, Networks, Containers;
    shows UniqueAddress;
    it measures;
    for each Cluster: run
}

/// Something that has an address on a network.
enum Holder<'a> {
    Task(&'a Task, Option<&'a Service>),
    Vip(&'a Service),
    Container {
        service: &'a str,
        name: &'a str,
        node: &'a NodeName,
        network: &'a Network,
        host_networks: &'a Sourced<Vec<Network>>,
    },
    /// The load balancer of a node, on the ingress network.
    Balancer {
        node: NodeName,
        node_addr: IpAddr,
        host_networks: &'a Sourced<Vec<Network>>,
    },
}

impl Holder<'_> {
    fn service(&self) -> Option<&str> {
        match self {
            Self::Task(_, service) => service.map(|service| service.name.as_str()),
            Self::Vip(service) => Some(&service.name),
            Self::Container { service, .. } => Some(*service).filter(|service| !service.is_empty()),
            Self::Balancer { .. } => None,
        }
    }

    fn describe(&self, ctx: &CheckContext<'_>) -> String {
        match self {
            Self::Task(task, service) => {
                let node = task
                    .node
                    .as_ref()
                    .and_then(|id| ctx.node(id).ok().flatten());
                let node = node
                    .map(|node| format!(" on {}", node.name))
                    .unwrap_or_default();
                let service = service.map_or("an unknown service", |service| service.name.as_str());
                format!("task {} of {service}{node}", task.id)
            }
            Self::Vip(service) => format!("the VIP of {}", service.name),
            Self::Container { name, node, .. } => format!("container {name} on {node}"),
            Self::Balancer { node, .. } => format!("the load balancer of {node}"),
        }
    }
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut holders_by_address = Holders::new();
    add_tasks_and_vips(ctx, &mut holders_by_address, out);
    add_containers(ctx, &mut holders_by_address, out);
    add_balancers(ctx, &mut holders_by_address);

    for ((network, addr), holders) in &holders_by_address {
        if let [first, second, ..] = holders.as_slice() {
            report(network, *addr, holders, (first, second), ctx, out);
        }
    }
    Ok(())
}

type Holders<'a> = BTreeMap<(NetworkId, IpAddr), Vec<Holder<'a>>>;

/// Addresses on overlays, of live tasks and VIPs.
fn add_tasks_and_vips<'a>(
    ctx: &CheckContext<'a>,
    holders: &mut Holders<'a>,
    out: &mut Findings<'_>,
) {
    let (tasks, services) = match (ctx.snapshot.tasks.get(), ctx.snapshot.services.get()) {
        (Ok(tasks), Ok(services)) => (tasks, services),
        (Err(gap), _) | (_, Err(gap)) => return out.inconclusive(Subject::Cluster, gap),
    };

    for task in tasks.value.iter().filter(|task| is_live(task)) {
        let service = ctx.service(&task.service);
        for attachment in &task.attachments {
            for addr in &attachment.addresses {
                let key = (attachment.network.clone(), *addr);
                holders
                    .entry(key)
                    .or_default()
                    .push(Holder::Task(task, service));
            }
        }
    }

    for service in &services.value {
        for (network, vip) in &service.vips {
            holders
                .entry((network.clone(), *vip))
                .or_default()
                .push(Holder::Vip(service));
        }
    }
}

/// Addresses on swarm-scoped networks of other drivers, of the running containers (`pid != 0`) on the examined nodes.
fn add_containers<'a>(ctx: &CheckContext<'a>, holders: &mut Holders<'a>, out: &mut Findings<'_>) {
    for host in &ctx.snapshot.hosts {
        let Some(containers) = out.known(host, host.containers.get()) else {
            continue;
        };
        let Some(networks) = out.known(host, host.networks.get()) else {
            continue;
        };

        for container in containers
            .value
            .iter()
            .filter(|container| container.pid != 0)
        {
            for attachment in &container.attachments {
                let network = networks.iter().find(|network| {
                    network.id == attachment.network && is_assigned_by_nodes(network)
                });
                let (Some(network), Some(addr)) = (network, attachment.addr) else {
                    continue;
                };

                let address_holders = holders.entry((network.id.clone(), addr)).or_default();
                // The task list may already have contributed this container's task.
                let is_same = |holder: &Holder<'_>| matches!(holder, Holder::Task(task, _) if task.id == container.task);
                if address_holders.iter().any(is_same) {
                    continue;
                }
                address_holders.push(Holder::Container {
                    service: &container.service_name,
                    name: &container.name,
                    node: &host.name,
                    network,
                    host_networks: networks,
                });
            }
        }
    }
}

/// Whether each node assigns the network's addresses by itself, as for macvlan. A network with an empty driver is one that the
/// managers have not allocated.
fn is_assigned_by_nodes(network: &Network) -> bool {
    network.scope == "swarm" && !matches!(network.driver.as_str(), "" | "overlay")
}

/// Adds each node's load balancer on the ingress network, from the gossip records of the first host that has them.
fn add_balancers<'a>(ctx: &CheckContext<'a>, holders: &mut Holders<'a>) {
    let known = ctx.snapshot.hosts.iter().find_map(|host| {
        let host_networks = host.networks.get().ok()?;
        let network = host_networks.value.iter().find(|network| network.ingress)?;
        Some((
            host_networks,
            network,
            network.records.as_deref()?,
            network.peers.as_deref()?,
        ))
    });
    let Some((host_networks, network, records, peers)) = known else {
        return;
    };

    let balancers = || {
        records
            .iter()
            .filter(|record| record.name == "ingress-endpoint")
    };
    for record in balancers() {
        // The records of a node that left or restarted stay for a while, so only a gossip peer with exactly one record counts.
        let Some(addr) = record
            .host
            .filter(|addr| peers.iter().any(|peer| peer.addr == *addr))
        else {
            continue;
        };
        if balancers().filter(|other| other.host == Some(addr)).count() == 1 {
            let holder = Holder::Balancer {
                node: ctx.name_of(addr),
                node_addr: addr,
                host_networks,
            };
            holders
                .entry((network.id.clone(), record.addr))
                .or_default()
                .push(holder);
        }
    }
}

fn report(
    id: &NetworkId,
    addr: IpAddr,
    holders: &[Holder<'_>],
    (first, second): (&Holder<'_>, &Holder<'_>),
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let network = network_name(id.as_str(), ctx);
    let texts: Vec<String> = holders.iter().map(|holder| holder.describe(ctx)).collect();
    let summary = headline!(
        "{addr} on {network} is assigned {}, to {}",
        swarm_model::phrase::times(holders.len()),
        Headline::with_ids(&texts.join(" and "))
    );
    let shown = holders
        .iter()
        .filter_map(|holder| quote_holder(holder, addr, &network, ctx));
    let Some(finding) = out.report_all(Subject::Network(network.clone()), summary, shown) else {
        return;
    };

    let services: BTreeSet<&str> = holders.iter().filter_map(Holder::service).collect();
    finding.also_affects_all(
        services
            .into_iter()
            .map(|service| Subject::Service(service.to_owned())),
    );
    finding.remedy(choose_remedy(first, second, ctx));
}

fn quote_holder(
    holder: &Holder<'_>,
    addr: IpAddr,
    network: &str,
    ctx: &CheckContext<'_>,
) -> Option<Evidence> {
    let assigned = format!("{}: {addr} on {network}", holder.describe(ctx));
    match holder {
        Holder::Task(..) => Some(Evidence::value(ctx.snapshot.tasks.get().ok()?, assigned)),
        Holder::Vip(_) => Some(Evidence::value(ctx.snapshot.services.get().ok()?, assigned)),
        Holder::Container {
            network,
            node,
            host_networks,
            ..
        } => {
            let (subnets, ranges) = subnets_and_ranges(network, host_networks);
            let range = if ranges.is_empty() {
                "none".into()
            } else {
                ranges.join(", ")
            };
            let text = format!(
                "{}: {addr}; {} on {node}: driver {}, subnet {}, IP range {range}",
                holder.describe(ctx),
                network.name,
                network.driver,
                subnets.join(", ")
            );
            Some(Evidence::value(host_networks, text))
        }
        Holder::Balancer {
            node_addr,
            host_networks,
            ..
        } => Some(Evidence::value(
            host_networks,
            format!("{network}: ingress-endpoint of {node_addr} has {addr}"),
        )),
    }
}

/// Chooses which of two holders gets another address. A task is replaced rather than a VIP, and a VIP is renewed rather than
/// a node rejoined. A `Container` has its address from its node, so the nodes need separate ranges.
fn choose_remedy(first: &Holder<'_>, second: &Holder<'_>, ctx: &CheckContext<'_>) -> Remedy {
    match (first, second) {
        (
            Holder::Container {
                network,
                host_networks,
                ..
            },
            _,
        ) => separate_ranges(network, host_networks),
        (Holder::Vip(service), Holder::Vip(_)) => new_vip(service),
        (Holder::Task(_, service), _) | (_, Holder::Task(_, service)) => {
            remedy!(
                "network/renew-task-addresses",
                Target::AnyManager,
                service = service.map_or("SERVICE", |service| service.name.as_str())
            )
        }
        (Holder::Vip(service), _) | (_, Holder::Vip(service)) => new_vip(service),
        (
            Holder::Balancer {
                node: first,
                node_addr: first_addr,
                ..
            },
            Holder::Balancer {
                node: second,
                node_addr: second_addr,
                ..
            },
        ) => rejoin_either([(first, first_addr), (second, second_addr)], ctx),
        (
            _,
            Holder::Container {
                network,
                host_networks,
                ..
            },
        ) => separate_ranges(network, host_networks),
    }
}

/// Lets one of two nodes join again, preferably a worker. The managers then assign it new addresses.
fn rejoin_either(nodes: [(&NodeName, &IpAddr); 2], ctx: &CheckContext<'_>) -> Remedy {
    let listed = ctx.snapshot.nodes.items();
    let is_manager = |name: &NodeName| {
        listed
            .iter()
            .any(|node| node.name == *name && node.manager.is_some())
    };
    let [(first, first_addr), (second, second_addr)] = nodes;
    let (node, addr) = if is_manager(second) && !is_manager(first) {
        (first, first_addr)
    } else {
        (second, second_addr)
    };

    let rejoin = if is_manager(node) {
        rejoin_manager
    } else {
        rejoin_worker
    };
    let title = format!("Rejoin {node}, so that its load balancer gets another address").into();
    Remedy {
        title,
        ..rejoin(node, &addr.to_string(), ctx)
    }
}

fn new_vip(service: &Service) -> Remedy {
    remedy!(
        "network/renew-vip",
        Target::AnyManager,
        service = service.name
    )
}

/// The subnets and IP ranges from which a node assigns addresses: those of its config-only network, if it has one.
fn subnets_and_ranges<'a>(
    network: &'a Network,
    networks: &'a [Network],
) -> (&'a [String], &'a [String]) {
    let config = network
        .config_from
        .as_ref()
        .and_then(|name| networks.iter().find(|network| network.name == *name));
    let source = config.unwrap_or(network);
    (&source.subnets, &source.ip_ranges)
}

fn separate_ranges(network: &Network, networks: &[Network]) -> Remedy {
    let config = network
        .config_from
        .clone()
        .unwrap_or_else(|| "CONFIG_NETWORK".into());
    let (subnets, _) = subnets_and_ranges(network, networks);
    let subnet = subnets.first().map_or("SUBNET", String::as_str);
    remedy!(
        "network/split-ip-range",
        Target::AnyManager,
        network = network.name,
        shell_remove = save_and_remove(&network.name),
        shell_remove_config = save_and_remove(&config),
        subnet,
        config,
        driver = network.driver
    )
}
