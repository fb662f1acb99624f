use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use swarm_facts::connection::Client;
use swarm_facts::container::{Attachment, Container, Netns};
use swarm_facts::host::Protocol;
use swarm_facts::service::{PublishedPort, Service};
use swarm_facts::{Host, Sourced};
use swarm_model::apps::app_member::visible_members;
use swarm_model::networks::mesh_ports::ProtocolCertainty;
use swarm_model::networks::mesh_ports::{PortInMesh, mesh_ports};
use swarm_model::paths::listening::{
    ListenerMismatch, describe_sockets, find_listener_mismatch, listen_everywhere,
    listening_program, sockets,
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
    /// The routing mesh delivers to the task's address on the ingress network, and a port in host mode delivers to its address on
    /// docker_gwbridge. A program refuses the connection if it listens on another port, on loopback only, or only on its address
    /// in another network. Swarm still counts the task as running.
    ///
    /// ## How to fix it
    /// Publish the port on which the program listens, or let the program listen on the published one on all its
    /// addresses (0.0.0.0). A program that advertises the address it binds, as NiFi does with `nifi.web.http.host`, must
    /// be given its interfaces instead (`nifi.web.http.network.interface.*`).
    ///
    /// ## When it is wrong
    /// The program is starting, and opens its other ports first. A task that listens on no port at all is taken to be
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

/// The first port above the well-known ones.
const FIRST_HIGH_PORT: u16 = 1024;

/// A published port, and the address of the task to which it leads.
struct Delivery<'a> {
    container: &'a Container,
    netns: &'a Sourced<Netns>,
    addr: IpAddr,
    port: &'a PublishedPort,
}

/// For each published port of each task, finds the address at which connections arrive, and compares it with the task's sockets.
/// Then checks the plain containers on overlays.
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
            .find(|attachment| Some(&attachment.network) == ingress.map(|network| &network.id));
        let mesh_addr = attachment.and_then(|attachment| attachment.addr);
        let ports = ports_of_task(container, mesh_addr, &in_mesh);

        for port in &ports {
            let netns = match container.netns.get() {
                Ok(netns) => netns,
                Err(gap) => {
                    out.inconclusive(Subject::Service(container.service_name.clone()), gap);
                    continue;
                }
            };
            let addr = if port.ingress {
                mesh_addr
            } else {
                gateway_address(container, netns)
            };
            let Some(addr) = addr else { continue };

            // All tasks of a service behave alike, so one finding covers them.
            let key = (&container.service_name, port.published, port.target);
            let delivery = Delivery {
                container,
                netns,
                addr,
                port,
            };
            if !reported.contains(&key)
                && !may_open_on_demand(port, &ports, netns, addr)
                && let Some(mismatch) = delivery.find_mismatch(ctx)
            {
                delivery.report(&mismatch, ctx, out);
                reported.insert(key);
            }
        }
    }

    let on_overlay = |attachment: &Attachment| {
        networks
            .iter()
            .any(|network| network.id == attachment.network && network.driver == "overlay")
    };
    if let Ok(clients) = host.clients.get() {
        for client in clients
            .iter()
            .filter(|client| client.attachments.iter().any(on_overlay))
        {
            check_plain_container(host, client, clients, out);
        }
    }
    Ok(())
}

/// The task's ports in host mode, after those of the routing mesh if it has an address there.
fn ports_of_task(
    container: &Container,
    mesh_addr: Option<IpAddr>,
    in_mesh: &[PortInMesh<'_>],
) -> Vec<PublishedPort> {
    let own_mesh_ports = in_mesh
        .iter()
        .filter(|port| mesh_addr.is_some() && port.service == container.service_name)
        .filter(|port| is_plausible(port, in_mesh, container));
    own_mesh_ports
        .map(PortInMesh::specified)
        .chain(container.ports.iter().cloned())
        .collect()
}

/// If one number is published for TCP and UDP with two targets (`ProtocolCertainty::Shared`), a worker cannot see which target is for
/// which protocol. A pairing is ruled out if the task listens with that protocol on the other target.
fn is_plausible(port: &PortInMesh<'_>, all: &[PortInMesh<'_>], container: &Container) -> bool {
    let sockets = container
        .netns
        .peek()
        .map_or(&[][..], |netns| &netns.listeners);
    let task_listens_on_target_of = |other: &PortInMesh<'_>| {
        (other.service, other.published) == (port.service, port.published)
            && other.target != port.target
            && sockets
                .iter()
                .any(|socket| (socket.port, socket.protocol) == (other.target, port.protocol))
    };
    let is_ruled_out =
        port.certainty == ProtocolCertainty::Shared && all.iter().any(task_listens_on_target_of);
    !is_ruled_out
}

/// Whether a closed port may open later. Media and FTP servers open high UDP ports, or the ports of a range, only during a
/// session. This counts only while the task serves another of its published ports.
fn may_open_on_demand(
    port: &PublishedPort,
    all: &[PublishedPort],
    netns: &Netns,
    addr: IpAddr,
) -> bool {
    let mismatch =
        |port: &PublishedPort| find_listener_mismatch(&netns.listeners, &[addr], port.target);
    let is_open_on_some_address =
        matches!(mismatch(port), None | Some(ListenerMismatch::Elsewhere(_)));
    if is_open_on_some_address {
        return false;
    }

    let is_adjacent = |other: &PublishedPort| {
        other.published.abs_diff(port.published) == 1 && other.target.abs_diff(port.target) == 1
    };
    let is_high_udp_port = port.protocol == Some(Protocol::Udp) && port.target >= FIRST_HIGH_PORT;
    let is_in_range = all.iter().any(is_adjacent);
    let serves_another_port = all.iter().any(|other| mismatch(other).is_none());
    (is_high_udp_port || is_in_range) && serves_another_port
}

/// Reports a plain container, such as the proxy of a panel, if none of its published ports leads to one of its sockets.
fn check_plain_container(
    host: &Host,
    client: &Client,
    clients: &Sourced<Vec<Client>>,
    out: &mut Findings<'_>,
) {
    let open_ports: BTreeSet<u16> = sockets(&client.listeners)
        .filter(|socket| socket.addr.is_unspecified())
        .map(|socket| socket.port)
        .collect();
    let is_served = |target: &u16| {
        client
            .listeners
            .iter()
            .any(|listener| listener.port == *target)
    };
    // A container that listens on no public port may be starting, and there is no port to suggest instead.
    if open_ports.is_empty()
        || client.published.is_empty()
        || client.published.values().any(is_served)
    {
        return;
    }

    let name = &client.name;
    let open_ports = join_with_commas(open_ports);
    let ports = join_with_commas(
        client
            .published
            .iter()
            .map(|(from, to)| format!("{from}:{to}")),
    );
    let summary =
        format!("the container {name} publishes {ports} but listens on {open_ports} instead");
    let evidence = Evidence::value(
        clients,
        format!(
            "listening in {name}: {}",
            describe_sockets(&client.listeners)
        ),
    );

    let finding = out
        .report(host, summary, evidence)
        .confidence(Confidence::Medium);
    finding.leads_to.push(Subject::workload(name));
    // For a proxy this stays an error, because no visitor reaches its sites.
    let is_proxy = client.routing.is_some();
    if !is_proxy {
        finding.severity(Severity::Warning);
    }
    finding.remedy(remedy!(
        "paths/publish-own-ports",
        host,
        name,
        own = open_ports
    ));
}

/// The address to which a port in host mode leads. That is the one on docker_gwbridge, which is not listed as an attachment.
/// Without one, it is the address on the bridge network.
fn gateway_address(container: &Container, netns: &Netns) -> Option<IpAddr> {
    let addresses: Vec<IpAddr> = netns
        .interfaces
        .iter()
        .flat_map(|interface| &interface.addresses)
        .map(|address| address.addr)
        .filter(|addr| addr.is_ipv4() && !addr.is_loopback())
        .collect();
    let unlisted = addresses.iter().find(|addr| {
        container
            .attachments
            .iter()
            .all(|attachment| attachment.addr != Some(**addr))
    });
    unlisted.or(addresses.first()).copied()
}

fn has_failed_to_connect(container: &Container, ctx: &CheckContext<'_>) -> bool {
    let clients = ctx
        .snapshot
        .hosts
        .iter()
        .flat_map(|host| host.clients.items());
    let mut dependencies = clients
        .filter(|client| client.name == container.name)
        .flat_map(|client| &client.dependencies);
    dependencies.any(|dependency| dependency.failure.is_some())
}

impl Delivery<'_> {
    fn mismatch_at(&self, target: u16) -> Option<ListenerMismatch> {
        find_listener_mismatch(&self.netns.listeners, &[self.addr], target)
    }

    /// Returns `None` if the task listens on the target port, or has a good reason not to.
    fn find_mismatch(&self, ctx: &CheckContext<'_>) -> Option<ListenerMismatch> {
        let container = self.container;
        let mismatch = self.mismatch_at(self.port.target)?;
        let is_excused = match &mismatch {
            ListenerMismatch::Silent => {
                let is_starting = ctx.age_of(container.created) < start_time(&container.image);
                // If the task waits for a server, `service/dependency-unreachable` names that server.
                is_starting || has_failed_to_connect(container, ctx)
            }
            ListenerMismatch::OtherPorts(open_ports) => self.is_spare_host_port(open_ports),
            ListenerMismatch::Elsewhere(_) => false,
        };
        if is_excused { None } else { Some(mismatch) }
    }

    /// A proxy in host mode may publish a port that it does not use yet, such as 443 before it has a certificate.
    fn is_spare_host_port(&self, open_ports: &[u16]) -> bool {
        let published = &self.container.ports;
        let serves_another = published
            .iter()
            .any(|other| self.mismatch_at(other.target).is_none());
        let publishes_all = open_ports
            .iter()
            .all(|open| published.iter().any(|port| port.target == *open));
        !self.port.ingress && serves_another && publishes_all
    }

    fn report(&self, mismatch: &ListenerMismatch, ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
        let name = &self.container.name;
        let service = &self.container.service_name;
        let PublishedPort {
            published, target, ..
        } = self.port;
        let is_udp = self.port.protocol == Some(Protocol::Udp);

        let protocol = if is_udp { "/udp" } else { "" };
        let listens_where = self.describe(mismatch);
        let summary = format!(
            "port {published}{protocol} of {service} is forwarded to container port {target}, but its task {listens_where}"
        );
        let listeners = self.netns.listeners.iter().map(|socket| {
            format!(
                "{}/{}",
                SocketAddr::new(socket.addr, socket.port),
                socket.protocol
            )
        });
        let evidence = Evidence::value(
            self.netns,
            format!("listening in {name}: {}", join_with_commas(listeners)),
        );

        let (severity, confidence) = match mismatch {
            ListenerMismatch::Silent => (Severity::Warning, Confidence::Medium),
            // Images publish UDP ports for features that may be off, such as DHCP beside DNS.
            ListenerMismatch::OtherPorts(_) if is_udp && ports_of(service, ctx).len() > 1 => {
                (Severity::Warning, Confidence::Medium)
            }
            ListenerMismatch::OtherPorts(_) => (Severity::Error, Confidence::Medium),
            ListenerMismatch::Elsewhere(_) => (Severity::Error, Confidence::High),
        };
        out.report(Subject::Service(service.clone()), summary, evidence)
            .severity(severity)
            .confidence(confidence)
            .remedy(self.remedy(mismatch, ctx));
    }

    fn describe(&self, mismatch: &ListenerMismatch) -> String {
        match mismatch {
            ListenerMismatch::Silent => "listens on no port that others can reach".to_owned(),
            ListenerMismatch::OtherPorts(ports) => {
                format!("listens on {} instead", join_with_commas(ports))
            }
            ListenerMismatch::Elsewhere(addrs) => {
                let forwarder = if self.port.ingress {
                    "the mesh"
                } else {
                    "the node"
                };
                let addr = self.addr;
                format!(
                    "listens only on {} and {forwarder} delivers to {addr}",
                    join_with_commas(addrs)
                )
            }
        }
    }

    fn remedy(&self, mismatch: &ListenerMismatch, ctx: &CheckContext<'_>) -> Remedy {
        let service = &self.container.service_name;
        let target = self.port.target;
        match mismatch {
            ListenerMismatch::Silent => remedy!(
                "paths/read-server-output",
                Target::AnyManager,
                server = service
            ),
            ListenerMismatch::OtherPorts(open_ports) => self.retarget(open_ports, ctx),
            ListenerMismatch::Elsewhere(_) => {
                remedy_for_nifi(service, target, ctx).unwrap_or_else(|| {
                    let program = listening_program(&self.netns.listeners, target);
                    listen_everywhere(service, self.specification(ctx), program, target, ctx)
                })
            }
        }
    }

    fn retarget(&self, open_ports: &[u16], ctx: &CheckContext<'_>) -> Remedy {
        let Self {
            container, port, ..
        } = *self;
        let service = &container.service_name;

        // Prefer an open port that nothing is published to yet.
        let specified = self
            .specification(ctx)
            .map_or(&[][..], |service| &service.ports);
        let is_taken = |open: &u16| specified.iter().any(|port| port.target == *open);
        let new_target = open_ports
            .iter()
            .copied()
            .min_by_key(is_taken)
            .unwrap_or(port.target);

        let ports = if port.ingress {
            ports_of(service, ctx)
        } else {
            container.ports.clone()
        };
        let point_at = |target: u16| {
            // `ServiceChange::retarget` handles only TCP, so any other port gets advice without a command.
            let is_tcp = port.protocol == Some(Protocol::Tcp);
            let change = is_tcp.then(|| ServiceChange::retarget(port, target, &ports));
            let text = "point the published port at the port that the program listens on";
            let doubt = format!(
                "only you know whether port {target} of {service} is meant for everybody who reaches the published port {}. It may be internal",
                port.published
            );
            remedy!("service/align-published-port", Target::AnyManager, service)
                .then([Step::update(service, text, Vec::from_iter(change))])
                .guessing(target, doubt)
        };

        let mut remedy = point_at(new_target);
        for &other in open_ports.iter().filter(|other| **other != new_target) {
            remedy.offer(format!("publish port {other}"), point_at(other));
        }
        remedy
    }

    /// The specification of the task's service, if the list of services could be read.
    fn specification<'a>(&self, ctx: &CheckContext<'a>) -> Option<&'a Service> {
        ctx.snapshot.services.get().ok()?;
        ctx.service(&self.container.service)
    }
}

/// NiFi advertises the host that it binds, so 0.0.0.0 would take it out of its cluster.
fn remedy_for_nifi(service: &str, port: u16, ctx: &CheckContext<'_>) -> Option<Remedy> {
    // Facts that could not be read are ignored here, because this only chooses a remedy.
    let members = visible_members(ctx, &mut |_, _| {});
    let member = members.iter().find(|member| member.service == service)?;
    let is_web_port = nifi::web_server(member)?.port == Some(port);
    is_web_port.then(|| nifi::working_identity(member, &[], ctx))
}

fn join_with_commas(items: impl IntoIterator<Item = impl ToString>) -> String {
    let texts: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    texts.join(", ")
}
