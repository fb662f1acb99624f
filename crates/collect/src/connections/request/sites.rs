//! The start pages that `--sites` requests.

use crate::connections::directory::Directory;
use std::collections::BTreeMap;
use swarm_facts::connection::request::Url;
use swarm_facts::connection::routes::Route;

/// One URL for each host of a proxy, with the reason for leaving it alone if there is one. `ports` has the published ports, each
/// with the port inside.
pub(super) fn start_pages(
    routes: &[Route],
    ports: &BTreeMap<u16, u16>,
    directory: &Directory,
) -> Vec<(Url, Option<&'static str>)> {
    let mut by_host: BTreeMap<&str, Vec<&Route>> = BTreeMap::new();
    for route in routes {
        let is_name =
            |host: &&String| !host.contains(['*', '~', '{', '$']) && !host.ends_with(".localhost");
        for host in route.hosts.iter().filter(is_name) {
            by_host
                .entry(host.trim_start_matches('.'))
                .or_default()
                .push(route);
        }
        // A route for any name is a site only if it forwards. Otherwise it is the proxy's default.
        if route.hosts.is_empty()
            && !route.backends.is_empty()
            && route.rule.is_none()
            && !route.tls
        {
            by_host.entry("localhost").or_default().push(route);
        }
    }

    let mut pages = Vec::new();
    for (host, routes) in by_host {
        let mut entrances = Vec::new();
        for route in &routes {
            for (published, inside) in ports {
                let is_usual = [80, 443].contains(inside) && (*inside == 443 || !route.tls);
                if route.ports.contains(inside) || route.ports.is_empty() && is_usual {
                    let tls = route.tls && *inside != 80 || *inside == 443 && route.rule.is_none();
                    entrances.push((
                        route.path == "/",
                        tls,
                        [80, 443].contains(published),
                        std::cmp::Reverse(*published),
                    ));
                }
            }
        }
        let Some((has_start_page, tls, _, port)) = entrances.into_iter().max() else {
            continue;
        };
        let reason = if routes.iter().any(|route| route.is_on_demand) {
            Some("a request would wake it or order a certificate")
        } else if !has_start_page {
            Some("no route serves its start page")
        } else if routes
            .iter()
            .any(|route| route.path == "/" && route.is_guarded)
        {
            Some("it has a login, a rate limit or a list of allowed addresses")
        } else if routes
            .iter()
            .any(|route| route.path == "/" && is_stopped(route, directory))
        {
            Some("its service is scaled to 0")
        } else {
            None
        };
        pages.push((
            Url {
                tls,
                host: host.to_ascii_lowercase(),
                port: port.0,
                path: "/".to_owned(),
            },
            reason,
        ));
    }
    pages
}

fn is_stopped(route: &Route, directory: &Directory) -> bool {
    let mut names = route
        .backends
        .iter()
        .map(|backend| &backend.host)
        .chain(&route.owner);
    names.any(|name| {
        let mut called = directory
            .services()
            .iter()
            .filter(|service| service.is_called(name))
            .peekable();
        called.peek().is_some() && called.all(|service| service.replicas == Some(0))
    })
}
