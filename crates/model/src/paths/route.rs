//! The connections that a proxy makes for its routes. Each request needs one, so it matters without any traffic.

use super::listening::ListenerMismatch;
use super::target::networks;
use super::trace::unseen_reason;
use super::{ClientService, PathFailure, Server, Trace};
use crate::CheckContext;
use swarm_facts::TaskState;
use swarm_facts::connection::routes::Route;
use swarm_facts::connection::{Origin, Proxy};

/// A panel that writes the routes of its proxy, and keeps them when the user stops an application.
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

    /// The one whose proxy has this name.
    pub fn with_proxy(name: &str) -> Option<Self> {
        match name {
            "dokploy-traefik" => Some(Self::Dokploy),
            "captain-nginx" => Some(Self::CapRover),
            _ => None,
        }
    }
}

/// Where a route is declared, as it follows "in".
pub fn place_of(route: &Route) -> String {
    match (&route.owner, &route.file) {
        (Some(owner), _) => format!("the labels of {owner}"),
        (None, Some(file)) => {
            let path = file.source.as_ref().unwrap_or(&file.path);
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
    proxy: &ClientService<'a>,
    ctx: &CheckContext<'a>,
) -> &'a str {
    let behind = || {
        let host = route.backends.first()?.host.as_str();
        Some(Server::behind(host, proxy, ctx).map_or(host, |server| server.name))
    };
    route.owner.as_deref().or_else(behind).unwrap_or(proxy.name)
}

impl<'a> Trace<'a, '_> {
    /// The routes in use that need this connection.
    pub fn routes(&self) -> impl Iterator<Item = &Route> {
        let leading = self
            .client_service
            .routing()
            .into_iter()
            .flat_map(|table| table.leading_to(self.dependency));
        leading.filter(|route| route.is_loaded != Some(false))
    }

    /// The name of the server, or else the host.
    pub fn target(&self) -> &str {
        match (&self.server, &self.fault) {
            (Some(server), _) => server.name,
            (None, Some(PathFailure::Gone(service, _))) => &service.name,
            (None, _) => &self.dependency.host,
        }
    }

    /// The client, with the host and port that it names.
    pub fn ends(&self) -> (String, String) {
        (
            self.client_service.name.to_owned(),
            self.dependency.to_string(),
        )
    }

    /// Whether a proxy makes the connection for its visitors.
    pub fn is_forwarding(&self) -> bool {
        match self.dependency.origin {
            Origin::File {
                proxy: Some(Proxy::Prometheus),
                ..
            } => false,
            Origin::File { proxy: Some(_), .. } | Origin::Label | Origin::LoadedRoute => true,
            Origin::Output | Origin::Socket => self.client_service.is_proxy(),
            _ => self.routes().next().is_some(),
        }
    }

    /// Whether a plain Traefik has to join the network of a plain container. It would not notice a new address of that container.
    pub fn joins_labelled_container(&self) -> bool {
        let is_container = self
            .server
            .as_ref()
            .is_some_and(|server| server.service.is_none());
        self.dependency.origin == Origin::Label && self.client_service.is_plain() && is_container
    }

    /// What the managers know to be wrong with a route, and no probe shows.
    pub(super) fn fault_of_route(&self, ctx: &CheckContext<'a>) -> Option<PathFailure<'a>> {
        self.routes().next()?;
        if self.dependency.probe.is_some() {
            return self.stale_address(ctx);
        }
        let Some(server) = &self.server else {
            let (host, own) = (&self.dependency.host, self.client_service.networks());
            // A plain container on another node, or an entry in the hosts file, may have any name.
            let is_closed = |id: &&str| {
                networks(ctx).any(|network| network.id.as_str() == *id && !network.attachable)
            };
            let has_only_services =
                self.client_service.service?.hosts.is_empty() && own.iter().all(is_closed);
            let is_name = !host.trim_start_matches("tasks.").contains(['.', ':'])
                && !self.dependency.is_loopback();
            return (is_name && has_only_services && self.client_service.container.is_none())
                .then(|| PathFailure::NoSuchName(self.similar(ctx)));
        };
        let task = server.instances.iter().find(|task| task.netns.is_none())?;
        let reason = unseen_reason(server, task, self.dependency.port?)
            .filter(|reason| *reason != ListenerMismatch::Silent)?;
        Some(PathFailure::Refused(task.clone(), Some(reason)))
    }

    /// The address that nginx got for the name when it read its files, if no task of that time is left.
    fn stale_address(&self, ctx: &CheckContext<'a>) -> Option<PathFailure<'a>> {
        let (server, loaded) = (
            self.server.as_ref()?,
            self.client_service.routing()?.loaded_at?,
        );
        let service = server
            .service
            .filter(|service| service.dnsrr || self.dependency.host.starts_with("tasks."))?;
        let is_name = self.dependency.host.parse::<std::net::IpAddr>().is_err();
        if !is_name || !self.routes().any(|route| route.resolves_once) {
            return None;
        }
        let mut former = Vec::new();
        for task in ctx
            .tasks_of(service)
            .filter(|task| task.created <= Some(loaded))
        {
            if task.state == TaskState::Running {
                return None;
            }
            if task.since > Some(loaded) {
                let shared = task
                    .attachments
                    .iter()
                    .filter(|own| Some(own.network.as_str()) == server.network);
                former.extend(shared.flat_map(|own| &own.addresses));
            }
        }
        let is_reused = self.resolved()?.iter().any(|addr| former.contains(addr));
        (!is_reused).then_some(PathFailure::Gone(service, *former.first()?))
    }
}
