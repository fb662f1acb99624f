//! The upstream servers in the configuration of a proxy.

use super::address::Address;
use super::nginx;
use super::{Dependency, FileLine, Origin};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A proxy whose configuration is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Proxy {
    /// nginx or OpenResty.
    Nginx,
    /// Caddy.
    Caddy,
    /// HAProxy.
    Haproxy,
    /// Prometheus, which connects to its targets without any request, and logs no failure.
    Prometheus,
    /// The file provider of Traefik, which logs no failure by default.
    Traefik,
}

/// Where the usual images have the main configuration.
pub const PROXY_FILES: [(Proxy, &str); 6] = [
    (Proxy::Nginx, "/etc/nginx/nginx.conf"),
    (Proxy::Nginx, "/usr/local/openresty/nginx/conf/nginx.conf"),
    (Proxy::Caddy, "/etc/caddy/Caddyfile"),
    (Proxy::Haproxy, "/usr/local/etc/haproxy/haproxy.cfg"),
    (Proxy::Haproxy, "/etc/haproxy/haproxy.cfg"),
    (Proxy::Prometheus, "/etc/prometheus/prometheus.yml"),
];

impl Proxy {
    /// The web proxy in an image, by its name.
    pub fn in_image(image: &str) -> Option<Self> {
        match crate::service::base_name(image) {
            "traefik" => Some(Self::Traefik),
            "nginx" | "nginx-proxy" | "nginx-proxy-manager" | "nginx-unprivileged" | "openresty" => {
                Some(Self::Nginx)
            }
            "caddy" | "caddy-docker-proxy" => Some(Self::Caddy),
            "haproxy" => Some(Self::Haproxy),
            _ => None,
        }
    }

    /// The proxy whose configuration is in the folder of this file.
    pub fn of_path(path: &str) -> Option<Self> {
        let is_near = |main: &str| main.rsplit_once('/').is_some_and(|(folder, _)| path.starts_with(folder));
        PROXY_FILES.into_iter().find(|(_, main)| is_near(main)).map(|(proxy, _)| proxy)
    }
}

/// The statements of a file as words, each with the number of its line. A statement that opens a block ends with `{`.
pub(super) fn statements(proxy: Proxy, text: &str) -> impl Iterator<Item = (u32, Vec<&str>)> {
    let (ends, between): (&[char], &[char]) = match proxy {
        Proxy::Nginx => (&[';', '{', '}'], &[]),
        Proxy::Prometheus => (&[], &['[', ']', ',']),
        Proxy::Traefik => (&['{', ','], &['[', ']', '{', '}', ',', '=']),
        Proxy::Caddy | Proxy::Haproxy => (&[], &[]),
    };
    (1..).zip(text.lines()).flat_map(move |(number, line)| {
        let code = line.split('#').next().unwrap_or_default();
        code.split_inclusive(ends).map(move |statement| {
            let words = statement
                .split(|it: char| it.is_whitespace() || between.contains(&it))
                .map(|word| word.trim_matches([';', '"', '\'']));
            (number, words.filter(|word| !word.is_empty()).collect())
        })
    })
}

/// The paths and patterns of the files that this one includes.
pub fn includes(proxy: Proxy, text: &str) -> Vec<&str> {
    let included = |(_, words): (u32, Vec<_>)| match words[..] {
        ["include" | "import", path] => Some(path),
        _ => None,
    };
    statements(proxy, text).filter_map(included).collect()
}

/// The path or pattern in an include, made absolute with the folder of a file.
pub fn included_path(beside: &str, pattern: &str) -> String {
    let folder = beside.rsplit_once('/').map_or("", |(folder, _)| folder);
    let start = if pattern.starts_with('/') { "" } else { folder };
    let mut names = Vec::new();
    for name in start.split('/').chain(pattern.split('/')) {
        match name {
            "" | "." => {}
            ".." => names.truncate(names.len().saturating_sub(1)),
            _ => names.push(name),
        }
    }
    format!("/{}", names.join("/"))
}

/// A test for the paths that a pattern includes. As in a shell, a wildcard matches no slash and no hidden file.
pub fn matches_include(pattern: &str) -> impl Fn(&str) -> bool + use<> {
    const AS_IN_SHELL: glob::MatchOptions = glob::MatchOptions {
        case_sensitive: true,
        require_literal_separator: true,
        require_literal_leading_dot: true,
    };
    let pattern = glob::Pattern::new(pattern).ok();
    move |path| pattern.as_ref().is_some_and(|pattern| pattern.matches_with(path, AS_IN_SHELL))
}

/// The upstream servers in the files of one proxy, each given with its path. The main file comes first.
pub fn upstreams(proxy: Proxy, files: &[(String, String)]) -> Vec<Dependency> {
    if proxy == Proxy::Nginx {
        return nginx::upstreams(&nginx::Configuration::read(files));
    }
    let mut found = Vec::new();
    for (path, text) in files {
        let mut sites: Vec<String> = Vec::new();
        let before = found.len();
        for (line, words) in statements(proxy, text) {
            let servers: &[&str] = match (proxy, words.as_slice()) {
                (_, [.., "down" | "backup" | "disabled"]) => &[],
                (Proxy::Caddy, ["reverse_proxy" | "php_fastcgi" | "to", servers @ ..]) => servers,
                (Proxy::Caddy, [names @ .., "{"])
                    if names.first().is_some_and(|name| name.contains(['.', ':'])) =>
                {
                    let hosts = names.iter().filter_map(|name| Address::parse(name.trim_end_matches(',')));
                    sites = hosts.map(|address| address.host.to_owned()).collect();
                    &[]
                }
                (Proxy::Haproxy, ["server", _, server, ..] | ["server-template", _, _, server, ..]) => {
                    std::slice::from_ref(server)
                }
                (Proxy::Prometheus, ["-", "targets:", servers @ ..] | ["targets:", servers @ ..]) => servers,
                (Proxy::Prometheus, ["-", server])
                    if !server.ends_with(':') && !server.contains("://") && server.contains(':') =>
                {
                    std::slice::from_ref(server)
                }
                (Proxy::Traefik, [.., "url:" | "url" | "address:" | "address", server]) => {
                    std::slice::from_ref(server)
                }
                _ => &[],
            };
            // `http://api:80$PATH`.
            let fixed =
                servers.iter().filter(|it| !it.starts_with('@')).filter_map(|it| it.split('$').next());
            for address in fixed.filter_map(Address::parse) {
                let at = FileLine::new(path, line, address.written);
                let origin = Origin::File { proxy: Some(proxy), at, port_line: None, sites: sites.clone() };
                let usual = (proxy != Proxy::Haproxy).then_some(80);
                found.push(Dependency::new(address.host, address.port.or(usual), origin));
            }
        }
        if proxy == Proxy::Traefik {
            add_sites(&mut found[before..], text);
        }
    }
    found
}

/// Gives the servers of one of Traefik's files the hosts in its rules, if they are all the same server.
fn add_sites(servers: &mut [Dependency], text: &str) {
    if servers.windows(2).any(|two| (&two[0].host, two[0].port) != (&two[1].host, two[1].port)) {
        return;
    }
    let hosts = || text.split("Host(`").skip(1).filter_map(|rest| Some(rest.split_once('`')?.0.to_owned()));
    for server in servers {
        if let Origin::File { sites, .. } = &mut server.origin {
            *sites = BTreeSet::from_iter(hosts()).into_iter().collect();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(proxy: Proxy, text: &str) -> Vec<String> {
        let shown = |it: Dependency| match &it.origin {
            Origin::File { at, sites, .. } => {
                format!("{} {it} {}", at.line, sites.join(",")).trim().to_owned()
            }
            _ => String::new(),
        };
        upstreams(proxy, &[(String::new(), text.to_owned())]).into_iter().map(shown).collect()
    }

    #[test]
    fn traefik_names_servers_in_yaml_and_toml() {
        let yaml = "rule: Host(`a.example.com`)\nservers:\n  - url: http://app:3000\n";
        assert_eq!(found(Proxy::Traefik, yaml), ["3 app:3000 a.example.com"]);
        let two = "rule: Host(`a.example.com`)\nservers: [{url: 'http://app'}, {address: 'db:5432'}]\n";
        assert_eq!(found(Proxy::Traefik, two), ["2 app:80", "2 db:5432"]);
        assert_eq!(found(Proxy::Traefik, "url = \"https://app:8443/\"\naddress = \":80\""), ["1 app:8443"]);
    }

    #[test]
    fn nginx_names_servers_in_directives_groups_and_variables() {
        let text = "upstream pool { server api:81; server old:81 down; }\n\
            server { server_name shop.example; location / { proxy_pass http://pool; }\n\
            # proxy_pass http://gone;\n\
            location /a { set $a http://web; proxy_pass $a; fastcgi_pass unix:/run/php.sock; } }\n\
            server { proxy_pass http://blog:82$request_uri; proxy_pass http://$host:83; } include conf.d/*.conf;";
        assert_eq!(found(Proxy::Nginx, text), ["1 api:81", "4 web:80 shop.example", "5 blog:82"]);
        assert_eq!(includes(Proxy::Nginx, text), ["conf.d/*.conf"]);
    }

    #[test]
    fn the_other_programs_name_them_by_line() {
        let caddy = "shop.example {\n reverse_proxy @api api:81 api2:81 {\n }\n reverse_proxy /b/* web\n}";
        assert_eq!(
            found(Proxy::Caddy, caddy),
            ["2 api:81 shop.example", "2 api2:81 shop.example", "4 web:80 shop.example"]
        );
        let haproxy = "backend b\n server one api:81 check\n server-template w 3 tasks.web:80 check";
        let jobs = "- job_name: a\n  static_configs:\n  - targets: ['api:81', \"web:82\"]\n  - targets:\n    - node:9100";
        assert_eq!(found(Proxy::Prometheus, jobs), ["3 api:81", "3 web:82", "5 node:9100"]);
        assert_eq!(found(Proxy::Haproxy, haproxy), ["2 api:81", "3 tasks.web:80"]);
    }
}
