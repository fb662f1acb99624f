//! Collects the names in a bundle that need a pseudonym.

use super::Names;
use crate::anonymize::common_names::is_public;
use crate::anonymize::hosts;
use crate::withhold::hosts_in_values;
use serde_json::Value;
use swarm_facts::bundle::Bundle;
use swarm_facts::connection::Client;
use swarm_facts::stack::{Kind, Stack};
use swarm_facts::{FactGroup, Host, Snapshot};

impl Names {
    /// Learns host names without a leading `*.` or `tasks.`. Addresses are skipped.
    fn learn_sites<'a>(&mut self, hosts: impl Iterator<Item = &'a String>) {
        for host in hosts {
            let is_address = host.parse::<std::net::IpAddr>().is_ok();
            let name = host
                .trim_start_matches(['*', '.'])
                .trim_start_matches("tasks.");
            if !is_address && !name.is_empty() {
                self.hosts.insert(name.to_owned());
            }
        }
    }

    pub(in crate::anonymize) fn learn(&mut self, bundle: &Bundle, snapshot: &Snapshot) {
        self.nodes.insert(bundle.manifest.host.to_string());
        self.nodes.extend(
            snapshot
                .nodes
                .items()
                .iter()
                .map(|node| node.name.to_string()),
        );
        for host in &snapshot.hosts {
            self.learn_host(host);
            self.learn_containers(host);
        }

        for service in snapshot.services.items() {
            self.stacks.extend(service.stack().map(ToOwned::to_owned));
            self.learn_service(&service.name);
            self.learn_image(&service.image);
            // An alias with a brace is a template, not a name.
            self.others.extend(
                service
                    .aliases()
                    .filter(|alias| !alias.contains('{'))
                    .map(ToOwned::to_owned),
            );
        }
        if let Some(stack) = snapshot.stack.peek() {
            self.learn_stack_file(stack);
        }

        self.hosts.extend(hosts_in_values(bundle, snapshot));
        self.hosts.extend(hosts::find_host_names(bundle, snapshot));
        self.learn_search_domains(bundle);
        for (name, content) in &bundle.artifacts {
            let is_api_answer = name.starts_with("engine/");
            if is_api_answer && let Ok(value) = serde_json::from_slice::<Value>(content) {
                self.learn_from_json(name, &value);
            }
        }
    }

    /// The names of a node, its peers, volumes and overlays, and of the sites that it has requested.
    fn learn_host(&mut self, host: &Host) {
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
            .flat_map(|requests| &requests.sent)
            .chain(host.request.peek());
        self.learn_sites(requests.filter_map(|request| Some(&request.url.as_ref()?.host)));
    }

    fn learn_containers(&mut self, host: &Host) {
        for container in host.containers.items() {
            self.learn_service(&container.service_name);
            self.learn_image(&container.image);
            self.networks.extend(
                container
                    .attachments
                    .iter()
                    .map(|attachment| attachment.name.clone()),
            );
        }

        for client in host.clients.items() {
            self.learn_client(client);
        }
        if let Some(inventory) = host.inventory.peek() {
            for container in &inventory.plain {
                self.learn_service(&container.name);
            }
            for task in &inventory.tasks {
                self.learn_service(&task.service);
            }
        }

        for stopped in host.stopped.items() {
            self.learn_service(&stopped.name);
            self.learn_image(&stopped.image);
            self.networks.extend(stopped.networks.iter().cloned());
            self.learn_sites(stopped.hosts.iter());
        }
        for app in host.apps.peek().iter().flat_map(|apps| &apps.apps) {
            self.learn_service(&app.service_name);
            self.learn_image(&app.image);
        }
    }

    /// The names of a container, of its routes and of the servers that it uses.
    fn learn_client(&mut self, client: &Client) {
        self.learn_service(client.label());
        if let Some(image) = &client.image {
            self.learn_image(image);
        }
        self.networks.extend(
            client
                .attachments
                .iter()
                .map(|attachment| attachment.name.clone()),
        );

        for route in client.routing.iter().flat_map(|table| &table.routes) {
            // Traefik appends the provider to the name of a router, as in `web@swarm`.
            let without_provider = route.name.split('@').next();
            self.others.extend(
                without_provider
                    .filter(|name| !name.is_empty())
                    .map(str::to_owned),
            );
            self.services.extend(route.owner.clone());
            self.learn_sites(
                route
                    .hosts
                    .iter()
                    .chain(route.backends.iter().map(|backend| &backend.host)),
            );
        }

        for server in &client.dependencies {
            let is_address = server.host.parse::<std::net::IpAddr>().is_ok();
            if !server.is_loopback() && !is_address {
                // Swarm resolves `tasks.db` to the tasks of the service `db`.
                self.learn_service(server.host.trim_start_matches("tasks."));
            }
        }
    }

    /// Learns the domains from lines of resolv.conf such as `search corp.example`, on the host and in tasks.
    fn learn_search_domains(&mut self, bundle: &Bundle) {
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

    fn learn_stack_file(&mut self, stack: &Stack) {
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
            self.learn_service(&service.name.value);
            if let Some(image) = &service.image {
                self.learn_image(&image.value);
            }
            let hostname = service.hostname.iter().map(|hostname| &hostname.value);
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

    /// Learns the names that only the raw API answers have: all networks, secrets and configs, and the stacks in labels.
    fn learn_from_json(&mut self, artifact: &str, value: &Value) {
        match value {
            Value::Array(list) => {
                for item in list {
                    self.learn_from_json(artifact, item);
                }
            }
            Value::Object(map) => {
                // The containers and peers inside a network have a `Name` too, but no `IPAM`.
                let is_network =
                    artifact.starts_with("engine/networks") && map.contains_key("IPAM");
                for (key, value) in map {
                    match (key.as_str(), value.as_str()) {
                        ("com.docker.stack.namespace", Some(name)) => {
                            self.stacks.insert(name.into());
                        }
                        ("com.docker.swarm.service.name", Some(name)) => self.learn_service(name),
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
                        ("Name", Some(name)) if is_network => {
                            self.networks.insert(name.into());
                        }
                        _ => self.learn_from_json(artifact, value),
                    }
                }
            }
            _ => {}
        }
    }

    fn learn_service(&mut self, name: &str) {
        self.services.insert(name.to_owned());
    }

    /// Learns the registry, owners and name of an image. Public names are left out, because checks recognize programs by them.
    pub(super) fn learn_image(&mut self, image: &str) {
        let without_digest = image.split('@').next().unwrap_or_default();
        // In `registry:5000/app`, the colon starts a port and not a tag.
        let repository = match without_digest.rsplit_once(':') {
            Some((repository, tag)) if !tag.contains('/') => repository,
            _ => without_digest,
        };
        self.images.extend(
            repository
                .split('/')
                .filter(|part| !is_public(part))
                .map(ToOwned::to_owned),
        );
    }
}
