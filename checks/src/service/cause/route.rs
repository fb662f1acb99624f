//! Explains why a proxy has no route for a request that it refused. It looks at nginx's files, at Traefik's labels, and at the
//! route table of any proxy.

use super::{Cause, Setting, without_time};
use crate::service::traefik::proxy::Traefik;
use strsim::levenshtein;
use swarm_facts::connection::Proxy;
use swarm_facts::connection::request::{Routed, Routing, Url};
use swarm_facts::connection::router::Router;
use swarm_facts::connection::routes::{Obstacle, Route};
use swarm_facts::connection::traefik_rule;
use swarm_facts::service::Service;
use swarm_model::Clause;
use swarm_model::ServiceChange;
use swarm_model::paths::{RunningWorkload, Server, place_of, workload_of};
use swarm_model::{CheckContext, Effect, Step, Target};

/// How many letters of a host in a rule may be wrong.
const MAX_TYPOS: usize = 2;

/// The name of the workload whose settings lack the route, and what they lack.
type Blame<'a> = (&'a str, Cause);

/// How well a route fits a URL. Routes are compared field by field, so the path matters most.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Fit {
    has_path: bool,
    has_port: bool,
    has_scheme: bool,
    is_loaded: bool,
}

/// Returns the name of the workload whose settings lack the route, and what they lack.
///
/// `routing` says how nginx handles the URL, and decides alone if it is given. Otherwise Traefik's labels are tried, unless
/// a file declares the host, and then the proxy's route table.
pub fn explain_missing_route<'a>(
    proxy: &RunningWorkload<'a>,
    url: &Url,
    routing: Option<&Routing>,
    ctx: &CheckContext<'a>,
) -> Option<(&'a str, Cause)> {
    if let Some(routing) = routing {
        let lead = explain_nginx_routing(proxy.name, url, routing)?
            .placed_in(proxy.service, [Setting::Named(routing.file.clone())]);
        return Some((proxy.name, lead.beside_predecessor(ctx)));
    }

    let routes = proxy.routing().map_or(&[][..], |table| &table.routes);
    let is_in_file = routes
        .iter()
        .any(|route| route.file.is_some() && route.names_host(url));
    let by_labels = if is_in_file {
        None
    } else {
        explain_from_labels(proxy, url, ctx)
    };
    let (name, lead) = by_labels.or_else(|| explain_from_table(proxy, routes, url, ctx))?;

    // A service's labels may ask for this URL in a way that the proxy does not read. Then blame that service, not the proxy.
    match Router::taking(url, ctx.snapshot.services.items()) {
        Some(router) if name == proxy.name => Some((&router.service.name, lead)),
        _ => Some((name, lead)),
    }
}

/// The edit distance between a host and that of the URL. An extra or missing `www.` counts as one letter.
fn count_typos(host: &str, url: &Url) -> usize {
    let is_same_site = host.trim_start_matches("www.") == url.host.trim_start_matches("www.");
    let distance = levenshtein(host, &url.host);
    if is_same_site {
        distance.min(1)
    } else {
        distance
    }
}

/// The lead for a service that is meant to answer, and was stopped.
pub fn scaled_down(service: &Service) -> Cause {
    let remedy = remedy!(
        "service/scale-up",
        Target::AnyManager,
        service = service.name
    );
    Cause::reason(
        [Clause::Because(format!("{} is scaled to 0", service.name))],
        remedy,
    )
}

fn explain_from_table<'a>(
    proxy: &RunningWorkload<'a>,
    routes: &'a [Route],
    url: &Url,
    ctx: &CheckContext<'a>,
) -> Option<Blame<'a>> {
    // Routes name the port in the container, while the URL has the published one.
    let port = proxy
        .published()
        .into_iter()
        .find(|(published, _)| *published == url.port)
        .map_or(url.port, |(_, inside)| inside);
    let is_traefik = proxy.routing()?.proxy == Proxy::Traefik;

    let fit = |route: &Route| Fit {
        has_path: url.path.starts_with(&route.path),
        has_port: route.has_port(port),
        // The scheme is compared only for Traefik, whose routers serve either HTTP or HTTPS.
        has_scheme: !is_traefik || route.tls == url.tls,
        is_loaded: route.is_loaded != Some(false),
    };
    let for_host = routes.iter().filter(|route| {
        if is_traefik {
            route
                .hosts
                .iter()
                .any(|host| traefik_rule::is_host_of(host, url))
        } else {
            route.names_host(url)
        }
    });
    let Some(route) = for_host.max_by_key(|route| fit(route)) else {
        return explain_unknown_host(proxy, routes, url, ctx);
    };

    let (flaw, advice) = describe_misfit(route, &fit(route), url, port)?;
    let clauses = [Clause::Because(format!(
        "the route {route} in {} {flaw}",
        place_of(route)
    ))];
    Some(blame_route(route, clauses, &advice, proxy, ctx))
}

/// Returns the flaw of the route and the advice for it, or `None` if the route fits.
fn describe_misfit(route: &Route, fit: &Fit, url: &Url, port: u16) -> Option<(String, String)> {
    if !fit.has_path {
        return Some((
            format!("takes only paths below {}", route.path),
            "correct the path".to_owned(),
        ));
    }
    if !fit.has_port {
        return Some((
            format!("is not served at port {}", url.port),
            format!("add a route at port {port}"),
        ));
    }

    let (flaw, advice) = if !fit.has_scheme && url.tls {
        ("has no TLS", "add the key tls")
    } else if !fit.has_scheme {
        ("serves only https", "add a router without TLS")
    } else if !fit.is_loaded {
        match route.obstacle {
            Some(Obstacle::Unhealthy) => (
                "leads to an unhealthy container",
                "make the health check pass; nothing has to change",
            ),
            Some(Obstacle::WildcardHost) => {
                ("has a wildcard, which needs Traefik 3.7", "name each host")
            }
            None => ("is not loaded", "correct it"),
        }
    } else {
        return None;
    };
    Some((flaw.to_owned(), advice.to_owned()))
}

fn explain_unknown_host<'a>(
    proxy: &RunningWorkload<'a>,
    routes: &'a [Route],
    url: &Url,
    ctx: &CheckContext<'a>,
) -> Option<Blame<'a>> {
    // A route without hosts takes every request, so the host is not the problem.
    let has_catch_all = routes.iter().any(|route| {
        let may_be_loaded = route.is_loaded != Some(false);
        // Beside other sites, a route without a backend is only the proxy's default page.
        let serves_a_site = !route.backends.is_empty() || routes.len() == 1;
        route.hosts.is_empty() && may_be_loaded && serves_a_site
    });
    if has_catch_all {
        return None;
    }
    if let Some(blame) = find_stopped_container(url, ctx) {
        return Some(blame);
    }

    let mut clauses = vec![Clause::Because(format!("it has no route for {}", url.host))];
    let hosts = routes
        .iter()
        .flat_map(|route| route.hosts.iter().map(move |host| (host, route)));
    if let Some((host, route)) = hosts.min_by_key(|(host, _)| count_typos(host, url))
        && count_typos(host, url) <= MAX_TYPOS
    {
        clauses.push(Clause::Also(format!(
            "the closest is {host} in {}",
            place_of(route)
        )));
        let advice = format!("replace {host} with {}", url.host);
        return Some(blame_route(route, clauses, &advice, proxy, ctx));
    }

    // A rule that Traefik has rejected shows no host, and may be the one for this host.
    if let Some(route) = routes
        .iter()
        .find(|route| route.hosts.is_empty() && route.is_loaded == Some(false))
    {
        return Some(blame_route(route, clauses, "correct the rule", proxy, ctx));
    }

    let lead = blame_setting(proxy.name, clauses, "the routes").placed_in(proxy.service, []);
    Some((proxy.name, lead.beside_predecessor(ctx)))
}

fn find_stopped_container<'a>(url: &Url, ctx: &CheckContext<'a>) -> Option<Blame<'a>> {
    for host in &ctx.snapshot.hosts {
        for container in host.stopped.items() {
            if container.hosts.iter().any(|site| url.is_for(site)) {
                let name = container.name.as_str();
                let clauses = [Clause::Because(format!("the container {name} has stopped"))];
                let remedy = remedy!("paths/start-container", host, name);
                return Some((name, Cause::reason(clauses, remedy)));
            }
        }
    }
    None
}

fn blame_route<'a>(
    route: &'a Route,
    clauses: impl IntoIterator<Item = Clause>,
    advice: &str,
    proxy: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> Blame<'a> {
    let remedy = remedy!(
        "paths/correct-route",
        proxy.node(),
        route,
        advice,
        place = place_of(route)
    );
    (
        workload_of(route, proxy, ctx),
        Cause::reason(clauses, remedy),
    )
}

fn explain_from_labels<'a>(
    proxy: &RunningWorkload<'a>,
    url: &Url,
    ctx: &CheckContext<'a>,
) -> Option<Blame<'a>> {
    let options = Traefik::all(ctx)
        .into_iter()
        .find(|traefik| traefik.name == proxy.name)?
        .static_options()?;
    let service = find_intended_service(url, ctx.snapshot.services.items())?;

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
            Cause::reason(
                [Clause::Because(format!("no task of {} runs", service.name))],
                remedy,
            ),
        ));
    }

    let lead = find_rejected_label(proxy, service)
        .or_else(|| find_flaw_in_labels(service, url, &options))?;
    Some((
        &service.name,
        lead.placed_in(Some(service), [Setting::RouteLabels])
            .beside_predecessor(ctx),
    ))
}

fn blame_setting(name: &str, clauses: impl IntoIterator<Item = Clause>, setting: &str) -> Cause {
    Cause::reason(
        clauses,
        remedy!("paths/check-setting", Target::AnyManager, name, setting),
    )
}

fn explain_nginx_routing(
    name: &str,
    url: &Url,
    Routing { routed, file, line }: &Routing,
) -> Option<Cause> {
    let place = format!("line {line} of {file}");
    let clauses = match routed {
        Routed::NoServer => [Clause::Because(format!(
            "no server that listens there has the server_name {}; see {place}",
            url.host
        ))],
        Routed::NoLocation => [Clause::Because(format!(
            "no location matches the path; the closest is in {place}"
        ))],
        Routed::Local => [Clause::Also(format!(
            "nginx answers by itself, since the location in {place} has no proxy_pass"
        ))],
        Routed::Forwarded => return None,
    };
    Some(blame_setting(name, clauses, &place))
}

/// The service whose rule matches, else the one whose labels come closest to the host, else one with a router that has no rule.
fn find_intended_service<'a>(url: &Url, services: &'a [Service]) -> Option<&'a Service> {
    if let Some(router) = Router::taking(url, services) {
        return Some(router.service);
    }

    let closest = services
        .iter()
        .filter_map(|service| Some((service, fewest_typos_in_labels(service, url)?)))
        .min_by_key(|(_, typos)| *typos);
    match closest {
        Some((service, typos)) if typos <= MAX_TYPOS => Some(service),
        _ => services
            .iter()
            .find(|service| has_router_without_rule(service)),
    }
}

/// Compares the URL's host with each quoted text in the labels, because a rule has its hosts in quotes.
fn fewest_typos_in_labels(service: &Service, url: &Url) -> Option<usize> {
    let quoted = service
        .labels
        .values()
        .flat_map(|value| value.split(['`', '\'', '"']).skip(1));
    quoted.map(|host| count_typos(host, url)).min()
}

/// `Router::all` lists only routers that have a rule, while any label of a router gives its name.
fn has_router_without_rule(service: &Service) -> bool {
    first_router_name(service).is_some()
        && Router::all(std::slice::from_ref(service)).next().is_none()
}

fn first_router_name(service: &Service) -> Option<&str> {
    let rest = service
        .labels
        .keys()
        .find_map(|label| label.strip_prefix("traefik.http.routers."))?;
    rest.split('.').next()
}

fn find_rejected_label(proxy: &RunningWorkload<'_>, service: &Service) -> Option<Cause> {
    let (log, _) = proxy.log_source?;
    let name = &service.name;
    // Traefik logs the service `shop_web` as `shop-web`.
    let name_in_log = name.replace('_', "-");
    let (error, label) = log
        .present_errors()
        .chain(log.errors.iter().rev())
        .filter(|error| error.contains(&name_in_log))
        .find_map(|error| Some((error, label_named_by(error, service)?)))?;

    // Cut off the fields that follow the message in the log line.
    let error = without_time(error).split(" container=").next()?;
    let clauses = [Clause::Because(format!(
        "Traefik rejects the label {label} of {name}: {error}"
    ))];
    Some(blame_setting(name, clauses, label))
}

/// Traefik names an unknown field as `node: FIELD`, and a bad value as `parsing "VALUE"`.
fn label_named_by<'a>(error: &str, service: &'a Service) -> Option<&'a String> {
    let words = || error.split(|char: char| !char.is_alphanumeric());
    // Splitting `node: FIELD` leaves an empty word between the two.
    let field = words().skip_while(|word| *word != "node").nth(2);
    let bad_value = words()
        .skip_while(|word| *word != "parsing")
        .skip(1)
        .find(|word| !word.is_empty());

    let (label, _) = service
        .labels
        .iter()
        .filter(|(label, _)| label.starts_with("traefik."))
        .find(|(label, value)| {
            label.split('.').any(|part| Some(part) == field) || Some(value.as_str()) == bad_value
        })?;
    Some(label)
}

fn blame_missing_label(name: &str, label: &str, value: &str) -> Cause {
    let change = ServiceChange::Label(label.into(), value.into());
    let label = format!("{label}={value}");
    let text = "if it is meant to be public, add the label, and update the stack file too";
    let step = Step::update_by_hand(name, text, [change]).with_effect(Effect::GrantsAccess);
    let remedy = remedy!("service/add-route", Target::AnyManager, name).then([step]);
    Cause::reason(
        [Clause::Because(format!("{name} lacks the label {label}"))],
        remedy,
    )
}

/// Without the label `traefik.enable`, Traefik's option `exposedByDefault` decides, and that is on unless it is set to false.
fn is_enabled_for_traefik(service: &Service, options: &[(String, String)]) -> bool {
    let label = service
        .labels
        .get("traefik.enable")
        .or(service.container_labels.get("traefik.enable"));
    match label {
        Some(value) => value.eq_ignore_ascii_case("true"),
        None => !options
            .iter()
            .any(|(option, value)| option.ends_with(".exposedbydefault") && value == "false"),
    }
}

fn find_flaw_in_labels(
    service: &Service,
    url: &Url,
    options: &[(String, String)],
) -> Option<Cause> {
    let name = &service.name;
    if !is_enabled_for_traefik(service, options) {
        return Some(blame_missing_label(name, "traefik.enable", "true"));
    }

    let routers = Router::all(std::slice::from_ref(service));
    let best = routers.max_by_key(|router| {
        // Prefer the HTTPS router. A router that only redirects to HTTPS may match better, but must not get TLS.
        let is_for_https = url.tls && router.has_tls() && router.rule.contains(&url.host);
        (
            is_for_https,
            router.matches(url) == Some(true),
            router.has_tls() == url.tls,
        )
    });
    let Some(router) = best else {
        let router = first_router_name(service)?;
        return Some(blame_missing_label(
            name,
            &format!("traefik.http.routers.{router}.rule"),
            &format!("Host(`{}`)", url.host),
        ));
    };

    let Router { label, rule, .. } = router;
    // An entry point can turn on TLS for all of its routers.
    let has_tls = router.has_tls()
        || options
            .iter()
            .any(|(option, _)| option.starts_with("entrypoints.") && option.contains(".http.tls"));
    match router.matches(url) {
        Some(false) => Some(blame_setting(
            name,
            [Clause::Because(format!(
                "the rule of {name} does not match it: {label}={rule}"
            ))],
            label,
        )),
        // The doctor cannot evaluate the rule.
        None => Some(blame_setting(
            name,
            [Clause::Also(format!(
                "Traefik may reject or not match the rule of {name}: {label}={rule}"
            ))],
            label,
        )),
        Some(true) if url.tls && !has_tls => {
            Some(blame_missing_label(name, &router.label_of("tls"), "true"))
        }
        Some(true) if !url.tls && router.has_tls() => Some(blame_setting(
            name,
            [Clause::Because(format!(
                "the router of {name} serves only https"
            ))],
            &router.label_of("tls"),
        )),
        Some(true) => None,
    }
}
