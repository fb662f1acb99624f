//! The routes of a proxy: as the user declared them, and as the proxy loaded them.

mod backend;
pub mod caddy;
mod caddyfile;
mod haproxy;
mod labels;
mod nginx;
pub mod traefik;
mod traefik_file;
pub mod traefik_obstacles;

pub use backend::Upstream;
pub use labels::{declared_sites, is_proxy_label};

use super::request::Url;
use super::{Dependency, FileLine, Proxy, traefik_rule};
use crate::{GapReason, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// The routes that one proxy is meant to serve.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RouteTable {
    /// The program.
    pub proxy: Proxy,
    /// Its routes.
    pub routes: Vec<Route>,
    /// The servers that its files name beside those routes, such as those for TCP. A bundle stores them as dependencies.
    #[serde(skip)]
    pub other_servers: Vec<Dependency>,
    /// The providers and entry points of a Traefik, as options of its command line.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub options: Vec<String>,
    /// When an nginx last read its files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loaded_at: Option<Timestamp>,
    /// What the proxy has logged about its files since they last changed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<String>,
    /// Why some of its routes may be missing here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unread: Option<GapReason>,
}

/// A rule that sends matching requests to backends.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "ProxyRoute")]
pub struct Route {
    /// The name of a router of Traefik, with its provider.
    pub name: String,
    /// The host names; empty for all.
    pub hosts: Vec<String>,
    /// The path prefix. Empty if no prefix describes the route.
    #[serde(rename = "route")]
    pub path: String,
    /// The ports inside the container that serve the route. Empty if unknown.
    pub ports: Vec<u16>,
    /// Whether it is served over TLS.
    pub tls: bool,
    /// The line in which an nginx server listens on port 443 without `ssl`, although it has a certificate.
    pub plain_listen_line: Option<u32>,
    /// Where requests go. Empty if the proxy answers by itself.
    pub backends: Vec<Upstream>,
    /// The line that declares it, if a file does.
    pub file: Option<FileLine>,
    /// The service or container whose labels declare it.
    pub owner: Option<String>,
    /// When the declaration last changed, or the proxy started if that was later.
    pub changed: Option<Timestamp>,
    /// Whether the proxy serves the route. `None` if the proxy does not say.
    pub is_loaded: Option<bool>,
    /// The proxy's reasons for not serving it.
    pub errors: Vec<String>,
    /// Why the proxy does not serve the route, if it gives no reason itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<Obstacle>,
    /// Whether a login, a list of addresses or a rate limit may answer in place of the backend.
    pub is_guarded: bool,
    /// Whether the proxy turns a plain request away by its own rule, as with `return 444`, or takes only gRPC.
    #[serde(skip)]
    pub is_closed: bool,
    /// The statuses with which nginx answers by itself if an `if` holds.
    #[serde(skip)]
    pub conditional_statuses: Vec<u16>,
    /// The ports inside the container at which the files accept a plain request for it, each with whether it has TLS. Empty if they do not say.
    #[serde(skip)]
    pub listeners: Vec<(u16, bool)>,
    /// Whether the route takes only its path, and nothing below it.
    #[serde(skip)]
    pub is_exact: bool,
    /// Whether a request may wake a sleeping service or order a certificate.
    pub is_on_demand: bool,
    /// Whether the proxy resolves the names of the backends only when it reads its files.
    pub resolves_once: bool,
    /// Whether a router of Traefik refers to a middleware in a file, and no file has it.
    #[serde(skip)]
    pub lacks_middleware: bool,
    /// The rule of a router of Traefik. It may ask for a token in a header, so it is not stored.
    #[serde(skip)]
    pub rule: Option<String>,
    /// The configured priority, unless it is negative. `rank` has the effective priority.
    #[serde(skip)]
    pub priority: Option<usize>,
    /// Of the rules that match a request, Traefik takes the one with the highest rank.
    #[serde(skip)]
    pub rank: i64,
    /// Whether that rule has the syntax of Traefik 2, whichever version reads it.
    #[serde(skip)]
    pub has_old_syntax: bool,
    /// A line in each other file of nginx that has a part of the route.
    #[serde(skip)]
    pub other_files: Vec<FileLine>,
}

/// What keeps Traefik from serving a route without an error in its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "RouteObstacle")]
pub enum Obstacle {
    /// The container with its labels is unhealthy.
    Unhealthy,
    /// Its hosts are wildcards, which the version of Traefik or the syntax of the rule takes literally.
    WildcardHost,
}

/// A service or container whose labels may ask for routes.
pub struct Labelled<'a> {
    /// The name by which the proxy reaches it.
    pub name: &'a str,
    pub labels: &'a BTreeMap<String, String>,
    /// Whether the labels belong to a container instead of a service.
    pub is_container: bool,
    /// When the labels were set.
    pub changed: Option<Timestamp>,
}

impl RouteTable {
    fn new(proxy: Proxy, routes: Vec<Route>) -> Self {
        Self {
            proxy,
            routes,
            other_servers: Vec::new(),
            options: Vec::new(),
            loaded_at: None,
            errors: Vec::new(),
            unread: None,
        }
    }

    /// The routes in the files of nginx, Caddy or HAProxy, each given with its path. The main file comes first.
    pub fn from_files(proxy: Proxy, files: &[(String, String)]) -> Option<Self> {
        match proxy {
            Proxy::Nginx => Some(nginx::parse_routes(files)),
            Proxy::Caddy => Some(Self::new(proxy, caddyfile::declared(files))),
            Proxy::Haproxy => Some(haproxy::parse_routes(files)),
            Proxy::Traefik | Proxy::Prometheus => None,
        }
    }

    /// The most specific routes that match a URL whose port is the one inside the container.
    pub fn taking(&self, url: &Url) -> Vec<&Route> {
        let mut matching: Vec<&Route> = self
            .routes
            .iter()
            .filter(|route| route.matches(url))
            .collect();
        let best = matching.iter().map(|route| route.precedence()).max();
        matching.retain(|route| Some(route.precedence()) == best);
        matching
    }

    /// Whether the proxy notices by itself that one of its files was replaced.
    pub fn watches_folder(&self) -> bool {
        self.options
            .iter()
            .any(|option| option.starts_with("--providers.file.directory="))
    }

    /// The routes that lead to a dependency of the proxy.
    pub fn leading_to<'a>(&'a self, dependency: &Dependency) -> impl Iterator<Item = &'a Route> {
        self.routes
            .iter()
            .filter(|route| route.backends.iter().any(|backend| backend.is(dependency)))
    }
}

impl Route {
    /// Whether it names the host of the URL.
    pub fn names_host(&self, url: &Url) -> bool {
        self.hosts.iter().any(|host| url.is_for(host))
    }

    /// Whether it is served at this port of the container.
    pub fn has_port(&self, port: u16) -> bool {
        self.ports.is_empty() || self.ports.contains(&port)
    }

    /// A sort key for matching routes. Traefik prefers a loaded router and then the highest rank. Other proxies prefer a named host
    /// and then the longest path.
    fn precedence(&self) -> (bool, i64, usize) {
        let is_of_traefik = self.rule.is_some();
        if is_of_traefik {
            let may_be_loaded = self.is_loaded != Some(false);
            (may_be_loaded, self.rank, 0)
        } else {
            (!self.hosts.is_empty(), 0, self.path.len())
        }
    }

    fn matches(&self, url: &Url) -> bool {
        if !self.has_port(url.port) {
            return false;
        }
        match &self.rule {
            // Only Traefik has rules. Each of its routers serves either http or https.
            Some(rule) => self.tls == url.tls && traefik_rule::matches(rule, url) == Some(true),
            None => {
                (self.hosts.is_empty() || self.names_host(url)) && url.path.starts_with(&self.path)
            }
        }
    }
}

/// Its first host with its path, such as `shop.example/api`.
impl fmt::Display for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.hosts.first() {
            Some(host) => write!(f, "{host}{}", self.path.trim_end_matches('/')),
            None if !self.name.is_empty() => f.write_str(&self.name),
            None => write!(f, "*{}", self.path),
        }
    }
}

/// The port in `80`, `:80`, `[::]:80` or `:80/tcp`.
fn listening_port(address: &str) -> Option<u16> {
    address
        .rsplit(':')
        .next()?
        .trim_end_matches("/tcp")
        .parse()
        .ok()
}

/// A path without the parts that look like tokens.
fn masked_path(path: &str) -> String {
    let url = Url {
        tls: false,
        host: String::new(),
        port: 0,
        path: path.to_owned(),
    };
    url.masked().path
}
