//! The routes of Caddy: in a Caddyfile, in the labels for caddy-docker-proxy, and in the JSON that it has loaded.

use super::{Labelled, Route, RouteTable, Upstream, listening_port, masked_path};
use crate::connection::proxy::statements;
use crate::connection::{Proxy, host_and_port};
use serde_json::Value;

/// One route for each line with servers in a Caddyfile. Paths and ports are known only from what Caddy has loaded.
pub(super) fn declared(files: &[(String, String)]) -> Vec<Route> {
    let mentions = |words: &[&str]| {
        files
            .iter()
            .any(|(_, text)| words.iter().any(|word| text.contains(word)))
    };
    let is_on_demand = mentions(&["on_demand", "sablier"]);
    let mut routes: Vec<Route> = Vec::new();
    for (path, text) in files {
        let mut hosts: Vec<String> = Vec::new();
        for (line, words) in statements(Proxy::Caddy, text) {
            match &words[..] {
                ["reverse_proxy" | "php_fastcgi" | "to", servers @ ..] => {
                    let servers = servers.iter().filter(|word| !word.starts_with('@'));
                    let backends: Vec<_> = servers
                        .filter_map(|word| Upstream::written(word, path, line))
                        .collect();
                    let Some(file) = backends.first().map(|first| first.file.clone()) else {
                        continue;
                    };
                    let (hosts, path) = (hosts.clone(), "/".to_owned());
                    routes.push(Route {
                        hosts,
                        path,
                        backends,
                        file,
                        is_on_demand,
                        ..Route::default()
                    });
                }
                [names @ .., "{"]
                    if names.first().is_some_and(|name| name.contains(['.', ':'])) =>
                {
                    let sites = names
                        .iter()
                        .filter_map(|name| host_and_port(name.trim_end_matches(',')));
                    hosts = sites.map(|(host, _)| host.to_owned()).collect();
                }
                _ => {}
            }
        }
    }
    routes
}

/// Adds the sites in the labels `caddy` and `caddy_N`.
pub fn add_labels(table: &mut RouteTable, labelled: &[Labelled<'_>]) {
    for workload in labelled {
        for (label, sites) in workload.labels {
            if label.trim_end_matches(|char: char| char == '_' || char.is_ascii_digit()) != "caddy"
            {
                continue;
            }
            let hosts = sites
                .split([' ', ','])
                .filter_map(host_and_port)
                .map(|(host, _)| host.to_owned());
            let hosts: Vec<String> = hosts.collect();
            if !hosts.is_empty() {
                let owner = Some(workload.name.to_owned());
                table.routes.push(Route {
                    hosts,
                    owner,
                    changed: workload.changed,
                    ..Route::default()
                });
            }
        }
    }
}

/// Replaces the declared routes by the loaded ones, and keeps those whose site Caddy does not have.
pub fn compare(table: &mut RouteTable, loaded: &Value) {
    let policies = list(&loaded["apps"]["tls"]["automation"]["policies"]);
    let is_on_demand = policies.iter().any(|policy| policy["on_demand"] == true);
    let mut routes = Vec::new();
    for server in loaded["apps"]["http"]["servers"]
        .as_object()
        .into_iter()
        .flat_map(|all| all.values())
    {
        let ports: Vec<u16> = strings(&server["listen"])
            .filter_map(listening_port)
            .collect();
        let tls = ports.contains(&443) || server.get("tls_connection_policies").is_some();
        let outer = Route {
            path: "/".into(),
            ports,
            tls,
            is_on_demand,
            is_loaded: Some(true),
            ..Route::default()
        };
        add_loaded(&server["routes"], outer, &mut routes);
    }

    table.keep_servers();
    let mut missing = Vec::new();
    for declared in std::mem::take(&mut table.routes) {
        let mut is_loaded = declared.hosts.is_empty();
        for route in &mut routes {
            let is_shared = |host: &String| {
                declared
                    .hosts
                    .iter()
                    .any(|own| own.eq_ignore_ascii_case(host))
            };
            if route.hosts == declared.hosts || route.hosts.iter().any(is_shared) {
                is_loaded = true;
                route.take_lines_from(&declared.backends);
                if route.file.is_none() || route.backends == declared.backends {
                    route.file.clone_from(&declared.file);
                    route.owner.clone_from(&declared.owner);
                }
            }
        }
        if !is_loaded {
            missing.push(Route {
                is_loaded: Some(false),
                ..declared
            });
        }
    }
    table.routes = [routes, missing].concat();
}

/// The parser of JSON limits the depth of this recursion.
fn add_loaded(entries: &Value, mut outer: Route, routes: &mut Vec<Route>) {
    for entry in list(entries) {
        let mut route = outer.clone();
        for (matcher, values) in entry["match"][0].as_object().into_iter().flatten() {
            match (matcher.as_str(), &strings(values).collect::<Vec<_>>()[..]) {
                ("host", hosts) => {
                    route.hosts = hosts.iter().map(|host| (*host).to_owned()).collect()
                }
                ("path", [path]) if path.starts_with('/') => {
                    route.path = masked_path(path.trim_end_matches('*'))
                }
                _ => route.path.clear(),
            }
        }
        let before = routes.len();
        for handler in list(&entry["handle"]) {
            match handler["handler"].as_str().unwrap_or_default() {
                "subroute" => add_loaded(&handler["routes"], route.clone(), routes),
                "authentication" | "rate_limit" | "crowdsec" => route.is_guarded = true,
                "sablier" => route.is_on_demand = true,
                "reverse_proxy" | "file_server" | "static_response" => {
                    let dialled = list(&handler["upstreams"])
                        .iter()
                        .filter_map(|upstream| upstream["dial"].as_str());
                    let backends = dialled
                        .filter(|dial| !dial.contains('/'))
                        .filter_map(Upstream::parse)
                        .collect();
                    routes.push(Route {
                        backends,
                        ..route.clone()
                    });
                }
                _ => {}
            }
        }
        if entry.get("match").is_none() {
            outer = route;
        } else if routes.len() == before && route.hosts != outer.hosts {
            // A module that we do not know serves this site.
            routes.push(route);
        }
    }
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn strings(value: &Value) -> impl Iterator<Item = &str> {
    list(value).iter().filter_map(Value::as_str)
}
