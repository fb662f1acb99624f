//! The sheets of objects that several services share: the swarm, a stack, a network, a volume.

use super::sheet::{Row, Section, join_present, row};
use super::{SheetBuilder, node, settings};
use std::collections::BTreeSet;
use swarm_facts::network::Network;
use swarm_facts::service::Service;
use swarm_model::Subject;

impl<'a> SheetBuilder<'a> {
    pub(super) fn swarm(&self) -> Vec<Section> {
        let snapshot = self.ctx.snapshot;
        let nodes = snapshot
            .nodes
            .items()
            .iter()
            .map(|node| row(&node.name, node::summarize(node)));
        // Without the managers' list of services, show the names that this node knows.
        let lacks_services = snapshot.services.get().is_err();
        let known_names = lacks_services.then(|| row("", self.list_known_names()));
        vec![
            Section::new("Nodes", nodes),
            self.services(|_| true),
            Section::new("Known here", known_names),
        ]
    }

    pub(super) fn stack(&self, name: &str) -> Vec<Section> {
        let is_in_stack = |service: &Service| service.stack() == Some(name);
        let findings = self.findings(
            |place| matches!(place, Subject::Service(subject) if self.ctx.services_called(subject).any(is_in_stack)),
        );

        let mut calls = BTreeSet::new();
        for client in &self.workloads {
            if client.service.is_some_and(is_in_stack) {
                let servers: BTreeSet<_> = client
                    .dependencies
                    .iter()
                    .map(ToString::to_string)
                    .collect();
                calls.insert((client.name, join_present(servers)));
            }
        }

        vec![
            findings,
            self.services(is_in_stack),
            Section::new(
                "Connections",
                calls.into_iter().map(|(name, servers)| row(name, servers)),
            )
            .untrusted(),
        ]
    }

    /// One row for each service, the most recently changed first.
    fn services(&self, is_wanted: impl Fn(&Service) -> bool) -> Section {
        const MAX_SERVICES: usize = 50;
        let mut services: Vec<&'a Service> = self
            .ctx
            .snapshot
            .services
            .items()
            .iter()
            .filter(|service| is_wanted(service))
            .collect();
        services.sort_by_key(|service| std::cmp::Reverse(service.updated));

        let rows = services
            .iter()
            .take(MAX_SERVICES)
            .map(|service| self.service_row(service));
        Section {
            omitted: services.len().saturating_sub(MAX_SERVICES),
            ..Section::up_to(MAX_SERVICES, "Services", rows)
        }
    }

    fn service_row(&self, service: &Service) -> Row {
        let was_updated = service.previous_image.is_some();
        let verb = if was_updated { "updated" } else { "created" };
        let change = format!("{} {}", verb, self.ago(service.updated));
        let image_without_digest = service.image.split('@').next().unwrap_or_default();
        let ports = join_present(service.ports.iter().map(settings::describe_port));
        row(
            &service.name,
            join_present([
                &self.replicas(service),
                image_without_digest,
                &ports,
                &change,
            ]),
        )
    }

    pub(super) fn network(&self, name: &str) -> Vec<Section> {
        let mut views = Vec::new();
        let mut peers = Vec::new();
        for host in self.hosts() {
            for network in host
                .networks
                .items()
                .iter()
                .filter(|network| network.name == name)
            {
                let names = network
                    .peers
                    .iter()
                    .flatten()
                    .map(|peer| self.ctx.name_of(peer.addr));
                peers.push(row(&host.name, join_present(names)));
                views.push(network);
            }
        }

        // Each node has its own view of the network. Show the one with the most endpoints.
        let Some(network) = views
            .into_iter()
            .max_by_key(|network| network.records.as_ref().map(Vec::len))
        else {
            return Vec::new();
        };
        let mut endpoints = Vec::new();
        for record in network.records.iter().flatten() {
            let node = join_present(record.host.map(|addr| self.ctx.name_of(addr)));
            endpoints.push(row(record.addr, join_present([&record.name, &node])));
        }

        vec![
            self.findings(|place| matches!(place, Subject::Network(subject) if subject == name)),
            Section::new("Settings", network_settings(network)),
            // A service with a published port has a VIP on the ingress network without listing that network.
            self.services(|service| {
                service.networks.iter().any(|id| id == network.id.as_str())
                    || service.vips.iter().any(|(id, _)| *id == network.id)
            }),
            Section::new("The peers that each node knows", peers),
            Section::new("Endpoints", endpoints),
        ]
    }

    pub(super) fn volume(&self, name: &str) -> Vec<Section> {
        let mut users = Vec::new();
        let mut nodes = BTreeSet::new();
        for service in self.ctx.snapshot.services.items() {
            for mount in service.mounts.iter().filter(|mount| mount.source == name) {
                users.push(row(
                    &service.name,
                    format!("at {} ({})", mount.target, settings::describe_mount(mount)),
                ));
                let started = self
                    .ctx
                    .tasks_of(service)
                    .filter(|task| task.container.is_some());
                for task in started {
                    let usage = format!(
                        "a task of {} ({} {})",
                        service.name,
                        task.state,
                        self.ago(task.since)
                    );
                    nodes.insert((self.node_of(task), usage));
                }
            }
        }

        vec![
            self.findings(
                |place| matches!(place, Subject::Service(subject) if users.iter().any(|user| user.key == *subject)),
            ),
            Section::new("Mounted by", users),
            Section::new(
                "Used on (a local volume has separate data on each node)",
                nodes.into_iter().map(|(node, task)| row(node, task)),
            ),
        ]
    }
}

fn network_settings(network: &Network) -> [Row; 5] {
    let flags = [
        (network.ingress, "ingress"),
        (network.internal, "internal"),
        (network.encrypted, "encrypted"),
        (network.attachable, "attachable"),
    ];
    let options = flags
        .into_iter()
        .filter_map(|(is_set, word)| is_set.then_some(word));
    let mtu = match network.mtu {
        Some(mtu) => mtu.to_string(),
        None => "the default".to_owned(),
    };

    [
        row(
            "driver",
            format!("{}, scope {}", network.driver, network.scope),
        ),
        row("subnets", join_present(&network.subnets)),
        row("MTU", mtu),
        row("VNIs", join_present(&network.vnis)),
        row("options", join_present(options)),
    ]
}
