//! Observations from settings alone, for a port that no workload publishes or a URL that was not requested.

use super::Observer;
use super::workload::{observe_workload, unknown_condition};
use crate::conditions::{Observation, State};
use crate::paths::listening::{listening_program, sockets};
use crate::paths::{RunningWorkload, place_of};
use crate::{CheckContext, Condition, Subject};
use swarm_facts::Host;
use swarm_facts::connection::request::Url;
use swarm_facts::connection::router::Router;
use swarm_facts::connection::routes::RouteTable;
use swarm_facts::connection::{Dependency, Origin};
use swarm_facts::service::{Service, base_name};

/// Observes a port that no service or container publishes. That is fine if a program outside the swarm listens there.
pub fn unpublished_port(number: u16, ctx: &CheckContext<'_>) -> Observation {
    let outside_listener = ctx
        .snapshot
        .hosts
        .iter()
        .find_map(|host| describe_listener(host, number));
    let reading = match (ctx.snapshot.services.get(), outside_listener) {
        (Err(gap), _) => (State::Unknown, format!("the list of services: {}", gap.why)),
        (Ok(_), Some(listener)) => (State::Holds, listener),
        (Ok(services), None) => {
            let hint = describe_other_port(services, number).unwrap_or_default();
            (State::Broken, format!("no service publishes it{hint}"))
        }
    };
    Observer::of_swarm(ctx.snapshot).observation(
        Condition::Published,
        Subject::Cluster,
        Ok(reading),
    )
}

fn describe_listener(host: &Host, number: u16) -> Option<String> {
    let listeners = host.listeners.items();
    let is_listening =
        sockets(listeners).any(|socket| socket.port == number && !socket.addr.is_loopback());
    if !is_listening {
        return None;
    }

    let program = match listening_program(listeners, number) {
        "" => "a program",
        name => name,
    };
    Some(format!(
        "{program} listens on {}, outside the swarm",
        host.name
    ))
}

/// Names a service that has this port inside its container, but publishes it under another number.
fn describe_other_port(services: &[Service], number: u16) -> Option<String> {
    services.iter().find_map(|service| {
        let port = service.ports.iter().find(|port| port.target == number)?;
        Some(format!(
            "; {} publishes its port {number} as {}",
            service.name, port.published
        ))
    })
}

/// A route that the settings of a proxy have for a URL, or the reason why none is known.
pub struct DeclaredRoute<'a> {
    /// The observation of the proxy's settings. Its evidence says where the route is declared, or why none is known.
    pub seen: Observation,
    /// The host and port of each backend.
    pub backends: Vec<(String, Option<u16>)>,
    /// The service whose labels declare the route, if Traefik's own routes were not read.
    pub labelled: Option<&'a Service>,
}

/// The routes that match a URL, or the reason why none is known.
type RouteLookup<'a> = Result<Vec<DeclaredRoute<'a>>, &'static str>;

/// The routes of a proxy that match a URL. If none is known, returns one entry without backends that gives the reason.
/// The list is empty only if there is no route table and the files of an examined container name no upstream server.
pub fn declared_routes<'a>(
    proxy: &RunningWorkload<'a>,
    url: &Url,
    ctx: &CheckContext<'a>,
) -> Vec<DeclaredRoute<'a>> {
    match find_routes(proxy, url, ctx) {
        Ok(routes) => routes,
        Err(reason) => vec![DeclaredRoute {
            seen: unknown_condition(Condition::Settings, proxy.name, reason, ctx),
            backends: Vec::new(),
            labelled: None,
        }],
    }
}

fn find_routes<'a>(
    proxy: &RunningWorkload<'a>,
    url: &Url,
    ctx: &CheckContext<'a>,
) -> RouteLookup<'a> {
    if let Some(table) = proxy.routing().filter(|table| !table.routes.is_empty()) {
        return find_in_table(table, proxy, url, ctx);
    }

    // There is no route table, as in a bundle that an earlier release wrote. For Traefik, fall back on the labels of the services.
    // For another proxy, fall back on the upstream servers that its configuration files name.
    let service = proxy.service.ok_or("its routes were not read")?;
    if base_name(&service.image) == "traefik" {
        find_in_labels(proxy, url, ctx)
    } else {
        find_in_files(proxy, url, ctx)
    }
}

fn find_in_table<'a>(
    table: &RouteTable,
    proxy: &RunningWorkload<'a>,
    url: &Url,
    ctx: &CheckContext<'a>,
) -> RouteLookup<'a> {
    // The routes name the ports inside the container, while the URL has the published port.
    let container_port = proxy
        .published()
        .into_iter()
        .find(|(published, _)| *published == url.port)
        .map_or(url.port, |(_, target)| target);
    let url = Url {
        port: container_port,
        ..url.clone()
    };

    let matching_routes = table.taking(&url);
    let mut routes = Vec::new();
    for route in matching_routes {
        // A proxy that does not say which routes it has loaded is taken to serve all of them.
        let is_reported_as_not_loaded = route.is_loaded == Some(false);
        let state = if is_reported_as_not_loaded {
            State::Unknown
        } else {
            State::Holds
        };
        let evidence = format!("in {}", place_of(route));
        routes.push(DeclaredRoute {
            seen: observe_workload(Condition::Settings, proxy.name, state, evidence, ctx),
            backends: route
                .backends
                .iter()
                .map(|backend| (backend.host.clone(), Some(backend.port)))
                .collect(),
            labelled: None,
        });
    }

    if routes.is_empty() {
        return Err("none of the routes that were read matches");
    }
    Ok(routes)
}

fn find_in_labels<'a>(
    proxy: &RunningWorkload<'a>,
    url: &Url,
    ctx: &CheckContext<'a>,
) -> RouteLookup<'a> {
    let matching_router = Router::taking(url, ctx.snapshot.services.items());
    let Some(Router { service, .. }) = matching_router else {
        return Err("no rule in a label is known to match; a file of Traefik may have one");
    };

    let port = service.traefik_port().map(|(_, port)| port);
    let evidence = format!("a label of {} has a rule for it", service.name);
    Ok(vec![DeclaredRoute {
        seen: observe_workload(Condition::Settings, proxy.name, State::Holds, evidence, ctx),
        backends: vec![(service.name.clone(), port)],
        labelled: Some(service),
    }])
}

/// Makes a route of each upstream server that the proxy's files name for the URL's site, or else of those for any site.
fn find_in_files<'a>(
    proxy: &RunningWorkload<'a>,
    url: &Url,
    ctx: &CheckContext<'a>,
) -> RouteLookup<'a> {
    let mut for_this_site: Vec<&Dependency> = Vec::new();
    let mut for_any_site: Vec<&Dependency> = Vec::new();
    let mut has_other_sites = false;
    for upstream in &proxy.dependencies {
        // Only the backends in a proxy's configuration file count, and not, for example, a database in a variable.
        if let Origin::File {
            proxy: Some(_),
            sites,
            ..
        } = &upstream.origin
        {
            if sites.is_empty() {
                for_any_site.push(upstream);
            } else if sites.iter().any(|site| url.is_for(site)) {
                for_this_site.push(upstream);
            } else {
                has_other_sites = true;
            }
        }
    }

    let upstreams = if for_this_site.is_empty() {
        for_any_site
    } else {
        for_this_site
    };
    if upstreams.is_empty() && proxy.container.is_none() {
        return Err("its tasks are on nodes that were not examined");
    }
    if upstreams.is_empty() && has_other_sites {
        return Err("none of the routes that were understood has this host");
    }

    let mut routes = Vec::new();
    for upstream in upstreams {
        let evidence = format!("to {upstream}");
        routes.push(DeclaredRoute {
            seen: observe_workload(Condition::Settings, proxy.name, State::Holds, evidence, ctx),
            backends: vec![(upstream.host.clone(), upstream.port)],
            labelled: None,
        });
    }
    Ok(routes)
}
