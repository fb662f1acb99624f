//! The backends of routes, and their conversion into the proxy's dependencies.

use super::{Route, RouteTable};
use crate::connection::address::Address;
use crate::connection::request::Url;
use crate::connection::{Dependency, FileLine, Origin, Proxy};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// A server to which a route leads.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Upstream {
    /// A name or an address.
    pub host: String,
    /// The TCP port.
    pub port: u16,
    /// The line with the address, if a file has it. A bundle stores it in the dependency.
    #[serde(skip)]
    pub file: Option<FileLine>,
    /// The line with the port, if the port is set separately from the host.
    #[serde(skip)]
    pub port_line: Option<u32>,
    /// Whether its address asks for HTTP/2 without TLS, as that of a server for gRPC does.
    #[serde(skip)]
    pub is_grpc: bool,
}

impl Upstream {
    pub(super) fn new(host: &str, port: u16) -> Self {
        Self {
            host: host.to_owned(),
            port,
            file: None,
            port_line: None,
            is_grpc: false,
        }
    }

    pub(in crate::connection) fn parse(text: &str) -> Option<Self> {
        Address::parse(text).map(|address| Self {
            is_grpc: text.starts_with("h2c://"),
            ..Self::new(address.host, address.port.unwrap_or(80))
        })
    }

    /// The server that a word in a line of a file names. A variable may follow it, as in `http://api:80$PATH`.
    pub(in crate::connection) fn parse_in_file(word: &str, path: &str, line: u32) -> Option<Self> {
        let address = Address::parse(word.split('$').next()?)?;
        let file = Some(FileLine::new(path, line, address.written));
        Some(Self {
            file,
            is_grpc: word.starts_with("h2c://"),
            ..Self::new(address.host, address.port.unwrap_or(80))
        })
    }

    /// Whether the dependency has the same host and port.
    pub fn is(&self, dependency: &Dependency) -> bool {
        self.host == dependency.host && Some(self.port) == dependency.port
    }

    /// Converts the server into a dependency of the proxy. Returns `None` unless a file names the server.
    pub(in crate::connection) fn to_dependency(
        &self,
        proxy: Proxy,
        sites: &[String],
    ) -> Option<Dependency> {
        let origin = Origin::File {
            proxy: Some(proxy),
            at: self.file.clone()?,
            port_line: self.port_line,
            sites: sites.to_vec(),
        };
        Some(Dependency::new(&self.host, Some(self.port), origin))
    }
}

/// Servers are compared by host and port, regardless of where they are written.
impl Ord for Upstream {
    fn cmp(&self, other: &Self) -> Ordering {
        (&self.host, self.port).cmp(&(&other.host, other.port))
    }
}

impl PartialOrd for Upstream {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Upstream {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Upstream {}

impl fmt::Display for Upstream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

impl Route {
    /// Gives its backends the lines at which they were declared.
    pub(super) fn take_lines_from(&mut self, declared: &[Upstream]) {
        for backend in &mut self.backends {
            if backend.file.is_none()
                && let Some(same) = declared.iter().find(|same| *same == backend)
            {
                backend.clone_from(same);
            }
        }
    }
}

impl RouteTable {
    /// The servers in the proxy's files, in line order. If several routes use one line, their sites are merged.
    pub fn servers_in_files(&self) -> Vec<Dependency> {
        let route_servers = self.routes.iter().flat_map(|route| {
            route
                .backends
                .iter()
                .filter_map(|backend| backend.to_dependency(self.proxy, &route.hosts))
        });

        // The key is the file, the lines of the host and the port, and the address. The set holds the merged sites.
        let mut by_line: BTreeMap<_, (Dependency, BTreeSet<String>)> = BTreeMap::new();
        for server in route_servers.chain(self.other_servers.iter().cloned()) {
            let Origin::File {
                at,
                port_line,
                sites,
                ..
            } = &server.origin
            else {
                continue;
            };
            let key = (at.path.clone(), at.line, *port_line, server.to_string());
            let sites = sites.clone();
            let (_, merged_sites) = by_line.entry(key).or_insert((server, BTreeSet::new()));
            merged_sites.extend(sites);
        }

        let mut servers = Vec::new();
        for (mut server, merged_sites) in by_line.into_values() {
            if let Origin::File { sites, .. } = &mut server.origin {
                *sites = merged_sites.into_iter().collect();
            }
            servers.push(server);
        }
        servers
    }

    /// Copies the servers of all routes to `other_servers`, so that they survive when routes are removed or replaced.
    pub fn keep_servers(&mut self) {
        self.other_servers = self.servers_in_files();
    }

    /// Adds the servers in its files, and the backends of its routes that are not among the dependencies yet.
    pub fn add_dependencies(&self, dependencies: &mut Vec<Dependency>) {
        // Traefik labels on a service make it a dependency, unless they turn out to route elsewhere.
        dependencies.retain(|known| known.origin != Origin::Label || !self.bypasses(known));
        dependencies.extend(self.servers_in_files());

        // A server that the user only asked about still needs an entry with its real origin.
        let named = dependencies
            .iter()
            .filter(|known| known.origin != Origin::Asked);
        let mut listed_addresses: BTreeSet<_> = named
            .map(|known| (known.host.clone(), known.port))
            .collect();
        for route in &self.routes {
            for backend in &route.backends {
                let is_new = listed_addresses.insert((backend.host.clone(), Some(backend.port)));
                if is_new {
                    let is_from_own_labels = route.owner.as_ref() == Some(&backend.host);
                    let origin = if is_from_own_labels {
                        Origin::Label
                    } else {
                        Origin::LoadedRoute
                    };
                    dependencies.push(Dependency::new(&backend.host, Some(backend.port), origin));
                }
            }
        }
    }

    /// Whether the labels of this service or container declare routes with backends, but no route leads to it.
    fn bypasses(&self, labelled: &Dependency) -> bool {
        let mut own_routes = self
            .routes
            .iter()
            .filter(|route| route.owner.as_ref() == Some(&labelled.host));
        own_routes.any(|route| !route.backends.is_empty())
            && self.leading_to(labelled).next().is_none()
    }

    /// The servers that may be meant for a URL that no route takes: those declared for its host, or else those for any host.
    pub fn meant_for(&self, url: &Url) -> BTreeSet<(&str, u16)> {
        // A route with neither a file nor an owner is known only from what the proxy has loaded.
        let declared = self
            .routes
            .iter()
            .filter(|route| route.file.is_some() || route.owner.is_some());
        // Each server is paired with the host names that it serves. No names means any host.
        let route_servers = declared.flat_map(|route| {
            route
                .backends
                .iter()
                .map(|backend| (&route.hosts, (backend.host.as_str(), backend.port)))
        });
        let others = self
            .other_servers
            .iter()
            .filter_map(|server| match &server.origin {
                Origin::File { sites, .. } => Some((sites, (server.host.as_str(), server.port?))),
                _ => None,
            });

        let servers = route_servers.chain(others);
        let names_host = |sites: &[String]| sites.iter().any(|site| url.is_for(site));
        let has_server_for_host = servers.clone().any(|(sites, _)| names_host(sites));
        let meant = servers
            .filter(|(sites, _)| names_host(sites) || (!has_server_for_host && sites.is_empty()));
        meant.map(|(_, server)| server).collect()
    }
}
