//! Follows one dependency to the first hop that is broken.

use super::listening::{Deaf, deaf};
use super::{Caller, Instance, Server};
use crate::View;
use facts::connection::{Dependency, Error, Probe};
use facts::container::Connect;
use facts::host::Protocol;
use facts::link::Outcome;
use facts::service::Service;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The path of one dependency.
pub(crate) struct Trace<'a, 't> {
    pub(crate) caller: &'t Caller<'a>,
    pub(crate) dependency: &'t Dependency,
    /// The service behind the host.
    pub(crate) server: Option<Server<'a>>,
    /// The first broken hop; `None` where none is seen to be broken.
    pub(crate) fault: Option<Fault<'a>>,
}

/// How a path is broken.
pub(crate) enum Fault<'a> {
    /// The host is the client itself. A service that has the port may be meant.
    Itself(Option<&'a Service>),
    /// No service has the name. One with a similar name may be meant.
    NoSuchName(Option<&'a Service>),
    /// The server is on no network of the client.
    NoSharedNetwork,
    /// No task of the server runs.
    NoTask,
    /// The server runs, and its name does not resolve.
    NoRecord,
    /// The name leads to this address, which is not the server's and does not accept the connection.
    Overridden(IpAddr),
    /// The address is that of a task that ended.
    Gone(&'a Service),
    /// A task does not answer.
    Unanswered(Instance<'a>),
    /// The tasks answer, and the VIP does not.
    Vip,
    /// A task refuses the connection; with the reason, where its sockets or its specification show it.
    Refused(Instance<'a>, Option<Deaf>),
    /// A host outside the swarm does not resolve (`None`), or does not accept the connection.
    Outside(Option<Outcome>),
}

impl Fault<'_> {
    /// The error that the program gets.
    fn fits(&self, error: Error) -> bool {
        match self {
            Self::NoSuchName(_) | Self::NoRecord | Self::Outside(None) => error == Error::Unresolved,
            Self::Itself(_) | Self::Refused(..) | Self::Outside(Some(Outcome::Refused { .. })) => {
                error == Error::Refused
            }
            Self::Unanswered(_) | Self::Outside(_) => error == Error::Unanswered,
            Self::Overridden(_) | Self::Gone(_) | Self::Vip => error != Error::Unresolved,
            Self::NoSharedNetwork | Self::NoTask => true,
        }
    }
}

impl<'a, 't> Trace<'a, 't> {
    /// Follows a dependency of the caller.
    pub(crate) fn of(caller: &'t Caller<'a>, dependency: &'t Dependency, view: &View<'a>) -> Self {
        let server =
            if dependency.is_loopback() { None } else { Server::behind(&dependency.host, caller, view) };
        let mut trace = Self { caller, dependency, server, fault: None };
        // A name that resolves without a shared network is that of a host outside the swarm.
        if trace.resolved().is_some()
            && trace.address().is_none()
            && trace.server.as_ref().is_some_and(|it| it.network.is_none())
        {
            trace.server = None;
        }
        trace.fault = match &trace.server {
            _ if trace.is_open() => None,
            _ if dependency.is_loopback() => trace.itself(view),
            Some(server) => trace.to_service(server),
            None => trace.to_other(view),
        };
        trace
    }

    fn probe(&self) -> Option<&'t Probe> {
        self.dependency.probe.as_ref()
    }

    fn address(&self) -> Option<IpAddr> {
        self.dependency.host.parse().ok()
    }

    /// The addresses that the client gets for the host.
    pub(crate) fn resolved(&self) -> Option<&'t [IpAddr]> {
        self.probe()?.resolved.as_deref().ok().filter(|addrs| !addrs.is_empty())
    }

    /// The connections that show something about the path.
    pub(crate) fn connects(&self) -> impl Iterator<Item = &'t Connect> + use<'t> {
        self.probe().into_iter().flat_map(|probe| &probe.connects).filter(|it| !it.outcome.is_untested())
    }

    /// Whether each probe was accepted.
    pub(crate) fn is_open(&self) -> bool {
        self.resolved().is_some()
            && self.connects().next().is_some()
            && self.connects().all(|it| it.outcome == Outcome::Open)
    }

    /// Whether the program was seen to fail in the way that the fault explains.
    pub(crate) fn is_tried(&self) -> bool {
        self.fault
            .as_ref()
            .zip(self.dependency.failure.as_ref())
            .is_some_and(|(fault, failure)| fault.fits(failure.error))
    }

    fn itself(&self, view: &View<'a>) -> Option<Fault<'a>> {
        let port = self.dependency.port?;
        let own = [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
        let listens =
            self.caller.container.is_some_and(|(client, _)| deaf(&client.listeners, &own, port).is_none());
        if listens || self.connects().any(|it| it.outcome == Outcome::Open) || self.caller.is_on_host(view) {
            return None;
        }
        let networks = self.caller.networks();
        let has_port = |service: &&'a Service| {
            let server = Server::of(service, &networks, view);
            let accepts =
                |it: &Instance<'_>| it.netns.is_some_and(|ns| deaf(&ns.listeners, &it.addrs, port).is_none());
            let is_known = usual_port(&service.image) == Some(port)
                || service.ports.iter().any(|it| it.published == port || it.target == port);
            is_known || server.instances.iter().any(accepts)
        };
        Some(Fault::Itself(self.neighbours(view).find(has_port)))
    }

    /// The other services on the networks of the client.
    fn neighbours(&self, view: &View<'a>) -> impl Iterator<Item = &'a Service> + use<'a> {
        let (networks, name) = (self.caller.networks(), self.caller.name);
        let services = view.snapshot.services.get().into_iter().flat_map(|services| &services.value);
        services
            .filter(move |it| it.name != name && it.networks.iter().any(|id| networks.contains(&id.as_str())))
    }

    fn to_service(&self, server: &Server<'a>) -> Option<Fault<'a>> {
        if server.network.is_none() {
            return Some(Fault::NoSharedNetwork);
        }
        if server.instances.is_empty() {
            return Some(Fault::NoTask);
        }
        if self.probe().is_some() && self.resolved().is_none() {
            // A worker only guesses that the name is an alias.
            return server.service.map(|_| Fault::NoRecord);
        }
        let port = self.dependency.port?;
        if self.probe().is_some_and(|probe| probe.from_hosts_file)
            && let Some(addr) = self.resolved().and_then(|all| all.first().copied())
            && server.instances.iter().all(|it| !it.addrs.contains(&addr))
            && self.connects().any(|it| it.addr == addr && it.outcome != Outcome::Open)
        {
            return Some(Fault::Overridden(addr));
        }
        let outcome = |instance: &Instance<'_>| {
            self.connects().find(|it| instance.addrs.contains(&it.addr)).map(|it| &it.outcome)
        };
        let broken = |instance: &Instance<'a>| {
            let seen = instance.netns.map(|netns| deaf(&netns.listeners, &instance.addrs, port));
            match (outcome(instance), seen) {
                (Some(Outcome::Open), _) | (None, None | Some(None)) => None,
                // Its socket was opened after the probe.
                (Some(Outcome::Refused { .. }), Some(None)) => None,
                (Some(Outcome::Refused { .. }) | None, Some(why)) => {
                    Some(Fault::Refused(instance.clone(), why))
                }
                (Some(Outcome::Refused { .. }), None) => {
                    Some(Fault::Refused(instance.clone(), published_as(server, port)))
                }
                (Some(_), _) => Some(Fault::Unanswered(instance.clone())),
            }
        };
        // The task that is known best stands for all.
        let known = |fault: &Fault<'_>| match fault {
            Fault::Refused(it, _) | Fault::Unanswered(it) => (it.netns.is_some(), it.age),
            _ => (false, None),
        };
        let is_vip = |it: &Connect| {
            server.service.is_some_and(|service| service.vips.iter().any(|(_, vip)| *vip == it.addr))
        };
        let vip =
            || self.connects().any(|it| is_vip(it) && it.outcome != Outcome::Open).then_some(Fault::Vip);
        server.instances.iter().filter_map(broken).max_by_key(known).or_else(vip)
    }

    fn to_other(&self, view: &View<'a>) -> Option<Fault<'a>> {
        let host = self.dependency.host.as_str();
        let unresolved = self.probe().map(|_| self.resolved().is_none());
        match (unresolved, self.address()) {
            (Some(true), _) if host.trim_start_matches("tasks.").contains('.') => Some(Fault::Outside(None)),
            (Some(true), _) => Some(Fault::NoSuchName(self.similar(view))),
            (None, _) => None,
            (Some(false), _) if self.connects().any(|it| it.outcome == Outcome::Open) => None,
            (Some(false), addr) => {
                let outcome = self.connects().next()?.outcome.clone();
                let had = |service: &&Service| {
                    view.tasks_of(service).any(|task| addr.is_some_and(|it| task.addresses.contains(&it)))
                };
                Some(self.neighbours(view).find(had).map_or(Fault::Outside(Some(outcome)), Fault::Gone))
            }
        }
    }

    /// The service on a network of the client that a wrong name may stand for.
    fn similar(&self, view: &View<'a>) -> Option<&'a Service> {
        let plain = |name: &str| name.to_ascii_lowercase().replace(['-', '.'], "_");
        let host = plain(self.dependency.host.trim_start_matches("tasks."));
        // Compose calls a container `shop_db_1`; swarm ignores `container_name`.
        let host = host.trim_end_matches(|char: char| char.is_ascii_digit()).trim_end_matches('_');
        let is_near = |name: &str| {
            let name = plain(name);
            name.ends_with(&format!("_{host}"))
                || host.ends_with(&format!("_{name}"))
                || strsim::osa_distance(&name, host) <= host.len() / 4
        };
        let by_name = self.neighbours(view).find(|service| service.names().any(is_near));
        let has_port =
            |it: &&Service| self.dependency.port.is_some() && usual_port(&it.image) == self.dependency.port;
        let mut by_port = self.neighbours(view).filter(has_port);
        by_name.or_else(|| by_port.next().filter(|_| by_port.next().is_none()))
    }
}

/// Clients on an overlay often use the port that is published on the nodes.
fn published_as(server: &Server<'_>, port: u16) -> Option<Deaf> {
    let mut ports = server.service?.ports.iter().filter(|it| it.protocol == Some(Protocol::Tcp));
    ports.find(|it| it.published == port && it.target != port).map(|it| Deaf::OtherPorts(vec![it.target]))
}

/// The port of a well-known image.
fn usual_port(image: &str) -> Option<u16> {
    Some(match facts::service::base_name(image) {
        "postgres" | "postgresql" | "postgis" | "timescaledb" => 5432,
        "mysql" | "mariadb" => 3306,
        "redis" | "valkey" => 6379,
        "mongo" | "mongodb" => 27017,
        "rabbitmq" => 5672,
        "elasticsearch" | "opensearch" => 9200,
        "memcached" => 11211,
        _ => return None,
    })
}
