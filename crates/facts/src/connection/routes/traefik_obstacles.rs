//! The routes that Traefik accepts without an error, and still does not serve.

use super::traefik::option_value;
use super::{Obstacle, Route, RouteTable};
use crate::GapReason;
use crate::connection::traefik_rule::is_wildcard;

/// The first version in which `Host` takes a wildcard.
const WILDCARDS_SINCE: (u32, u32) = (3, 7);

/// Marks the routes of these containers, to which Traefik sends no request while they are unhealthy.
pub fn note_unhealthy(table: &mut RouteTable, containers: &[&str]) {
    // With this option, Traefik still lists the router, and answers 503.
    let keeps_routers =
        option_value(&table.options, "providers.docker.allowemptyservices") == Some("true");
    for route in &mut table.routes {
        let is_unhealthy = route
            .owner
            .as_deref()
            .is_some_and(|owner| containers.contains(&owner));
        // Without that option, a router that Traefik reports as loaded does get requests.
        let is_known_to_be_served = route.is_loaded == Some(true) && !keeps_routers;
        if is_unhealthy && !is_known_to_be_served {
            route.is_loaded = Some(false);
            route.obstacle = Some(Obstacle::Unhealthy);
        }
    }
}

/// Marks the routes whose wildcard matches no request. `version` is called only if there is a wildcard.
///
/// A route that also has other hosts becomes two, of which one works.
pub fn note_wildcards(table: &mut RouteTable, version: impl FnOnce() -> Option<(u32, u32)>) {
    if !table.routes.iter().any(relies_on_wildcard) {
        return;
    }

    let version = version();
    let mut working_parts = Vec::new();
    for route in table
        .routes
        .iter_mut()
        .filter(|route| relies_on_wildcard(route))
    {
        let takes_wildcards_literally =
            route.has_old_syntax || version.is_some_and(|version| version < WILDCARDS_SINCE);
        if takes_wildcards_literally {
            working_parts.extend(disable_wildcards(route));
        } else if version.is_none() {
            let what = format!(
                "a wildcard in the route {route} needs Traefik 3.7, and its version is not known"
            );
            table.unread.get_or_insert(GapReason::Undecidable { what });
        }
    }
    table.routes.extend(working_parts);
}

/// Reduces a route to its wildcards and marks it as not served. Returns the part that still works, if any.
fn disable_wildcards(route: &mut Route) -> Option<Route> {
    let (wildcards, names): (Vec<String>, Vec<String>) = route
        .hosts
        .iter()
        .cloned()
        .partition(|host| is_wildcard(host));
    let rule = route.rule.as_deref().unwrap_or_default();
    // Joining N `Host` matchers takes N - 1 `||`, so any further `||` adds an alternative of another kind.
    let has_other_alternative = rule.matches("||").count() >= rule.matches("Host(").count();
    let partly_works = !names.is_empty() || has_other_alternative;
    let working_part = partly_works.then(|| Route {
        hosts: names,
        ..route.clone()
    });

    route.hosts = wildcards;
    route.is_loaded = Some(false);
    route.obstacle = Some(Obstacle::WildcardHost);
    working_part
}

/// Whether the route is meant to receive requests through a wildcard host.
///
/// A wildcard beside a regular expression, or in a router without a backend, is only there to order a certificate.
fn relies_on_wildcard(route: &Route) -> bool {
    // In a rule with `!`, the wildcard may name the hosts to exclude.
    let is_plain = route
        .rule
        .as_ref()
        .is_some_and(|rule| !rule.contains("HostRegexp") && !rule.contains('!'));
    let has_backend = !route.backends.is_empty();
    let may_be_loaded = route.is_loaded != Some(false);
    is_plain && has_backend && may_be_loaded && route.hosts.iter().any(|host| is_wildcard(host))
}

/// The major and minor version in a text such as `v3.6.1`. Returns `None` for `v3`, whose minor version is unknown.
pub fn version_in(text: &str) -> Option<(u32, u32)> {
    let mut numbers = text
        .trim_start_matches('v')
        .split(['.', '-'])
        .map(|number| number.parse().ok());
    let major = numbers.next()??;
    let minor = numbers.next().flatten();

    match major {
        // Traefik 1 has no such rules, so this is the version of something else.
        0 | 1 => None,
        // No release of version 2 has wildcards, so its minor version does not matter.
        2 => Some((2, minor.unwrap_or(0))),
        _ => Some((major, minor?)),
    }
}
