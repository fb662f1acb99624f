use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use swarm_facts::connection::Client;
use swarm_facts::container::{Attachment, Container, Netns};
use swarm_facts::host::Protocol;
use swarm_facts::service::PublishedPort;
use swarm_facts::{Host, Sourced};
use swarm_model::apps::app_member::visible_members;
use swarm_model::networks::mesh_ports::Certainty;
use swarm_model::networks::mesh_ports::{PortInMesh, mesh_ports};
use swarm_model::paths::listening::{
    ListenerMismatch, deaf, listen_everywhere, owner, shown, sockets,
};
use swarm_model::paths::startup::start_time;
use swarm_model::port_option::ports_of;
use swarm_model::remedies::nifi;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, ServiceChange, Severity,
    Step, Subject, Target,
};

check! {
    /// A published port leads to a port on which the task does not listen.
    ///
    /// ## Why it matters
    /// The routing mesh delivers to one port at one address of the task: its address on the ingress network; a port
    /// in host mode leads to that on docker_gwbridge. A program
    /// that listens on another port, on loopback only, or only on its address in another network refuses the
    /// connection. Swarm counts the task as running nevertheless.
    ///
    /// ## How to fix it
    /// Publish the port on which the program listens, or let the program listen on the published one on all its
    /// addresses (0.0.0.0). A program that advertises the address it binds, as NiFi does with `nifi.web.http.host`, must
    /// be given its interfaces instead (`nifi.web.http.network.interface.*`).
    ///
    /// ## When it is wrong
    /// While a program starts that opens its other ports first. A task that listens on no port at all is taken to be
    /// starting for a minute, or for ten if its program is known to be slow. A program may open a UDP port above 1023 or the ports of a range only on
    /// demand, so these are not reported while it serves another published port. SCTP ports are not judged.
    ///
    /// Source: libnetwork `service_linux.go`; apache/nifi, `nifi.web.http.host`.
    "service/target-port-closed": Error, "a published port leads to a port on which the task does not listen";
    healthy "every published port leads to a port on which the task listens";
    needs Containers, TaskNetns, Networks, Services, Connections, Apps;
    shows Published;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let containers = host.containers.get()?;
    let networks = host.networks.get()?;
    let ingress = networks.iter().find(|network| network.ingress);
    let in_mesh = mesh_ports(host, ctx.known_services())?;
    let mut reported = BTreeSet::new();
    for container in &containers.value {
        let attachment = container
            .attachments
            .iter()
            .find(|it| Some(&it.network) == ingress.map(|it| &it.id));
        let mesh_addr = attachment.and_then(|attachment| attachment.addr);
        let of_mesh = in_mesh
            .iter()
            .filter(|port| mesh_addr.is_some() && port.service == container.service_name)
            .filter(|port| is_plausible(port, &in_mesh, container));
        let ports: Vec<_> = of_mesh
            .map(PortInMesh::specified)
            .chain(container.ports.iter().cloned())
            .collect();
        for port in &ports {
            // All tasks of a service behave alike, so one finding covers them.
            let key = (&container.service_name, port.published, port.target);
            match container.netns.get() {
                Ok(netns) if !reported.contains(&key) => {
                    let addr = if port.ingress {
                        mesh_addr
                    } else {
                        gateway_address(container, netns)
                    };
                    let Some(addr) = addr else { continue };
                    if !may_open_on_demand(port, &ports, netns, addr)
                        && judge(container, netns, addr, port, ctx, out)
                    {
                        reported.insert(key);
                    }
                }
                Ok(_) => {}
                Err(gap) => out.inconclusive(Subject::Service(container.service_name.clone()), gap),
            }
        }
    }
    let on_overlay = |attachment: &Attachment| {
        networks
            .iter()
            .any(|all| all.id == attachment.network && all.driver == "overlay")
    };
    for clients in host.clients.get().iter() {
        for client in clients
            .iter()
            .filter(|client| client.attachments.iter().any(on_overlay))
        {
            judge_plain(host, client, clients, out);
        }
    }
    Ok(())
}

/// A worker does not know which of two targets of one published number is that for TCP. It is the one with a TCP socket.
fn is_plausible(port: &PortInMesh<'_>, all: &[PortInMesh<'_>], container: &Container) -> bool {
    let sockets = container
        .netns
        .peek()
        .map_or(&[][..], |netns| &netns.listeners);
    let is_taken_by = |other: &PortInMesh<'_>| {
        (other.service, other.published) == (port.service, port.published)
            && other.target != port.target
            && sockets
                .iter()
                .any(|socket| (socket.port, socket.protocol) == (other.target, port.protocol))
    };
    port.certainty != Certainty::Shared || !all.iter().any(is_taken_by)
}

/// Whether it is a high UDP port or part of a range, of a task that serves another published port. Media and FTP servers open such
/// ports for each session.
fn may_open_on_demand(
    port: &PublishedPort,
    all: &[PublishedPort],
    netns: &Netns,
    addr: IpAddr,
) -> bool {
    let mismatch = |port: &PublishedPort| deaf(&netns.listeners, &[addr], port.target);
    if matches!(mismatch(port), None | Some(ListenerMismatch::Elsewhere(_))) {
        return false;
    }
    let is_next = |other: &PublishedPort| {
        other.published.abs_diff(port.published) == 1 && other.target.abs_diff(port.target) == 1
    };
    (port.protocol == Some(Protocol::Udp) && port.target >= 1024 || all.iter().any(is_next))
        && all.iter().any(|other| mismatch(other).is_none())
}

/// A container outside any service, such as the proxy of a panel, none of whose published ports leads to one of its sockets.
fn judge_plain(
    host: &Host,
    client: &Client,
    clients: &Sourced<Vec<Client>>,
    out: &mut Findings<'_>,
) {
    let own: BTreeSet<u16> = sockets(&client.listeners)
        .filter(|it| it.addr.is_unspecified())
        .map(|it| it.port)
        .collect();
    let is_served = |target: &u16| {
        client
            .listeners
            .iter()
            .any(|listener| listener.port == *target)
    };
    if own.is_empty() || client.published.is_empty() || client.published.values().any(is_served) {
        return;
    }
    let (name, own) = (&client.name, list(&Vec::from_iter(own)));
    let ports = list(
        &client
            .published
            .iter()
            .map(|(from, to)| format!("{from}:{to}"))
            .collect::<Vec<_>>(),
    );
    let summary = format!("the container {name} publishes {ports} but listens on {own} instead");
    let evidence = Evidence::value(
        clients,
        format!("listening in {name}: {}", shown(&client.listeners)),
    );
    let finding = out
        .report(host, summary, evidence)
        .confidence(Confidence::Medium);
    finding.leads_to.push(Subject::workload(name));
    // No visitor reaches the sites of a proxy then.
    if client.routing.is_none() {
        finding.severity(Severity::Warning);
    }
    finding.remedy(remedy!("paths/publish-own-ports", host, name, own));
}

/// The address to which a port in host mode leads: that on docker_gwbridge, which is no attachment, else that on the bridge.
fn gateway_address(container: &Container, netns: &Netns) -> Option<IpAddr> {
    let own = netns
        .interfaces
        .iter()
        .flat_map(|interface| &interface.addresses)
        .map(|it| it.addr);
    let own = own.filter(|addr| addr.is_ipv4() && !addr.is_loopback());
    own.min_by_key(|addr| {
        container
            .attachments
            .iter()
            .any(|attachment| attachment.addr == Some(*addr))
    })
}

fn has_failed_to_connect(container: &Container, ctx: &CheckContext<'_>) -> bool {
    let clients = ctx
        .snapshot
        .hosts
        .iter()
        .flat_map(|host| host.clients.items());
    let mut own = clients
        .filter(|client| client.name == container.name)
        .flat_map(|client| &client.dependencies);
    own.any(|dependency| dependency.failure.is_some())
}

/// Whether something was reported.
fn judge(
    container: &Container,
    netns: &Sourced<Netns>,
    addr: IpAddr,
    port: &PublishedPort,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> bool {
    let (
        service,
        PublishedPort {
            published, target, ..
        },
    ) = (&container.service_name, port);
    let name = &container.name;
    let specification = || {
        ctx.snapshot
            .services
            .get()
            .ok()
            .and_then(|_| ctx.service(&container.service))
    };
    // A proxy in host mode may publish a port that it does not use yet, such as 443 before it has a certificate.
    let serves_another = container
        .ports
        .iter()
        .any(|other| deaf(&netns.listeners, &[addr], other.target).is_none());
    let why = deaf(&netns.listeners, &[addr], *target);
    let is_udp = port.protocol == Some(Protocol::Udp);
    // Images publish UDP ports for features that may be off, such as DHCP beside DNS.
    let may_be_unused = is_udp
        && matches!(why, Some(ListenerMismatch::OtherPorts(_)))
        && ports_of(service, ctx).len() > 1;
    let severity = if why == Some(ListenerMismatch::Silent) || may_be_unused {
        Severity::Warning
    } else {
        Severity::Error
    };
    let (instead, confidence, remedy) = match why {
        None => return false,
        Some(ListenerMismatch::Silent)
            if ctx.age_of(container.created) < start_time(&container.image) =>
        {
            return false;
        }
        // `service/dependency-unreachable` names the server that it waits for.
        Some(ListenerMismatch::Silent) if has_failed_to_connect(container, ctx) => return false,
        Some(ListenerMismatch::Silent) => {
            let remedy = remedy!(
                "paths/read-server-output",
                Target::AnyManager,
                server = service
            );
            (
                "listens on no port that others can reach".to_owned(),
                Confidence::Medium,
                remedy,
            )
        }
        Some(ListenerMismatch::OtherPorts(ports))
            if !port.ingress
                && serves_another
                && ports
                    .iter()
                    .all(|own| container.ports.iter().any(|port| port.target == *own)) =>
        {
            return false;
        }
        Some(ListenerMismatch::OtherPorts(ports)) => {
            // Of several ports, one that nothing is published to is the likely one.
            let is_taken = |own: &u16| {
                specification().is_some_and(|it| it.ports.iter().any(|port| port.target == *own))
            };
            let to = ports
                .iter()
                .copied()
                .min_by_key(is_taken)
                .unwrap_or(*target);
            let all = if port.ingress {
                ports_of(service, ctx)
            } else {
                container.ports.clone()
            };
            let change = ServiceChange::retarget(port, to, &all);
            let text = "point the published port at the port that the program listens on";
            let step = Step::update(
                service,
                text,
                Vec::from_iter((port.protocol == Some(Protocol::Tcp)).then_some(change)),
            );
            (
                format!("listens on {} instead", list(&ports)),
                Confidence::Medium,
                remedy!("service/align-published-port", Target::AnyManager, service).then([step]),
            )
        }
        Some(ListenerMismatch::Elsewhere(addrs)) => {
            let by = if port.ingress { "the mesh" } else { "the node" };
            let remedy = identity_of_nifi(service, *target, ctx).unwrap_or_else(|| {
                listen_everywhere(
                    service,
                    specification(),
                    owner(&netns.listeners, *target),
                    *target,
                    ctx,
                )
            });
            (
                format!(
                    "listens only on {} and {by} delivers to {addr}",
                    list(&addrs)
                ),
                Confidence::High,
                remedy,
            )
        }
    };
    let protocol = if is_udp { "/udp" } else { "" };
    let summary = format!(
        "port {published}{protocol} of {service} is forwarded to container port {target}, but its task {instead}"
    );
    let all = netns
        .listeners
        .iter()
        .map(|l| format!("{}/{}", SocketAddr::new(l.addr, l.port), l.protocol));
    let evidence = Evidence::value(
        netns,
        format!("listening in {name}: {}", list(&all.collect::<Vec<_>>())),
    );
    out.report(Subject::Service(service.clone()), summary, evidence)
        .severity(severity)
        .confidence(confidence)
        .remedy(remedy);
    true
}

/// NiFi advertises the host that it binds, so 0.0.0.0 would take it out of its cluster.
fn identity_of_nifi(service: &str, port: u16, ctx: &CheckContext<'_>) -> Option<Remedy> {
    let members = visible_members(ctx, &mut |_, _| {});
    let member = members.iter().find(|member| member.service == service)?;
    (nifi::web_server(member)?.port == Some(port)).then(|| nifi::working_identity(member, &[], ctx))
}

fn list<T: ToString>(items: &[T]) -> String {
    items
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(", ")
}
