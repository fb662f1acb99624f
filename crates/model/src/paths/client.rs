//! Who connects: a service or a plain container, with its dependencies.

use crate::networks::network_names::network_name;
use crate::{CheckContext, Evidence, Subject, Target};
use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_facts::connection::routes::RouteTable;
use swarm_facts::connection::{
    Client, Dependency, Line, MAX_FAILURE_AGE, Origin, StoppedContainer, add_failures, sockets,
};
use swarm_facts::host::Protocol;
use swarm_facts::service::Service;
use swarm_facts::{Gap, GapReason, Host, NodeName, SignedDuration, Source, TaskState};

/// A service, seen through one of its containers or only by its specification; or a plain container.
pub struct ClientService<'a> {
    pub name: &'a str,
    /// Its specification, where it is a service and a manager was examined.
    pub service: Option<&'a Service>,
    /// The container that was examined from inside, with its node.
    pub container: Option<(&'a Client, &'a NodeName)>,
    /// The same, else a container elsewhere whose output was read.
    pub log_source: Option<(&'a Client, &'a NodeName)>,
    pub dependencies: Vec<Dependency>,
    /// Whether a container of it exited a moment ago.
    pub exits: bool,
    source: Source,
}

impl<'a> ClientService<'a> {
    /// Whether its settings or the labels of other services give it backends.
    pub fn is_proxy(&self) -> bool {
        self.dependencies.iter().any(|known| {
            matches!(
                known.origin,
                Origin::Label | Origin::LoadedRoute | Origin::File { proxy: Some(_), .. }
            )
        })
    }

    /// Its routes, where it is a proxy whose configuration was read.
    pub fn routing(&self) -> Option<&'a RouteTable> {
        self.log_source?.0.routing.as_ref()
    }

    /// The host to which all its routes send paths that begin like this.
    pub fn only_backend(&self, path: &str) -> Option<&'a str> {
        let routes = self
            .routing()?
            .routes
            .iter()
            .filter(|route| path.starts_with(&route.path) || route.path.starts_with(path));
        let mut hosts = routes
            .flat_map(|route| &route.backends)
            .map(|backend| backend.host.as_str());
        hosts
            .next()
            .filter(|first| hosts.all(|other| other == *first))
    }

    /// The TCP ports that it publishes, each with the port inside.
    pub fn published(&self) -> Vec<(u16, u16)> {
        let of_service = self
            .service
            .iter()
            .flat_map(|service| &service.ports)
            .filter(|port| port.protocol == Some(Protocol::Tcp));
        let of_container = self
            .log_source
            .iter()
            .flat_map(|(client, _)| client.published.clone());
        of_service
            .map(|port| (port.published, port.target))
            .chain(of_container)
            .collect()
    }

    /// The dependency that says most about a host. Where a setting has the address, a remedy can change it.
    pub fn dependency(&self, host: &str, port: Option<u16>) -> Option<&Dependency> {
        let same = self.dependencies.iter().filter(|known| {
            known.host.eq_ignore_ascii_case(host) && (known.port == port || port.is_none())
        });
        same.rev().max_by_key(|known| {
            (
                known.probe.is_some(),
                known.port.is_some(),
                known.origin != Origin::Asked,
            )
        })
    }

    /// Where its dependencies were read.
    pub(crate) fn source(&self) -> &Source {
        &self.source
    }

    /// Something about it that is not known.
    pub fn gap(&self, why: GapReason) -> Gap {
        Gap {
            source: self.source.clone(),
            why,
        }
    }

    /// A container that the node `seen_from` examined.
    fn new(
        client: &'a Client,
        seen_from: &'a NodeName,
        source: &Source,
        ctx: &CheckContext<'a>,
    ) -> Self {
        let task = client.elsewhere.as_ref().and_then(|task| ctx.task(task));
        let node = task.and_then(|task| ctx.node(task.node.as_ref()?).ok()?);
        let mut client_service = Self {
            name: client.label(),
            service: ctx
                .services_called(&client.service)
                .find(|it| it.name == client.service),
            container: client.elsewhere.is_none().then_some((client, seen_from)),
            log_source: Some((client, node.map_or(seen_from, |node| &node.name))),
            dependencies: client.dependencies.clone(),
            exits: task.is_some_and(|task| task.state == TaskState::Failed),
            source: source.clone(),
        };
        // A program that needs no port may have recovered without a word.
        if ctx.age_of(client.silent_since) > MAX_FAILURE_AGE && !client_service.fails_to_listen(ctx)
        {
            client_service
                .dependencies
                .retain(|dependency| dependency.origin != Origin::Output);
            client_service
                .dependencies
                .iter_mut()
                .for_each(|dependency| dependency.failure = None);
        }
        client_service
    }

    /// Whether it listens on no port, although one is published, routed to, or named by another container. Without root the sockets
    /// of all containers look so.
    pub fn fails_to_listen(&self, ctx: &CheckContext<'a>) -> bool {
        let Some((client, _)) = self
            .container
            .filter(|(it, _)| sockets(&it.listeners).next().is_none())
        else {
            return false;
        };
        let is_it = |dependency: &Dependency| {
            let name = dependency.host.trim_start_matches("tasks.");
            (name == self.name || self.service.is_some_and(|service| service.is_called(name)))
                && dependency
                    .port
                    .is_some_and(|port| client.listeners.iter().all(|own| own.port != port))
        };
        let all = ctx
            .snapshot
            .hosts
            .iter()
            .filter_map(|host| host.clients.get().ok());
        let mut others = all
            .flat_map(|it| &it.value)
            .filter(|it| it.label() != self.name);
        let is_offered = |service: &Service| {
            service.traefik_port().is_some()
                || service
                    .ports
                    .iter()
                    .any(|port| port.protocol == Some(Protocol::Tcp))
        };
        self.service.is_some_and(is_offered) || others.any(|it| it.dependencies.iter().any(is_it))
    }

    /// A service of which no container was examined.
    fn specified(service: &'a Service, dependencies: Vec<Dependency>, source: &Source) -> Self {
        Self {
            name: &service.name,
            service: Some(service),
            container: None,
            log_source: None,
            dependencies,
            exits: false,
            source: source.clone(),
        }
    }

    /// A service as well as it was seen.
    pub fn of_service(service: &'a Service, ctx: &CheckContext<'a>) -> Option<Self> {
        let specified = || {
            Some(Self::specified(
                service,
                service.named_servers(),
                &ctx.snapshot.services.get().ok()?.source,
            ))
        };
        Self::called(&service.name, ctx).or_else(specified)
    }

    /// The workload with this name, where the output of one of its containers was read.
    pub fn called(name: &str, ctx: &CheckContext<'a>) -> Option<Self> {
        Self::find(|client| client.label() == name, ctx)
    }

    /// The same through a container that has logged an error about the request.
    pub fn failing_replica(name: &str, ctx: &CheckContext<'a>) -> Option<Self> {
        Self::find(
            |client| client.label() == name && !client.meanwhile.is_empty(),
            ctx,
        )
    }

    /// The workload of the first container that fits.
    pub fn find(fits: impl Fn(&Client) -> bool, ctx: &CheckContext<'a>) -> Option<Self> {
        let hosts = ctx
            .snapshot
            .hosts
            .iter()
            .filter_map(|host| Some((&host.name, host.clients.get().ok()?)));
        let all = hosts.flat_map(|(node, clients)| {
            clients
                .iter()
                .map(move |client| (client, node, &clients.source))
        });
        let (client, node, source) = all
            .filter(|(client, ..)| fits(client))
            .min_by_key(|(it, ..)| it.elsewhere.is_some())?;
        Some(Self::new(client, node, source, ctx))
    }

    /// Whether it is a container outside any service.
    pub fn is_plain(&self) -> bool {
        self.container
            .is_some_and(|(client, _)| client.service.is_empty())
    }

    /// Where the files of its container are.
    pub fn node(&self) -> Target {
        self.log_source
            .map_or(Target::AnyManager, |(_, node)| node.into())
    }

    /// The ids of its networks.
    pub fn networks(&self) -> Vec<&'a str> {
        match (self.container, self.service) {
            (Some((client, _)), _) => client
                .attachments
                .iter()
                .map(|attachment| attachment.network.as_str())
                .collect(),
            (None, service) => service
                .iter()
                .flat_map(|it| &it.networks)
                .map(String::as_str)
                .collect(),
        }
    }

    /// Whether it has the network of its node, where no service name resolves.
    pub fn is_on_host(&self, ctx: &CheckContext<'_>) -> bool {
        self.networks()
            .iter()
            .any(|id| network_name(id, ctx) == "host")
    }

    /// Evidence from where its dependencies were read.
    pub fn evidence(&self, shown: String) -> Evidence {
        Evidence::Value {
            source: self.source.clone(),
            shown,
        }
    }
}

/// The examined containers, then the services without one. `unseen` gets what could not be examined.
pub fn client_services<'a>(
    ctx: &CheckContext<'a>,
    mut unseen: impl FnMut(Subject, Gap),
) -> Vec<ClientService<'a>> {
    let mut client_services = from_containers(ctx, &mut unseen);
    let examined: BTreeSet<&str> = client_services
        .iter()
        .map(|client_service| client_service.name)
        .collect();
    if let Ok(services) = ctx.snapshot.services.get() {
        for (service, servers) in ctx.named_servers() {
            if service.replicas != Some(0)
                && !service.job
                && !examined.contains(service.name.as_str())
            {
                client_services.push(ClientService::specified(
                    service,
                    servers.clone(),
                    &services.source,
                ));
            }
        }
    }
    note_exits(&mut client_services, ctx);
    if let Some(asked) = &ctx.interest.connection
        && let Some(name) = client_service_meant(&asked.client, &client_services, ctx)
            .map(|client_service| client_service.name)
    {
        for client_service in client_services
            .iter_mut()
            .filter(|client_service| client_service.name == name)
        {
            client_service.dependencies.push(Dependency::new(
                &asked.host,
                asked.port,
                Origin::Asked,
            ));
        }
    }
    client_services
}

/// The workloads of which a container, or at least its output, was examined.
fn from_containers<'a>(
    ctx: &CheckContext<'a>,
    unseen: &mut dyn FnMut(Subject, Gap),
) -> Vec<ClientService<'a>> {
    let mut client_services = Vec::new();
    for host in &ctx.snapshot.hosts {
        let Ok(clients) = host.clients.get().map_err(|gap| unseen(host.into(), gap)) else {
            continue;
        };
        for client in &clients.value {
            let gap = |why| Gap {
                source: clients.source.clone(),
                why,
            };
            if let Some(why) = client.unseen.clone() {
                unseen(host.into(), gap(why));
                continue;
            }
            client_services.push(ClientService::new(client, &host.name, &clients.source, ctx));
        }
    }
    // A look from inside shows more than the output alone, and a replica that has just failed more than the others.
    client_services.sort_by_key(|client_service| {
        (
            client_service.container.is_none(),
            client_service
                .log_source
                .is_none_or(|(client, _)| client.meanwhile.is_empty()),
        )
    });
    let mut examined = BTreeSet::new();
    client_services.retain(|client_service| {
        examined.insert(client_service.name) || client_service.container.is_some()
    });
    for client_service in &client_services {
        let Some((client, _)) = client_service.log_source else {
            continue;
        };
        let of_output = client
            .unread_output
            .as_ref()
            .map(|why| why.for_log_of(client_service.name));
        for why in of_output.into_iter().chain(client.unread_inside.clone()) {
            unseen(
                Subject::Service(client_service.name.to_owned()),
                Gap {
                    source: client_service.source.clone(),
                    why,
                },
            );
        }
    }
    client_services
}

/// Marks the services whose container has just failed, and adds the connections that its last lines complain of.
fn note_exits<'a>(client_services: &mut [ClientService<'a>], ctx: &CheckContext<'a>) {
    let all_apps = ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| host.apps.get().ok());
    for exited in all_apps.flat_map(|apps| &apps.exited) {
        // A program that ignores SIGTERM is killed when an update replaces its task.
        if exited.exit_code == 0
            || ctx
                .task(&exited.task)
                .is_some_and(|task| task.state == TaskState::Shutdown)
        {
            continue;
        }
        for client_service in client_services.iter_mut() {
            if let Some(service) = client_service.service
                && service.id == exited.service
                && !has_recovered(service, ctx)
            {
                client_service.exits = true;
                let lines = exited
                    .lines
                    .iter()
                    .rev()
                    .map(|text| Line { at: None, text });
                add_failures(&mut client_service.dependencies, lines, |host| {
                    addresses_behind(host, ctx)
                });
            }
        }
    }
}

/// A task that has been running for a while has left the failure of its predecessor behind.
fn has_recovered<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> bool {
    ctx.tasks_of(service)
        .any(|task| task.state == TaskState::Running && ctx.age_of(task.since) > MIN_STABLE_UPTIME)
}

/// The VIPs and task addresses of all services with this name or alias.
fn addresses_behind(host: &str, ctx: &CheckContext<'_>) -> Vec<IpAddr> {
    let mut addresses = Vec::new();
    for service in ctx.services_called(host) {
        addresses.extend(service.vips.iter().map(|(_, vip)| *vip));
        addresses.extend(ctx.tasks_of(service).flat_map(|task| &task.addresses));
    }
    addresses
}

/// The service or container with a name that the user typed, possibly without its stack.
pub fn client_service_meant<'a, 'c>(
    typed: &str,
    client_services: &'c [ClientService<'a>],
    ctx: &CheckContext<'a>,
) -> Option<&'c ClientService<'a>> {
    let called = |name: &str| {
        client_services.iter().find(|client_service| {
            client_service.name == name
                || client_service
                    .container
                    .is_some_and(|(client, _)| client.name == name)
        })
    };
    if let Some(client_service) = called(typed) {
        return Some(client_service);
    }
    if ctx.snapshot.services.peek().is_some() {
        return called(&ctx.service_meant(typed)?.name);
    }
    // A worker has no list of services.
    let suffix = format!("_{typed}");
    let mut possible = client_services.iter().filter(|client_service| {
        !client_service.is_plain() && client_service.name.ends_with(&suffix)
    });
    possible
        .next()
        .filter(|first| possible.all(|other| other.name == first.name))
}

/// The time after which a running task shows that its service starts.
const MIN_STABLE_UPTIME: SignedDuration = SignedDuration::from_mins(1);

/// The plain container with this name that has stopped, with its node.
pub fn stopped_container<'a>(
    name: &str,
    ctx: &CheckContext<'a>,
) -> Option<(&'a Host, &'a StoppedContainer)> {
    ctx.snapshot.hosts.iter().find_map(|host| {
        Some((
            host,
            host.stopped
                .items()
                .iter()
                .find(|stopped| stopped.name == name)?,
        ))
    })
}
