//! The routes in the files of nginx: one for each directive that forwards, and one for each server that forwards nothing.

use super::{Route, RouteTable, Upstream, listening_port, masked_path};
use crate::GapReason;
use crate::connection::nginx::Configuration;
use crate::connection::{FileLine, Proxy};
use std::collections::{BTreeMap, BTreeSet};

const GUARDS: [&str; 5] = ["auth_basic", "auth_request", "deny", "internal", "limit_req"];

pub(super) fn table(files: &[(String, String)]) -> RouteTable {
    let configuration = Configuration::read(files);
    let mut groups = BTreeMap::new();
    for (at, directive) in configuration.0.iter().enumerate() {
        if let ["upstream", name] = directive.words[..] {
            groups.insert(name, at);
        }
    }

    let mut routes = Vec::new();
    let mut forwarding_blocks = BTreeSet::new();
    for (at, directive) in configuration.0.iter().enumerate() {
        let ["proxy_pass" | "fastcgi_pass" | "uwsgi_pass" | "grpc_pass", target] = directive.words[..] else {
            continue;
        };
        forwarding_blocks.extend(configuration.enclosing(at));
        let Some(mut route) = route_around(at, &configuration) else { continue };
        let backend = with_variables(target, at, &configuration).as_deref().and_then(Upstream::parse);
        match backend.as_ref().and_then(|backend| groups.get(backend.host.as_str())) {
            Some(group) => {
                for (_, words) in
                    configuration.inside(*group, "server").filter(|(_, words)| !words.contains(&"down"))
                {
                    route.backends.extend(words.first().copied().and_then(Upstream::parse));
                    route.resolves_once = !words.contains(&"resolve");
                }
            }
            None => {
                route.backends.extend(backend);
                route.resolves_once = !target.contains('$');
            }
        }
        routes.push(route);
    }
    for (at, directive) in configuration.0.iter().enumerate() {
        if directive.words == ["server"] && !forwarding_blocks.contains(&at) {
            routes.extend(route_around(at, &configuration).map(|route| Route { path: "/".into(), ..route }));
        }
    }
    RouteTable { unread: files.iter().find_map(unbalanced), ..RouteTable::new(Proxy::Nginx, routes) }
}

/// What the blocks around a directive say. Returns `None` for a server of UDP.
fn route_around(at: usize, configuration: &Configuration<'_>) -> Option<Route> {
    let directive = &configuration.0[at];
    let file = Some(FileLine::new(directive.file, *directive.lines.start(), ""));
    let mut route = Route { file, ..Route::default() };
    for block in configuration.enclosing(at) {
        let arguments = |name| configuration.inside(block, name).map(|(_, words)| words);
        match configuration.0[block].words[..] {
            ["location", prefix] | ["location", "^~" | "=", prefix]
                if route.path.is_empty() && prefix.starts_with('/') =>
            {
                route.path = masked_path(prefix);
            }
            ["server"] => {
                let names =
                    arguments("server_name").flatten().filter(|name| !["_", "on", "off"].contains(name));
                route.hosts = names.map(|name| (*name).to_owned()).collect();
                for words in arguments("listen") {
                    if words.contains(&"udp") {
                        return None;
                    }
                    route.ports.extend(words.first().copied().and_then(listening_port));
                    route.tls |= words.contains(&"ssl");
                }
                route.ports.dedup();
                route.tls |= arguments("ssl").any(|words| words == ["on"]);
                if !route.tls && arguments("ssl_certificate").next().is_some() {
                    let mut listens =
                        configuration.inside(block, "listen").map(|(at, _)| &configuration.0[at]);
                    let plain = listens
                        .find(|listen| listen.file == directive.file && listen.words.get(1) == Some(&"443"));
                    route.plain_listen_line = plain.map(|listen| *listen.lines.start());
                }
            }
            _ => continue,
        }
        route.is_guarded |= GUARDS.into_iter().any(|guard| arguments(guard).any(|words| words != ["off"]));
        route.is_on_demand |= arguments("set").flatten().any(|word| word.starts_with("$sablier"));
    }
    Some(route)
}

/// The address in a directive, with the values that `set` gives its variables. `None` where it depends on the request.
fn with_variables(target: &str, at: usize, configuration: &Configuration<'_>) -> Option<String> {
    let mut parts = target.split('$');
    let mut address = parts.next()?.to_owned();
    for part in parts {
        let end = part.find(|char: char| !char.is_ascii_alphanumeric() && char != '_').unwrap_or(part.len());
        let (name, rest) = part.split_at(end);
        let has_path = address.rsplit("://").next()?.contains('/');
        if has_path || ["request_uri", "uri"].contains(&name) {
            break;
        }
        let mut assignments =
            configuration.enclosing(at).flat_map(|block| configuration.inside(block, "set"));
        address += assignments.find_map(|(_, words)| match words {
            [variable, value] if variable.strip_prefix('$') == Some(name) => Some(*value),
            _ => None,
        })?;
        address += rest;
    }
    Some(address)
}

/// A file that was cut off leaves a block open. Lines with quotes or scripts may have braces of their own.
fn unbalanced((path, text): &(String, String)) -> Option<GapReason> {
    let (mut depth, mut quote) = (0_i64, None);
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
    let what = format!("the braces in {path} do not match, so its routes are not known");
    (depth != 0 && !text.contains("_by_lua")).then_some(GapReason::Undecidable { what })
}
