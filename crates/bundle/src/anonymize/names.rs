//! Names under pseudonyms. They are numbered in the order of the alphabet, so that what is sorted stays so.

use super::hosts;
use crate::withhold::{hosts_in_values, is_setting};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::app::PROGRAMS;
use swarm_facts::bundle::Bundle;
use swarm_facts::stack::{Kind, Stack};
use swarm_facts::{FactGroup, Snapshot};

/// Common names, and words that the doctor matches: they identify no one, and they must stay where they have their literal
/// meaning.
const COMMON: &[&str] = &[
    "active",
    "addr",
    "address",
    "agent",
    "all",
    "any",
    "apache",
    "app",
    "argument",
    "asked",
    "backend",
    "bool",
    "bridge",
    "busybox",
    "cifs",
    "complete",
    "config",
    "container",
    "containerd",
    "daemon",
    "data",
    "debug",
    "default",
    "dev",
    "devel",
    "dns",
    "docker",
    "docker-desktop",
    "docker0",
    "docker_gwbridge",
    "dockerd",
    "down",
    "drain",
    "error",
    "etc",
    "eth0",
    "eth1",
    "failed",
    "false",
    "fatal",
    "file",
    "filtered",
    "grpc",
    "host",
    "hostname",
    "hosts",
    "http",
    "https",
    "id",
    "image",
    "info",
    "ingress",
    "ip",
    "kernel",
    "label",
    "labels",
    "latest",
    "leader",
    "level",
    "library",
    "linux",
    "lo",
    "local",
    "localhost",
    "log",
    "manager",
    "managers",
    "memory",
    "module",
    "msg",
    "name",
    "network",
    "networks",
    "nfs",
    "node",
    "nodes",
    "none",
    "null",
    "open",
    "opt",
    "output",
    "overlay",
    "pause",
    "peer",
    "peers",
    "port",
    "proc",
    "process",
    "proxy",
    "raft",
    "ready",
    "refused",
    "rejected",
    "remote",
    "replicas",
    "root",
    "run",
    "running",
    "sentinel",
    "server",
    "service",
    "services",
    "session",
    "shutdown",
    "socket",
    "srv",
    "stack",
    "state",
    "swarm",
    "swarmkit",
    "sys",
    "system",
    "task",
    "tasks",
    "tcp",
    "time",
    "tmp",
    "true",
    "type",
    "udp",
    "unanswered",
    "unknown",
    "unresolved",
    "usr",
    "value",
    "var",
    "variable",
    "version",
    "volume",
    "vxlan",
    "warn",
    "warning",
    "worker",
    "workers",
];

/// The parts of Traefik's labels that a name of the user's choice follows.
const BEFORE_OWN_NAME: [&str; 3] = [".middlewares.", ".routers.", ".services."];

/// Names and what stands for them.
#[derive(Default)]
pub(super) struct Names {
    nodes: BTreeSet<String>,
    stacks: BTreeSet<String>,
    services: BTreeSet<String>,
    networks: BTreeSet<String>,
    images: BTreeSet<String>,
    domains: BTreeSet<String>,
    others: BTreeSet<String>,
    /// Hosts that are no nodes, with or without a domain.
    hosts: BTreeSet<String>,
    /// By their first byte, the longest first.
    pseudonyms: BTreeMap<u8, Vec<(String, String)>>,
}

impl Names {
    fn sites<'a>(&mut self, hosts: impl Iterator<Item = &'a String>) {
        let names = hosts.filter(|host| host.parse::<std::net::IpAddr>().is_err());
        let names = names.map(|host| host.trim_start_matches(['*', '.']).trim_start_matches("tasks."));
        self.hosts.extend(names.filter(|name| !name.is_empty()).map(str::to_owned));
    }

    pub(super) fn learn(&mut self, bundle: &Bundle, snapshot: &Snapshot) {
        self.nodes.insert(bundle.manifest.host.to_string());
        for node in snapshot.nodes.get().iter().flat_map(|nodes| nodes.iter()) {
            self.nodes.insert(node.name.to_string());
        }
        for host in &snapshot.hosts {
            self.nodes.extend(host.os.get().ok().map(|os| os.hostname.clone()));
            self.nodes.extend(host.info.get().ok().map(|info| info.name.clone()));
            for probe in host.probes.get().iter().flat_map(|probes| probes.iter()) {
                self.nodes.extend(probe.peer.name.as_ref().map(ToString::to_string));
            }
            for container in host.containers.get().iter().flat_map(|all| all.iter()) {
                self.service(&container.service_name);
                self.image(&container.image);
                self.networks.extend(container.attachments.iter().map(|it| it.name.clone()));
            }
            for client in host.clients.get().iter().flat_map(|all| all.iter()) {
                self.service(client.label());
                client.image.iter().for_each(|image| self.image(image));
                for route in client.routing.iter().flat_map(|table| &table.routes) {
                    self.others.extend(
                        route.name.split('@').next().filter(|name| !name.is_empty()).map(str::to_owned),
                    );
                    route.owner.iter().for_each(|owner| self.service(owner));
                    let hosts = route.hosts.iter().chain(route.backends.iter().map(|backend| &backend.host));
                    self.sites(hosts);
                }
                self.networks.extend(client.attachments.iter().map(|it| it.name.clone()));
                let named = client
                    .dependencies
                    .iter()
                    .filter(|it| !it.is_loopback() && it.host.parse::<std::net::IpAddr>().is_err());
                named.for_each(|it| self.service(it.host.trim_start_matches("tasks.")));
            }
            for stopped in host.stopped.items() {
                self.service(&stopped.name);
                self.image(&stopped.image);
                self.networks.extend(stopped.networks.iter().cloned());
                self.sites(stopped.hosts.iter());
            }
            let requests =
                host.site_requests.peek().into_iter().flat_map(|all| &all.sent).chain(host.request.peek());
            self.sites(requests.filter_map(|request| Some(&request.url.as_ref()?.host)));
            self.others.extend(host.volumes.items().iter().map(|volume| volume.name.clone()));
            for app in host.apps.get().iter().flat_map(|apps| &apps.apps) {
                self.service(&app.service_name);
                self.image(&app.image);
            }
            for overlay in host.overlays.get().iter().flat_map(|all| all.iter()) {
                self.networks.insert(overlay.name.clone());
            }
        }
        for service in snapshot.services.get().iter().flat_map(|services| services.iter()) {
            self.stacks.extend(service.stack().map(ToOwned::to_owned));
            self.service(&service.name);
            self.image(&service.image);
            // An alias may be a template.
            self.others.extend(service.aliases().filter(|alias| !alias.contains('{')).map(ToOwned::to_owned));
        }
        snapshot.stack.get().iter().for_each(|stack| self.stack(stack));
        self.hosts.extend(hosts_in_values(bundle, snapshot));
        self.hosts.extend(hosts::named_in(bundle, snapshot));
        for entry in bundle.entries(FactGroup::ResolvConf).chain(bundle.entries(FactGroup::TaskNetns)) {
            let content = bundle.artifacts.get(&entry.artifact).map(|it| String::from_utf8_lossy(it));
            for line in content.iter().flat_map(|text| text.lines()) {
                let mut words = line.split_whitespace();
                if matches!(words.next(), Some("search" | "domain")) {
                    self.domains.extend(words.map(ToOwned::to_owned));
                }
            }
        }
        for (name, content) in bundle.artifacts.iter().filter(|(name, _)| name.starts_with("engine/")) {
            if let Ok(value) = serde_json::from_slice::<Value>(content) {
                self.json(name, &value);
            }
        }
    }

    /// The names in a stack file.
    fn stack(&mut self, stack: &Stack) {
        self.stacks.extend(stack.name.clone());
        if let Ok(known) = stack.surroundings.get() {
            self.others.extend(known.secrets.iter().chain(&known.configs).flatten().cloned());
        }
        let Ok(compose) = &stack.parsed else { return };
        for service in &compose.services {
            self.service(&service.name.value);
            service.image.iter().for_each(|image| self.image(&image.value));
            let hostname = service.hostname.iter().map(|it| &it.value);
            self.hosts.extend(service.aliases.iter().chain(&service.hosts).chain(hostname).cloned());
            self.networks.extend(service.networks().map(str::to_owned));
        }
        for resource in &compose.resources {
            let names = if resource.kind == Kind::Network { &mut self.networks } else { &mut self.others };
            names.extend(resource.name.iter().chain([&resource.key.value]).cloned());
        }
    }

    /// Names that are in no fact: of all networks, secrets and configs, and of stacks in labels.
    fn json(&mut self, artifact: &str, value: &Value) {
        match value {
            Value::Array(list) => list.iter().for_each(|value| self.json(artifact, value)),
            Value::Object(map) => {
                for (key, value) in map {
                    match (key.as_str(), value.as_str()) {
                        ("com.docker.stack.namespace", Some(name)) => drop(self.stacks.insert(name.into())),
                        ("com.docker.swarm.service.name", Some(name)) => self.service(name),
                        ("SecretName" | "ConfigName", Some(name)) => drop(self.others.insert(name.into())),
                        ("Search" | "DnsSearch", None) => {
                            let domains = value.as_array().into_iter().flatten().filter_map(Value::as_str);
                            self.domains.extend(domains.map(str::to_owned));
                        }
                        ("Name", Some(name))
                            if artifact.starts_with("engine/networks") && map.contains_key("IPAM") =>
                        {
                            self.networks.insert(name.into());
                        }
                        _ => self.json(artifact, value),
                    }
                }
            }
            _ => {}
        }
    }

    fn service(&mut self, name: &str) {
        self.services.insert(name.to_owned());
    }

    /// The parts of an image's name: registry, owners, the name itself. A known program is known by its name.
    fn image(&mut self, image: &str) {
        let name = image.split('@').next().unwrap_or_default();
        let name = match name.rsplit_once(':') {
            Some((name, tag)) if !tag.contains('/') => name,
            _ => name,
        };
        self.images.extend(name.split('/').filter(|part| !is_public(part)).map(ToOwned::to_owned));
    }

    /// Gives each name its pseudonym.
    pub(super) fn settle(&mut self) {
        let mut all: BTreeMap<String, String> = BTreeMap::new();
        // A service is named after its stack, and both after what is left of the name.
        let mut services = std::mem::take(&mut self.services);
        let mut of_stacks = Vec::new();
        for name in self.networks.iter().chain(&services).chain(&self.others) {
            let parts = self
                .stacks
                .iter()
                .filter_map(|stack| Some((stack, name.strip_prefix(stack.as_str())?.strip_prefix('_')?)));
            if let Some((stack, own)) = parts.max_by_key(|(stack, _)| stack.len()) {
                of_stacks.push((name.clone(), stack.clone(), own.to_owned()));
            }
        }
        services.extend(
            of_stacks
                .iter()
                .filter(|(name, ..)| services.contains(name))
                .map(|(_, _, own)| own.clone())
                .collect::<Vec<_>>(),
        );
        self.others.extend(of_stacks.iter().map(|(_, _, own)| own.clone()));
        // A host in a domain keeps both parts, because checks compare each of them.
        let (mut hosts, mut in_domains) = (BTreeSet::new(), Vec::new());
        // `search-1` keeps its number behind the pseudonym of the service search.
        let is_numbered = |name: &str| {
            name.rsplit_once('-')
                .is_some_and(|(service, slot)| services.contains(service) && slot.parse::<u32>().is_ok())
        };
        for name in self.hosts.iter().filter(|name| hosts::is_private(name) && !is_numbered(name)) {
            match name.split_once('.') {
                Some((host, domain)) if domain.contains('.') => {
                    self.domains.insert(domain.to_owned());
                    in_domains.push((name, host, domain));
                }
                Some(_) if swarm_redaction::is_domain(name) => drop(self.domains.insert(name.clone())),
                _ => hosts.extend(
                    name.split('.').filter(|it| !swarm_redaction::is_ordinary(it)).map(str::to_owned),
                ),
            }
        }
        let kinds = [
            ("node", &self.nodes),
            ("stack", &self.stacks),
            ("service", &services),
            ("network", &self.networks),
            ("domain", &self.domains),
            ("image", &self.images),
            ("name", &self.others),
            ("host", &hosts),
        ];
        for (kind, names) in kinds {
            let names: Vec<&String> = names.iter().filter(|name| is_identifying(name)).collect();
            let width = names.len().to_string().len();
            for (at, name) in names.into_iter().enumerate() {
                let number = at + 1;
                let top = if kind == "domain" && name.contains('.') { ".example" } else { "" };
                all.entry(name.clone()).or_insert_with(|| format!("{kind}-{number:0width$}{top}"));
            }
        }
        for (number, (name, host, domain)) in (hosts.len() + 1..).zip(in_domains) {
            let own = || if is_identifying(host) { format!("host-{number}") } else { host.to_owned() };
            let host = all.get(host).cloned().unwrap_or_else(own);
            let whole = format!("{host}.{}", all.get(domain).map_or(domain, String::as_str));
            all.entry(name.clone()).or_insert(whole);
        }
        for (name, stack, own) in of_stacks {
            let of = |part: &String| all.get(part).unwrap_or(part).clone();
            let whole = format!("{}_{}", of(&stack), of(&own));
            all.insert(name, whole);
        }
        // `SHOP_URL` names the service shop; `DB_HOST` names nothing.
        for (name, pseudonym) in all.clone().iter().filter(|(name, _)| !swarm_redaction::is_ordinary(name)) {
            for capitals in [name.to_uppercase(), name.to_uppercase().replace('-', "_")] {
                all.entry(capitals).or_insert_with(|| pseudonym.to_uppercase());
            }
        }
        self.services = services;
        self.pseudonyms.clear();
        for (name, pseudonym) in all {
            let Some(first) = name.bytes().next() else { continue };
            self.pseudonyms.entry(first).or_default().push((name, pseudonym));
        }
        for names in self.pseudonyms.values_mut() {
            names.sort_by_key(|(name, _)| std::cmp::Reverse(name.len()));
        }
    }

    /// A text with pseudonyms in the place of whole names.
    pub(super) fn replaced(&self, text: &str) -> String {
        let bytes = text.as_bytes();
        let mut replaced = String::new();
        let (mut copied, mut at) = (0, 0);
        while at < bytes.len() {
            let begins = at == 0 || !bytes[at - 1].is_ascii_alphanumeric() || escaped(bytes, at);
            let candidates = if begins { self.pseudonyms.get(&bytes[at]) } else { None };
            let found = candidates.and_then(|names| {
                names.iter().find(|(name, _)| {
                    let ends = at + name.len();
                    // Between two dots stands a part of a property's name, such as `nifi.web.http.port`.
                    let inner = at > 0
                        && bytes[at - 1] == b'.'
                        && bytes.get(ends) == Some(&b'.')
                        && !BEFORE_OWN_NAME.iter().any(|part| bytes[..at].ends_with(part.as_bytes()));
                    bytes[at..].starts_with(name.as_bytes())
                        && !bytes.get(ends).is_some_and(u8::is_ascii_alphanumeric)
                        && !inner
                        && !is_in_setting(text, at, ends)
                })
            });
            match found {
                Some((name, pseudonym)) => {
                    replaced.push_str(&text[copied..at]);
                    replaced.push_str(pseudonym);
                    at += name.len();
                    copied = at;
                }
                None => at += 1,
            }
        }
        replaced.push_str(&text[copied..]);
        replaced
    }
}

/// Whether a range is a part of the name of a variable that checks read, such as `KAFKA_ZOOKEEPER_CONNECT`.
fn is_in_setting(text: &str, start: usize, end: usize) -> bool {
    let is_of_name = |char: char| char.is_ascii_uppercase() || char.is_ascii_digit() || char == '_';
    let first = text[..start].trim_end_matches(is_of_name).len();
    let last = text.len() - text[end..].trim_start_matches(is_of_name).len();
    last - first > end - start && is_setting(&text[first..last])
}

/// Whether what stands before is the letter of an escaped line end, as in `\nname`.
fn escaped(bytes: &[u8], at: usize) -> bool {
    at > 1 && bytes[at - 2] == b'\\' && matches!(bytes[at - 1], b'n' | b't' | b'r')
}

/// Parts of public images that checks know by name, beside those of [`PROGRAMS`].
const PUBLIC: &[&str] = &[
    "adguardhome",
    "agent",
    "bind9",
    "bitnami",
    "bitnamilegacy",
    "caddy",
    "caddy-docker-proxy",
    "clickhouse-server",
    "containrrr",
    "coredns",
    "couchdb",
    "diun",
    "dnsmasq",
    "docker",
    "docker.io",
    "ghcr.io",
    "gitea",
    "gitlab-ce",
    "gitlab-ee",
    "haproxy",
    "influxdb",
    "library",
    "mariadb-galera",
    "minio",
    "mysql",
    "nats",
    "neo4j",
    "nginx",
    "nginx-proxy",
    "nginx-unprivileged",
    "nickfedor",
    "ollama",
    "openresty",
    "opensearch",
    "openvpn",
    "pihole",
    "portainer",
    "portainer-ce",
    "portainer-ee",
    "postgis",
    "postgres",
    "postgresql",
    "prometheus",
    "qdrant",
    "quay.io",
    "redis-sentinel",
    "statsd",
    "swarmpit",
    "timescaledb",
    "traefik",
    "unbound",
    "vault",
    "watchtower",
    "wg-easy",
    "wireguard",
];

/// Whether this part of an image's name is that of a public program.
fn is_public(part: &str) -> bool {
    PUBLIC.contains(&part)
        || PROGRAMS.iter().any(|program| program.name == part || program.images.contains(&part))
}

/// Whether a name is identifying: not a common word, the name of a known program, a number or a single letter.
fn is_identifying(name: &str) -> bool {
    name.len() > 1
        && !is_public(name)
        && !COMMON.contains(&name)
        && name.bytes().any(|byte| byte.is_ascii_alphabetic())
}

#[cfg(test)]
mod tests {
    use super::Names;

    fn named(services: &[&str], stacks: &[&str]) -> Names {
        let mut names = Names::default();
        names.nodes.insert("db1.corp.example".into());
        names.nodes.insert("db1".into());
        names.services.extend(services.iter().map(ToString::to_string));
        names.stacks.extend(stacks.iter().map(ToString::to_string));
        names.settle();
        names
    }

    #[test]
    fn whole_names_are_replaced_and_the_longest_first() {
        let names = named(&["web", "web-front"], &[]);
        assert_eq!(
            names.replaced("web web-front webs web.1.abc \"web\" db1.corp.example db1: x\\nweb"),
            "service-1 service-2 webs service-1.1.abc \"service-1\" node-2 node-1: x\\nservice-1"
        );
    }

    #[test]
    fn a_service_keeps_to_its_stack() {
        let names = named(&["shop_web", "shop_db", "other"], &["shop"]);
        let web = names.replaced("shop_web");
        assert_eq!(web, format!("{}_{}", names.replaced("shop"), names.replaced("web")));
        assert_ne!(web, names.replaced("shop_db"));
    }

    #[test]
    fn common_words_stay() {
        let names = named(&["node", "running", "1", "x"], &[]);
        assert_eq!(names.replaced("node running 1 x"), "node running 1 x");
    }

    #[test]
    fn images_go_in_parts() {
        let mut names = Names::default();
        names.image("registry.corp.example:5000/team/nifi:1.28@sha256:00");
        names.image("registry.corp.example:5000/team/front:2");
        names.settle();
        let said = names.replaced("registry.corp.example:5000/team/nifi:1.28");
        assert!(said.ends_with("/nifi:1.28") && !said.contains("corp") && !said.contains("team"), "{said}");
    }
}
