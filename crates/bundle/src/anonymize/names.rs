//! Names under pseudonyms. They are numbered in the order of the alphabet, so that what is sorted stays so.

use super::common_names::{is_identifying, is_public};
use super::hosts;
use super::replacer::Replacer;
use crate::withhold::hosts_in_values;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::bundle::Bundle;
use swarm_facts::connection::Client;
use swarm_facts::stack::{Kind, Stack};
use swarm_facts::{FactGroup, Host, Snapshot};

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
    replacer: Replacer,
}

impl Names {
    fn sites<'a>(&mut self, hosts: impl Iterator<Item = &'a String>) {
        let names = hosts.filter(|host| host.parse::<std::net::IpAddr>().is_err());
        let names = names.map(|host| {
            host.trim_start_matches(['*', '.'])
                .trim_start_matches("tasks.")
        });
        self.hosts
            .extend(names.filter(|name| !name.is_empty()).map(str::to_owned));
    }

    /// Notes all names in a bundle.
    pub(super) fn learn(&mut self, bundle: &Bundle, snapshot: &Snapshot) {
        self.nodes.insert(bundle.manifest.host.to_string());
        self.nodes.extend(
            snapshot
                .nodes
                .items()
                .iter()
                .map(|node| node.name.to_string()),
        );
        for host in &snapshot.hosts {
            self.host(host);
            self.containers(host);
        }
        for service in snapshot.services.items() {
            self.stacks.extend(service.stack().map(ToOwned::to_owned));
            self.service(&service.name);
            self.image(&service.image);
            // An alias may be a template.
            self.others.extend(
                service
                    .aliases()
                    .filter(|alias| !alias.contains('{'))
                    .map(ToOwned::to_owned),
            );
        }
        if let Some(stack) = snapshot.stack.peek() {
            self.stack(stack);
        }
        self.hosts.extend(hosts_in_values(bundle, snapshot));
        self.hosts.extend(hosts::named_in(bundle, snapshot));
        self.search_domains(bundle);
        for (name, content) in &bundle.artifacts {
            if name.starts_with("engine/")
                && let Ok(value) = serde_json::from_slice::<Value>(content)
            {
                self.json(name, &value);
            }
        }
    }

    /// The names of a node, its peers, volumes and overlays, and of the sites that it has requested.
    fn host(&mut self, host: &Host) {
        self.nodes
            .extend(host.os.peek().map(|os| os.hostname.clone()));
        self.nodes
            .extend(host.info.peek().map(|info| info.name.clone()));
        for probe in host.probes.items() {
            self.nodes
                .extend(probe.peer.name.as_ref().map(ToString::to_string));
        }
        self.others.extend(
            host.volumes
                .items()
                .iter()
                .map(|volume| volume.name.clone()),
        );
        self.networks.extend(
            host.overlays
                .items()
                .iter()
                .map(|overlay| overlay.name.clone()),
        );
        let requests = host
            .site_requests
            .peek()
            .into_iter()
            .flat_map(|all| &all.sent)
            .chain(host.request.peek());
        self.sites(requests.filter_map(|request| Some(&request.url.as_ref()?.host)));
    }

    fn containers(&mut self, host: &Host) {
        for container in host.containers.items() {
            self.service(&container.service_name);
            self.image(&container.image);
            self.networks.extend(
                container
                    .attachments
                    .iter()
                    .map(|attachment| attachment.name.clone()),
            );
        }
        for client in host.clients.items() {
            self.client(client);
        }
        if let Some(inventory) = host.inventory.peek() {
            for container in &inventory.plain {
                self.service(&container.name);
            }
            for task in &inventory.tasks {
                self.service(&task.service);
            }
        }
        for stopped in host.stopped.items() {
            self.service(&stopped.name);
            self.image(&stopped.image);
            self.networks.extend(stopped.networks.iter().cloned());
            self.sites(stopped.hosts.iter());
        }
        for app in host.apps.peek().iter().flat_map(|apps| &apps.apps) {
            self.service(&app.service_name);
            self.image(&app.image);
        }
    }

    /// The names of a container, of its routes and of the servers that it uses.
    fn client(&mut self, client: &Client) {
        self.service(client.label());
        if let Some(image) = &client.image {
            self.image(image);
        }
        self.networks.extend(
            client
                .attachments
                .iter()
                .map(|attachment| attachment.name.clone()),
        );
        for route in client.routing.iter().flat_map(|table| &table.routes) {
            let without_provider = route.name.split('@').next();
            self.others.extend(
                without_provider
                    .filter(|name| !name.is_empty())
                    .map(str::to_owned),
            );
            self.services.extend(route.owner.clone());
            self.sites(
                route
                    .hosts
                    .iter()
                    .chain(route.backends.iter().map(|backend| &backend.host)),
            );
        }
        for server in &client.dependencies {
            if !server.is_loopback() && server.host.parse::<std::net::IpAddr>().is_err() {
                self.service(server.host.trim_start_matches("tasks."));
            }
        }
    }

    fn search_domains(&mut self, bundle: &Bundle) {
        for entry in bundle
            .entries(FactGroup::ResolvConf)
            .chain(bundle.entries(FactGroup::TaskNetns))
        {
            let Some(content) = bundle.artifacts.get(&entry.artifact) else {
                continue;
            };
            for line in String::from_utf8_lossy(content).lines() {
                let mut words = line.split_whitespace();
                if matches!(words.next(), Some("search" | "domain")) {
                    self.domains.extend(words.map(ToOwned::to_owned));
                }
            }
        }
    }

    /// The names in a stack file.
    fn stack(&mut self, stack: &Stack) {
        self.stacks.extend(stack.name.clone());
        if let Ok(known) = stack.surroundings.get() {
            self.others.extend(
                known
                    .secrets
                    .iter()
                    .chain(&known.configs)
                    .flatten()
                    .cloned(),
            );
        }
        let Ok(compose) = &stack.parsed else { return };
        for service in &compose.services {
            self.service(&service.name.value);
            service
                .image
                .iter()
                .for_each(|image| self.image(&image.value));
            let hostname = service.hostname.iter().map(|it| &it.value);
            self.hosts.extend(
                service
                    .aliases
                    .iter()
                    .chain(&service.hosts)
                    .chain(hostname)
                    .cloned(),
            );
            self.networks.extend(service.networks().map(str::to_owned));
        }
        for resource in &compose.resources {
            let names = if resource.kind == Kind::Network {
                &mut self.networks
            } else {
                &mut self.others
            };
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
                        ("com.docker.stack.namespace", Some(name)) => {
                            self.stacks.insert(name.into());
                        }
                        ("com.docker.swarm.service.name", Some(name)) => self.service(name),
                        ("SecretName" | "ConfigName", Some(name)) => {
                            self.others.insert(name.into());
                        }
                        ("Search" | "DnsSearch", None) => {
                            let domains = value
                                .as_array()
                                .into_iter()
                                .flatten()
                                .filter_map(Value::as_str);
                            self.domains.extend(domains.map(str::to_owned));
                        }
                        ("Name", Some(name))
                            if artifact.starts_with("engine/networks")
                                && map.contains_key("IPAM") =>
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
        self.images.extend(
            name.split('/')
                .filter(|part| !is_public(part))
                .map(ToOwned::to_owned),
        );
    }

    /// Gives each name its pseudonym.
    pub(super) fn settle(&mut self) {
        let in_stacks = self.split_off_stacks();
        let (hosts, in_domains) = self.split_off_domains();
        let mut pseudonyms = self.numbered(&hosts);
        // A name of two parts keeps both, because checks compare each of them.
        for (number, (host, domain)) in (hosts.len() + 1..).zip(in_domains) {
            let new_host = match pseudonyms.get(&host) {
                Some(known) => known.clone(),
                None if is_identifying(&host) => format!("host-{number}"),
                None => host.clone(),
            };
            let whole = format!("{new_host}.{}", pseudonyms.get(&domain).unwrap_or(&domain));
            pseudonyms
                .entry(format!("{host}.{domain}"))
                .or_insert(whole);
        }
        for (stack, own) in in_stacks {
            let whole = format!(
                "{}_{}",
                pseudonyms.get(&stack).unwrap_or(&stack),
                pseudonyms.get(&own).unwrap_or(&own)
            );
            pseudonyms.insert(format!("{stack}_{own}"), whole);
        }
        add_capitals(&mut pseudonyms);
        self.replacer = Replacer::new(pseudonyms);
    }

    /// Splits each name like `shop_web` into its stack and its own part, and learns that part.
    fn split_off_stacks(&mut self) -> Vec<(String, String)> {
        let (mut split, mut short_services) = (Vec::new(), Vec::new());
        for name in self
            .networks
            .iter()
            .chain(&self.services)
            .chain(&self.others)
        {
            let parts = self.stacks.iter().filter_map(|stack| {
                Some((stack, name.strip_prefix(stack.as_str())?.strip_prefix('_')?))
            });
            let Some((stack, own)) = parts.max_by_key(|(stack, _)| stack.len()) else {
                continue;
            };
            if self.services.contains(name) {
                short_services.push(own.to_owned());
            }
            split.push((stack.clone(), own.to_owned()));
        }
        self.services.extend(short_services);
        self.others.extend(split.iter().map(|(_, own)| own.clone()));
        split
    }

    /// Learns the domains of the hosts. Returns the hosts without one, and the others split into host and domain.
    fn split_off_domains(&mut self) -> (BTreeSet<String>, Vec<(String, String)>) {
        let (mut plain, mut split) = (BTreeSet::new(), Vec::new());
        for name in &self.hosts {
            if !hosts::is_private(name) || self.is_service_with_slot(name) {
                continue;
            }
            if let Some((host, domain)) = name.split_once('.')
                && domain.contains('.')
            {
                self.domains.insert(domain.to_owned());
                split.push((host.to_owned(), domain.to_owned()));
            } else if name.contains('.') && swarm_redaction::is_domain(name) {
                self.domains.insert(name.clone());
            } else {
                plain.extend(
                    name.split('.')
                        .filter(|part| !swarm_redaction::is_ordinary(part))
                        .map(str::to_owned),
                );
            }
        }
        (plain, split)
    }

    /// `search-1` keeps its number behind the pseudonym of the service search.
    fn is_service_with_slot(&self, name: &str) -> bool {
        name.rsplit_once('-').is_some_and(|(service, slot)| {
            self.services.contains(service) && slot.parse::<u32>().is_ok()
        })
    }

    /// Pseudonyms such as `node-2`. A name of several kinds is called after the first.
    fn numbered(&self, hosts: &BTreeSet<String>) -> BTreeMap<String, String> {
        let kinds = [
            ("node", &self.nodes),
            ("stack", &self.stacks),
            ("service", &self.services),
            ("network", &self.networks),
            ("domain", &self.domains),
            ("image", &self.images),
            ("name", &self.others),
            ("host", hosts),
        ];
        let mut pseudonyms = BTreeMap::new();
        for (kind, names) in kinds {
            let names: Vec<&String> = names.iter().filter(|name| is_identifying(name)).collect();
            let width = names.len().to_string().len();
            for (number, name) in (1..).zip(names) {
                let top = if kind == "domain" && name.contains('.') {
                    ".example"
                } else {
                    ""
                };
                pseudonyms
                    .entry(name.clone())
                    .or_insert_with(|| format!("{kind}-{number:0width$}{top}"));
            }
        }
        pseudonyms
    }

    /// A text with pseudonyms in the place of whole names.
    pub(super) fn replaced(&self, text: &str) -> String {
        self.replacer.replaced(text)
    }
}

/// Adds each name as variables spell it. `SHOP_URL` names the service shop; `DB_HOST` names nothing.
fn add_capitals(pseudonyms: &mut BTreeMap<String, String>) {
    for (name, pseudonym) in pseudonyms.clone() {
        if swarm_redaction::is_ordinary(&name) {
            continue;
        }
        for capitals in [name.to_uppercase(), name.to_uppercase().replace('-', "_")] {
            pseudonyms
                .entry(capitals)
                .or_insert_with(|| pseudonym.to_uppercase());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Names;

    fn named(services: &[&str], stacks: &[&str]) -> Names {
        let mut names = Names::default();
        names.nodes.insert("db1.corp.example".into());
        names.nodes.insert("db1".into());
        names
            .services
            .extend(services.iter().map(ToString::to_string));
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
        assert_eq!(
            web,
            format!("{}_{}", names.replaced("shop"), names.replaced("web"))
        );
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
        assert!(
            said.ends_with("/nifi:1.28") && !said.contains("corp") && !said.contains("team"),
            "{said}"
        );
    }
}
