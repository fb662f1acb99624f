//! The routes in the files of nginx: one for each directive that forwards, and one for each server that forwards nothing.

use super::{Route, RouteTable, Upstream, listening_port, masked_path};
use crate::GapReason;
use crate::connection::nginx::{Configuration, FORWARDING, Target, route_line};
use crate::connection::{Dependency, Proxy};
use std::collections::BTreeSet;

const GUARDS: [&str; 5] = [
    "auth_basic",
    "auth_request",
    "deny",
    "internal",
    "limit_req",
];

pub(super) fn table(files: &[(String, String)]) -> RouteTable {
    let configuration = Configuration::read(files);
    let mut routes = Vec::new();
    let mut forwarding_blocks = BTreeSet::new();
    for (at, directive) in configuration.directives.iter().enumerate() {
        if matches!(directive.words[..], [name, _] if FORWARDING.contains(&name)) {
            forwarding_blocks.extend(configuration.enclosing(at));
            routes.extend(forwarding_route(at, &configuration));
        }
    }
    for (at, directive) in configuration.directives.iter().enumerate() {
        if directive.words == ["server"] && !forwarding_blocks.contains(&at) {
            let mut locations = configuration.inside(at, "location");
            let is_root_guarded = locations.any(|(block, words)| {
                words.last() == Some(&"/") && has_guard(block, &configuration)
            });
            routes.extend(route_around(at, &configuration).map(|route| Route {
                path: "/".into(),
                is_guarded: route.is_guarded || is_root_guarded,
                ..route
            }));
        }
    }
    let cut_off = configuration.is_cut_off.then(|| GapReason::Undecidable {
        what:
            "the files of nginx include each other, or have more directives than swarm-doctor reads"
                .into(),
    });
    let read: BTreeSet<&str> = configuration
        .directives
        .iter()
        .map(|directive| directive.file)
        .collect();
    let unread = files
        .iter()
        .filter(|(path, _)| read.contains(path.as_str()))
        .find_map(unbalanced)
        .or(cut_off);
    let other_servers = unused_members(&routes, &configuration);
    RouteTable {
        unread,
        other_servers,
        ..RouteTable::new(Proxy::Nginx, routes)
    }
}

/// The backend in a `server` directive of an `upstream` block.
fn member(at: usize, configuration: &Configuration<'_>) -> Option<Upstream> {
    let directive = &configuration.directives[at];
    Upstream::written(directive.words.get(1)?, directive.file, directive.line)
}

/// The servers of the `upstream` blocks that no route names. nginx resolves them too, and a `map` may choose them.
fn unused_members(routes: &[Route], configuration: &Configuration<'_>) -> Vec<Dependency> {
    let used: BTreeSet<&Upstream> = routes.iter().flat_map(|route| &route.backends).collect();
    let is_group = |at: &usize| configuration.directives[*at].words.first() == Some(&"upstream");
    let groups = (0..configuration.directives.len()).filter(is_group);
    let members = groups.flat_map(|group| configuration.inside(group, "server"));
    let active =
        members.filter(|(_, words)| !words.iter().any(|word| ["down", "backup"].contains(word)));
    let unused = active
        .filter_map(|(at, _)| member(at, configuration))
        .filter(|server| !used.contains(server));
    unused
        .filter_map(|server| server.in_file(Proxy::Nginx, &[]))
        .collect()
}

fn forwarding_route(at: usize, configuration: &Configuration<'_>) -> Option<Route> {
    let mut route = route_around(at, configuration)?;
    let Some(target) = Target::of(at, configuration) else {
        return Some(route);
    };
    target
        .directives()
        .for_each(|part| note_file(&mut route, part, configuration));
    let Some(group) = target.group(configuration) else {
        route.backends.extend(target.backend(configuration));
        route.resolves_once = !configuration.directives[at].words[1].contains('$');
        return Some(route);
    };
    for (server, words) in configuration
        .inside(group, "server")
        .filter(|(_, words)| !words.contains(&"down"))
    {
        route.backends.extend(member(server, configuration));
        route.resolves_once = !words.contains(&"resolve");
        note_file(&mut route, server, configuration);
    }
    Some(route)
}

/// Notes that the route also rests on the file of this directive.
fn note_file(route: &mut Route, at: usize, configuration: &Configuration<'_>) {
    let directive = &configuration.directives[at];
    if route
        .file
        .iter()
        .chain(&route.other_files)
        .all(|known| known.path != directive.file)
    {
        route.other_files.push(directive.place(""));
    }
}

/// What the blocks around a directive say. Returns `None` for a server of UDP.
fn route_around(at: usize, configuration: &Configuration<'_>) -> Option<Route> {
    let place = route_line(at, configuration);
    let mut route = Route {
        file: Some(place.clone()),
        ..Route::default()
    };
    note_file(&mut route, at, configuration);
    for block in configuration.enclosing(at) {
        let arguments = |name| configuration.inside(block, name).map(|(_, words)| words);
        route.is_guarded |= has_guard(block, configuration);
        match configuration.directives[block].words[..] {
            ["location", prefix] | ["location", "^~" | "=", prefix]
                if route.path.is_empty() && prefix.starts_with('/') =>
            {
                route.path = masked_path(prefix);
            }
            ["server"] => {
                route.hosts = configuration.server_names(block);
                for words in arguments("listen") {
                    if words.contains(&"udp") {
                        return None;
                    }
                    route
                        .ports
                        .extend(words.first().copied().and_then(listening_port));
                    route.tls |= words.contains(&"ssl");
                }
                route.ports.dedup();
                route.tls |= arguments("ssl").any(|words| words == ["on"]);
                if !route.tls && arguments("ssl_certificate").next().is_some() {
                    let mut listens = configuration
                        .inside(block, "listen")
                        .map(|(at, _)| &configuration.directives[at]);
                    let plain = listens.find(|listen| {
                        listen.file == place.path && listen.words.get(1) == Some(&"443")
                    });
                    route.plain_listen_line = plain.map(|listen| listen.line);
                }
            }
            _ => continue,
        }
        note_file(&mut route, block, configuration);
        route.is_on_demand |= arguments("set")
            .flatten()
            .any(|word| word.starts_with("$sablier"));
    }
    Some(route)
}

fn has_guard(block: usize, configuration: &Configuration<'_>) -> bool {
    GUARDS.into_iter().any(|guard| {
        configuration
            .inside(block, guard)
            .any(|(_, words)| words != ["off"])
    })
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
