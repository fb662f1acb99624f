//! The routes in a Caddyfile.

use super::{Route, Upstream, masked_path};
use crate::connection::proxy::statements;
use crate::connection::{Proxy, host_and_port};

/// The directives and matchers by which Caddy may turn a client away.
const GUARDS: [&str; 9] = [
    "authenticate",
    "authorize",
    "basic_auth",
    "basicauth",
    "client_ip",
    "crowdsec",
    "forward_auth",
    "rate_limit",
    "remote_ip",
];

/// The block of a site, or the lines before the first one.
#[derive(Default)]
struct Site {
    hosts: Vec<String>,
    routes: Vec<Route>,
    listeners: Vec<(u16, bool)>,
    has_guard: bool,
    is_closed: bool,
    has_import: bool,
}

/// One route for each line with servers, and for the pages that Caddy serves beside those.
pub(super) fn declared(files: &[(String, String)]) -> Vec<Route> {
    // With on-demand TLS a request may order a certificate, and with Sablier it may wake a service.
    let is_on_demand = files
        .iter()
        .any(|(_, text)| text.contains("on_demand") || text.contains("sablier"));
    let sites = Vec::from_iter(files.iter().flat_map(|(path, text)| read_sites(path, text)));
    // Imports are not followed, so each may bring any guard.
    let may_import_guard = sites.iter().any(|site| site.has_guard);

    let forwards = |site: &Site| site.routes.iter().any(|route| !route.backends.is_empty());
    let mut routes = Vec::new();
    for site in sites.into_iter().filter(forwards) {
        routes.extend(site.routes.into_iter().map(|route| Route {
            hosts: site.hosts.clone(),
            is_guarded: site.has_guard || (site.has_import && may_import_guard),
            listeners: site.listeners.clone(),
            is_closed: site.is_closed,
            is_on_demand,
            ..route
        }));
    }
    routes
}

fn read_sites(file: &str, text: &str) -> Vec<Site> {
    let (mut sites, mut site) = (Vec::new(), Site::default());
    // The path prefix of each open block.
    let mut blocks: Vec<String> = Vec::new();
    for (line, words) in statements(Proxy::Caddy, text) {
        let mut path = blocks.last().cloned().unwrap_or_else(|| "/".to_owned());
        site.has_guard |= words.iter().any(|word| GUARDS.contains(word));
        match words[..] {
            ["}"] => drop(blocks.pop()),
            ["abort" | "error" | "respond", ref rest @ ..] => {
                let is_error = |word: &&str| word.parse::<u16>().is_ok_and(|status| status >= 400);
                let has_own_path = rest.first().is_some_and(|word| word.starts_with('/'));
                let fails = words[0] != "respond" || rest.iter().any(is_error);
                site.is_closed |= fails && path == "/" && !has_own_path;
            }
            ["import", ..] => site.has_import = true,
            ["handle" | "handle_path" | "route", matcher, ..] => path = narrow(path, matcher),
            // These answer only in place of another route.
            ["handle_errors" | "handle_response", ..] => path.clear(),
            // `to` lists the servers inside the block of a `reverse_proxy`.
            ["reverse_proxy" | "php_fastcgi" | "to", first, ..] => {
                path = narrow(path, first);
                let servers = words[1..].iter().filter(|word| !word.starts_with('@'));
                let backends: Vec<_> = servers
                    .filter_map(|word| Upstream::parse_in_file(word, file, line))
                    .collect();
                // A line without a literal address declares no route that can be followed.
                if let Some(backend) = backends.first() {
                    site.routes.push(Route {
                        path: path.clone(),
                        is_exact: first.starts_with('/') && !first.ends_with('*'),
                        file: backend.file.clone(),
                        backends,
                        ..Route::default()
                    });
                }
            }
            ["file_server", ref rest @ ..] => site.routes.push(Route {
                path: narrow(path.clone(), rest.first().unwrap_or(&"*")),
                ..Route::default()
            }),
            // A site block, such as `a.example, b.example {`.
            [ref names @ .., "{"] if blocks.is_empty() => {
                let has_address = names.first().is_some_and(|name| name.contains(['.', ':']));
                let addresses = names.iter().filter(|_| has_address);
                let addresses = addresses.map(|name| name.trim_end_matches(','));
                sites.push(std::mem::take(&mut site));
                site.listeners = addresses.clone().map(listener_of).collect();
                let hosts = addresses.filter_map(host_and_port);
                site.hosts = hosts.map(|(host, _)| host.to_owned()).collect();
            }
            _ => {}
        }
        if words.last() == Some(&"{") {
            blocks.push(path);
        }
    }
    sites.push(site);
    sites
}

/// The port of a site's address, and whether it has TLS. Caddy uses that for each name, unless the scheme or the port is that of HTTP.
fn listener_of(address: &str) -> (u16, bool) {
    let written = address
        .rsplit_once(':')
        .and_then(|(_, port)| port.parse().ok());
    let is_nameless = address.starts_with(':') && written != Some(443);
    let is_plain = address.starts_with("http://") || written == Some(80) || is_nameless;
    (
        written.unwrap_or(if is_plain { 80 } else { 443 }),
        !is_plain,
    )
}

/// The path prefix of a directive whose first argument is `word`, in a block with the prefix `outer`. Empty if no prefix describes it.
fn narrow(outer: String, word: &str) -> String {
    match word.chars().next() {
        Some('/') if outer == "/" => masked_path(word.trim_end_matches('*')),
        // An outer block may have stripped its own prefix, and a named matcher may ask for anything.
        Some('/' | '@') => String::new(),
        _ => outer,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_of_a_site_gives_its_port_and_tls() {
        let addresses = [
            "shop.example",
            "http://wiki.lan",
            "shop.example:8443",
            ":8080",
        ];
        assert_eq!(
            addresses.map(listener_of),
            [(443, true), (80, false), (8443, true), (8080, false)]
        );
    }

    #[test]
    fn a_route_has_the_path_of_its_matcher_and_the_guard_of_its_site() {
        let text = "(login) {\n basic_auth {\n  a b\n }\n}\n\
            shop.example {\n reverse_proxy /api/* api:8000\n handle_path /img/* {\n  reverse_proxy {\n   to img:80\n  }\n }\n \
            reverse_proxy @socket chat:81\n file_server\n}\n\
            admin.example {\n import login\n reverse_proxy admin:82\n}\n\
            docs.example {\n file_server\n}\n";
        let routes = declared(&[("/etc/caddy/Caddyfile".to_owned(), text.to_owned())]);
        let found = routes
            .iter()
            .map(|route| (&*route.hosts[0], &*route.path, route.is_guarded));
        assert_eq!(
            Vec::from_iter(found),
            [
                ("shop.example", "/api/", false),
                ("shop.example", "/img/", false),
                ("shop.example", "", false),
                ("shop.example", "/", false),
                ("admin.example", "/", true),
            ]
        );
    }
}
