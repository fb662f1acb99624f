//! Which workload needs which.

use crate::CheckContext;
use crate::paths::client_services;
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Dependencies<'m> {
    pub(super) servers_by_client: BTreeMap<&'m str, BTreeSet<&'m str>>,
    pub(super) proxies: BTreeSet<&'m str>,
}

impl<'m> Dependencies<'m> {
    pub(super) fn new(ctx: &CheckContext<'m>) -> Self {
        let mut all = Self {
            servers_by_client: BTreeMap::new(),
            proxies: BTreeSet::new(),
        };
        for client_service in client_services(ctx, |_, _| ()) {
            if client_service.is_proxy() {
                all.proxies.insert(client_service.name);
            }
            let networks = client_service.networks();
            for dependency in &client_service.dependencies {
                // Each stack may have its own `db`.
                let mut named = ctx.services_called(dependency.host.trim_start_matches("tasks."));
                let server = named.find(|service| {
                    service
                        .networks
                        .iter()
                        .any(|joined| networks.contains(&joined.as_str()))
                });
                if let Some(server) = server.filter(|server| server.name != client_service.name) {
                    all.servers_by_client
                        .entry(client_service.name)
                        .or_default()
                        .insert(&server.name);
                }
            }
        }
        all
    }

    /// All that a workload needs, the nearest first. A proxy that it calls has other sites too, so the walk ends there.
    pub(super) fn behind(&self, workload: &str) -> Vec<&'m str> {
        let servers = |client: &str| {
            self.servers_by_client
                .get(client)
                .into_iter()
                .flatten()
                .copied()
        };
        let mut found: Vec<&str> = servers(workload).collect();
        let mut at = 0;
        while let Some(&client) = found.get(at) {
            at += 1;
            if self.proxies.contains(client) {
                continue;
            }
            for server in servers(client) {
                if server != workload && !found.contains(&server) {
                    found.push(server);
                }
            }
        }
        found
    }
}
