//! Follows one dependency to the first hop that is broken.

use super::listening::{ListenerMismatch, deaf, names_loopback};
use super::node::NodePort;
use super::target::{implied_ports, networks, usual_port};
use super::{ClientService, Instance, Server, StrayAddress};
use crate::CheckContext;
use crate::apps::workload::{base_name, is_stateful};
use crate::paths::startup::{SET_UP_TIME, time_to_open};
use crate::tasks::state::Phase;
use crate::tasks::task_slots::seconds_since;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use swarm_facts::SignedDuration;
use swarm_facts::connection::{Dependency, Error, Failure, Origin, Probe, Proxy};
use swarm_facts::container::Connect;
use swarm_facts::host::Protocol;
use swarm_facts::link::Outcome;
use swarm_facts::network::{EndpointRecord, Network};
use swarm_facts::only;
use swarm_facts::service::{Service, Task};

/// The time after which each node knows a new task.
const PROPAGATION_GRACE: SignedDuration = SignedDuration::from_secs(3);

/// The age up to which a line of output shows the present.
const MAX_LINE_AGE: SignedDuration = SignedDuration::from_secs(45);

/// How long a client that does resolve names again usually keeps an answer.
const MAX_DNS_CACHE_AGE: SignedDuration = SignedDuration::from_secs(35);

/// The path of one dependency.
pub struct Trace<'a, 't> {
    pub client_service: &'t ClientService<'a>,
    pub dependency: &'t Dependency,
    /// The service behind the host.
    pub server: Option<Server<'a>>,
    /// The first broken hop; `None` where none is seen to be broken.
    pub fault: Option<PathFailure<'a>>,
}

/// How a path is broken.
pub enum PathFailure<'a> {
    /// The host is the client itself. A service that has the port may be meant.
    Itself(Option<&'a Service>),
    /// No service has the name. One with a similar name may be meant.
    NoSuchName(Option<&'a Service>),
    /// The name is that of Docker Desktop for its host, which the engine does not define.
    DesktopName,
    /// The server is on no network of the client.
    NoSharedNetwork,
    /// A proxy has loaded an address for the server at which it does not reach it.
    Stray(StrayAddress<'a>),
    /// No task of the server runs.
    NoTask,
    /// The server runs, and its name does not resolve.
    NoRecord,
    /// The name leads to this address, which is not the server's and does not accept the connection.
    Overridden(IpAddr),
    /// The client has the name of the server as its own hostname.
    OwnHostname,
    /// Only the hosts file has the name, with this address, and the program asks DNS alone, as the `resolver` of nginx does.
    OnlyInHosts(IpAddr),
    /// The client keeps using an address that the service no longer has: that of an ended task, or an earlier VIP.
    Gone(&'a Service, IpAddr),
    /// A task does not answer.
    Unanswered(Instance<'a>),
    /// The tasks answer, and the VIP does not.
    Vip,
    /// A task refuses the connection; with the reason, where its sockets or its specification show it.
    Refused(Instance<'a>, Option<ListenerMismatch>),
    /// The address of a host outside the swarm is in the subnet of this overlay of the client or bridge of its node, so packets stay on it.
    Shadowed(&'a Network, IpAddr),
    /// The address is that of the client's own node.
    OfNode(NodePort<'a>),
    /// The server answers now. The client failed this many seconds ago, has not tried again, and has opened no port.
    GaveUp(i64),
    /// A host outside the swarm does not resolve (`None`), or does not accept the connection.
    Outside(Option<Outcome>),
}

impl PathFailure<'_> {
    /// The error that the program gets.
    fn fits(&self, error: Error) -> bool {
        match self {
            // Only a fault that was seen otherwise shows that it is about the network.
            _ if error == Error::Unspecified => !matches!(self, Self::Gone(..) | Self::GaveUp(_)),
            Self::NoSuchName(_)
            | Self::DesktopName
            | Self::OnlyInHosts(_)
            | Self::NoRecord
            | Self::Outside(None) => error == Error::Unresolved,
            Self::Itself(_)
            | Self::OwnHostname
            | Self::Refused(..)
            | Self::Outside(Some(Outcome::Refused { .. })) => error == Error::Refused,
            Self::Unanswered(_) | Self::Shadowed(..) | Self::Outside(_) => {
                error == Error::Unanswered
            }
            Self::Overridden(_) | Self::Gone(..) | Self::Stray(_) | Self::Vip | Self::OfNode(_) => {
                error != Error::Unresolved
            }
            Self::NoSharedNetwork | Self::NoTask | Self::GaveUp(_) => true,
        }
    }
}

impl<'a, 't> Trace<'a, 't> {
    /// Follows a dependency of the caller.
    pub fn of(
        client_service: &'t ClientService<'a>,
        dependency: &'t Dependency,
        ctx: &CheckContext<'a>,
    ) -> Self {
        let server = if dependency.is_loopback() {
            None
        } else {
            Server::behind(&dependency.host, client_service, ctx)
        };
        let mut trace = Self {
            client_service,
            dependency,
            server,
            fault: None,
        };
        if let Some((server, fault)) = trace.stray_address(ctx) {
            return Self {
                server: Some(server),
                fault: Some(fault),
                ..trace
            };
        }
        // A name that resolves without a shared network is that of a host outside the swarm.
        if trace.resolved().is_some()
            && trace.address().is_none()
            && trace
                .server
                .as_ref()
                .is_some_and(|server| server.network.is_none())
        {
            trace.server = None;
        }
        trace.fault = match &trace.server {
            Some(server) if trace.is_open() => trace
                .kept_address(server, ctx)
                .or_else(|| trace.gave_up(ctx)),
            _ if trace.is_open() => trace.only_in_hosts().or_else(|| trace.gave_up(ctx)),
            _ if dependency.is_loopback() => trace.itself(ctx),
            Some(server) => trace.to_service(server, ctx),
            None => trace.to_other(ctx),
        };
        if let Some(PathFailure::Gone(service, addr)) = trace.fault
            && (trace.has_recovered() || !trace.clings_to(addr, service, ctx))
        {
            trace.fault = None;
        }
        if trace.fault.is_none() {
            trace.fault = trace.fault_of_route(ctx);
        }
        trace
    }

    /// Whether the failure shows that the client keeps an address. Any client may fail at a task while that task runs or ends.
    fn clings_to(&self, addr: IpAddr, service: &Service, ctx: &CheckContext<'a>) -> bool {
        let failed_at = self
            .dependency
            .failure
            .as_ref()
            .and_then(|failure| failure.at);
        let mut has_resolver = false;
        for named in self
            .client_service
            .dependencies
            .iter()
            .filter(|named| service.is_called(named.host.trim_start_matches("tasks.")))
        {
            match named.origin {
                // These resolve the name for each connection.
                Origin::File {
                    proxy: Some(Proxy::Caddy | Proxy::Traefik),
                    ..
                } => return false,
                // The host is in a variable.
                Origin::File {
                    proxy: Some(Proxy::Nginx),
                    port_line: Some(_),
                    ..
                } => has_resolver = true,
                _ => {}
            }
            if named
                .failure
                .as_ref()
                .is_some_and(|later| later.error == Error::Unresolved && later.at > failed_at)
            {
                return false;
            }
        }
        let Some(failed_at) = failed_at else {
            return true;
        };
        let owners = ctx
            .tasks_of(service)
            .filter(|task| task.addresses.contains(&addr));
        let Some(ended) = owners.filter_map(|task| task.since).max() else {
            // A vacant address does not answer, so a refusal came from a task that still had it.
            return self
                .dependency
                .failure
                .as_ref()
                .is_some_and(|failure| failure.error != Error::Refused);
        };
        let may_have_expired = has_resolver || ctx.age_of(Some(failed_at)) > MAX_LINE_AGE;
        failed_at.duration_since(ended)
            >= if may_have_expired {
                MAX_DNS_CACHE_AGE
            } else {
                PROPAGATION_GRACE
            }
    }

    /// Whether the access log of the client shows that each route that failed was served well after the last failure.
    fn has_recovered(&self) -> bool {
        let Some(failed_at) = self
            .dependency
            .failure
            .as_ref()
            .and_then(|failure| failure.at)
        else {
            return false;
        };
        let routes = self
            .client_service
            .log_source
            .iter()
            .flat_map(|(client, _)| &client.requests);
        let mut affected = routes.filter(|route| route.failed > 0).peekable();
        affected.peek().is_some()
            && affected.all(|route| {
                route.status < 400
                    && route.at.is_some_and(|at| {
                        at.duration_since(failed_at).as_secs() > PROPAGATION_GRACE.as_secs()
                    })
            })
    }

    fn probe(&self) -> Option<&'t Probe> {
        self.dependency.probe.as_ref()
    }

    fn address(&self) -> Option<IpAddr> {
        self.dependency.host.parse().ok()
    }

    /// The addresses that the client gets for the host.
    pub fn resolved(&self) -> Option<&'t [IpAddr]> {
        self.probe()?
            .resolved
            .as_deref()
            .ok()
            .filter(|addrs| !addrs.is_empty())
    }

    /// Whether the path was followed to its end without a fault. Unseen tasks hide the rest of it.
    pub fn is_clear(&self, ctx: &CheckContext<'a>) -> bool {
        self.fault.is_none()
            && self
                .server
                .as_ref()
                .is_none_or(|server| server.are_tasks_known(ctx))
    }

    /// Whether a probe asked for the host and got no address.
    pub fn lookup_failed(&self) -> bool {
        self.probe().is_some() && self.resolved().is_none()
    }

    /// Whether one of our probes connects.
    pub fn has_connected(&self) -> bool {
        self.connects()
            .any(|connect| connect.outcome == Outcome::Open)
    }

    /// The connections that show something about the path.
    pub fn connects(&self) -> impl Iterator<Item = &'t Connect> + use<'t> {
        self.probe()
            .into_iter()
            .flat_map(|probe| &probe.connects)
            .filter(|it| !it.outcome.is_untested())
    }

    /// Whether each probe was accepted.
    pub fn is_open(&self) -> bool {
        let Some(resolved) = self.resolved() else {
            return false;
        };

        // With an entry in its hosts file, the client never gets to the tasks that DNS lists.
        let is_pinned = self.probe().is_some_and(|probe| probe.from_hosts_file);
        let mut used = self
            .connects()
            .filter(|connect| !is_pinned || resolved.contains(&connect.addr))
            .peekable();
        used.peek().is_some() && used.all(|connect| connect.outcome == Outcome::Open)
    }

    /// Whether the program was seen to fail in the way that the fault explains, or is known to try.
    pub fn is_tried(&self) -> bool {
        let fits = |fault: &PathFailure<'_>| {
            self.dependency
                .failure
                .as_ref()
                .is_some_and(|failure| fault.fits(failure.error))
        };
        self.fault
            .as_ref()
            .is_some_and(|fault| self.dependency.is_polled() || fits(fault))
    }

    fn itself(&self, ctx: &CheckContext<'a>) -> Option<PathFailure<'a>> {
        let port = self.dependency.port?;
        let own = [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
        let listens = self
            .client_service
            .container
            .is_some_and(|(client, _)| deaf(&client.listeners, &own, port).is_none());
        let announces = self
            .client_service
            .log_source
            .is_some_and(|(client, _)| client.announced.iter().any(|it| it.port == port));
        if listens
            || announces
            || self
                .connects()
                .any(|connect| connect.outcome == Outcome::Open)
            || self.client_service.is_on_host(ctx)
        {
            return None;
        }
        let networks = self.client_service.networks();
        let has_port = |service: &&'a Service| {
            let server = Server::of(service, &networks, ctx);
            let accepts = |instance: &Instance<'_>| {
                instance
                    .netns
                    .is_some_and(|ns| deaf(&ns.listeners, &instance.addrs, port).is_none())
            };
            let is_known = usual_port(&service.image) == Some(port)
                || service
                    .ports
                    .iter()
                    .any(|it| it.published == port || it.target == port);
            is_known
                || server.announced.iter().any(|it| it.port == port)
                || server.instances.iter().any(accepts)
        };
        let meant = self.neighbours(ctx).find(has_port);
        (meant.is_some() || self.client_service.container.is_some() || self.lasts(ctx))
            .then_some(PathFailure::Itself(meant))
    }

    /// The other services on the networks of the client.
    fn neighbours(&self, ctx: &CheckContext<'a>) -> impl Iterator<Item = &'a Service> + use<'a> {
        let (networks, name) = (self.client_service.networks(), self.client_service.name);
        let services = ctx.snapshot.services.items().iter();
        services.filter(move |it| {
            it.name != name && it.networks.iter().any(|id| networks.contains(&id.as_str()))
        })
    }

    fn to_service(&self, server: &Server<'a>, ctx: &CheckContext<'a>) -> Option<PathFailure<'a>> {
        if server.network.is_none() {
            return Some(PathFailure::NoSharedNetwork);
        }
        if server.instances.is_empty() {
            return server.are_tasks_known(ctx).then_some(PathFailure::NoTask);
        }
        if self.lookup_failed() {
            // The managers still list a task as running that has just crashed again.
            if server
                .service
                .is_some_and(|service| ctx.state_of(service).phase == Phase::AfterCrash)
            {
                return Some(PathFailure::NoTask);
            }
            // A worker only guesses that the name is an alias.
            return server.service.map(|_| PathFailure::NoRecord);
        }
        if server.name != self.client_service.name
            && self
                .client_service
                .service
                .is_some_and(|own| own.has_hostname(&self.dependency.host))
        {
            return Some(PathFailure::OwnHostname);
        }
        let port = self.dependency.port?;
        if self.probe().is_some_and(|probe| probe.from_hosts_file)
            && let Some(addr) = self.resolved().and_then(|all| all.first().copied())
            && server.instances.iter().all(|it| !it.addrs.contains(&addr))
            && self
                .connects()
                .any(|connect| connect.addr == addr && connect.outcome != Outcome::Open)
        {
            return Some(PathFailure::Overridden(addr));
        }
        let outcome = |instance: &Instance<'_>| {
            self.connects()
                .find(|connect| instance.addrs.contains(&connect.addr))
                .map(|it| &it.outcome)
        };
        let broken = |instance: &Instance<'a>| {
            let seen = instance
                .netns
                .map(|netns| deaf(&netns.listeners, &instance.addrs, port));
            match (outcome(instance), seen) {
                (None, None) if self.probe().is_none() => {
                    self.by_output(server, instance, port, ctx)
                }
                (Some(Outcome::Open), _) | (None, None | Some(None)) => None,
                // Its socket was opened after the probe.
                (Some(Outcome::Refused { .. }), Some(None)) => None,
                (Some(Outcome::Refused { .. }) | None, Some(why)) => {
                    Some(PathFailure::Refused(instance.clone(), why))
                }
                (Some(Outcome::Refused { .. }), None) => Some(PathFailure::Refused(
                    instance.clone(),
                    unseen_reason(server, instance, port),
                )),
                (Some(_), _) => Some(PathFailure::Unanswered(instance.clone())),
            }
        };
        // The task that is known best stands for all.
        let known = |fault: &PathFailure<'_>| match fault {
            PathFailure::Refused(it, _) | PathFailure::Unanswered(it) => {
                (it.netns.is_some(), it.age)
            }
            _ => (false, None),
        };
        let is_vip = |connect: &Connect| {
            server
                .service
                .is_some_and(|service| service.vips.iter().any(|(_, vip)| *vip == connect.addr))
        };
        let vip = || {
            self.connects()
                .any(|connect| is_vip(connect) && connect.outcome != Outcome::Open)
                .then_some(PathFailure::Vip)
        };
        server
            .instances
            .iter()
            .filter_map(broken)
            .max_by_key(known)
            .or_else(vip)
    }

    /// What the output of the client shows where neither end was examined from inside. A failure counts only if the task of the
    /// server had started by then, and if a second fact explains it or it lasts.
    fn by_output(
        &self,
        server: &Server<'a>,
        task: &Instance<'a>,
        port: u16,
        ctx: &CheckContext<'a>,
    ) -> Option<PathFailure<'a>> {
        let failure = self.dependency.failure.as_ref()?;
        let age = failure.at.map_or(0, |at| seconds_since(Some(at), ctx));
        let reason = unseen_reason(server, task, port);
        let time = match failure.error {
            Error::Unanswered => SET_UP_TIME,
            _ => time_to_open(
                server.service.map_or("", |service| &service.image),
                port,
                reason.as_ref(),
            ),
        };
        if task.age? - age < time.as_secs() {
            return None;
        }
        match (failure.error, reason) {
            (Error::Refused, why) if why.is_some() || self.lasts(ctx) => {
                Some(PathFailure::Refused(task.clone(), why))
            }
            (Error::Unspecified, Some(why)) => Some(PathFailure::Refused(task.clone(), Some(why))),
            (Error::Unanswered, _) if self.lasts(ctx) => {
                Some(PathFailure::Unanswered(task.clone()))
            }
            _ => None,
        }
    }

    /// Whether the program failed again and again, up to a moment ago.
    fn lasts(&self, ctx: &CheckContext<'a>) -> bool {
        let is_recent = |failure: &Failure| {
            failure.earlier >= 2
                && failure
                    .at
                    .is_some_and(|at| ctx.age_of(Some(at)) <= MAX_LINE_AGE)
        };
        self.dependency
            .failure
            .as_ref()
            .is_some_and(|failure| self.client_service.exits || is_recent(failure))
    }

    fn to_other(&self, ctx: &CheckContext<'a>) -> Option<PathFailure<'a>> {
        let host = self.dependency.host.as_str();
        let logged = self
            .dependency
            .failure
            .as_ref()
            .filter(|failure| failure.error == Error::Unresolved && self.address().is_none());
        let logged = if self.client_service.service.is_some()
            && (self.lasts(ctx) || self.similar(ctx).is_some())
        {
            logged
        } else {
            None
        };
        // A manager cannot resolve names for a task on another node, but it knows those of all services.
        let is_mistyped = self.client_service.container.is_none()
            && self.dependency.is_inner_database()
            && self
                .client_service
                .service
                .is_some_and(|client| client.hosts.is_empty())
            && self.similar(ctx).is_some();
        let unresolved = self
            .probe()
            .map(|_| self.resolved().is_none())
            .or((logged.is_some() || is_mistyped).then_some(true));
        match (unresolved, self.address()) {
            (Some(true), _) if host.ends_with(".docker.internal") => Some(PathFailure::DesktopName),
            (Some(true), _) if host.trim_start_matches("tasks.").contains('.') => {
                Some(PathFailure::Outside(None))
            }
            (Some(true), _) => Some(PathFailure::NoSuchName(self.similar(ctx))),
            (Some(false), _)
                if self
                    .connects()
                    .any(|connect| connect.outcome == Outcome::Open) =>
            {
                None
            }
            (None, _) if !self.lasts(ctx) => None,
            (_, addr) => {
                // The members of a cluster go on trying one that has ended.
                let is_inside = addr.is_some_and(|addr| self.is_vacant(addr, ctx));
                let outside = || {
                    if is_inside {
                        return None;
                    }
                    Some(PathFailure::Outside(Some(
                        self.connects().next()?.outcome.clone(),
                    )))
                };
                addr.and_then(|addr| Some(PathFailure::Gone(self.former_owner(addr, ctx)?, addr)))
                    .or_else(|| NodePort::find(self, ctx).map(PathFailure::OfNode))
                    .or_else(|| self.shadowed(ctx))
                    .or_else(|| super::bridge::shadowing(self, ctx))
                    .or_else(outside)
            }
        }
    }

    /// The name leads to the server, and the program still fails at what the name led to before: it resolved the name once.
    fn kept_address(&self, server: &Server<'a>, ctx: &CheckContext<'a>) -> Option<PathFailure<'a>> {
        let (failure, service) = (self.dependency.failure.as_ref()?, server.service?);
        let addr = failure
            .address()
            .filter(|addr| self.is_vacant(*addr, ctx))?;
        let age = seconds_since(Some(failure.at?), ctx);
        // During an update any client may meet a task that has just ended.
        let is_after_update = server.instances.iter().all(|it| {
            it.age
                .is_some_and(|of| of - age >= PROPAGATION_GRACE.as_secs())
        });
        let for_good = matches!(
            self.dependency.origin,
            Origin::File {
                proxy: Some(Proxy::Nginx),
                ..
            }
        );
        (is_after_update && (age <= MAX_LINE_AGE.as_secs() || for_good && failure.earlier > 0))
            .then_some(PathFailure::Gone(service, addr))
    }

    /// The hosts file of a container does not change, so a program that read it would never have missed the name.
    fn only_in_hosts(&self) -> Option<PathFailure<'a>> {
        let failure = self
            .dependency
            .failure
            .as_ref()
            .filter(|failure| failure.error == Error::Unresolved)?;
        let is_named =
            failure.line.contains(&self.dependency.host) && !self.dependency.is_loopback();
        if !is_named {
            return None;
        }
        let addr = *self.resolved()?.first()?;
        self.probe()?
            .from_hosts_file
            .then_some(PathFailure::OnlyInHosts(addr))
    }

    /// A program that started before its server, and neither tries again nor exits.
    fn gave_up(&self, ctx: &CheckContext<'a>) -> Option<PathFailure<'a>> {
        let age = seconds_since(Some(self.dependency.failure.as_ref()?.at?), ctx);
        let has_stopped =
            age > MAX_LINE_AGE.as_secs() || self.client_service.container?.0.silent_since.is_some();
        (has_stopped && !self.client_service.is_plain() && self.client_service.fails_to_listen(ctx))
            .then_some(PathFailure::GaveUp(age))
    }

    /// Whether the address is in an overlay of the client, and no endpoint or VIP has it.
    fn is_vacant(&self, addr: IpAddr, ctx: &CheckContext<'a>) -> bool {
        let own = self.client_service.networks();
        let is_free = |all: &Vec<EndpointRecord>| all.iter().all(|it| it.addr != addr);
        let mut shared = networks(ctx)
            .filter(|it| own.contains(&it.id.as_str()) && it.subnet_of(addr).is_some());
        shared.any(|it| it.records.as_ref().is_some_and(is_free))
            && Server::behind(&addr.to_string(), self.client_service, ctx).is_none()
    }

    /// The service that had the address: by its ended tasks, else the one that the settings of the client name with this port.
    fn former_owner(&self, addr: IpAddr, ctx: &CheckContext<'a>) -> Option<&'a Service> {
        let had = |service: &&Service| {
            ctx.tasks_of(service)
                .any(|task| task.addresses.contains(&addr))
        };
        // A connection that began while the task ended waits for its timeout, and says nothing about the next one.
        let has_just_ended =
            |task: &Task| task.addresses.contains(&addr) && ctx.age_of(task.since) <= MAX_LINE_AGE;
        if self.dependency.origin == Origin::Socket
            && self
                .neighbours(ctx)
                .flat_map(|neighbour| ctx.tasks_of(neighbour))
                .any(has_just_ended)
        {
            return None;
        }
        let named = || {
            let is_meant = |dependency: &&Dependency| {
                dependency.port == self.dependency.port && dependency.host != self.dependency.host
            };
            let mut servers = self.client_service.dependencies.iter().filter(is_meant);
            let server = servers.find_map(|server| {
                Server::behind(&server.host, self.client_service, ctx)?.service
            })?;
            let is_logged = matches!(self.dependency.origin, Origin::Output | Origin::Socket);
            let is_of_name = |dependency: &Dependency| {
                dependency.probe.as_ref().is_some_and(|probe| {
                    probe.resolved.as_ref().is_ok_and(|all| all.contains(&addr))
                }) && dependency.host != self.dependency.host
            };
            (is_logged
                && self.is_vacant(addr, ctx)
                && !self.client_service.dependencies.iter().any(is_of_name))
            .then_some(server)
        };
        self.neighbours(ctx).find(had).or_else(named)
    }

    /// An address that only the output names may be that of a task which the managers have forgotten.
    fn shadowed(&self, ctx: &CheckContext<'a>) -> Option<PathFailure<'a>> {
        let failure = self.dependency.failure.as_ref();
        let logged = || {
            let words = failure?
                .line
                .split(|char: char| !char.is_ascii_digit() && char != '.');
            words.filter_map(|word| word.parse().ok()).next_back()
        };
        let is_configured = !matches!(self.dependency.origin, Origin::Output | Origin::Socket);
        let addr = self
            .connects()
            .next()
            .map(|it| it.addr)
            .or(self.address())
            .or_else(logged)?;
        let own = self.client_service.networks();
        let is_in_mesh = self
            .client_service
            .service
            .is_some_and(|service| service.ports.iter().any(|port| port.ingress));
        let is_own = |network: &&Network| {
            own.contains(&network.id.as_str()) || (network.ingress && is_in_mesh)
        };
        let network = networks(ctx)
            .filter(is_own)
            .find(|it| it.driver == "overlay" && it.subnet_of(addr).is_some())?;
        let is_endpoint = network
            .records
            .iter()
            .flatten()
            .any(|record| record.addr == addr);
        let is_refused = self
            .connects()
            .any(|connect| matches!(connect.outcome, Outcome::Refused { .. }));
        let is_outside = match self.address() {
            Some(_) => is_configured && !is_endpoint,
            None if self.dependency.host.contains('.') => !is_endpoint || is_refused,
            // A short name may come from a search domain or the hosts file.
            None => self.resolved().is_some() && network.records.is_some() && !is_endpoint,
        };
        is_outside.then_some(PathFailure::Shadowed(network, addr))
    }

    /// Whether the client is a proxy, which needs a server to forward to.
    fn is_upstream(&self) -> bool {
        let is_proxy =
            |service: &Service| ["nginx", "caddy", "haproxy"].contains(&base_name(&service.image));
        matches!(self.dependency.origin, Origin::File { proxy: Some(_), .. })
            || self.client_service.service.is_some_and(is_proxy)
            || self
                .dependency
                .failure
                .as_ref()
                .is_some_and(|failure| failure.line.contains("upstream"))
    }

    /// The service on a network of the client that a wrong name may stand for.
    pub(super) fn similar(&self, ctx: &CheckContext<'a>) -> Option<&'a Service> {
        let plain = |name: &str| name.to_ascii_lowercase().replace(['-', '.'], "_");
        let host = plain(self.dependency.host.trim_start_matches("tasks."));
        // Compose calls a container `shop_db_1`; swarm ignores `container_name`.
        let host = host
            .trim_end_matches(|char: char| char.is_ascii_digit())
            .trim_end_matches('_');
        let is_near = |name: &str| {
            let name = plain(name);
            name.ends_with(&format!("_{host}"))
                || host.ends_with(&format!("_{name}"))
                || strsim::osa_distance(&name, host) <= host.len() / 4
        };
        let by_name = self
            .neighbours(ctx)
            .find(|service| service.names().any(is_near));
        // Without a port the name tells the kind of server: `mysql` for a MariaDB, `database` for any.
        let ports = self
            .dependency
            .port
            .map_or_else(|| implied_ports(host), |port| vec![port]);
        let has_port = |service: &&Service| {
            usual_port(&service.image).is_some_and(|port| ports.contains(&port))
        };
        let by_port = self.neighbours(ctx).filter(has_port);
        // Swarm ignores `links`, whose aliases have no likeness to a name.
        let stack = self.client_service.service.and_then(Service::stack);
        let may_be = |service: &&Service| {
            stack.is_some() && service.stack() == stack && !is_stateful(&service.image)
        };
        let of_stack = self.neighbours(ctx).filter(may_be);

        by_name.or_else(|| only(by_port)).or_else(|| {
            if self.is_upstream() {
                only(of_stack)
            } else {
                None
            }
        })
    }
}

/// Why a task whose sockets were not seen refuses a connection: by what it wrote at its start, else by its specification.
pub fn unseen_reason(
    server: &Server<'_>,
    task: &Instance<'_>,
    port: u16,
) -> Option<ListenerMismatch> {
    let announced =
        deaf(server.announced, &task.addrs, port).filter(|why| *why != ListenerMismatch::Silent);
    let on_loopback = || {
        server
            .service
            .filter(|service| names_loopback(service, port))
            .map(|_| vec![Ipv4Addr::LOCALHOST.into()])
    };
    announced
        .or_else(|| published_as(server, port))
        .or_else(|| on_loopback().map(ListenerMismatch::Elsewhere))
}

/// Clients on an overlay often use the port that is published on the nodes.
fn published_as(server: &Server<'_>, port: u16) -> Option<ListenerMismatch> {
    let mut ports = server
        .service?
        .ports
        .iter()
        .filter(|port| port.protocol == Some(Protocol::Tcp));
    ports
        .find(|it| it.published == port && it.target != port)
        .map(|it| ListenerMismatch::OtherPorts(vec![it.target]))
}
