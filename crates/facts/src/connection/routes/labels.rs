//! What the labels of a service ask of a proxy.

use crate::connection::traefik_rule;
use std::collections::BTreeSet;

/// Whether Traefik or caddy-docker-proxy reads the label with this name.
pub fn is_proxy_label(name: &str) -> bool {
    name.starts_with("traefik.") || name.starts_with("caddy")
}

/// The hosts in the labels for Traefik and caddy-docker-proxy.
///
/// Traefik has them in `traefik.http.routers.NAME.rule`. Caddy has them in `caddy` or `caddy_0`, as in
/// `caddy=https://example.com, www.example.com`, while a key with a dot, such as `caddy_0.reverse_proxy`, is a directive.
pub fn declared_sites<'a>(labels: impl Iterator<Item = (&'a str, &'a str)>) -> BTreeSet<&'a str> {
    let mut sites = BTreeSet::new();
    for (key, value) in labels {
        if key.starts_with("traefik.http.routers.") && key.ends_with(".rule") {
            sites.extend(traefik_rule::values(value, "Host"));
        } else if key == "caddy" || (key.starts_with("caddy_") && !key.contains('.')) {
            let addresses = value
                .split([' ', ','])
                .filter(|address| address.contains('.'));
            sites.extend(addresses.filter_map(|address| address.rsplit("://").next()));
        }
    }
    sites
}
