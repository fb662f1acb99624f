//! The client end of a connection: a service or a plain container, with the servers that it depends on.
//!
//! A *plain* container belongs to no service, and a *workload* is either a service or such a container. How much is known about one
//! depends on where it runs: a container on an examined node is seen from inside, one on another node only through its log, and
//! otherwise there is just the service's specification. [`running_workloads`] lists the best view of each.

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

/// Once a task has run for this long, its service is known to start.
const MIN_STABLE_UPTIME: SignedDuration = SignedDuration::from_mins(1);

/// A service or a plain container. A service is seen through one of its containers if possible, or else by its specification.
#[derive(Clone)]
pub struct RunningWorkload<'a> {
    pub name: &'a str,
    /// The specification, if this is a service and a manager was examined.
    pub service: Option<&'a Service>,
    /// The container that was examined from inside, with its node.
    pub container: Option<(&'a Client, &'a NodeName)>,
    /// The container whose output was read, with its node. This is `container`, or else one on a node that was not examined.
    pub log_source: Option<(&'a Client, &'a NodeName)>,
    pub dependencies: Vec<Dependency>,
    /// Whether one of its containers has just failed.
    pub exits: bool,
    source: Source,
}

impl<'a> RunningWorkload<'a> {
    /// Whether its settings or the labels of other services give it backends.
    pub fn is_proxy(&self) -> bool {
        self.dependencies.iter().any(|dependency| {
            matches!(
                dependency.origin,
                Origin::Label | Origin::LoadedRoute | Origin::File { proxy: Some(_), .. }
            )
        })
    }

    /// The routes, if this is a proxy whose configuration was read.
    pub fn routing(&self) -> Option<&'a RouteTable> {
        let (container, _) = self.log_source?;
        container.routing.as_ref()
    }

    /// The backend host, if all routes that overlap this path prefix lead to the same one.
    pub fn only_backend(&self, path: &str) -> Option<&'a str> {
        let routes = self
            .routing()?
            .routes
            .iter()
            .filter(|route| path.starts_with(&route.path) || route.path.starts_with(path));
        let mut hosts = routes
            .flat_map(|route| &route.backends)
            .map(|backend| backend.host.as_str());
        let first = hosts.next()?;
        hosts.all(|other| other == first).then_some(first)
    }

    /// The published TCP ports, as `(published, target)`.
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

    /// The most informative dependency on a host. A probed dependency is preferred, and then one with a port. Among equals, the
    /// client's own dependency beats one that the user only asked about, because a remedy can change a client's setting.
    pub fn dependency(&self, host: &str, port: Option<u16>) -> Option<&Dependency> {
        let matching = self.dependencies.iter().filter(|dependency| {
            dependency.host.eq_ignore_ascii_case(host)
                && (dependency.port == port || port.is_none())
        });
        // `max_by_key` picks the last of equals, so reverse the list to prefer the first.
        matching.rev().max_by_key(|dependency| {
            (
                dependency.probe.is_some(),
                dependency.port.is_some(),
                dependency.origin != Origin::Asked,
            )
        })
    }

    /// Where its dependencies were read.
    pub(crate) fn source(&self) -> &Source {
        &self.source
    }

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
        // `elsewhere` names the task if the container runs on another node.
        let task = client.elsewhere.as_ref().and_then(|task| ctx.task(task));
        let node = task.and_then(|task| ctx.node(task.node.as_ref()?).ok()?);
        let mut workload = Self {
            name: client.label(),
            service: ctx
                .services_called(&client.service)
                .find(|service| service.name == client.service),
            container: client.elsewhere.is_none().then_some((client, seen_from)),
            log_source: Some((client, node.map_or(seen_from, |node| &node.name))),
            dependencies: client.dependencies.clone(),
            exits: task.is_some_and(|task| task.state == TaskState::Failed),
            source: source.clone(),
        };

        // A program that has been silent for long may have recovered without logging it, unless it still fails to open its port.
        if ctx.age_of(client.silent_since) > MAX_FAILURE_AGE && !workload.fails_to_listen(ctx) {
            workload.forget_logged_failures();
        }
        workload
    }

    fn forget_logged_failures(&mut self) {
        self.dependencies
            .retain(|dependency| dependency.origin != Origin::Output);
        for dependency in &mut self.dependencies {
            dependency.failure = None;
        }
    }

    /// Whether the container listens on no port, although one is published, routed to, or named by another container.
    /// Without root, every container appears to have no sockets.
    pub fn fails_to_listen(&self, ctx: &CheckContext<'a>) -> bool {
        let Some((container, _)) = self.container else {
            return false;
        };
        if sockets(&container.listeners).next().is_some() {
            return false;
        }
        if self.service.is_some_and(exposes_tcp_port) {
            return true;
        }

        // Look for a port to which another container connects. It may be a UDP port, which `sockets` above leaves out.
        ctx.snapshot
            .hosts
            .iter()
            .flat_map(|host| host.clients.items())
            .filter(|other| other.label() != self.name)
            .flat_map(|other| &other.dependencies)
            .filter(|dependency| self.answers_to(&dependency.host))
            .filter_map(|dependency| dependency.port)
            .any(|port| {
                container
                    .listeners
                    .iter()
                    .all(|listener| listener.port != port)
            })
    }

    fn answers_to(&self, host: &str) -> bool {
        let name = host.trim_start_matches("tasks.");
        name == self.name || self.service.is_some_and(|service| service.is_called(name))
    }

    /// A service of which no container was examined.
    fn from_specification(
        service: &'a Service,
        dependencies: Vec<Dependency>,
        source: &Source,
    ) -> Self {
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

    /// The best available view of a service: through a container, or else by its specification.
    pub fn of_service(service: &'a Service, ctx: &CheckContext<'a>) -> Option<Self> {
        if let Some(workload) = Self::called(&service.name, ctx) {
            return Some(workload);
        }

        let source = &ctx.snapshot.services.get().ok()?.source;
        Some(Self::from_specification(
            service,
            service.named_servers(),
            source,
        ))
    }

    /// The workload with this name, if the output of one of its containers was read.
    pub fn called(name: &str, ctx: &CheckContext<'a>) -> Option<Self> {
        Self::find(|client| client.label() == name, ctx)
    }

    /// Like [`Self::called`], through a container that has logged an error about the doctor's request, or else repeats one.
    pub fn failing_replica(name: &str, ctx: &CheckContext<'a>) -> Option<Self> {
        Self::find(
            |client| client.label() == name && logged_error_during_request(client),
            ctx,
        )
        .or_else(|| {
            Self::find(
                |client| client.label() == name && !client.repeated.is_empty(),
                ctx,
            )
        })
    }

    /// The workload of the first container that fits, preferring containers that were examined from inside.
    pub fn find(fits: impl Fn(&Client) -> bool, ctx: &CheckContext<'a>) -> Option<Self> {
        let mut candidates = Vec::new();
        for host in &ctx.snapshot.hosts {
            if let Ok(clients) = host.clients.get() {
                let fitting = clients.iter().filter(|client| fits(client));
                candidates.extend(fitting.map(|client| (client, &host.name, &clients.source)));
            }
        }

        let (client, node, source) = candidates
            .into_iter()
            .min_by_key(|(client, ..)| client.elsewhere.is_some())?;
        Some(Self::new(client, node, source, ctx))
    }

    /// Whether it is a container outside any service.
    pub fn is_plain(&self) -> bool {
        self.container
            .is_some_and(|(client, _)| client.service.is_empty())
    }

    /// The node that has the container's files.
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
            (None, Some(service)) => service.networks.iter().map(String::as_str).collect(),
            (None, None) => Vec::new(),
        }
    }

    /// Whether it uses the host network, on which no service name resolves.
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

fn exposes_tcp_port(service: &Service) -> bool {
    service.traefik_port().is_some()
        || service
            .ports
            .iter()
            .any(|port| port.protocol == Some(Protocol::Tcp))
}

/// All clients: first the examined containers, then the services without one. Calls `report_gap` for what could not be examined.
pub fn running_workloads<'a>(
    ctx: &CheckContext<'a>,
    mut report_gap: impl FnMut(Subject, Gap),
) -> Vec<RunningWorkload<'a>> {
    let mut workloads = from_containers(ctx, &mut report_gap);
    for workload in &workloads {
        report_unread_parts(workload, &mut report_gap);
    }

    add_unexamined_services(&mut workloads, ctx);
    note_exits(&mut workloads, ctx);
    add_asked_connection(&mut workloads, ctx);
    workloads
}

/// The workloads of which a container, or at least its output, was examined.
fn from_containers<'a>(
    ctx: &CheckContext<'a>,
    report_gap: &mut dyn FnMut(Subject, Gap),
) -> Vec<RunningWorkload<'a>> {
    let mut workloads = Vec::new();
    for host in &ctx.snapshot.hosts {
        let clients = match host.clients.get() {
            Ok(clients) => clients,
            Err(gap) => {
                report_gap(host.into(), gap);
                continue;
            }
        };
        for client in &clients.value {
            if let Some(why) = client.unseen.clone() {
                let source = clients.source.clone();
                report_gap(host.into(), Gap { source, why });
            } else {
                workloads.push(RunningWorkload::new(
                    client,
                    &host.name,
                    &clients.source,
                    ctx,
                ));
            }
        }
    }

    // Put the most informative views first: those from inside a container, and then replicas that have just logged an error.
    workloads.sort_by_key(|workload| {
        let has_only_output = workload.container.is_none();
        let is_quiet = workload
            .log_source
            .is_none_or(|(client, _)| !logged_error_during_request(client));
        (has_only_output, is_quiet)
    });

    let inside = BTreeSet::from_iter(
        workloads
            .iter()
            .filter_map(|it| Some(&it.container?.0.container)),
    );
    let is_seen_inside = |it: &RunningWorkload<'a>| {
        it.log_source
            .is_some_and(|(client, _)| inside.contains(&client.container))
    };

    // Keep every container that was examined from inside. Keep one that is known only by its output if it is the workload's first,
    // the first that keeps failing, or the first whose output could not be read.
    let [mut names, mut failing, mut unread] = [const { BTreeSet::new() }; 3];
    workloads.retain(|workload| {
        let is_first = names.insert(workload.name);
        let keeps_failing = workload.log_source.is_some_and(|(client, _)| {
            let mut failures = client
                .dependencies
                .iter()
                .filter_map(|it| it.failure.as_ref());
            !client.repeated.is_empty() || failures.any(|it| it.goes_on(ctx.snapshot.taken))
        });
        let is_first_failing = keeps_failing && !workload.exits && failing.insert(workload.name);
        let why_unread = workload
            .log_source
            .and_then(|(client, _)| client.unread_output.as_ref());
        let is_first_unread = why_unread.is_some_and(GapReason::is_inconclusive)
            && !is_seen_inside(workload)
            && unread.insert(workload.name);
        is_first || is_first_failing || is_first_unread || workload.container.is_some()
    });
    workloads
}

fn report_unread_parts(workload: &RunningWorkload<'_>, report_gap: &mut dyn FnMut(Subject, Gap)) {
    let Some((client, _)) = workload.log_source else {
        return;
    };

    if let Some(why) = client
        .unread_output
        .as_ref()
        .filter(|why| why.is_inconclusive())
    {
        report_gap(
            Subject::workload(workload.name),
            workload.gap(why.for_log_of(workload.name)),
        );
    }
    if let Some(why) = &client.unread_inside {
        report_gap(Subject::workload(workload.name), workload.gap(why.clone()));
    }
}

fn add_unexamined_services<'a>(workloads: &mut Vec<RunningWorkload<'a>>, ctx: &CheckContext<'a>) {
    // Only a manager lists the services.
    let Ok(services) = ctx.snapshot.services.get() else {
        return;
    };

    let examined: BTreeSet<&str> = workloads.iter().map(|workload| workload.name).collect();
    for (service, servers) in ctx.named_servers() {
        let should_run = service.replicas != Some(0) && !service.job;
        if should_run && !examined.contains(service.name.as_str()) {
            workloads.push(RunningWorkload::from_specification(
                service,
                servers.clone(),
                &services.source,
            ));
        }
    }
}

/// Whether the container has logged an error during the doctor's request, or in the minute before if a login stopped that request.
fn logged_error_during_request(client: &Client) -> bool {
    !client.meanwhile.is_empty()
}

/// Adds the connection that the user asks about to the dependencies of its client.
fn add_asked_connection<'a>(workloads: &mut [RunningWorkload<'a>], ctx: &CheckContext<'a>) {
    let Some(asked) = &ctx.interest.connection else {
        return;
    };
    let Some(client) = workload_meant(&asked.client, workloads, ctx) else {
        return;
    };

    let name = client.name;
    for workload in workloads {
        if workload.name == name {
            workload
                .dependencies
                .push(Dependency::new(&asked.host, asked.port, Origin::Asked));
        }
    }
}

/// Marks the services whose container has just failed, and adds the connections that its last lines complain of.
fn note_exits<'a>(workloads: &mut [RunningWorkload<'a>], ctx: &CheckContext<'a>) {
    let all_apps = ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| host.apps.get().ok());
    for exited in all_apps.flat_map(|apps| &apps.exited) {
        // A program that ignores SIGTERM is killed when an update replaces its task, so that exit code is no failure.
        let was_shut_down = ctx
            .task(&exited.task)
            .is_some_and(|task| task.state == TaskState::Shutdown);
        if exited.exit_code == 0 || was_shut_down {
            continue;
        }

        for workload in workloads.iter_mut() {
            if let Some(service) = workload.service
                && service.id == exited.service
                && !has_recovered(service, ctx)
            {
                workload.exits = true;
                let newest_first = exited
                    .lines
                    .iter()
                    .rev()
                    .map(|text| Line { at: None, text });
                add_failures(&mut workload.dependencies, newest_first, |host| {
                    addresses_behind(host, ctx)
                });
            }
        }
    }
}

/// Whether a task of the service has been running for so long that an earlier task's failure no longer counts.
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
pub fn workload_meant<'a, 'c>(
    typed: &str,
    workloads: &'c [RunningWorkload<'a>],
    ctx: &CheckContext<'a>,
) -> Option<&'c RunningWorkload<'a>> {
    if let Some(workload) = find_by_name(typed, workloads) {
        return Some(workload);
    }
    if ctx.snapshot.services.peek().is_some() {
        return find_by_name(&ctx.resolve_service(typed)?.name, workloads);
    }

    // A worker has no list of services, so guess the stack from the names of its containers.
    let suffix = format!("_{typed}");
    let mut candidates = workloads
        .iter()
        .filter(|workload| !workload.is_plain() && workload.name.ends_with(&suffix));
    let first = candidates.next()?;
    candidates
        .all(|other| other.name == first.name)
        .then_some(first)
}

fn find_by_name<'a, 'c>(
    name: &str,
    workloads: &'c [RunningWorkload<'a>],
) -> Option<&'c RunningWorkload<'a>> {
    workloads.iter().find(|workload| {
        workload.name == name
            || workload
                .container
                .is_some_and(|(container, _)| container.name == name)
    })
}

/// The plain container with this name that has stopped, with its node.
pub fn stopped_container<'a>(
    name: &str,
    ctx: &CheckContext<'a>,
) -> Option<(&'a Host, &'a StoppedContainer)> {
    ctx.snapshot.hosts.iter().find_map(|host| {
        let container = host
            .stopped
            .items()
            .iter()
            .find(|stopped| stopped.name == name)?;
        Some((host, container))
    })
}
