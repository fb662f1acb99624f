//! Why a proxy that was seen to refuse a request has no route for it.

use super::super::traefik_proxy::Traefik;
use super::{Hypothesis, without_time};
use strsim::levenshtein;
use swarm_facts::connection::Proxy;
use swarm_facts::connection::request::{Routed, Routing, Url};
use swarm_facts::connection::router::Router;
use swarm_facts::connection::routes::{Obstacle, Route};
use swarm_facts::connection::traefik_rule;
use swarm_facts::service::Service;
use swarm_model::paths::{ClientService, Server, place_of, workload_of};
use swarm_model::{CheckContext, Effect, Step, Target, shell_quote};

/// How many letters of a host in a rule may be wrong.
const TYPOS: usize = 2;

/// The service whose settings lack the route, and what they lack.
pub fn unrouted<'a>(
    proxy: &ClientService<'a>,
    url: &Url,
    routing: Option<&Routing>,
    ctx: &CheckContext<'a>,
) -> Option<(&'a str, Hypothesis)> {
    if let Some(routing) = routing {
        let has_new_config = proxy.service.is_some_and(|service| {
            service
                .replaced_configs
                .iter()
                .any(|old| old.path == routing.file)
        });
        return Some((
            proxy.name,
            of_nginx(proxy.name, url, routing)?.with_update(proxy.service, has_new_config, ctx),
        ));
    }
    let routes = proxy.routing().map_or(&[][..], |table| &table.routes);
    let is_in_file = routes
        .iter()
        .any(|route| route.file.is_some() && route.names_host(url));
    let by_labels = if is_in_file {
        None
    } else {
        in_labels(proxy, url, ctx)
    };
    let (name, lead) = by_labels.or_else(|| in_table(proxy, routes, url, ctx))?;
    // The labels of a service may ask for the route in a way that the proxy does not read.
    match Router::taking(url, ctx.snapshot.services.items()) {
        Some(router) if name == proxy.name => Some((&router.service.name, lead)),
        _ => Some((name, lead)),
    }
}

/// How far a host is from that of the URL. A `www.` too many or too few counts as one letter.
fn typos(host: &str, url: &Url) -> usize {
    let is_same_site = host.trim_start_matches("www.") == url.host.trim_start_matches("www.");
    levenshtein(host, &url.host).min(if is_same_site { 1 } else { usize::MAX })
}

/// The lead for a service that is meant to answer, and was stopped.
pub fn scaled_down(service: &Service) -> Hypothesis {
    let remedy = remedy!(
        "service/scale-up",
        Target::AnyManager,
        service = service.name
    );
    Hypothesis::reason(format!(" because {} is scaled to 0", service.name), remedy)
}

/// What the routes of any proxy lack for a URL.
fn in_table<'a>(
    proxy: &ClientService<'a>,
    routes: &'a [Route],
    url: &Url,
    ctx: &CheckContext<'a>,
) -> Option<(&'a str, Hypothesis)> {
    let correct = |route: &'a Route, clause: String, advice: String| {
        let remedy = remedy!(
            "paths/correct-route",
            proxy.node(),
            route,
            advice,
            place = place_of(route)
        );
        Some((
            workload_of(route, proxy, ctx),
            Hypothesis::reason(clause, remedy),
        ))
    };
    let port = proxy
        .published()
        .into_iter()
        .find(|(published, _)| *published == url.port)
        .map_or(url.port, |(_, inside)| inside);
    let is_traefik = proxy.routing()?.proxy == Proxy::Traefik;
    let fit = |route: &Route| {
        (
            url.path.starts_with(&route.path),
            route.has_port(port),
            !is_traefik || route.tls == url.tls,
            route.is_loaded != Some(false),
        )
    };
    let names_host = |route: &&Route| {
        if is_traefik {
            route
                .hosts
                .iter()
                .any(|host| traefik_rule::is_host_of(host, url))
        } else {
            route.names_host(url)
        }
    };
    let Some(route) = routes
        .iter()
        .filter(names_host)
        .max_by_key(|route| fit(route))
    else {
        let is_open = |route: &Route| {
            route.hosts.is_empty()
                && route.is_loaded != Some(false)
                && (!route.backends.is_empty() || routes.len() == 1)
        };
        if routes.iter().any(is_open) {
            return None;
        }
        let mut stopped = ctx.snapshot.hosts.iter().flat_map(|host| {
            host.stopped
                .items()
                .iter()
                .map(move |container| (host, container))
        });
        if let Some((host, container)) =
            stopped.find(|(_, container)| container.hosts.iter().any(|site| url.is_for(site)))
        {
            let name = container.name.as_str();
            let clause = format!(" because the container {name} has stopped");
            return Some((
                name,
                Hypothesis::reason(clause, remedy!("paths/start-container", host, name)),
            ));
        }
        let mut clause = format!(" because it has no route for {}", url.host);
        let hosts = routes.iter().flat_map(|route| {
            route
                .hosts
                .iter()
                .map(move |host| (typos(host, url), host, route))
        });
        return match hosts.min_by_key(|(distance, ..)| *distance) {
            Some((..=TYPOS, host, route)) => {
                clause += &format!("; the closest is {host} in {}", place_of(route));
                correct(route, clause, format!("replace {host} with {}", url.host))
            }
            // The rule that Traefik rejects may be the one with this host.
            _ => match routes
                .iter()
                .find(|route| route.hosts.is_empty() && route.is_loaded == Some(false))
            {
                Some(route) => correct(route, clause, "correct the rule".to_owned()),
                None => Some((
                    proxy.name,
                    check(proxy.name, clause, "the routes").with_update(proxy.service, false, ctx),
                )),
            },
        };
    };
    let (flaw, advice) = match fit(route) {
        (false, ..) => (
            format!("takes only paths below {}", route.path),
            "correct the path".to_owned(),
        ),
        (_, false, ..) => (
            format!("is not served at port {}", url.port),
            format!("add a route at port {port}"),
        ),
        (_, _, false, _) if url.tls => ("has no TLS".to_owned(), "add the key tls".to_owned()),
        (_, _, false, _) => (
            "serves only https".to_owned(),
            "add a router without TLS".to_owned(),
        ),
        (.., false) => {
            let (flaw, advice) = match route.obstacle {
                Some(Obstacle::Unhealthy) => (
                    "leads to an unhealthy container",
                    "make the health check pass; nothing has to change",
                ),
                Some(Obstacle::WildcardHost) => {
                    ("has a wildcard, which needs Traefik 3.7", "name each host")
                }
                None => ("is not loaded", "correct it"),
            };
            (flaw.to_owned(), advice.to_owned())
        }
        _ => return None,
    };
    correct(
        route,
        format!(" because the route {route} in {} {flaw}", place_of(route)),
        advice,
    )
}

fn in_labels<'a>(
    proxy: &ClientService<'a>,
    url: &Url,
    ctx: &CheckContext<'a>,
) -> Option<(&'a str, Hypothesis)> {
    let options = Traefik::all(ctx)
        .into_iter()
        .find(|traefik| traefik.name == proxy.name)?
        .settings()?;
    let service = meant(url, ctx.snapshot.services.items())?;
    if service.replicas == Some(0) {
        return Some((&service.name, scaled_down(service)));
    }
    if Server::of(service, &[], ctx).instances.is_empty() {
        let remedy = remedy!(
            "paths/ask-about-server",
            Target::AnyManager,
            server = service.name
        );
        return Some((
            &service.name,
            Hypothesis::reason(format!(" because no task of {} runs", service.name), remedy),
        ));
    }
    let has_new_labels = service
        .edits
        .iter()
        .any(|edit| edit.name.starts_with("traefik."));
    let lead = rejected(proxy, service).or_else(|| of_labels(service, url, &options))?;
    Some((
        &service.name,
        lead.with_update(Some(service), has_new_labels, ctx),
    ))
}

fn check(name: &str, clause: String, setting: &str) -> Hypothesis {
    Hypothesis::reason(
        clause,
        remedy!("paths/check-setting", Target::AnyManager, name, setting),
    )
}

fn of_nginx(name: &str, url: &Url, Routing { routed, file, line }: &Routing) -> Option<Hypothesis> {
    let place = format!("line {line} of {file}");
    let clause = match routed {
        Routed::NoServer => {
            format!(
                " because no server that listens there has the server_name {}; see {place}",
                url.host
            )
        }
        Routed::NoLocation => {
            format!(" because no location matches the path; the closest is in {place}")
        }
        Routed::Local => {
            format!("; nginx answers by itself, since the location in {place} has no proxy_pass")
        }
        Routed::Forwarded => return None,
    };
    Some(check(name, clause, &place))
}

/// The service whose rule matches, else the one whose labels come closest to the host, else one with a router that has no rule.
fn meant<'a>(url: &Url, services: &'a [Service]) -> Option<&'a Service> {
    let distance = |service: &Service| {
        let quoted = service
            .labels
            .values()
            .flat_map(|value| value.split(['`', '\'', '"']).skip(1));
        quoted
            .map(|host| typos(host, url))
            .min()
            .unwrap_or(usize::MAX)
    };
    let lacks_rule = |service: &&Service| {
        service
            .labels
            .keys()
            .any(|label| label.starts_with("traefik.http.routers."))
            && Router::all(std::slice::from_ref(service)).next().is_none()
    };
    let closest = || {
        services
            .iter()
            .filter(|service| distance(service) <= TYPOS)
            .min_by_key(|service| distance(service))
    };
    Router::taking(url, services)
        .map(|router| router.service)
        .or_else(closest)
        .or_else(|| services.iter().find(lacks_rule))
}

/// A label that the service has, and that Traefik logs as unknown.
fn rejected(proxy: &ClientService<'_>, service: &Service) -> Option<Hypothesis> {
    let (client, name) = (proxy.log_source?.0, &service.name);
    let mut errors = client
        .present_errors()
        .chain(client.errors.iter().rev())
        .filter(|error| error.contains(&name.replace('_', "-")));
    errors.find_map(|error| {
        let words = || error.split(|char: char| !char.is_alphanumeric());
        let field = words().skip_while(|word| *word != "node").nth(2);
        let value = words()
            .skip_while(|word| *word != "parsing")
            .skip(1)
            .find(|word| !word.is_empty());
        let is_named = |(label, own): &(&String, &String)| {
            label.split('.').any(|part| Some(part) == field) || Some(own.as_str()) == value
        };
        let (label, _) = service
            .labels
            .iter()
            .filter(|(label, _)| label.starts_with("traefik."))
            .find(is_named)?;
        let error = without_time(error).split(" container=").next()?;
        Some(check(
            name,
            format!(" because Traefik rejects the label {label} of {name}: {error}"),
            label,
        ))
    })
}

fn of_labels(service: &Service, url: &Url, options: &[(String, String)]) -> Option<Hypothesis> {
    let name = &service.name;
    let lacks = |label: &str, value: &str| {
        let label = format!("{label}={value}");
        let text = "if it is meant to be public, add the label, and update the stack file too";
        let step = Step::update_by_hand(name, text, format!("--label-add {}", shell_quote(&label)))
            .with_effect(Effect::GrantsAccess);
        let remedy = remedy!("service/add-route", Target::AnyManager, name).then([step]);
        Some(Hypothesis::reason(
            format!(" because {name} lacks the label {label}"),
            remedy,
        ))
    };
    let is_exposed = !options
        .iter()
        .any(|(option, value)| option.ends_with(".exposedbydefault") && value == "false");
    if !service
        .labels
        .get("traefik.enable")
        .or(service.container_labels.get("traefik.enable"))
        .map_or(is_exposed, |value| value.eq_ignore_ascii_case("true"))
    {
        return lacks("traefik.enable", "true");
    }
    let routers = Router::all(std::slice::from_ref(service));
    let Some(router) = routers.max_by_key(|router| {
        // The router that redirects to https matches more, and must not get TLS.
        let is_for_https = url.tls && router.has_tls() && router.rule.contains(&url.host);
        (
            is_for_https,
            router.matches(url) == Some(true),
            router.has_tls() == url.tls,
        )
    }) else {
        let router = service.labels.keys().find_map(|label| {
            label
                .strip_prefix("traefik.http.routers.")?
                .split('.')
                .next()
        })?;
        return lacks(
            &format!("traefik.http.routers.{router}.rule"),
            &format!("Host(`{}`)", url.host),
        );
    };
    let Router { label, rule, .. } = router;
    let has_tls = router.has_tls()
        || options
            .iter()
            .any(|(option, _)| option.starts_with("entrypoints.") && option.contains(".http.tls"));
    match router.matches(url) {
        Some(false) => Some(check(
            name,
            format!(" because the rule of {name} does not match it: {label}={rule}"),
            label,
        )),
        None => Some(check(
            name,
            format!("; Traefik may reject or not match the rule of {name}: {label}={rule}"),
            label,
        )),
        Some(true) if url.tls && !has_tls => lacks(&router.label_of("tls"), "true"),
        Some(true) if !url.tls && router.has_tls() => Some(check(
            name,
            format!(" because the router of {name} serves only https"),
            &router.label_of("tls"),
        )),
        Some(true) => None,
    }
}
