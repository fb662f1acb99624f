//! The start pages of the sites of a proxy.

use crate::workloads::connections::directory::Directory;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_facts::connection::request::Url;
use swarm_facts::connection::routes::{Route, Upstream};

pub(super) struct StartPage {
    pub(super) url: Url,
    /// Why the page must not be requested.
    pub(super) skip_reason: Option<&'static str>,
    /// The first server behind it, if it is a proxy's.
    pub(super) backend: Option<Upstream>,
}

/// The most routes of one host that get a request.
const MAX_PATHS: usize = 8;
/// Words that are common in the paths of jobs and of streams, without a plural.
const ACTIONS: [&str; 14] = [
    "cron",
    "deploy",
    "event",
    "hook",
    "job",
    "longpolling",
    "poll",
    "redeploy",
    "socket",
    "sse",
    "stream",
    "trigger",
    "webhook",
    "websocket",
];

/// A way to reach a route. The greatest candidate is the best, and earlier fields weigh more.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    tls: bool,
    is_standard_port: bool,
    port: Reverse<u16>,
}

/// Chooses one URL for each host and path that a proxy routes. `ports` maps the published ports to the ports inside the container.
pub(super) fn start_pages(
    routes: &[Route],
    ports: &BTreeMap<u16, u16>,
    directory: &Directory,
) -> Vec<StartPage> {
    let mut pages = Vec::new();
    for (host, routes) in group_by_host(routes) {
        let paths = routes
            .iter()
            .filter(|route| has_start_page(route, &routes))
            .map(|route| route.path.as_str());
        for path in BTreeSet::from_iter(paths).into_iter().take(MAX_PATHS) {
            let mut at_path =
                Vec::from_iter(routes.iter().copied().filter(|route| route.path == path));
            // A site may be closed on one of its ports.
            if at_path.iter().any(|route| !route.is_closed) {
                at_path.retain(|route| !route.is_closed);
            }
            if let Some(Candidate {
                tls,
                port: Reverse(port),
                ..
            }) = best_candidate(&at_path, ports)
            {
                pages.push(StartPage {
                    url: Url {
                        tls,
                        host: host.to_ascii_lowercase(),
                        port,
                        path: path.to_owned(),
                    },
                    skip_reason: find_skip_reason(&routes, path, directory),
                    backend: at_path
                        .iter()
                        .find_map(|route| route.backends.first().cloned()),
                });
            }
        }
    }
    pages
}

/// Below the root, a route has a start page only if it is the first to lead to its backends. A pattern names none.
fn has_start_page(route: &Route, routes: &[&Route]) -> bool {
    let is_plain = |char: char| char.is_ascii_alphanumeric() || "/_.-".contains(char);
    let is_above = |other: &&Route| {
        other.path.starts_with('/')
            && other.path != route.path
            && route.path.starts_with(&other.path)
    };
    let mut above = routes.iter().copied().filter(is_above);
    route.path == "/"
        || (!route.backends.is_empty()
            && route.path.starts_with('/')
            && route.path.chars().all(is_plain)
            && above.all(|other| other.backends != route.backends))
}

/// Whether a GET of the path may start a job or wait for an event. An application is mounted at a folder, or at a single word.
fn may_name_action(route: &Route) -> bool {
    let path = route.path.to_ascii_lowercase();
    let is_exact = route.is_exact
        || route
            .rule
            .as_ref()
            .is_some_and(|rule| rule.contains("Path("));
    let is_mount = path.ends_with('/') || !path.trim_start_matches('/').contains(['/', '.']);
    let mut words = path.split(['/', '-', '_', '.']);
    let has_action =
        words.any(|word| ACTIONS.contains(&word.trim_end_matches('s')) || word == "ws");
    path != "/" && (is_exact || !is_mount || has_action)
}

fn leads_to_grpc(route: &Route, directory: &Directory) -> bool {
    let owner = route
        .owner
        .as_deref()
        .and_then(|name| directory.service(name));
    let mut labels = owner.into_iter().flat_map(|service| &service.labels);
    route.backends.iter().any(|backend| backend.is_grpc)
        || labels.any(|(label, value)| label.ends_with(".server.scheme") && value == "h2c")
}

/// Whether the backend is on the internet, where a request may cost money.
fn is_third_party(backend: &Upstream, directory: &Directory) -> bool {
    match backend.host.parse() {
        Ok(IpAddr::V4(addr)) if addr.is_private() || addr.is_loopback() => false,
        Ok(_) => !directory.is_swarm_address(&backend.host),
        Err(_) => {
            let name = backend.host.trim_start_matches("tasks.");
            name.contains('.') && !name.ends_with(".internal") && !directory.knows(name, &[])
        }
    }
}

fn group_by_host(routes: &[Route]) -> BTreeMap<&str, Vec<&Route>> {
    let mut by_host: BTreeMap<&str, Vec<&Route>> = BTreeMap::new();
    for route in routes {
        for host in route.hosts.iter().filter(|host| is_site_name(host)) {
            by_host
                // In nginx, `.example.com` stands for the domain and its subdomains.
                .entry(host.trim_start_matches('.'))
                .or_default()
                .push(route);
        }

        // A route for any name is a site only if it forwards. Otherwise it is the proxy's default.
        let forwards_any_name = route.hosts.is_empty() && !route.backends.is_empty();
        // Such a site is requested as `http://localhost`, which need not match a TLS route or the rule of a Traefik router.
        if forwards_any_name && !route.tls && !is_traefik_router(route) {
            by_host.entry("localhost").or_default().push(route);
        }
    }
    by_host
}

fn is_traefik_router(route: &Route) -> bool {
    route.rule.is_some()
}

/// Patterns such as `*.example.com`, and names under `.localhost`, are left out.
fn is_site_name(host: &str) -> bool {
    let is_pattern = host.contains(['*', '~', '{', '$']);
    !is_pattern && !host.ends_with(".localhost")
}

fn best_candidate(routes: &[&Route], ports: &BTreeMap<u16, u16>) -> Option<Candidate> {
    let mut candidates = Vec::new();
    for route in routes {
        for (&published, &target) in ports {
            let mut listeners = route.listeners.iter();
            let tls = match listeners.find(|(port, _)| *port == target) {
                Some(&(_, tls)) => Some(tls),
                None => (route.listeners.is_empty() && listens_on(route, target))
                    .then(|| uses_tls(route, target)),
            };
            if let Some(tls) = tls {
                candidates.push(Candidate {
                    tls,
                    is_standard_port: [80, 443].contains(&published),
                    port: Reverse(published),
                });
            }
        }
    }
    candidates.into_iter().max()
}

/// A route that names no ports is assumed to use the standard ones.
fn listens_on(route: &Route, port: u16) -> bool {
    if route.ports.is_empty() {
        port == 443 || (port == 80 && !route.tls)
    } else {
        route.ports.contains(&port)
    }
}

fn uses_tls(route: &Route, port: u16) -> bool {
    match port {
        80 => false,
        // A Traefik router says whether it uses TLS. For other proxies, port 443 implies it.
        443 => route.tls || !is_traefik_router(route),
        _ => route.tls,
    }
}

/// `routes` are all those of the host.
fn find_skip_reason(routes: &[&Route], path: &str, directory: &Directory) -> Option<&'static str> {
    let mut on_way = routes
        .iter()
        .filter(|route| route.path == path || route.path == "/");
    let mut at_path = routes.iter().filter(|route| route.path == path);
    let mut backends = at_path.clone().flat_map(|route| &route.backends);
    if routes.iter().any(|route| route.is_on_demand) {
        Some("a request would wake it or order a certificate")
    } else if on_way.any(|route| route.is_guarded) {
        Some("it has a login, a rate limit or a list of allowed addresses")
    } else if at_path.clone().all(|route| needs_more_than_url(route)) {
        Some("its route takes only certain requests")
    } else if at_path
        .clone()
        .all(|route| route.is_closed || leads_to_grpc(route, directory))
    {
        Some("it is not meant to take a plain request")
    } else if at_path.clone().any(|route| may_name_action(route)) {
        Some("its path may start a job or a stream")
    } else if backends.any(|backend| is_third_party(backend, directory)) {
        Some("it leads out of the swarm")
    } else if at_path.clone().any(|route| is_stopped(route, directory)) {
        Some("its service is scaled to 0")
    } else if at_path.all(|route| may_be_stopped(route, directory)) {
        Some("its backend has no task, and only a manager knows whether it is meant to")
    } else {
        None
    }
}

/// Whether the rule of a Traefik router looks at more than the host and the start of the path.
fn needs_more_than_url(route: &Route) -> bool {
    const MATCHERS: [&str; 6] = ["ClientIP", "Header", "Method", "PathRegexp", "Query", "!"];
    route
        .rule
        .as_ref()
        .is_some_and(|rule| MATCHERS.iter().any(|matcher| rule.contains(matcher)))
}

fn is_stopped(route: &Route, directory: &Directory) -> bool {
    let mut names = route
        .backends
        .iter()
        .map(|backend| &backend.host)
        .chain(&route.owner);
    names.any(|name| is_scaled_to_zero(name, directory))
}

/// A request to such a route would leave an error in the proxy's log, which a later run would take for a visitor's.
fn may_be_stopped(route: &Route, directory: &Directory) -> bool {
    let is_missing = |backend: &Upstream| {
        let is_service = !backend.host.contains(['.', ':']) && backend.host != "localhost";
        is_service && !directory.has_endpoint(&backend.host)
    };
    directory.services().is_empty()
        && !route.backends.is_empty()
        && route.backends.iter().all(is_missing)
}

fn is_scaled_to_zero(name: &str, directory: &Directory) -> bool {
    let services: Vec<_> = directory
        .services()
        .iter()
        .filter(|service| service.is_called(name.trim_start_matches("tasks.")))
        .collect();
    !services.is_empty() && services.iter().all(|service| service.replicas == Some(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_mount_of_an_application_is_no_action() {
        let at = |path: &str| Route {
            path: path.to_owned(),
            ..Route::default()
        };
        for path in ["/", "/api", "/api/v1/", "/news/"] {
            assert!(!may_name_action(&at(path)), "{path}");
        }
        for path in [
            "/run.php",
            "/admin/reset",
            "/poll",
            "/ws",
            "/web-hooks/",
            "/socket.io/",
        ] {
            assert!(may_name_action(&at(path)), "{path}");
        }
        assert!(may_name_action(&Route {
            is_exact: true,
            ..at("/reset")
        }));
    }
}
