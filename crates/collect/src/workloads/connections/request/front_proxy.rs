//! Looks inside the proxy: which route takes a request, and what its backends answer if the request has failed.

use super::get::{HttpAnswer, http_get};
use crate::workloads::connections::directory::Directory;
use crate::workloads::connections::inside::list_listeners;
use crate::workloads::connections::inspected::{Inspected, inspect_container};
use crate::workloads::connections::listed::RunningContainer;
use crate::workloads::connections::proxy::Configuration;
use crate::workloads::connections::remote::read_configs;
use crate::workloads::netns::Process;
use crate::{Session, io_gap, join_all, spawn_detached};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use swarm_facts::connection::refusal::Failed;
use swarm_facts::connection::request::{Backend, Reply, Routed, Routing, Url};
use swarm_facts::connection::routes::Route;
use swarm_facts::connection::{Dependency, Proxy, nginx_route};
use swarm_facts::container::Attachment;
use swarm_facts::{ContainerId, GapReason};

/// How long a backend may take.
pub(super) const BACKEND_LIMIT: Duration = Duration::from_secs(4);
const MAX_BACKENDS: usize = 8;
const MAX_TASKS: usize = 4;
/// A proxy may pass plain TCP to these ports of databases and brokers, which log a GET as an attack.
pub(super) const NOT_HTTP_PORTS: [u16; 8] = [22, 1883, 3306, 5432, 5672, 6379, 11211, 27017];
const TLS_PORTS: [u16; 3] = [443, 8443, 9443];
/// The settings with which a proxy demands the PROXY protocol or a client certificate.
const BALANCER_SETTINGS: [&str; 6] = [
    "proxy_protocol",
    "accept-proxy",
    "ssl_verify_client on",
    "verify required",
    "client_auth",
    "clientAuthType",
];

/// The proxy behind a published port. Its methods expect URLs with the port inside the container.
pub(super) struct FrontProxy {
    pub(super) configuration: Configuration,
    /// Its container, if it runs on this node.
    container: Option<(ContainerId, Inspected)>,
    /// The services with labels for Traefik, whether it reads them or not.
    labelled: Vec<Dependency>,
    directory: Arc<Directory>,
}

impl FrontProxy {
    pub(super) async fn on_this_node(
        session: &Session,
        container: &RunningContainer,
    ) -> Result<Self, GapReason> {
        let id = container.id.clone();
        let directory = Arc::clone(Directory::of(session).await);
        let inspected = inspect_container(session, &id).await?;
        let labelled = directory.routes_of(&inspected.config.image, container.workload());

        spawn_detached(move || {
            let process = Process::new(inspected.state.pid, &id)?;
            let configuration =
                Configuration::read(&process, &inspected, &list_listeners(&process)?, &directory);
            Ok(Self {
                configuration,
                container: Some((id, inspected)),
                labelled,
                directory,
            })
        })
        .await
    }

    pub(super) async fn on_other_node(session: &Session, name: &str) -> Option<Self> {
        let directory = Arc::clone(Directory::of(session).await);
        let service = directory.service(name)?;
        let is_proxy = Proxy::in_image(&service.image).is_some();
        let texts = read_configs(session, service, |path| {
            is_proxy || Proxy::of_path(path).is_some()
        })
        .await;
        let configuration =
            Configuration::of_service(service, &texts, &directory.labelled_services());
        Some(Self {
            configuration,
            container: None,
            labelled: Vec::new(),
            directory,
        })
    }

    pub(super) fn routes(&self) -> &[Route] {
        self.configuration
            .table
            .as_ref()
            .map_or(&[], |table| &table.routes)
    }

    fn matching_routes(&self, url: &Url) -> Vec<&Route> {
        self.configuration
            .table
            .iter()
            .flat_map(|table| table.taking(url))
            .collect()
    }

    /// The servers that may be meant for a URL that no route takes.
    fn meant_for(&self, url: &Url) -> BTreeSet<(&str, u16)> {
        // A wrong quote in a rule or a disabled provider keeps the host out of the table, so search the labels first.
        let mentioning = self
            .labelled
            .iter()
            .filter(|server| self.labels_mention_host(&server.host, url));
        let servers: BTreeSet<_> = mentioning
            .filter_map(|server| Some((server.host.as_str(), server.port?)))
            .collect();
        match &self.configuration.table {
            Some(table) if servers.is_empty() => table.meant_for(url),
            _ => servers,
        }
    }

    fn labels_mention_host(&self, service: &str, url: &Url) -> bool {
        let Some(service) = self.directory.service(service) else {
            return false;
        };
        service
            .labels
            .values()
            // A rule looks like Host(`shop.example`). Wrong quotes around the name are accepted too.
            .filter(|rule| rule.contains("Host("))
            .flat_map(|rule| rule.split(['`', '\'', '"', '(', ')']))
            .any(|word| url.is_for(word))
    }

    /// Finds the backends that may serve a URL, without contacting them. For nginx, also returns the line that routes the URL.
    pub(super) fn backends(&self, url: &Url) -> (Vec<Backend>, Option<Routing>) {
        let routing = nginx_route(self.configuration.files_of(Proxy::Nginx), url);
        let mut routes = self.matching_routes(url);
        if let Some(Routing { routed, file, line }) = &routing {
            // nginx answers by itself, or has no server or location for the URL.
            if *routed != Routed::Forwarded {
                return (Vec::new(), routing);
            }
            let is_on_that_line = |route: &&Route| {
                route
                    .file
                    .as_ref()
                    .is_some_and(|at| (&at.path, at.line) == (file, *line))
            };
            // If the match by host and path disagrees with nginx's own rules, the line that those rules choose counts.
            if !routes.iter().any(is_on_that_line) {
                routes = self.routes().iter().filter(is_on_that_line).collect();
            }
        }

        let servers: BTreeSet<(&str, u16)> = if routes.is_empty() {
            self.meant_for(url)
        } else {
            routes
                .iter()
                .flat_map(|route| &route.backends)
                .map(|backend| (backend.host.as_str(), backend.port))
                .collect()
        };
        let backends = servers
            .into_iter()
            .filter(|(_, port)| !NOT_HTTP_PORTS.contains(port))
            .take(MAX_BACKENDS)
            .map(|(host, port)| Backend {
                host: host.to_owned(),
                port,
                tasks: Vec::new(),
            })
            .collect();
        (backends, routing)
    }

    /// Whether the proxy only has sites with other names, and no catch-all route that forwards.
    pub(super) fn lacks_site(&self, url: &Url, answered: &HttpAnswer) -> bool {
        // If a part of the routes could not be read, the site may be among them.
        let Some(table) = self
            .configuration
            .table
            .as_ref()
            .filter(|table| table.unread.is_none())
        else {
            return false;
        };
        let names_no_site = url.host.parse::<IpAddr>().is_ok() || url.host == "localhost";
        if names_no_site {
            return false;
        }

        let mut routes = table.routes.iter().filter(|route| route.has_port(url.port));
        match table.proxy {
            // For an unknown site, Caddy sends an empty page, or fails the handshake because it has no certificate.
            Proxy::Caddy => {
                let is_empty =
                    answered.exchange.reply == Reply::Status(200) && answered.length == Some(0);
                let looks_unknown = is_empty || answered.exchange.reply == Reply::NoHandshake;
                let has_site = routes
                    .filter(|route| route.is_loaded != Some(false))
                    // It also sends that page for a path that no route of the site takes.
                    .filter(|route| {
                        !is_empty
                            || route.is_loaded.is_none()
                            || url
                                .path
                                .starts_with(route.path.split('*').next().unwrap_or_default())
                    })
                    .any(|route| may_serve(route, url) || route.hosts.is_empty());
                looks_unknown && !has_site
            }
            // If nginx has only one server block, that block is meant for every name.
            Proxy::Nginx => {
                let sites: BTreeSet<_> = routes.clone().map(|route| &route.hosts).collect();
                sites.len() > 1 && !routes.any(|route| may_serve(route, url))
            }
            _ => false,
        }
    }

    /// Whether a 404 is Traefik's own. Programs in Go send the same page, so the route has to be missing, or its backend to differ.
    pub(super) fn has_answered_without_route(
        &self,
        url: &Url,
        answered: &HttpAnswer,
        backends: &[Backend],
    ) -> bool {
        const PAGE: &str = "404 page not found\n";

        let is_traefik = self
            .configuration
            .table
            .as_ref()
            .is_some_and(|table| table.proxy == Proxy::Traefik);
        let is_its_page = answered.exchange.reply == Reply::Status(404)
            && answered.length == Some(PAGE.len() as u64);
        let mut declared = self
            .routes()
            .iter()
            .filter(|route| route.names_host(url))
            .peekable();
        let is_unloaded =
            declared.peek().is_some() && declared.all(|route| route.is_loaded == Some(false));
        let mut direct = backends.iter().flat_map(|backend| &backend.tasks);
        is_traefik && is_its_page && (is_unloaded || direct.any(|exchange| exchange.succeeded()))
    }

    /// Whether the proxy demands the PROXY protocol or a client certificate, as a load balancer in front of it would send.
    pub(super) fn expects_balancer(&self) -> bool {
        let lines = self
            .configuration
            .files
            .iter()
            .flat_map(|(_, files)| files)
            .flat_map(|(_, text)| text.lines());
        let mut without_comments = lines.filter_map(|line| line.split('#').next());
        without_comments.any(|line| {
            BALANCER_SETTINGS
                .iter()
                .any(|setting| line.contains(setting))
        })
    }

    /// Whether the proxy itself may have refused the request. If so, the doctor must not bypass it and ask the backends.
    pub(super) fn may_have_refused(&self, url: &Url, answered: &HttpAnswer) -> bool {
        let failed = Failed {
            url,
            reply: answered.exchange.reply,
            length: answered.length,
        };
        let mut other_than_traefik = self
            .configuration
            .files
            .iter()
            .filter(|(proxy, _)| *proxy != Proxy::Traefik);
        if other_than_traefik.any(|(proxy, files)| failed.may_be_refused_by(*proxy, files)) {
            return true;
        }

        let Some(table) = &self.configuration.table else {
            return false;
        };
        // A gateway error or a cut response shows that the request got past any login, allowlist or rate limit.
        let is_forwarded = matches!(failed.reply, Reply::Status(502 | 504) | Reply::Cut(_));
        let is_guarded = !is_forwarded
            && self
                .matching_routes(url)
                .iter()
                .any(|route| route.is_guarded);
        let files = self.configuration.files_of(table.proxy);
        match table.proxy {
            Proxy::Traefik => {
                is_guarded
                    || failed.may_be_refused_by_traefik(
                        &table.options,
                        self.directory.services(),
                        files,
                    )
            }
            // Without a file, its access rules are not known.
            _ => files.is_empty(),
        }
    }

    /// Sends the request to each task of the backends, from inside the proxy.
    pub(super) async fn ask_backends(&self, backends: &mut Vec<Backend>, url: &Url) {
        let Some((id, inspected)) = &self.container else {
            return;
        };
        let id = id.clone();
        let pid = inspected.state.pid;
        let attachments = inspected.attachments();
        let unasked = backends.clone();
        let url = url.clone();
        let directory = Arc::clone(&self.directory);

        let asked = spawn_detached(move || {
            Process::new(pid, &id)?.enter()?;
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build();
            let runtime = runtime.map_err(|error| io_gap(&error, "ask the backends"))?;
            let requests = unasked
                .into_iter()
                .map(|backend| ask_tasks(backend, &url, &directory, &attachments));
            Ok(runtime.block_on(join_all(requests)))
        });
        if let Ok(answered) = asked.await {
            *backends = answered;
        }
    }
}

fn may_serve(route: &Route, url: &Url) -> bool {
    // A regular expression (`~^shop`) or a trailing wildcard (`shop.*`) is not evaluated, so it may match any host.
    let has_pattern = route
        .hosts
        .iter()
        .any(|host| host.starts_with('~') || host.ends_with('*'));
    let is_catch_all = route.hosts.is_empty() && !route.backends.is_empty();
    route.names_host(url) || has_pattern || is_catch_all
}

async fn ask_tasks(
    mut backend: Backend,
    url: &Url,
    directory: &Directory,
    attachments: &[Attachment],
) -> Backend {
    let port = backend.port;
    let uses_tls = TLS_PORTS.contains(&port);
    let requests = directory
        .tasks(&backend.host, attachments)
        .into_iter()
        .take(MAX_TASKS)
        .map(|addr| http_get(url, SocketAddr::new(addr, port), uses_tls, BACKEND_LIMIT));

    let answers = join_all(requests).await;
    backend.tasks = answers
        .into_iter()
        .flatten()
        .map(|answered| answered.exchange)
        .collect();
    backend
}
