use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::connection::Dependency;
use swarm_facts::container::{Container, DnsAnswer, Netns, dns_query};
use swarm_facts::firewall::{Direction, Link, Location, Outcome, Packet, Ruleset, evaluate};
use swarm_facts::host::{Protocol, Route};
use swarm_model::firewall::rule_owner::{removal_command, render_rule};
use swarm_model::links::local_addresses::OUTSIDE;
use swarm_model::paths::listening::find_listener_mismatch;
use swarm_model::paths::{RunningWorkload, Server, running_workloads};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Headline, Subject};

check! {
    /// A firewall rule inside a container drops connections that the swarm needs.
    ///
    /// ## Why it matters
    /// Each container has a separate firewall, which `iptables -S` on the node does not show. VPN clients and fail2ban
    /// write rules there. The check traces connections to the task's published ports, connections from services that refer
    /// to the task, and the task's own connections to other services. It also traces the task's DNS queries if they fail.
    ///
    /// ## How to fix it
    /// Delete the rule, and configure the program that wrote it to allow the port or the subnet of the network.
    ///
    /// ## When it is wrong
    /// The port may appear only in a setting that no program uses.
    ///
    /// Source: Linux `network_namespaces(7)`.
    "network/container-firewall": Error, "a firewall rule inside a container drops connections of the swarm";
    healthy "no firewall inside a container drops connections of the swarm";
    needs Containers, TaskNetns, Connections, Services, Nodes, Apps, Networks;
    explains Overlay, Resolver, Reach, Published;
    it infers;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut cached_clients = None;
    let containers = host.containers.get()?;
    let running_containers = containers.iter().filter(|container| container.pid != 0);
    for container in running_containers {
        let subject = Subject::Service(container.service_name.clone());
        let Some(netns) = out.known(subject.clone(), container.netns.get()) else {
            continue;
        };
        // The rules of a container are collected only if one of them may drop packets.
        let Some(firewall) = &netns.firewall else {
            continue;
        };

        // The empty callback ignores the clients that could not be examined.
        let workloads = cached_clients.get_or_insert_with(|| running_workloads(ctx, |_, _| {}));
        let packets = expected_packets(container, netns, workloads, ctx);
        let Some((traffic, location)) = find_first_blocked(packets, firewall) else {
            continue;
        };
        // If reading the containers' connections failed, the ports are only a guess, so the check stays undecided.
        host.clients.listed()?;

        let name = &container.name;
        let rule = render_rule(&location);
        let summary = headline!(
            "a firewall rule inside {} on {} blocks {traffic}: {}",
            Headline::with_ids(name),
            host.name,
            Headline::with_ids(&rule)
        );
        out.report(subject, summary, Evidence::value(netns, rule))
            .on_nodes([host.name.clone()])
            .remedy(remedy!(
                "network/allow-in-container",
                host,
                what = traffic,
                service = container.service_name,
                pid = container.pid,
                shell_removal = removal_command(&location, firewall)
            ));
    }
    Ok(())
}

fn find_first_blocked(
    packets: Vec<(String, Packet)>,
    firewall: &Ruleset,
) -> Option<(String, Location<'_>)> {
    for (description, packet) in packets {
        if let Outcome::Blocked { location, .. } = evaluate(firewall, &packet) {
            return Some((description, location));
        }
    }
    None
}

/// A TCP connection between a container and a peer.
struct Connection {
    description: String,
    direction: Direction,
    peer: IpAddr,
    port: u16,
}

/// The first packets of the connections to and from a container, each with its description.
fn expected_packets(
    container: &Container,
    netns: &Netns,
    workloads: &[RunningWorkload<'_>],
    ctx: &CheckContext<'_>,
) -> Vec<(String, Packet)> {
    let mut connections = Vec::new();
    for port in &container.ports {
        connections.push(Connection {
            description: format!("connections to the published port {}", port.published),
            direction: Direction::In,
            peer: OUTSIDE,
            port: port.target,
        });
    }
    for client in workloads {
        for dependency in client.dependencies.iter() {
            connections.extend(connection_for(dependency, client, container, ctx));
        }
    }

    let mut packets = Vec::new();
    for connection in connections {
        if let Some(packet) = first_packet(
            netns,
            connection.direction,
            connection.peer,
            connection.port,
        ) && is_needed(&packet, connection.port, netns)
        {
            packets.push((connection.description, packet));
        }
    }

    let all_lookups_failed =
        !netns.answers.is_empty() && !netns.answers.iter().any(DnsAnswer::is_answered);
    if all_lookups_failed {
        packets.push(("queries to the embedded DNS server".to_owned(), dns_query()));
    }
    packets
}

/// The connection from `client` to a server that it depends on, if `container` is at either end.
fn connection_for(
    dependency: &Dependency,
    client: &RunningWorkload<'_>,
    container: &Container,
    ctx: &CheckContext<'_>,
) -> Option<Connection> {
    let port = dependency.port?;
    let server = Server::behind(&dependency.host, client, ctx)?;
    let network = server.network?;

    if server.name == container.service_name {
        Some(Connection {
            description: format!("connections from {} to port {port}", client.name),
            direction: Direction::In,
            peer: client_address(client, network, ctx)?,
            port,
        })
    } else if client.name == container.service_name {
        let mut server_addrs = server.instances.iter().flat_map(|instance| &instance.addrs);
        Some(Connection {
            description: format!("connections to {dependency}"),
            direction: Direction::Out,
            peer: *server_addrs.next()?,
            port,
        })
    } else {
        None
    }
}

/// An outgoing packet always matters. An incoming one matters only if a program listens on its address and port.
fn is_needed(packet: &Packet, port: u16, netns: &Netns) -> bool {
    if packet.direction == Direction::Out {
        return true;
    }
    let mismatch = find_listener_mismatch(&netns.listeners, &[packet.destination], port);
    mismatch.is_none()
}

/// The address on `network` of the client's container, or else of one of its tasks.
fn client_address<'a>(
    workload: &RunningWorkload<'a>,
    network: &'a str,
    ctx: &CheckContext<'a>,
) -> Option<IpAddr> {
    let attachments = workload
        .container
        .iter()
        .flat_map(|(client, _)| &client.attachments);
    let instances = workload
        .service
        .into_iter()
        .flat_map(|service| Server::of(service, &[network], ctx).instances);

    attachments
        .filter(|attachment| attachment.network.as_str() == network)
        .filter_map(|attachment| attachment.addr)
        .chain(instances.flat_map(|instance| instance.addrs))
        .next()
}

/// Builds the first packet between the container and `other`, on the interface that the route to `other` uses.
fn first_packet(netns: &Netns, direction: Direction, other: IpAddr, port: u16) -> Option<Packet> {
    let route = Route::to(other, netns.routes.as_ref()?)?;
    let interface = netns
        .interfaces
        .iter()
        .find(|interface| route.interface.as_ref() == Some(&interface.name))?;
    let local = interface
        .addresses
        .iter()
        .find(|local| local.addr.is_ipv4())?
        .addr;

    let (source, destination) = if direction == Direction::In {
        (other, local)
    } else {
        (local, other)
    };
    let link = Some(Link {
        name: interface.name.clone(),
        index: interface.index,
    });
    Some(Packet {
        link,
        ..Packet::first(direction, Protocol::Tcp, source, destination, Some(port))
    })
}
