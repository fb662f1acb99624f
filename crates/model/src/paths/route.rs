//! The connections that a proxy makes for its routes. Every request needs one, so a fault matters even before there is traffic.

use super::listening::ListenerMismatch;
use super::target::known_networks;
use super::trace::guess_listener_mismatch;
use super::{PathFailure, RunningWorkload, Server, Trace};
use crate::CheckContext;
use swarm_facts::TaskState;
use swarm_facts::connection::routes::Route;
use swarm_facts::connection::{Origin, Proxy};

/// A deployment platform that writes the routes of its proxy, and keeps them when the user stops an application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Platform {
    Dokploy,
    CapRover,
}

impl Platform {
    /// Whether a file on a node is in the folder of a platform, or among the stacks of Portainer.
    pub fn generates(path: &str) -> bool {
        ["/etc/dokploy/", "/captain/"]
            .iter()
            .any(|folder| path.starts_with(folder))
            || path.contains("data/compose/")
    }

    /// Recognises a platform by the name of its proxy.
    pub fn with_proxy(name: &str) -> Option<Self> {
        match name {
            "dokploy-traefik" => Some(Self::Dokploy),
            "captain-nginx" => Some(Self::CapRover),
            _ => None,
        }
    }
}

/// Says where a route is declared, worded to follow "in".
pub fn place_of(route: &Route) -> String {
    match (&route.owner, &route.file) {
        (Some(owner), _) => format!("the labels of {owner}"),
        (None, Some(file)) => {
            let path = file.source.as_ref().unwrap_or(&file.path);
            // Lines count from 1, so 0 means that the line is not known.
            if file.line == 0 {
                path.clone()
            } else {
                format!("line {} of {path}", file.line)
            }
        }
        (None, None) => "the configuration that the proxy has loaded".to_owned(),
    }
}

/// The name of the workload that a route is for.
pub fn workload_of<'a>(
    route: &'a Route,
    proxy: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> &'a str {
    if let Some(owner) = &route.owner {
        return owner;
    }
    let Some(backend) = route.backends.first() else {
        return proxy.name;
    };

    match Server::behind(&backend.host, proxy, ctx) {
        Some(server) => server.name,
        None => &backend.host,
    }
}

impl<'a> Trace<'a, '_> {
    /// The routes in use that need this connection.
    pub fn routes(&self) -> impl Iterator<Item = &Route> {
        let routes = self
            .workload
            .routing()
            .into_iter()
            .flat_map(|table| table.leading_to(self.dependency));
        // `is_loaded` is `None` if the proxy has not confirmed either way, and such a route counts.
        routes.filter(|route| route.is_loaded != Some(false))
    }

    /// The name of the server, or the host that the client uses if no server is known.
    pub fn target(&self) -> &str {
        match (&self.server, &self.fault) {
            (Some(server), _) => server.name,
            (None, Some(PathFailure::Gone(service, _))) => &service.name,
            (None, _) => &self.dependency.host,
        }
    }

    /// The client, with the host and port that it names.
    pub fn ends(&self) -> (String, String) {
        (self.workload.name.to_owned(), self.dependency.to_string())
    }

    /// Whether a proxy makes the connection for its visitors.
    pub fn is_forwarding(&self) -> bool {
        match self.dependency.origin {
            // Prometheus has backends like a proxy, but connects to them for itself.
            Origin::File {
                proxy: Some(Proxy::Prometheus),
                ..
            } => false,
            Origin::File { proxy: Some(_), .. } | Origin::Label | Origin::LoadedRoute => true,
            Origin::Output | Origin::Socket => self.workload.is_proxy(),
            _ => self.routes().next().is_some(),
        }
    }

    /// Whether a plain Traefik container has to join the network of a plain backend container.
    /// The backend cannot join Traefik's network instead, because Traefik would not notice its new address.
    pub fn joins_labelled_container(&self) -> bool {
        let is_container = self
            .server
            .as_ref()
            .is_some_and(|server| server.service.is_none());
        self.dependency.origin == Origin::Label && self.workload.is_plain() && is_container
    }

    /// Finds a fault of a route that no probe shows, from what the managers know.
    pub(super) fn fault_of_route(&self, ctx: &CheckContext<'a>) -> Option<PathFailure<'a>> {
        // Only a connection that some route needs is judged here.
        self.routes().next()?;

        // A probe resolves the name afresh, so it misses only an old address that the proxy has cached.
        if self.dependency.probe.is_some() {
            return self.find_address_cached_by_nginx(ctx);
        }
        let Some(server) = &self.server else {
            return self
                .is_undefined_name(ctx)
                .then(|| PathFailure::NoSuchName(self.guess_meant_service(ctx)));
        };

        // The sockets of an examined task have been judged already, so guess only for a task whose sockets were not read.
        let task = server.instances.iter().find(|task| task.netns.is_none())?;
        let mismatch = guess_listener_mismatch(server, task, self.dependency.port?)
            .filter(|mismatch| *mismatch != ListenerMismatch::Silent)?;
        Some(PathFailure::Refused(task.clone(), Some(mismatch)))
    }

    /// Decides, for a proxy that was not examined from inside, that a host cannot resolve. The caller has found no service with that
    /// name, so this rules out everything else that the name could stand for.
    fn is_undefined_name(&self, ctx: &CheckContext<'a>) -> bool {
        let proxy = self.workload;
        // An entry in the hosts file, or a plain container on an attachable network, may have any name.
        let sees_only_services = proxy
            .service
            .is_some_and(|service| service.hosts.is_empty())
            && proxy
                .networks()
                .iter()
                .all(|id| admits_only_services(id, ctx));
        let is_short_name =
            !self.wanted_name().contains(['.', ':']) && !self.dependency.is_loopback();
        let was_examined_from_inside = proxy.container.is_some();

        is_short_name && sees_only_services && !was_examined_from_inside
    }

    /// nginx resolves a name once, when it reads its files. Finds the address that it got, if every task of that time has ended.
    fn find_address_cached_by_nginx(&self, ctx: &CheckContext<'a>) -> Option<PathFailure<'a>> {
        let server = self.server.as_ref()?;
        let service = server.service?;
        let loaded_at = self.workload.routing()?.loaded_at?;
        let host = &self.dependency.host;

        // Any other name of a service resolves to its VIP, which stays when tasks are replaced.
        let is_name = host.parse::<std::net::IpAddr>().is_err();
        let resolves_to_tasks = is_name && (service.dnsrr || host.starts_with("tasks."));
        if !resolves_to_tasks || !self.routes().any(|route| route.resolves_once) {
            return None;
        }

        let old_tasks = ctx
            .tasks_of(service)
            .filter(|task| task.created <= Some(loaded_at));
        if old_tasks
            .clone()
            .any(|task| task.state == TaskState::Running)
        {
            return None;
        }

        // These tasks ended after nginx had read its files, so it may have got one of their addresses.
        let old_addresses: Vec<_> = old_tasks
            .filter(|task| task.since > Some(loaded_at))
            .flat_map(|task| &task.attachments)
            .filter(|attachment| Some(attachment.network.as_str()) == server.network)
            .flat_map(|attachment| &attachment.addresses)
            .copied()
            .collect();
        // If a new task has got one of those addresses, the cached address may still work.
        let is_reused = self
            .resolved()?
            .iter()
            .any(|addr| old_addresses.contains(addr));
        if is_reused {
            return None;
        }
        Some(PathFailure::Gone(service, *old_addresses.first()?))
    }
}

fn admits_only_services(network_id: &str, ctx: &CheckContext<'_>) -> bool {
    known_networks(ctx).any(|network| network.id.as_str() == network_id && !network.attachable)
}
