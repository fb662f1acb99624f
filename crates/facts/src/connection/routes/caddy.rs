//! The routes of Caddy in the labels for caddy-docker-proxy, and in the JSON that it has loaded.

use super::{Labelled, Route, RouteTable, Upstream, listening_port, masked_path};
use crate::connection::host_and_port;
use serde_json::Value;

/// Adds the sites in the labels `caddy` and `caddy_N`.
pub fn add_labels(table: &mut RouteTable, labelled: &[Labelled<'_>]) {
    for workload in labelled {
        for (label, sites) in workload.labels {
            let unnumbered =
                label.trim_end_matches(|char: char| char == '_' || char.is_ascii_digit());
            if unnumbered != "caddy" {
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

/// Replaces the declared routes by those that Caddy has loaded. A declared route whose site Caddy lacks stays, marked as not loaded.
pub fn compare(table: &mut RouteTable, loaded: &Value) {
    let mut routes = loaded_routes(loaded);
    // The declared routes are replaced below, but their servers remain dependencies of the proxy.
    table.keep_servers();

    let mut missing = Vec::new();
    for declared in std::mem::take(&mut table.routes) {
        // A route without hosts cannot be looked up by its site, so it is never reported as missing.
        let mut is_loaded = declared.hosts.is_empty();
        for route in routes
            .iter_mut()
            .filter(|route| is_same_site(route, &declared))
        {
            is_loaded = true;
            copy_declaration(route, &declared);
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

fn is_same_site(loaded: &Route, declared: &Route) -> bool {
    let is_declared = |host: &String| {
        declared
            .hosts
            .iter()
            .any(|other| other.eq_ignore_ascii_case(host))
    };
    // The first test also covers two routes without any host.
    loaded.hosts == declared.hosts || loaded.hosts.iter().any(is_declared)
}

/// Records where a loaded route was declared. A declaration with the same backends is preferred.
fn copy_declaration(loaded: &mut Route, declared: &Route) {
    loaded.take_lines_from(&declared.backends);
    if loaded.file.is_none() || loaded.backends == declared.backends {
        loaded.file.clone_from(&declared.file);
        loaded.owner.clone_from(&declared.owner);
    }
}

fn loaded_routes(loaded: &Value) -> Vec<Route> {
    let policies = array_items(&loaded["apps"]["tls"]["automation"]["policies"]);
    let is_on_demand = policies.iter().any(|policy| policy["on_demand"] == true);
    let Some(servers) = loaded["apps"]["http"]["servers"].as_object() else {
        return Vec::new();
    };

    let mut routes = Vec::new();
    for server in servers.values() {
        let ports: Vec<u16> = string_items(&server["listen"])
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
    routes
}

/// Adds a list of Caddy's routes, which inherit from `outer`. The JSON parser limits the depth of this recursion.
fn add_loaded(entries: &Value, mut outer: Route, routes: &mut Vec<Route>) {
    for entry in array_items(entries) {
        let mut route = outer.clone();
        // `match` lists alternative sets of matchers, of which only the first is read.
        apply_matchers(&mut route, &entry["match"][0]);
        // The clients that such an entry does not take go on to the next ones.
        outer.is_guarded |= asks_for_address(&entry["match"]);
        route.is_guarded |= outer.is_guarded;

        let count_before = routes.len();
        for handler in array_items(&entry["handle"]) {
            match handler["handler"].as_str().unwrap_or_default() {
                "subroute" => add_loaded(&handler["routes"], route.clone(), routes),
                "authentication" | "rate_limit" | "crowdsec" => route.is_guarded = true,
                "sablier" => route.is_on_demand = true,
                "reverse_proxy" | "file_server" | "static_response" | "error" => {
                    routes.push(Route {
                        backends: tcp_upstreams(handler),
                        is_closed: handler["abort"] == true
                            || handler["handler"] == "error"
                            || string_items(&handler["transport"]["versions"])
                                .any(|version| version == "h2c")
                            || handler["status_code"].as_u64() >= Some(400),
                        ..route.clone()
                    });
                }
                _ => {}
            }
        }

        let has_added_route = routes.len() != count_before;
        let is_new_site = route.hosts != outer.hosts;
        if entry.get("match").is_none() {
            // An entry without matchers, such as a login, also applies to the entries after it.
            outer = route;
        } else if is_new_site && !has_added_route {
            // A module that we do not know serves this site.
            routes.push(route);
        }
    }
}

/// Whether sets of matchers look at the client's address.
fn asks_for_address(sets: &Value) -> bool {
    array_items(sets).iter().any(|set| {
        set.get("remote_ip").or(set.get("client_ip")).is_some() || asks_for_address(&set["not"])
    })
}

fn apply_matchers(route: &mut Route, matchers: &Value) {
    for (matcher, values) in matchers.as_object().into_iter().flatten() {
        let values: Vec<String> = string_items(values).map(str::to_owned).collect();
        match (matcher.as_str(), &values[..]) {
            ("host", _) => route.hosts = values,
            ("path", [path]) if path.starts_with('/') => {
                route.path = masked_path(path.trim_end_matches('*'));
                route.is_exact = !path.ends_with('*');
            }
            // No path prefix describes any other matcher, so the path is left empty.
            _ => route.path.clear(),
        }
    }
}

/// The servers of a handler, without sockets such as `unix//run/app.sock`.
fn tcp_upstreams(handler: &Value) -> Vec<Upstream> {
    array_items(&handler["upstreams"])
        .iter()
        .filter_map(|upstream| upstream["dial"].as_str())
        .filter(|dial| !dial.contains('/'))
        .filter_map(Upstream::parse)
        .chain(dynamic_upstream(&handler["dynamic_upstreams"]))
        .collect()
}

/// The name of `dynamic a`, whose addresses Caddy looks up by itself.
fn dynamic_upstream(source: &Value) -> Option<Upstream> {
    let name = source["name"]
        .as_str()
        .filter(|_| source["source"] == "a")?;
    Upstream::parse(&format!(
        "{name}:{}",
        source["port"].as_str().unwrap_or("80")
    ))
}

fn array_items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn string_items(value: &Value) -> impl Iterator<Item = &str> {
    array_items(value).iter().filter_map(Value::as_str)
}
