//! The backends of HAProxy. Its rules for choosing among them are not read.

use super::{Route, RouteTable, Upstream};
use crate::connection::proxy::statements;
use crate::connection::{FileLine, Proxy};

/// One route for each backend that a frontend uses.
pub(super) fn parse_routes(files: &[(String, String)]) -> RouteTable {
    let mut routes: Vec<Route> = Vec::new();
    let mut used_backends = Vec::new();
    let mut other_servers = Vec::new();

    for (path, text) in files {
        for (line, words) in statements(Proxy::Haproxy, text) {
            match words[..] {
                [kind @ ("backend" | "listen"), name, ..] => {
                    // A `listen` section is its own frontend.
                    if kind == "listen" {
                        used_backends.push(name);
                    }
                    let file = Some(FileLine::new(path, line, ""));
                    routes.push(Route {
                        name: name.to_owned(),
                        file,
                        ..Route::default()
                    });
                }
                ["use_backend" | "default_backend", name, ..] => used_backends.push(name),
                // As in `server one api:81` and `server-template web 3 tasks.web:80`.
                ["server", _, server, ..] | ["server-template", _, _, server, ..] => {
                    let Some(backend) = Upstream::parse_in_file(server, path, line) else {
                        continue;
                    };
                    let has_port = server.contains(':');
                    if has_port && let Some(current_section) = routes.last_mut() {
                        current_section.backends.push(backend);
                    } else if let Some(mut dependency) = backend.to_dependency(Proxy::Haproxy, &[])
                    {
                        // A server without a port gets the one that the client used.
                        dependency.port = None;
                        other_servers.push(dependency);
                    }
                }
                _ => {}
            }
        }
    }

    let mut table = RouteTable {
        other_servers,
        ..RouteTable::new(Proxy::Haproxy, routes)
    };
    // A map or a variable may choose a backend that no rule names, so the servers of unused backends are kept.
    table.keep_servers();
    table
        .routes
        .retain(|route| used_backends.contains(&route.name.as_str()));
    table
}
