//! The backends of HAProxy. Its rules for choosing among them are not read.

use super::{Route, RouteTable, Upstream};
use crate::connection::proxy::statements;
use crate::connection::{Dependency, FileLine, Proxy};

/// One route for each backend that a frontend uses.
pub(super) fn table(files: &[(String, String)]) -> RouteTable {
    let mut routes: Vec<Route> = Vec::new();
    let (mut used, mut other_servers) = (Vec::new(), Vec::new());
    for (path, text) in files {
        for (line, words) in statements(Proxy::Haproxy, text) {
            match words[..] {
                [kind @ ("backend" | "listen"), name, ..] => {
                    if kind == "listen" {
                        used.push(name);
                    }
                    let file = Some(FileLine::new(path, line, ""));
                    routes.push(Route {
                        name: name.to_owned(),
                        file,
                        ..Route::default()
                    });
                }
                ["use_backend" | "default_backend", name, ..] => used.push(name),
                ["server", _, server, ..] | ["server-template", _, _, server, ..] => {
                    let Some(backend) = Upstream::written(server, path, line) else {
                        continue;
                    };
                    match routes.last_mut() {
                        Some(route) if server.contains(':') => route.backends.push(backend),
                        // A server without a port gets the one that the client used.
                        _ => other_servers.extend(backend.in_file(Proxy::Haproxy, &[]).map(
                            |named| Dependency {
                                port: None,
                                ..named
                            },
                        )),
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
    // A map or a variable may choose a backend that no rule names.
    table.keep_servers();
    table
        .routes
        .retain(|route| used.contains(&route.name.as_str()));
    table
}
