//! What several services share: the swarm, a stack, a network, a volume.

use super::sheet::{Section, join_present, row};
use super::{Showing, node, settings};
use std::collections::BTreeSet;
use swarm_facts::service::Service;
use swarm_model::Subject;

impl<'a> Showing<'a> {
    pub(super) fn swarm(&self) -> Vec<Section> {
        let snapshot = self.ctx.snapshot;
        let nodes = snapshot
            .nodes
            .items()
            .iter()
            .map(|node| row(&node.name, node::listed(node)));
        let unlisted = snapshot
            .services
            .get()
            .err()
            .map(|_| row("", self.listing()));
        vec![
            Section::new("Nodes", nodes),
            self.services(|_| true),
            Section::new("Known here", unlisted),
        ]
    }

    pub(super) fn stack(&self, name: &str) -> Vec<Section> {
        let is_member = |service: &Service| service.stack() == Some(name);
        let findings = self.findings(
            |place| matches!(place, Subject::Service(own) if self.ctx.services_called(own).any(is_member)),
        );
        let members = self
            .client_services
            .iter()
            .filter(|client_service| client_service.service.is_some_and(is_member));
        let calls: BTreeSet<_> = members
            .map(|client_service| {
                (
                    client_service.name,
                    join_present(BTreeSet::from_iter(
                        client_service.dependencies.iter().map(ToString::to_string),
                    )),
                )
            })
            .collect();
        vec![
            findings,
            self.services(is_member),
            Section::new(
                "Connections",
                calls.into_iter().map(|(name, to)| row(name, to)),
            )
            .untrusted(),
        ]
    }

    /// One line for each, the one that changed last first.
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
        let rows = services.iter().take(MAX_SERVICES).map(|service| {
            let change = format!(
                "{} {}",
                if service.previous_image.is_some() {
                    "updated"
                } else {
                    "created"
                },
                self.ago(service.updated)
            );
            let image = service
                .image
                .split('@')
                .next()
                .unwrap_or_default()
                .to_owned();
            row(
                &service.name,
                join_present([
                    self.replicas(service),
                    image,
                    join_present(service.ports.iter().map(settings::port)),
                    change,
                ]),
            )
        });
        Section {
            omitted: services.len().saturating_sub(MAX_SERVICES),
            ..Section::up_to(MAX_SERVICES, "Services", rows)
        }
    }

    pub(super) fn network(&self, name: &str) -> Vec<Section> {
        let seen = || {
            self.hosts()
                .flat_map(|host| {
                    host.networks
                        .items()
                        .iter()
                        .map(move |network| (host, network))
                })
                .filter(|(_, network)| network.name == name)
        };
        let Some((_, network)) =
            seen().max_by_key(|(_, network)| network.records.as_ref().map(Vec::len))
        else {
            return Vec::new();
        };
        let flags = [
            (network.ingress, "ingress"),
            (network.internal, "internal"),
            (network.encrypted, "encrypted"),
            (network.attachable, "attachable"),
        ];
        let settings = [
            row(
                "driver",
                format!("{}, scope {}", network.driver, network.scope),
            ),
            row("subnets", join_present(&network.subnets)),
            row(
                "MTU",
                network
                    .mtu
                    .map_or_else(|| "the default".to_owned(), |mtu| mtu.to_string()),
            ),
            row("VNIs", join_present(&network.vnis)),
            row(
                "options",
                join_present(
                    flags
                        .into_iter()
                        .filter_map(|(is_set, word)| is_set.then_some(word)),
                ),
            ),
        ];
        let peers = seen().map(|(host, own)| {
            row(
                &host.name,
                join_present(
                    own.peers
                        .iter()
                        .flatten()
                        .map(|peer| self.ctx.name_of(peer.addr)),
                ),
            )
        });
        let endpoints = network.records.iter().flatten().map(|record| {
            row(
                record.addr,
                join_present([
                    record.name.clone(),
                    join_present(record.host.map(|addr| self.ctx.name_of(addr))),
                ]),
            )
        });
        vec![
            self.findings(|place| matches!(place, Subject::Network(own) if own == name)),
            Section::new("Settings", settings),
            self.services(|service| {
                service.networks.iter().any(|id| id == network.id.as_str())
                    || service.vips.iter().any(|(id, _)| *id == network.id)
            }),
            Section::new("The peers that each node knows", peers),
            Section::new("Endpoints", endpoints),
        ]
    }

    pub(super) fn volume(&self, name: &str) -> Vec<Section> {
        let (mut users, mut nodes) = (Vec::new(), BTreeSet::new());
        for service in self.ctx.snapshot.services.items() {
            for mount in service.mounts.iter().filter(|mount| mount.source == name) {
                users.push(row(
                    &service.name,
                    format!("at {} ({})", mount.target, settings::mount(mount)),
                ));
                let started = self
                    .ctx
                    .tasks_of(service)
                    .filter(|task| task.container.is_some());
                nodes.extend(started.map(|task| {
                    (
                        self.node_of(task),
                        format!(
                            "a task of {} ({} {})",
                            service.name,
                            task.state,
                            self.ago(task.since)
                        ),
                    )
                }));
            }
        }
        vec![
            self.findings(
                |place| matches!(place, Subject::Service(own) if users.iter().any(|user| user.key == *own)),
            ),
            Section::new("Mounted by", users),
            Section::new(
                "Used on (a local volume has separate data on each node)",
                nodes.into_iter().map(|(node, task)| row(node, task)),
            ),
        ]
    }
}
