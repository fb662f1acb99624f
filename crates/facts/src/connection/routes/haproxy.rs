//! The backends of HAProxy. Its rules for choosing among them are not read.

use super::{Route, Upstream};
use crate::connection::proxy::statements;
use crate::connection::{FileLine, Proxy};

/// One route for each backend that a frontend uses.
pub(super) fn declared(files: &[(String, String)]) -> Vec<Route> {
    let mut routes: Vec<Route> = Vec::new();
    let mut used = Vec::new();
    for (path, text) in files {
        for (line, words) in statements(Proxy::Haproxy, text) {
            match words[..] {
                [kind @ ("backend" | "listen"), name, ..] => {
                    if kind == "listen" {
                        used.push(name);
                    }
                    let file = Some(FileLine::new(path, line, ""));
                    routes.push(Route { name: name.to_owned(), file, ..Route::default() });
                }
                ["use_backend" | "default_backend", name, ..] => used.push(name),
                ["server", _, server, ..] | ["server-template", _, _, server, ..] if server.contains(':') => {
                    if let Some(route) = routes.last_mut() {
                        route.backends.extend(Upstream::parse(server));
                    }
                }
                _ => {}
            }
        }
    }
    routes.retain(|route| used.contains(&route.name.as_str()));
    routes
}
