//! The files of proxies: where they are, their statements and their includes.

use super::Dependency;
use super::routes::Upstream;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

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
        match crate::cluster::service::base_name(image) {
            "traefik" => Some(Self::Traefik),
            "nginx"
            | "nginx-proxy"
            | "nginx-proxy-manager"
            | "nginx-unprivileged"
            | "openresty" => Some(Self::Nginx),
            "caddy" | "caddy-docker-proxy" => Some(Self::Caddy),
            "haproxy" => Some(Self::Haproxy),
            _ => None,
        }
    }

    /// The proxy whose configuration is in the folder of this file.
    pub fn of_path(path: &str) -> Option<Self> {
        PROXY_FILES.into_iter().find_map(|(proxy, main_file)| {
            let (folder, _) = main_file.rsplit_once('/')?;
            path.starts_with(folder).then_some(proxy)
        })
    }
}

/// The statements of a file as words, each with the number of its line. A statement that opens a block ends with `{`.
pub(super) fn statements(proxy: Proxy, text: &str) -> impl Iterator<Item = (u32, Vec<&str>)> {
    let terminators: &[char] = match proxy {
        Proxy::Nginx => &[';', '{', '}'],
        Proxy::Traefik => &['{', ','],
        Proxy::Prometheus | Proxy::Caddy | Proxy::Haproxy => &[],
    };
    (1..).zip(text.lines()).flat_map(move |(number, line)| {
        let code = line.split('#').next().unwrap_or_default();
        code.split_inclusive(terminators)
            .map(move |statement| (number, split_statement(proxy, statement)))
    })
}

fn split_statement(proxy: Proxy, statement: &str) -> Vec<&str> {
    let separators: &[char] = match proxy {
        Proxy::Prometheus => &['[', ']', ','],
        Proxy::Traefik => &['[', ']', '{', '}', ',', '='],
        Proxy::Nginx | Proxy::Caddy | Proxy::Haproxy => &[],
    };
    statement
        .split(|char: char| char.is_whitespace() || separators.contains(&char))
        .map(|word| word.trim_matches([';', '"', '\'']))
        .filter(|word| !word.is_empty())
        .collect()
}

/// The paths and patterns of the files that this one includes.
pub fn includes(proxy: Proxy, text: &str) -> Vec<&str> {
    statements(proxy, text)
        .filter_map(|(_, words)| match words[..] {
            ["include" | "import", path] => Some(path),
            _ => None,
        })
        .collect()
}

/// Resolves the path or pattern of an include against the folder of `including_file`.
///
/// For nginx, pass its main file, whichever file has the include.
pub fn included_path(including_file: &str, pattern: &str) -> String {
    let folder = including_file
        .rsplit_once('/')
        .map_or("", |(folder, _)| folder);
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
    move |path| {
        pattern
            .as_ref()
            .is_some_and(|pattern| pattern.matches_with(path, AS_IN_SHELL))
    }
}

/// The scrape targets in Prometheus's files. Each file is a path and its text.
pub fn prometheus_targets(files: &[(String, String)]) -> Vec<Dependency> {
    let mut found = Vec::new();
    for (path, text) in files {
        for (line, words) in statements(Proxy::Prometheus, text) {
            let targets: &[&str] = match words.as_slice() {
                // A list in one line, as in `targets: ['api:81', 'web:82']`.
                ["-", "targets:", targets @ ..] | ["targets:", targets @ ..] => targets,
                // An item of a list with several lines, as in `- node:9100`.
                ["-", target] if looks_like_host_and_port(target) => std::slice::from_ref(target),
                _ => &[],
            };
            let servers = targets
                .iter()
                .filter_map(|target| Upstream::parse_in_file(target, path, line));
            found.extend(servers.filter_map(|server| server.to_dependency(Proxy::Prometheus, &[])));
        }
    }
    found
}

fn looks_like_host_and_port(word: &str) -> bool {
    word.contains(':') && !word.ends_with(':') && !word.contains("://")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::connection::Origin;
    use crate::connection::routes::{RouteTable, traefik};

    fn found(proxy: Proxy, path: &str, text: &str) -> Vec<String> {
        let files = [(path.to_owned(), text.to_owned())];
        let servers = match proxy {
            Proxy::Prometheus => prometheus_targets(&files),
            Proxy::Traefik => traefik::declared_routes(Vec::new(), &files, &[]).servers_in_files(),
            _ => RouteTable::from_files(proxy, &files)
                .unwrap()
                .servers_in_files(),
        };
        let shown = |server: Dependency| match &server.origin {
            Origin::File { at, sites, .. } => format!("{} {server} {}", at.line, sites.join(","))
                .trim()
                .to_owned(),
            _ => String::new(),
        };
        servers.into_iter().map(shown).collect()
    }

    #[test]
    fn traefik_names_servers_in_yaml_toml_and_templates() {
        let yaml = "http:\n  routers:\n    a: {rule: 'Host(`a.example`)', service: a}\n  services:\n    a:\n      \
            loadBalancer:\n        servers:\n          - url: http://app:3000\n    \
            idle: {loadBalancer: {servers: [{url: 'http://idle'}]}}\n\
            tcp: {services: {db: {loadBalancer: {servers: [{address: 'db:5432'}]}}}}\n\
            udp: {services: {dns: {loadBalancer: {servers: [{address: 'dns:53'}]}}}}\n";
        assert_eq!(
            found(Proxy::Traefik, "a.yml", yaml),
            ["8 app:3000 a.example", "9 idle:80", "10 db:5432"]
        );
        let toml = "[[http.services.a.loadBalancer.servers]]\nurl = 'https://app:8443/'\n\
            [[http.services.b.loadBalancer.servers]]\nurl = 'https://app:8443/'";
        assert_eq!(
            found(Proxy::Traefik, "a.toml", toml),
            ["2 app:8443", "4 app:8443"]
        );
        let template = "http:\n  services:\n  {{ if env \"A\" }}\n    a:\n      loadBalancer:\n        servers:\n          \
            - url: http://app:81\n          - url: http://app{{ env \"B\" }}:81\n  {{ end }}\n";
        assert_eq!(found(Proxy::Traefik, "a.yml", template), ["7 app:81"]);
    }

    #[test]
    fn nginx_names_servers_in_directives_groups_and_variables() {
        let text = "upstream pool { server api:81; server old:81 down; } upstream mapped { server b:81; }\n\
            server { server_name shop.example; location / { proxy_pass http://pool; }\n\
            # proxy_pass http://gone;\n\
            location /a { set $a http://web; proxy_pass $a; fastcgi_pass unix:/run/php.sock; } }\n\
            server { proxy_pass http://blog:82$request_uri; proxy_pass http://$host:83; } include conf.d/*.conf;";
        assert_eq!(
            found(Proxy::Nginx, "", text),
            [
                "1 api:81 shop.example",
                "1 b:81",
                "4 web:80 shop.example",
                "5 blog:82"
            ]
        );
        assert_eq!(includes(Proxy::Nginx, text), ["conf.d/*.conf"]);
    }

    #[test]
    fn the_other_programs_name_them_by_line() {
        let caddy =
            "shop.example {\n reverse_proxy @api api:81 api2:81 {\n }\n reverse_proxy /b/* web\n}";
        assert_eq!(
            found(Proxy::Caddy, "", caddy),
            [
                "2 api2:81 shop.example",
                "2 api:81 shop.example",
                "4 web:80 shop.example"
            ]
        );
        let haproxy = "backend b\n server one api:81 check\n server-template w 3 tasks.web:80 check\n server two db";
        let jobs = "- job_name: a\n  static_configs:\n  - targets: ['api:81', \"web:82\"]\n  - targets:\n    - node:9100";
        assert_eq!(
            found(Proxy::Prometheus, "", jobs),
            ["3 api:81", "3 web:82", "5 node:9100"]
        );
        assert_eq!(
            found(Proxy::Haproxy, "", haproxy),
            ["2 api:81", "3 tasks.web:80", "4 db"]
        );
    }
}
