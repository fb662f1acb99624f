//! The routes of Traefik. Its labels, its files and the answer of its API all describe routers, services and middlewares.

use super::traefik_file::{settings, without_actions};
use super::{Labelled, Route, RouteTable, Upstream, listening_port, masked_path};
use crate::GapReason;
use crate::connection::refusal::PASSING;
use crate::connection::{FileLine, Proxy, traefik_rule};
use crate::parse::YamlLeaf;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The port of the API, unless the entry point `traefik` has another.
const API_PORT: u16 = 8080;
const SERVER_URL: &str = "loadbalancer.servers.url";

/// A router, a service or a middleware.
#[derive(Default)]
struct Object<'a> {
    /// Names in lower case, such as `loadbalancer.servers.url`. A list has one entry for each value.
    options: Vec<(String, String)>,
    file: Option<FileLine>,
    /// The servers of a service in a file.
    servers: Vec<Upstream>,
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
}

/// The objects of each kind, by `NAME@PROVIDER`.
#[derive(Default)]
struct Objects<'a> {
    routers: BTreeMap<String, Object<'a>>,
    services: BTreeMap<String, Object<'a>>,
    middlewares: BTreeMap<String, Object<'a>>,
    /// Whether all that the files define is among them.
    has_all_files: bool,
}

impl<'a> Objects<'a> {
    /// Notes one setting, such as `http.routers.shop.rule`, and returns its object.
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
        let object = of_kind.entry(qualified(name, provider)).or_default();
        let setting = (option.join(".").to_ascii_lowercase(), value.to_owned());
        // The replicas of a container repeat its labels.
        if object.owner.is_none() || !object.options.contains(&setting) {
            object.options.push(setting);
        }
        Some(object)
    }

    /// Notes the answer of the API.
    fn add_json(&mut self, key: &mut Vec<String>, value: &Value) {
        match value {
            Value::Array(items) => items.iter().for_each(|item| self.add_json(key, item)),
            Value::Object(entries) if !entries.is_empty() => {
                for (name, value) in entries {
                    key.push(name.clone());
                    self.add_json(key, value);
                    key.pop();
                }
            }
            _ => {
                self.set(
                    key,
                    &value
                        .as_str()
                        .map_or_else(|| value.to_string(), str::to_owned),
                    "file",
                );
            }
        }
    }

    fn add_file(&mut self, path: &str, settings: &[YamlLeaf]) {
        for leaf in settings {
            let Some(object) = self.set(&leaf.key, &leaf.value, "file") else {
                continue;
            };
            if object.file.is_none() || leaf.key.last().is_some_and(|option| option == "rule") {
                object.file = Some(FileLine::new(path, leaf.line, ""));
            }
            if object
                .options
                .last()
                .is_some_and(|(name, _)| name == SERVER_URL)
            {
                object.servers.extend(server_in(leaf, path));
            }
        }
    }

    fn routes(&self, options: &[String]) -> Vec<Route> {
        let mut routes = Vec::new();
        for (name, router) in self
            .routers
            .iter()
            .filter(|(name, _)| !name.ends_with("@internal"))
        {
            let provider = name.rsplit('@').next().unwrap_or_default();
            let Some(rule) = router.values("rule").next() else {
                continue;
            };
            let syntax = router
                .values("rulesyntax")
                .next()
                .or(option(options, "core.defaultrulesyntax"));
            let mut route = Route {
                name: name.clone(),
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
            };
            let mut redirects_to_https = false;
            for name in router.names("middlewares") {
                let name = qualified(name, provider);
                let middleware = self.middlewares.get(&name);
                route.lacks_middleware |=
                    self.has_all_files && middleware.is_none() && name.ends_with("@file");
                let mut settings = middleware
                    .iter()
                    .flat_map(|known| &known.options)
                    .map(|(name, _)| name);
                route.is_on_demand |= settings
                    .clone()
                    .any(|name| name.starts_with("plugin.sablier"));
                redirects_to_https |= settings
                    .clone()
                    .any(|name| is_below(name, "redirectscheme"));
                route.is_guarded |=
                    !settings.any(|name| PASSING.iter().any(|kind| is_below(name, kind)));
            }
            for (tls, ports) in entrances(router, options) {
                // A router that only redirects has to name a service too, so that is often a dummy.
                let backends = if redirects_to_https && !tls {
                    Vec::new()
                } else {
                    route.backends.clone()
                };
                routes.push(Route {
                    tls,
                    ports,
                    backends,
                    ..route.clone()
                });
            }
        }
        routes
    }

    fn backends(&self, router: &Object<'_>, provider: &str) -> Vec<Upstream> {
        // A router in labels needs to name no service if they define only one.
        let only_service = || {
            let labels = router.owner?.labels.keys();
            let names = labels.filter_map(|label| {
                label
                    .strip_prefix("traefik.http.services.")?
                    .split('.')
                    .next()
            });
            let names: BTreeSet<&str> = names.collect();
            if names.len() == 1 {
                names.first().copied()
            } else {
                None
            }
        };
        let name = router.values("service").next().or_else(only_service);
        let Some(service) = name.and_then(|name| self.services.get(&qualified(name, provider)))
        else {
            return Vec::new();
        };
        let port = service
            .values("loadbalancer.server.port")
            .find_map(|port| port.parse().ok());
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

/// The routes that files and labels declare for a Traefik with these options.
pub fn declared(
    options: Vec<String>,
    files: &[(String, String)],
    labelled: &[Labelled<'_>],
) -> RouteTable {
    let (mut objects, mut unread) = (Objects::default(), None);
    let mut servers = Vec::new();
    for (path, text) in files {
        // Only Traefik knows which routes a template has.
        let is_template = text.contains("{{");
        match if is_template {
            settings(path, &without_actions(text))
        } else {
            settings(path, text)
        } {
            Ok(settings) => {
                servers.extend(
                    settings
                        .iter()
                        .filter_map(|setting| server_in(setting, path)),
                );
                if !is_template {
                    objects.add_file(path, &settings);
                }
            }
            Err(_) if is_template => {}
            Err(line) => {
                let what = format!("the route file {path} is malformed in line {line}");
                unread = Some(GapReason::Undecidable { what });
            }
        }
    }
    for workload in labelled {
        let Some(provider) = provider_of(workload, &options) else {
            continue;
        };
        for (label, value) in workload.labels {
            let Some(key) = label.strip_prefix("traefik.") else {
                continue;
            };
            if let Some(object) = objects.set(&key.split('.').collect::<Vec<_>>(), value, provider)
            {
                object.owner = Some(workload);
            }
        }
    }
    let has_provider = options
        .iter()
        .any(|option| option.starts_with("--providers.file"));
    objects.has_all_files =
        !has_provider || !files.is_empty() && files.iter().all(|(_, text)| !text.contains("{{"));
    let routes = objects.routes(&options);
    let used: BTreeSet<_> = routes
        .iter()
        .flat_map(|route| &route.backends)
        .filter_map(line_of)
        .collect();
    servers.retain(|server| line_of(server).is_none_or(|line| !used.contains(&line)));
    let other_servers = servers
        .iter()
        .filter_map(|server| server.in_file(Proxy::Traefik, &[]))
        .collect();
    RouteTable {
        options,
        unread,
        other_servers,
        ..RouteTable::new(Proxy::Traefik, routes)
    }
}

/// The TCP server in a setting of a service or of a middleware.
fn server_in(setting: &YamlLeaf, path: &str) -> Option<Upstream> {
    let is_address =
        ["url", "address"].contains(&setting.key.last()?.as_str()) && setting.key[0] != "udp";
    if is_address {
        Upstream::written(&setting.value, path, setting.line)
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
/// `reached_at` gives the addresses at which the proxy reaches a workload. Its name stands for those, and any other address
/// that Traefik has loaded for it becomes a backend of its own.
pub fn compare(table: &mut RouteTable, answer: &Value, reached_at: impl Fn(&str) -> Vec<IpAddr>) {
    let mut objects = Objects::default();
    objects.add_json(&mut vec!["http".to_owned()], answer);
    let mut loaded: BTreeMap<Option<String>, Vec<Route>> = BTreeMap::new();
    for route in objects.routes(&table.options) {
        loaded.entry(route.rule.clone()).or_default().push(route);
    }
    // Labels that a constraint rules out are meant for another Traefik.
    let has_constraints = table
        .options
        .iter()
        .any(|option| option.ends_with(".constraints"));
    table.keep_servers();
    table.routes.retain_mut(|route| {
        // Traefik puts the name of an entry point before that of a router which it splits.
        let same_rule = loaded.get(&route.rule).into_iter().flatten();
        let twins = same_rule.filter(|other| other.name.ends_with(&route.name));
        let Some(twin) =
            twins.max_by_key(|other| (other.tls == route.tls, other.name == route.name))
        else {
            let is_redacted = route.rule.as_ref().is_some_and(|rule| rule.contains("***"));
            route.is_loaded = if is_redacted { None } else { Some(false) };
            return route.file.is_some() || !has_constraints;
        };
        (route.is_loaded, route.tls, route.is_guarded) =
            (twin.is_loaded, twin.tls, twin.is_guarded);
        route.is_on_demand |= twin.is_on_demand;
        route.errors.clone_from(&twin.errors);
        if route.file.is_some() || route.backends.is_empty() {
            let declared = std::mem::replace(&mut route.backends, twin.backends.clone());
            route.take_lines_from(&declared);
        } else if !twin.backends.is_empty() {
            route.backends = as_loaded(&route.backends, &twin.backends, &reached_at);
        }
        true
    });
    for route in &table.routes {
        if let Some(same_rule) = loaded.get_mut(&route.rule) {
            same_rule.retain(|other| !other.name.ends_with(&route.name));
        }
    }
    table.routes.extend(loaded.into_values().flatten());
}

/// The loaded backends, with the declared one in place of each address that leads to it.
fn as_loaded(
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
    let port = option(options, "entrypoints.traefik.address").and_then(listening_port);
    (option(options, "api.insecure")? == "true").then_some(port.unwrap_or(API_PORT))
}

/// The provider that reads these labels, if they are enabled.
fn provider_of(workload: &Labelled<'_>, options: &[String]) -> Option<&'static str> {
    let is_swarm_mode = option(options, "providers.docker.swarmmode") == Some("true");
    let provider = match (workload.is_container, is_swarm_mode) {
        (true, true) => return None,
        (false, false) => "swarm",
        _ => "docker",
    };
    option(options, &format!("providers.{provider}"))?;
    let is_enabled = match workload.labels.get("traefik.enable") {
        Some(value) => value.eq_ignore_ascii_case("true"),
        None => option(options, &format!("providers.{provider}.exposedbydefault")) != Some("false"),
    };
    is_enabled.then_some(provider)
}

/// The ports of a router, with and without TLS.
fn entrances(router: &Object<'_>, options: &[String]) -> BTreeMap<bool, Vec<u16>> {
    let has_tls = router
        .options
        .iter()
        .any(|(name, value)| is_below(name, "tls") && value != "false");
    let mut names: BTreeSet<String> = router
        .names("entrypoints")
        .map(str::to_ascii_lowercase)
        .collect();
    if names.is_empty() {
        let all = options
            .iter()
            .filter_map(|option| option.strip_prefix("--entrypoints.")?.split('.').next());
        names = all.map(str::to_owned).collect();
    }
    let mut entrances: BTreeMap<bool, Vec<u16>> = BTreeMap::new();
    for name in names {
        let tls = has_tls || option(options, &format!("entrypoints.{name}.http.tls")).is_some();
        let port = option(options, &format!("entrypoints.{name}.address")).and_then(listening_port);
        entrances.entry(tls).or_default().extend(port);
    }
    if entrances.is_empty() {
        entrances.insert(has_tls, Vec::new());
    }
    entrances
}

fn path_in(rule: &str) -> String {
    match traefik_rule::values(rule, "PathPrefix")[..] {
        [] if !rule.contains("Path") && !rule.contains("&&") => "/".to_owned(),
        [prefix] if !rule.contains(['!', '|']) => masked_path(prefix),
        _ => String::new(),
    }
}

pub(super) fn option<'a>(options: &'a [String], name: &str) -> Option<&'a str> {
    options.iter().find_map(
        |option| match option.strip_prefix("--")?.strip_prefix(name)? {
            "" => Some("true"),
            rest => rest.strip_prefix('='),
        },
    )
}

fn qualified(name: &str, provider: &str) -> String {
    if name.contains('@') {
        name.to_owned()
    } else {
        format!("{name}@{provider}")
    }
}

fn is_below(name: &str, parent: &str) -> bool {
    name.split('.').next() == Some(parent)
}
