//! What the settings show about a port that no workload publishes, and about a URL for which no request was sent.

use super::Observer;
use super::workload::{reads, unseen};
use crate::conditions::{Observation, State};
use crate::paths::listening::{owner, sockets};
use crate::paths::{ClientService, place_of};
use crate::{CheckContext, Condition, Subject};
use swarm_facts::connection::Origin;
use swarm_facts::connection::request::Url;
use swarm_facts::connection::router::Router;
use swarm_facts::service::{Service, base_name};

/// A port that no service or container has. It holds if a program outside the swarm listens there.
pub fn unpublished_port(number: u16, ctx: &CheckContext<'_>) -> Observation {
    let outside = ctx.snapshot.hosts.iter().find_map(|host| {
        let listeners = host.listeners.items();
        sockets(listeners).find(|socket| socket.port == number && !socket.addr.is_loopback())?;
        let program = Some(owner(listeners, number))
            .filter(|name| !name.is_empty())
            .unwrap_or("a program");
        Some(format!(
            "{program} listens on {}, outside the swarm",
            host.name
        ))
    });
    let reading = match (ctx.snapshot.services.get(), outside) {
        (Err(gap), _) => (State::Unknown, format!("the list of services: {}", gap.why)),
        (_, Some(outside)) => (State::Holds, outside),
        (Ok(services), None) => {
            let moved = services.iter().find_map(|service| {
                let port = service.ports.iter().find(|port| port.target == number)?;
                Some(format!(
                    "; {} publishes its port {number} as {}",
                    service.name, port.published
                ))
            });
            (
                State::Broken,
                format!("no service publishes it{}", moved.unwrap_or_default()),
            )
        }
    };
    Observer::of_swarm(ctx.snapshot).reads(Condition::Published, Subject::Cluster, Ok(reading))
}

/// A route that the settings of a proxy have for a URL, or the reason why none is known.
pub struct DeclaredRoute<'a> {
    pub seen: Observation,
    /// The host and port of each backend.
    pub backends: Vec<(String, Option<u16>)>,
    /// The service whose labels declare it, where the routes of Traefik were not read.
    pub labelled: Option<&'a Service>,
}

pub fn declared_routes<'a>(
    proxy: &ClientService<'a>,
    url: &Url,
    ctx: &CheckContext<'a>,
) -> Vec<DeclaredRoute<'a>> {
    let found = |state, evidence, backends| DeclaredRoute {
        seen: reads(Condition::Settings, proxy.name, state, evidence, ctx),
        backends,
        labelled: None,
    };
    let unknown = |reason: &str| {
        vec![DeclaredRoute {
            seen: unseen(Condition::Settings, proxy.name, reason, ctx),
            backends: Vec::new(),
            labelled: None,
        }]
    };
    if let Some(table) = proxy.routing().filter(|table| !table.routes.is_empty()) {
        let mut published = proxy.published().into_iter();
        let port = published
            .find(|(outside, _)| *outside == url.port)
            .map_or(url.port, |(_, inside)| inside);
        let mut routes = Vec::new();
        for route in table.taking(&Url {
            port,
            ..url.clone()
        }) {
            let state = if route.is_loaded == Some(false) {
                State::Unknown
            } else {
                State::Holds
            };
            let backends = route
                .backends
                .iter()
                .map(|backend| (backend.host.clone(), Some(backend.port)));
            routes.push(found(
                state,
                format!("in {}", place_of(route)),
                backends.collect(),
            ));
        }
        return if routes.is_empty() {
            unknown("none of the routes that were read matches")
        } else {
            routes
        };
    }

    // A bundle of an earlier release has only the labels and the servers in the files.
    let Some(service) = proxy.service else {
        return unknown("its routes were not read");
    };
    if base_name(&service.image) == "traefik" {
        let Some(Router { service, .. }) = Router::taking(url, ctx.snapshot.services.items())
        else {
            return unknown("no rule in a label is known to match; a file of Traefik may have one");
        };
        let backend = (
            service.name.clone(),
            service.traefik_port().map(|(_, port)| port),
        );
        let route = found(
            State::Holds,
            format!("a label of {} has a rule for it", service.name),
            vec![backend],
        );
        return vec![DeclaredRoute {
            labelled: Some(service),
            ..route
        }];
    }
    let upstreams = proxy
        .dependencies
        .iter()
        .filter_map(|known| match &known.origin {
            Origin::File {
                proxy: Some(_),
                sites,
                ..
            } => Some((known, sites)),
            _ => None,
        });
    let mut chosen: Vec<_> = upstreams
        .clone()
        .filter(|(_, sites)| sites.iter().any(|site| url.is_for(site)))
        .collect();
    if chosen.is_empty() {
        chosen = upstreams
            .clone()
            .filter(|(_, sites)| sites.is_empty())
            .collect();
    }
    if chosen.is_empty() && proxy.container.is_none() {
        return unknown("its tasks are on nodes that were not examined");
    }
    if chosen.is_empty() && upstreams.clone().next().is_some() {
        return unknown("none of the routes that were understood has this host");
    }
    let route = |(upstream, _): (&swarm_facts::connection::Dependency, _)| {
        found(
            State::Holds,
            format!("to {upstream}"),
            vec![(upstream.host.clone(), upstream.port)],
        )
    };
    chosen.into_iter().map(route).collect()
}
