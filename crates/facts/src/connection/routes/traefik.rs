//! The routes of Traefik. Its labels, its files and the answer of its API all describe routers, services and middlewares.
//!
//! Each source is flattened into settings such as `http.routers.shop.rule`, and these are grouped into `Objects`. Each router then
//! becomes a [`Route`]. [`declared_routes`] does this for the files and labels. [`compare`] does it for the answer of the API, to
//! find out which of the declared routes Traefik has loaded.

use super::traefik_file::{parse_route_file, without_actions};
use super::{Labelled, Route, RouteTable, Upstream, listening_port, masked_path};
use crate::connection::refusal::PASSING_MIDDLEWARES;
use crate::connection::{Dependency, FileLine, Proxy, traefik_rule};
use crate::parse::YamlLeaf;
use crate::{GapReason, only};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The port of the API, unless the entry point `traefik` has another.
const API_PORT: u16 = 8080;
/// The option of a service that holds the URL of one of its servers.
const SERVER_URL: &str = "loadbalancer.servers.url";

/// A router, a service or a middleware.
#[derive(Default)]
struct Object<'a> {
    /// Names in lower case, such as `loadbalancer.servers.url`. A list has one entry for each value.
    options: Vec<(String, String)>,
    file: Option<FileLine>,
    /// The servers of a service in a file.
    servers: Vec<Upstream>,
    /// The service or container whose labels declare the object.
    owner: Option<&'a Labelled<'a>>,
}

impl Object<'_> {
    fn values(&self, option: &str) -> impl Iterator<Item = &str> {
        self.options
            .iter()
            .filter(move |(name, _)| name == option)
            .map(|(_, value)| value.as_str())
    }

    /// The names in a list, which a label separates with commas.
    fn names(&self, option: &str) -> impl Iterator<Item = &str> {
        self.values(option)
            .flat_map(|list| list.split(','))
            .map(str::trim)
            .filter(|name| !name.is_empty())
    }

    fn has_section(&self, section: &str) -> bool {
        self.options
            .iter()
            .any(|(name, _)| is_in_section(name, section))
    }
}

/// The objects of each kind, by `NAME@PROVIDER`.
#[derive(Default)]
struct Objects<'a> {
    routers: BTreeMap<String, Object<'a>>,
    services: BTreeMap<String, Object<'a>>,
    middlewares: BTreeMap<String, Object<'a>>,
    /// Whether all route files were read, so that a missing `@file` object really does not exist.
    has_all_files: bool,
}

impl<'a> Objects<'a> {
    /// Records one setting, such as `http.routers.shop.rule`, and returns its object.
    ///
    /// `provider` is used only if the object's name has no `@PROVIDER`. Returns `None` for a setting outside the HTTP objects.
    fn set(
        &mut self,
        key: &[impl AsRef<str>],
        value: &str,
        provider: &str,
    ) -> Option<&mut Object<'a>> {
        let key: Vec<&str> = key.iter().map(AsRef::as_ref).collect();
        let ["http", kind, name, option @ ..] = &key[..] else {
            return None;
        };
        let of_kind = match *kind {
            "routers" => &mut self.routers,
            "services" => &mut self.services,
            "middlewares" => &mut self.middlewares,
            _ => return None,
        };

        let object = of_kind.entry(qualified_name(name, provider)).or_default();
        let setting = (option.join(".").to_ascii_lowercase(), value.to_owned());
        // The replicas of a container repeat its labels, so each label is recorded only once.
        let is_from_labels = object.owner.is_some();
        let is_repeated_label = is_from_labels && object.options.contains(&setting);
        if !is_repeated_label {
            object.options.push(setting);
        }
        Some(object)
    }

    /// Adds the objects in a response of the API. Their names already end with `@PROVIDER`, so `file` is only a fallback.
    fn add_json(&mut self, key: &mut Vec<String>, value: &Value) {
        match value {
            Value::Array(items) => {
                for item in items {
                    self.add_json(key, item);
                }
            }
            Value::Object(entries) if !entries.is_empty() => {
                for (name, value) in entries {
                    key.push(name.clone());
                    self.add_json(key, value);
                    key.pop();
                }
            }
            Value::String(text) => {
                self.set(key, text, "file");
            }
            _ => {
                self.set(key, &value.to_string(), "file");
            }
        }
    }

    fn add_file(&mut self, path: &str, settings: &[YamlLeaf]) {
        for leaf in settings {
            let Some(object) = self.set(&leaf.key, &leaf.value, "file") else {
                continue;
            };

            // An object is located at the line of its rule, or else at its first line.
            if object.file.is_none() || leaf.key.last().is_some_and(|option| option == "rule") {
                object.file = Some(FileLine::new(path, leaf.line, ""));
            }
            // `set` has just added this leaf as the last option, with its name in lower case.
            let is_server_url = object
                .options
                .last()
                .is_some_and(|(name, _)| name == SERVER_URL);
            if is_server_url {
                object.servers.extend(server_in(leaf, path));
            }
        }
    }

    fn add_labels(&mut self, workload: &'a Labelled<'a>, provider: &str) {
        for (label, value) in workload.labels {
            let Some(key) = label.strip_prefix("traefik.") else {
                continue;
            };
            let key: Vec<_> = key.split('.').collect();
            if let Some(object) = self.set(&key, value, provider) {
                object.owner = Some(workload);
            }
        }
    }

    /// One route for each router, or two if it serves both http and https. Traefik's own routers, such as `api@internal`, are left out.
    fn routes(&self, options: &[String]) -> Vec<Route> {
        let mut routes = Vec::new();
        for (name, router) in self
            .routers
            .iter()
            .filter(|(name, _)| !name.ends_with("@internal"))
        {
            let provider = name.rsplit('@').next().unwrap_or_default();
            let Some(mut route) = self.base_route(name, router, provider, options) else {
                continue;
            };

            self.apply_middlewares(&mut route, router, provider);
            let redirects_to_https = self.redirects_to_https(router, provider);

            for (tls, ports) in ports_by_tls(router, options) {
                let mut route = Route {
                    tls,
                    ports,
                    ..route.clone()
                };
                // A router that only redirects has to name a service too, so that service is often a dummy.
                if redirects_to_https && !tls {
                    route.backends.clear();
                }
                routes.push(route);
            }
        }
        routes
    }

    /// Records whether the router's middlewares may refuse a request, wake a service, or are missing.
    fn apply_middlewares(&self, route: &mut Route, router: &Object<'_>, provider: &str) {
        for name in router.names("middlewares") {
            let name = qualified_name(name, provider);
            if let Some(middleware) = self.middlewares.get(&name) {
                let wakes_service = middleware
                    .options
                    .iter()
                    .any(|(name, _)| name.starts_with("plugin.sablier"));
                let always_passes = PASSING_MIDDLEWARES
                    .iter()
                    .any(|kind| middleware.has_section(kind));
                route.is_on_demand |= wakes_service;
                route.is_guarded |= !always_passes;
            } else {
                // An unknown middleware may refuse requests.
                route.is_guarded = true;
                route.lacks_middleware |= self.has_all_files && name.ends_with("@file");
            }
        }
    }

    fn redirects_to_https(&self, router: &Object<'_>, provider: &str) -> bool {
        router
            .names("middlewares")
            .filter_map(|name| self.middlewares.get(&qualified_name(name, provider)))
            .any(|middleware| middleware.has_section("redirectscheme"))
    }

    /// A router's route, before middlewares and entry points are applied. Returns `None` if the router has no rule.
    fn base_route(
        &self,
        name: &str,
        router: &Object<'_>,
        provider: &str,
        options: &[String],
    ) -> Option<Route> {
        let rule = router.values("rule").next()?;
        let syntax = router
            .values("rulesyntax")
            .next()
            .or(option_value(options, "core.defaultrulesyntax"));

        Some(Route {
            name: name.to_owned(),
            hosts: traefik_rule::values(rule, "Host")
                .into_iter()
                .map(str::to_owned)
                .collect(),
            path: path_in(rule),
            backends: self.backends(router, provider),
            file: router.file.clone(),
            owner: router.owner.map(|owner| owner.name.to_owned()),
            changed: router.owner.and_then(|owner| owner.changed),
            is_loaded: router
                .values("status")
                .next()
                .map(|status| status != "disabled"),
            errors: router.values("error").map(str::to_owned).collect(),
            is_on_demand: router
                .owner
                .is_some_and(|owner| owner.labels.contains_key("sablier.enable")),
            rule: Some(rule.to_owned()),
            priority: router
                .values("priority")
                .find_map(|priority| priority.parse().ok()),
            rank: traefik_rule::priority(rule, router.values("priority").next()),
            has_old_syntax: syntax == Some("v2"),
            ..Route::default()
        })
    }

    fn backends(&self, router: &Object<'_>, provider: &str) -> Vec<Upstream> {
        // A router in labels may omit its service if the labels define only one.
        let name = router
            .values("service")
            .next()
            .or_else(|| only_service(router.owner?));
        let Some(service) =
            name.and_then(|name| self.services.get(&qualified_name(name, provider)))
        else {
            return Vec::new();
        };

        let port = service
            .values("loadbalancer.server.port")
            .find_map(|port| port.parse().ok());
        // The service was declared in labels, or in a file, or is known only by its URLs.
        match service.owner.zip(port) {
            Some((owner, port)) => vec![Upstream::new(owner.name, port)],
            None if service.file.is_some() => service.servers.clone(),
            None => service
                .values(SERVER_URL)
                .filter_map(Upstream::parse)
                .collect(),
        }
    }
}

/// The name of the Traefik service in the labels, if they define exactly one.
fn only_service<'a>(workload: &Labelled<'a>) -> Option<&'a str> {
    let names: BTreeSet<&str> = workload
        .labels
        .keys()
        .filter_map(|label| {
            label
                .strip_prefix("traefik.http.services.")?
                .split('.')
                .next()
        })
        .collect();
    only(names)
}

fn is_template(text: &str) -> bool {
    text.contains("{{")
}

/// The routes that files and labels declare for a Traefik with these options.
pub fn declared_routes(
    options: Vec<String>,
    files: &[(String, String)],
    labelled: &[Labelled<'_>],
) -> RouteTable {
    let mut objects = Objects::default();
    let mut unread = None;
    let mut servers = Vec::new();
    for (path, text) in files {
        if is_template(text) {
            // Only Traefik knows which routes a template produces, so take only its literal servers.
            let settings = parse_route_file(path, &without_actions(text)).unwrap_or_default();
            servers.extend(servers_in(&settings, path));
            continue;
        }
        match parse_route_file(path, text) {
            Ok(settings) => {
                servers.extend(servers_in(&settings, path));
                objects.add_file(path, &settings);
            }
            Err(line) => {
                let what = format!("the route file {path} is malformed in line {line}");
                unread = Some(GapReason::Undecidable { what });
            }
        }
    }

    for workload in labelled {
        if let Some(provider) = provider_of(workload, &options) {
            objects.add_labels(workload, provider);
        }
    }

    let has_file_provider = options
        .iter()
        .any(|option| option.starts_with("--providers.file"));
    let are_files_known =
        unread.is_none() && !files.is_empty() && !files.iter().any(|(_, text)| is_template(text));
    objects.has_all_files = !has_file_provider || are_files_known;

    let routes = objects.routes(&options);
    let other_servers = servers_outside_routes(&servers, &routes);
    RouteTable {
        options,
        unread,
        other_servers,
        ..RouteTable::new(Proxy::Traefik, routes)
    }
}

/// The servers in the route files that no route leads to, such as those of TCP routers.
fn servers_outside_routes(servers: &[Upstream], routes: &[Route]) -> Vec<Dependency> {
    let used_lines: BTreeSet<_> = routes
        .iter()
        .flat_map(|route| &route.backends)
        .filter_map(line_of)
        .collect();
    servers
        .iter()
        .filter(|server| line_of(server).is_none_or(|line| !used_lines.contains(&line)))
        .filter_map(|server| server.to_dependency(Proxy::Traefik, &[]))
        .collect()
}

fn servers_in(settings: &[YamlLeaf], path: &str) -> impl Iterator<Item = Upstream> {
    settings
        .iter()
        .filter_map(move |setting| server_in(setting, path))
}

/// The TCP server in a setting of a service or of a middleware, such as `http.services.shop.loadBalancer.servers.url`.
fn server_in(setting: &YamlLeaf, path: &str) -> Option<Upstream> {
    let is_address =
        ["url", "address"].contains(&setting.key.last()?.as_str()) && setting.key[0] != "udp";
    if is_address {
        Upstream::parse_in_file(&setting.value, path, setting.line)
    } else {
        None
    }
}

fn line_of(server: &Upstream) -> Option<(&str, u32, &str)> {
    server
        .file
        .as_ref()
        .map(|at| (at.path.as_str(), at.line, at.written.as_str()))
}

/// Notes which routes are in the answer to `GET /api/rawdata`, and adds those that come from elsewhere.
///
/// `reached_at` gives the addresses at which the proxy reaches a service or container. A loaded backend with one of these addresses
/// is listed under the name of that service or container. Any other loaded address stays a backend of its own.
pub fn compare(table: &mut RouteTable, answer: &Value, reached_at: impl Fn(&str) -> Vec<IpAddr>) {
    let mut objects = Objects::default();
    objects.add_json(&mut vec!["http".to_owned()], answer);
    let mut loaded: BTreeMap<Option<String>, Vec<Route>> = BTreeMap::new();
    for route in objects.routes(&table.options) {
        loaded.entry(route.rule.clone()).or_default().push(route);
    }

    let has_constraints = table
        .options
        .iter()
        .any(|option| option.ends_with(".constraints"));
    // Routes and backends may be dropped below, but the servers in the files remain dependencies of the proxy.
    table.keep_servers();
    table.routes.retain_mut(|route| {
        if let Some(same_rule) = loaded.get(&route.rule)
            && let Some(counterpart) = find_loaded_counterpart(route, same_rule)
        {
            update_from_loaded(route, counterpart, &reached_at);
            return true;
        }
        // A redacted rule cannot be compared with the loaded ones.
        let is_redacted = route.rule.as_ref().is_some_and(|rule| rule.contains("***"));
        route.is_loaded = if is_redacted { None } else { Some(false) };
        // Labels that a constraint rules out are meant for another Traefik, so their routes are dropped.
        let is_from_labels = route.file.is_none();
        let may_be_for_other_traefik = has_constraints && is_from_labels;
        !may_be_for_other_traefik
    });

    // Add the loaded routes that match no declaration.
    for route in &table.routes {
        if let Some(same_rule) = loaded.get_mut(&route.rule) {
            same_rule.retain(|other| !other.name.ends_with(&route.name));
        }
    }
    table.routes.extend(loaded.into_values().flatten());
}

fn find_loaded_counterpart<'a>(declared: &Route, same_rule: &'a [Route]) -> Option<&'a Route> {
    // If Traefik splits a router, it puts the entry point's name before the router's, as in `websecure-shop@swarm`.
    same_rule
        .iter()
        .filter(|loaded| loaded.name.ends_with(&declared.name))
        .max_by_key(|loaded| (loaded.tls == declared.tls, loaded.name == declared.name))
}

fn update_from_loaded(route: &mut Route, loaded: &Route, reached_at: impl Fn(&str) -> Vec<IpAddr>) {
    route.is_loaded = loaded.is_loaded;
    route.tls = loaded.tls;
    route.is_guarded = loaded.is_guarded;
    route.is_on_demand |= loaded.is_on_demand;
    route.errors.clone_from(&loaded.errors);

    // Labels name a workload while Traefik lists its addresses, so those are merged. Otherwise the loaded backends win.
    let has_backends_from_labels = route.file.is_none() && !route.backends.is_empty();
    if !has_backends_from_labels {
        let declared = std::mem::replace(&mut route.backends, loaded.backends.clone());
        route.take_lines_from(&declared);
    } else if !loaded.backends.is_empty() {
        route.backends = merge_backends(&route.backends, &loaded.backends, reached_at);
    }
}

/// The loaded backends, with the declared one in place of each address that leads to it.
fn merge_backends(
    declared: &[Upstream],
    loaded: &[Upstream],
    reached_at: impl Fn(&str) -> Vec<IpAddr>,
) -> Vec<Upstream> {
    let named: Vec<_> = declared
        .iter()
        .map(|backend| (backend, reached_at(&backend.host)))
        .collect();
    let backends = loaded.iter().map(|backend| {
        let addr = backend.host.parse().ok();
        let meant = named
            .iter()
            .find(|(_, addrs)| addr.is_some_and(|addr| addrs.contains(&addr)));
        meant.map_or(backend, |(declared, _)| declared).clone()
    });
    BTreeSet::from_iter(backends).into_iter().collect()
}

/// The port at which a Traefik with these options serves its API without a login.
pub fn api_port(options: &[String]) -> Option<u16> {
    let port = option_value(options, "entrypoints.traefik.address").and_then(listening_port);
    (option_value(options, "api.insecure")? == "true").then_some(port.unwrap_or(API_PORT))
}

/// The provider that reads these labels, if they are enabled.
fn provider_of(workload: &Labelled<'_>, options: &[String]) -> Option<&'static str> {
    let is_swarm_mode = option_value(options, "providers.docker.swarmmode") == Some("true");
    // In swarm mode, the `docker` provider reads the labels of services instead of containers.
    let provider = match (workload.is_container, is_swarm_mode) {
        (true, true) => return None,
        (true, false) | (false, true) => "docker",
        (false, false) => "swarm",
    };

    let has_provider = option_value(options, &format!("providers.{provider}")).is_some();
    if !has_provider {
        return None;
    }

    let is_enabled = match workload.labels.get("traefik.enable") {
        Some(value) => value.eq_ignore_ascii_case("true"),
        None => {
            option_value(options, &format!("providers.{provider}.exposedbydefault"))
                != Some("false")
        }
    };
    is_enabled.then_some(provider)
}

/// The ports of a router's entry points, keyed by whether they use TLS.
fn ports_by_tls(router: &Object<'_>, options: &[String]) -> BTreeMap<bool, Vec<u16>> {
    let has_tls = router
        .options
        .iter()
        .any(|(name, value)| is_in_section(name, "tls") && value != "false");
    let mut names: BTreeSet<String> = router
        .names("entrypoints")
        .map(str::to_ascii_lowercase)
        .collect();

    // A router that names no entry point uses all of them.
    if names.is_empty() {
        let entry_points = options
            .iter()
            .filter_map(|option| option.strip_prefix("--entrypoints.")?.split('.').next());
        names = entry_points.map(str::to_owned).collect();
    }

    let mut ports_by_tls: BTreeMap<bool, Vec<u16>> = BTreeMap::new();
    for name in names {
        let tls =
            has_tls || option_value(options, &format!("entrypoints.{name}.http.tls")).is_some();
        let port =
            option_value(options, &format!("entrypoints.{name}.address")).and_then(listening_port);
        ports_by_tls.entry(tls).or_default().extend(port);
    }
    // No entry point is known, so the router gets one route with unknown ports.
    if ports_by_tls.is_empty() {
        ports_by_tls.insert(has_tls, Vec::new());
    }
    ports_by_tls
}

/// The path prefix that describes a rule. Empty if no prefix does.
fn path_in(rule: &str) -> String {
    match traefik_rule::values(rule, "PathPrefix")[..] {
        // The rule has no other matcher for paths, such as `PathRegexp`, and no second condition.
        [] if !rule.contains("Path") && !rule.contains("&&") => "/".to_owned(),
        // The prefix is neither negated nor one of several alternatives.
        [prefix] if !rule.contains(['!', '|']) => masked_path(prefix),
        _ => String::new(),
    }
}

/// The value of `--name=value`. A bare `--name` counts as `true`.
pub(super) fn option_value<'a>(options: &'a [String], name: &str) -> Option<&'a str> {
    options.iter().find_map(
        |option| match option.strip_prefix("--")?.strip_prefix(name)? {
            "" => Some("true"),
            rest => rest.strip_prefix('='),
        },
    )
}

fn qualified_name(name: &str, provider: &str) -> String {
    if name.contains('@') {
        name.to_owned()
    } else {
        format!("{name}@{provider}")
    }
}

fn is_in_section(name: &str, parent: &str) -> bool {
    name.split('.').next() == Some(parent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_malformed_file_may_have_the_middleware() {
        let router = "http:\n  routers:\n    shop:\n      rule: Host(`shop.example`)\n      middlewares: [gzip]\n";
        let files = [
            ("/routes/a.yml", router),
            ("/routes/b.yml", "http: [\"open\n"),
        ]
        .map(|(path, text)| (path.into(), text.into()));
        let options = vec!["--providers.file.directory=/routes".into()];
        let table = declared_routes(options, &files, &[]);
        assert!(table.unread.is_some());
        assert!(!table.routes[0].lacks_middleware);
    }
}
