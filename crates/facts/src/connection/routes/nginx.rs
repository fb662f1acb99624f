//! The routes in the files of nginx: one for each directive that forwards, and one for each server that forwards nothing.
//!
//! Blocks and other directives are identified by their index in [`Configuration::directives`].

use super::{Route, RouteTable, Upstream, listening_port, masked_path};
use crate::GapReason;
use crate::connection::nginx::{Configuration, FORWARDING, Target, route_line};
use crate::connection::{Dependency, Proxy};
use std::collections::BTreeSet;

/// The directives with which nginx may refuse a request by itself.
const GUARDS: [&str; 5] = [
    "auth_basic",
    "auth_request",
    "deny",
    "internal",
    "limit_req",
];

pub(super) fn parse_routes(files: &[(String, String)]) -> RouteTable {
    let configuration = Configuration::read(files);

    let mut routes = Vec::new();
    let mut forwarding_blocks = BTreeSet::new();
    for (index, directive) in configuration.directives.iter().enumerate() {
        if matches!(directive.words[..], [name, _] if FORWARDING.contains(&name)) {
            forwarding_blocks.extend(configuration.enclosing(index));
            routes.extend(forwarding_route(index, &configuration));
        }
    }

    for (index, directive) in configuration.directives.iter().enumerate() {
        if directive.words == ["server"] && !forwarding_blocks.contains(&index) {
            routes.extend(local_route(index, &configuration));
        }
    }

    RouteTable {
        unread: why_routes_may_be_missing(files, &configuration),
        other_servers: unused_upstream_servers(&routes, &configuration),
        ..RouteTable::new(Proxy::Nginx, routes)
    }
}

/// The route of a server that forwards nothing.
fn local_route(server: usize, configuration: &Configuration<'_>) -> Option<Route> {
    let mut route = route_around(server, configuration)?;
    route.path = "/".into();
    // The route stands for the path `/`, so a guard in `location /` counts too.
    for (location, words) in configuration.inside(server, "location") {
        if words.last() == Some(&"/") {
            route.is_guarded |= has_guard(location, configuration);
            route.is_closed |= is_closed(location, configuration);
        }
    }
    Some(route)
}

/// The reason why some routes may be missing, if there is one.
fn why_routes_may_be_missing(
    files: &[(String, String)],
    configuration: &Configuration<'_>,
) -> Option<GapReason> {
    let used_files: BTreeSet<&str> = configuration
        .directives
        .iter()
        .map(|directive| directive.file)
        .collect();
    for (path, text) in files {
        if used_files.contains(path.as_str()) && has_unbalanced_braces(text) {
            let what = format!("the braces in {path} do not match, so its routes are not known");
            return Some(GapReason::Undecidable { what });
        }
    }

    configuration.is_cut_off.then(|| GapReason::Undecidable {
        what:
            "the files of nginx include each other, or have more directives than swarm-doctor reads"
                .into(),
    })
}

/// The backend in a `server` directive of an `upstream` block.
fn parse_upstream_server(index: usize, configuration: &Configuration<'_>) -> Option<Upstream> {
    let directive = &configuration.directives[index];
    Upstream::parse_in_file(directive.words.get(1)?, directive.file, directive.line)
}

/// The servers of the `upstream` blocks that no route names. nginx resolves them too, and a `map` may choose them.
///
/// A server that is marked `down` or `backup` normally gets no requests, and is left out.
fn unused_upstream_servers(routes: &[Route], configuration: &Configuration<'_>) -> Vec<Dependency> {
    let used: BTreeSet<&Upstream> = routes.iter().flat_map(|route| &route.backends).collect();
    let is_upstream_block =
        |index: &usize| configuration.directives[*index].words.first() == Some(&"upstream");
    let upstream_blocks = (0..configuration.directives.len()).filter(is_upstream_block);

    upstream_blocks
        .flat_map(|upstream_block| configuration.inside(upstream_block, "server"))
        .filter(|(_, words)| !words.contains(&"down") && !words.contains(&"backup"))
        .filter_map(|(index, _)| parse_upstream_server(index, configuration))
        .filter(|server| !used.contains(server))
        .filter_map(|server| server.to_dependency(Proxy::Nginx, &[]))
        .collect()
}

fn forwarding_route(index: usize, configuration: &Configuration<'_>) -> Option<Route> {
    let mut route = route_around(index, configuration)?;
    route.is_closed |= configuration.directives[index].words[0] == "grpc_pass";
    let Some(target) = Target::of(index, configuration) else {
        // The address cannot be worked out from the files, so the route has no known backends.
        return Some(route);
    };
    for part in target.directives() {
        note_file(&mut route, part, configuration);
    }

    let Some(upstream_block) = target.upstream_block(configuration) else {
        // The address names one server. nginx resolves it only at startup, unless it contains a variable.
        route.backends.extend(target.backend(configuration));
        let written_address = configuration.directives[index].words[1];
        route.resolves_once = !written_address.contains('$');
        return Some(route);
    };

    for (server, words) in configuration
        .inside(upstream_block, "server")
        .filter(|(_, words)| !words.contains(&"down"))
    {
        route
            .backends
            .extend(parse_upstream_server(server, configuration));
        // With `resolve`, nginx looks the name up again while it runs. The route has one flag for all servers, and the last one sets it.
        route.resolves_once = !words.contains(&"resolve");
        note_file(&mut route, server, configuration);
    }
    Some(route)
}

/// Records that the route also depends on the file of this directive.
fn note_file(route: &mut Route, index: usize, configuration: &Configuration<'_>) {
    let directive = &configuration.directives[index];
    if route
        .file
        .iter()
        .chain(&route.other_files)
        .all(|known| known.path != directive.file)
    {
        route.other_files.push(directive.place_without_address());
    }
}

/// Builds a route from the `location` and `server` blocks around a directive. Returns `None` for a UDP server.
fn route_around(index: usize, configuration: &Configuration<'_>) -> Option<Route> {
    let place = route_line(index, configuration);
    let mut route = Route {
        file: Some(place.clone()),
        ..Route::default()
    };
    note_file(&mut route, index, configuration);

    for block in configuration.enclosing(index) {
        let arguments = |name| configuration.inside(block, name).map(|(_, words)| words);
        route.is_guarded |= has_guard(block, configuration);
        route.is_closed |= is_closed(block, configuration);
        for (condition, _) in configuration.inside(block, "if") {
            route
                .conditional_statuses
                .extend(returned_statuses(condition, configuration));
        }
        match configuration.directives[block].words[..] {
            // The innermost block comes first, so a path that is already set stays.
            ["location", prefix] | ["location", "^~" | "=", prefix]
                if route.path.is_empty() && prefix.starts_with('/') =>
            {
                route.path = masked_path(prefix);
                route.is_exact = configuration.directives[block].words[1] == "=";
            }
            ["server"] => {
                if arguments("listen").any(|words| words.contains(&"udp")) {
                    return None;
                }
                apply_server(&mut route, block, configuration);
                // An exact location comes first.
                route.is_closed |= configuration
                    .inside(block, "location")
                    .any(|(exact, words)| {
                        words == ["=", route.path.as_str()] && is_closed(exact, configuration)
                    });
                // A certificate without TLS suggests that `ssl` was forgotten in `listen 443 ssl`, so record that line.
                if !route.tls && configuration.has(block, "ssl_certificate") {
                    route.plain_listen_line = line_of_listen_443(block, &place.path, configuration);
                }
            }
            // Any other block gives the route neither a host nor a path, so its file and its variables are not noted below.
            _ => continue,
        }

        note_file(&mut route, block, configuration);
        // Sablier, which wakes a sleeping service on a request, is configured with variables.
        route.is_on_demand |= arguments("set")
            .flatten()
            .any(|word| word.starts_with("$sablier"));
    }
    Some(route)
}

fn apply_server(route: &mut Route, server: usize, configuration: &Configuration<'_>) {
    route.hosts = configuration.server_names(server);
    for (_, words) in configuration.inside(server, "listen") {
        route
            .ports
            .extend(words.first().copied().and_then(listening_port));
        route.tls |= words.contains(&"ssl");
    }
    route.ports.dedup();
    // Older configurations have `ssl on` in place of the flag of `listen`.
    let is_all_tls = configuration
        .inside(server, "ssl")
        .any(|(_, words)| words == ["on"]);
    route.tls |= is_all_tls;

    let mut listens = Vec::from_iter(
        configuration
            .inside(server, "listen")
            .map(|(_, words)| words),
    );
    if listens.is_empty() {
        listens.push(&["80"]);
    }
    for words in listens {
        let port = words
            .first()
            .copied()
            .and_then(listening_port)
            .unwrap_or(80);
        // Clients speak TLS to 443, even if `ssl` was forgotten.
        let tls = is_all_tls || words.contains(&"ssl") || port == 443;
        let needs_other_client = words.contains(&"proxy_protocol")
            || words.contains(&"quic")
            || (words.contains(&"http2") && !tls);
        if !needs_other_client {
            route.listeners.push((port, tls));
        }
    }
    route.is_closed |= route.listeners.is_empty();
}

fn line_of_listen_443(server: usize, file: &str, configuration: &Configuration<'_>) -> Option<u32> {
    configuration
        .inside(server, "listen")
        .map(|(index, _)| &configuration.directives[index])
        .find(|listen| listen.file == file && listen.words.get(1) == Some(&"443"))
        .map(|listen| listen.line)
}

fn has_guard(block: usize, configuration: &Configuration<'_>) -> bool {
    GUARDS.into_iter().any(|guard| {
        configuration
            .inside(block, guard)
            .any(|(_, words)| words != ["off"])
    })
}

/// Whether the block answers with a fixed error, or demands a client certificate.
fn is_closed(block: usize, configuration: &Configuration<'_>) -> bool {
    let mut verifications = configuration.inside(block, "ssl_verify_client");
    returned_statuses(block, configuration).any(|status| status >= 400)
        || verifications.any(|(_, words)| words == ["on"])
}

fn returned_statuses(block: usize, configuration: &Configuration<'_>) -> impl Iterator<Item = u16> {
    let returns = configuration.inside(block, "return");
    returns.filter_map(|(_, words)| words.first()?.parse().ok())
}

/// Detects a file that was cut off, which leaves a block open. Escaped and quoted braces, and those in comments, do not count.
fn has_unbalanced_braces(text: &str) -> bool {
    // Lua scripts may have braces of their own.
    if text.contains("_by_lua") {
        return false;
    }

    let mut depth = 0_i64;
    let mut quote = None;
    for line in text.lines() {
        let mut previous = ' ';
        for char in line.chars() {
            match (quote, char) {
                _ if previous == '\\' => {}
                (Some(open), _) if char == open => quote = None,
                (None, '"' | '\'') if previous.is_whitespace() => quote = Some(char),
                (None, '#') if previous.is_whitespace() || ";{}".contains(previous) => break,
                (None, '{') => depth += 1,
                (None, '}') => depth -= 1,
                _ => {}
            }
            previous = char;
        }
    }
    depth != 0
}
