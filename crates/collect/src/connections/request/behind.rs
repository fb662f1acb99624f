//! Looks inside the proxy: which route takes a request, and what its backends answer if the request has failed.

use super::get::{Answered, get};
use crate::connections::directory::Directory;
use crate::connections::inside::listeners;
use crate::connections::inspected::{Inspected, inspected};
use crate::connections::listed::RunningContainer;
use crate::connections::proxy::Configuration;
use crate::netns::Process;
use crate::{Session, join_all, spawn_detached, why};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use swarm_facts::connection::refusal::Failed;
use swarm_facts::connection::request::{Backend, Reply, Routed, Routing, Url};
use swarm_facts::connection::routes::Route;
use swarm_facts::connection::{Dependency, Proxy, nginx_route};
use swarm_facts::{ContainerId, GapReason};

/// How long a backend may take.
pub(super) const BACKEND_LIMIT: Duration = Duration::from_secs(4);
const MAX_BACKENDS: usize = 8;
const MAX_TASKS: usize = 4;
/// A proxy may pass plain TCP to these ports of databases and brokers, which log a GET as an attack.
const NOT_HTTP_PORTS: [u16; 8] = [22, 1883, 3306, 5432, 5672, 6379, 11211, 27017];
const TLS_PORTS: [u16; 3] = [443, 8443, 9443];
/// The settings with which a proxy demands the PROXY protocol or a client certificate.
const FOR_BALANCERS: [&str; 6] = [
    "proxy_protocol",
    "accept-proxy",
    "ssl_verify_client on",
    "verify required",
    "client_auth",
    "clientAuthType",
];

/// A proxy that requests enter. Each URL that its methods take has the port inside the container.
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
        let (id, directory) = (
            container.id.clone(),
            Arc::clone(Directory::of(session).await),
        );
        let inspected = inspected(session, &id).await?;
        let labelled = directory.routes_of(&inspected.config.image, container.workload());
        spawn_detached(move || {
            let process = Process::new(inspected.state.pid, &id)?;
            let configuration =
                Configuration::read(&process, &inspected, &listeners(&process)?, &directory);
            Ok(Self {
                configuration,
                container: Some((id, inspected)),
                labelled,
                directory,
            })
        })
        .await
    }

    pub(super) async fn elsewhere(session: &Session, name: &str) -> Option<Self> {
        let directory = Arc::clone(Directory::of(session).await);
        let service = directory.service(name)?;
        let is_proxy = Proxy::in_image(&service.image).is_some();
        let configs = service
            .configs
            .iter()
            .filter(|config| is_proxy || Proxy::of_path(&config.path).is_some());
        let texts = configs
            .take(crate::connections::elsewhere::MAX_CONFIGS)
            .map(|file| crate::swarm_config::config(session, file));
        let texts = join_all(texts).await.into_iter().flatten().collect();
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

    fn taking(&self, url: &Url) -> Vec<&Route> {
        self.configuration
            .table
            .iter()
            .flat_map(|table| table.taking(url))
            .collect()
    }

    /// The servers that may be meant for a URL that no route takes.
    fn meant_for(&self, url: &Url) -> BTreeSet<(&str, u16)> {
        // A wrong quote in a rule, or a provider that is off, may be the very fault. The table then lacks the host.
        let mentions_host = |server: &&Dependency| {
            let labels = self
                .directory
                .service(&server.host)
                .into_iter()
                .flat_map(|own| own.labels.values());
            let rules = labels.filter(|rule| rule.contains("Host("));
            rules
                .flat_map(|rule| rule.split(['`', '\'', '"', '(', ')']))
                .any(|word| url.is_for(word))
        };
        let mentioning = self.labelled.iter().filter(mentions_host);
        let servers: BTreeSet<_> = mentioning
            .filter_map(|server| Some((server.host.as_str(), server.port?)))
            .collect();
        match &self.configuration.table {
            Some(table) if servers.is_empty() => table.meant_for(url),
            _ => servers,
        }
    }

    /// The backends that may serve a URL, not yet asked, and the line of an nginx that decides so.
    pub(super) fn backends(&self, url: &Url) -> (Vec<Backend>, Option<Routing>) {
        let routing = nginx_route(self.configuration.files_of(Proxy::Nginx), url);
        let mut routes = self.taking(url);
        if let Some(Routing { routed, file, line }) = &routing {
            if *routed != Routed::Forwarded {
                return (Vec::new(), routing);
            }
            let is_there = |route: &&Route| {
                route
                    .file
                    .as_ref()
                    .is_some_and(|at| (&at.path, at.line) == (file, *line))
            };
            if !routes.iter().any(is_there) {
                routes = self.routes().iter().filter(is_there).collect();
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
        let of_http = servers
            .into_iter()
            .filter(|(_, port)| !NOT_HTTP_PORTS.contains(port))
            .take(MAX_BACKENDS);
        (
            of_http
                .map(|(host, port)| Backend {
                    host: host.to_owned(),
                    port,
                    tasks: Vec::new(),
                })
                .collect(),
            routing,
        )
    }

    /// Whether it has sites of other names only, and no route that forwards the requests for any name.
    pub(super) fn lacks_site(&self, url: &Url, answered: &Answered) -> bool {
        let Some(table) = self
            .configuration
            .table
            .as_ref()
            .filter(|table| table.unread.is_none())
        else {
            return false;
        };
        let may_serve = |route: &Route| {
            let has_pattern = route
                .hosts
                .iter()
                .any(|host| host.starts_with('~') || host.ends_with('*'));
            let takes_any = route.hosts.is_empty() && !route.backends.is_empty();
            route.names_host(url) || has_pattern || takes_any
        };
        if url.host.parse::<IpAddr>().is_ok() || url.host == "localhost" {
            return false;
        }
        let mut routes = table.routes.iter().filter(|route| route.has_port(url.port));
        match table.proxy {
            // Caddy answers with an empty page, and has no certificate.
            Proxy::Caddy => {
                let is_empty =
                    answered.exchange.reply == Reply::Status(200) && answered.length == Some(0);
                (is_empty || answered.exchange.reply == Reply::NoHandshake)
                    && !routes.any(|route| {
                        route.is_loaded != Some(false)
                            && (may_serve(route) || route.hosts.is_empty())
                    })
            }
            // The only server of an nginx is meant for any name.
            Proxy::Nginx => {
                let sites: BTreeSet<_> = routes.clone().map(|route| &route.hosts).collect();
                sites.len() > 1 && !routes.any(may_serve)
            }
            _ => false,
        }
    }

    pub(super) fn expects_balancer(&self) -> bool {
        let lines = self
            .configuration
            .files
            .iter()
            .flat_map(|(_, files)| files)
            .flat_map(|(_, text)| text.lines());
        let mut code = lines.filter_map(|line| line.split('#').next());
        code.any(|line| FOR_BALANCERS.iter().any(|setting| line.contains(setting)))
    }

    /// Whether the proxy may have answered by itself, so that the request must not be taken around it.
    pub(super) fn may_have_refused(&self, url: &Url, answered: &Answered) -> bool {
        let failed = Failed {
            url,
            reply: answered.exchange.reply,
            length: answered.length,
        };
        let mut others = self
            .configuration
            .files
            .iter()
            .filter(|(proxy, _)| *proxy != Proxy::Traefik);
        if others.any(|(proxy, files)| failed.may_be_refused_by(*proxy, files)) {
            return true;
        }
        let Some(table) = &self.configuration.table else {
            return false;
        };
        let is_forwarded = matches!(failed.reply, Reply::Status(502 | 504) | Reply::Cut(_));
        let is_guarded = !is_forwarded && self.taking(url).iter().any(|route| route.is_guarded);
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
    pub(super) async fn ask(&self, backends: &mut Vec<Backend>, url: &Url) {
        let Some((id, inspected)) = &self.container else {
            return;
        };
        let (id, pid, attachments) = (id.clone(), inspected.state.pid, inspected.attachments());
        let (unasked, url, directory) =
            (backends.clone(), url.clone(), Arc::clone(&self.directory));
        let asked = spawn_detached(move || {
            Process::new(pid, &id)?.enter()?;
            let ask = async |Backend { host, port, .. }| {
                let addrs = directory
                    .tasks(&host, &attachments)
                    .into_iter()
                    .take(MAX_TASKS);
                let answers = addrs.map(|addr| {
                    get(
                        &url,
                        SocketAddr::new(addr, port),
                        TLS_PORTS.contains(&port),
                        BACKEND_LIMIT,
                    )
                });
                let tasks = join_all(answers)
                    .await
                    .into_iter()
                    .flatten()
                    .map(|answered| answered.exchange)
                    .collect();
                Backend { host, port, tasks }
            };
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build();
            let runtime = runtime.map_err(|error| why(&error, "ask the backends"))?;
            Ok(runtime.block_on(join_all(unasked.into_iter().map(ask))))
        });
        if let Ok(answered) = asked.await {
            *backends = answered;
        }
    }
}
