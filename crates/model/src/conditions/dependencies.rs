//! The graph of which workloads connect to which.

use crate::CheckContext;
use crate::paths::running_workloads;
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Dependencies<'m> {
    pub(super) servers_by_client: BTreeMap<&'m str, BTreeSet<&'m str>>,
    pub(super) proxies: BTreeSet<&'m str>,
}

impl<'m> Dependencies<'m> {
    pub(super) fn new(ctx: &CheckContext<'m>) -> Self {
        let mut graph = Self {
            servers_by_client: BTreeMap::new(),
            proxies: BTreeSet::new(),
        };
        let ignore_gap = |_, _| ();
        for client in running_workloads(ctx, ignore_gap) {
            if client.is_proxy() {
                graph.proxies.insert(client.name);
            }

            let networks = client.networks();
            for dependency in &client.dependencies {
                // `tasks.db` is the name of the tasks of the service `db`.
                let server_name = dependency.host.trim_start_matches("tasks.");
                // Each stack may have its own `db`, so pick the one that shares a network with the client.
                let server = ctx.services_called(server_name).find(|service| {
                    service
                        .networks
                        .iter()
                        .any(|id| networks.contains(&id.as_str()))
                });
                if let Some(server) = server.filter(|server| server.name != client.name) {
                    graph
                        .servers_by_client
                        .entry(client.name)
                        .or_default()
                        .insert(&server.name);
                }
            }
        }
        graph
    }

    fn direct_servers_of(&self, client: &str) -> impl Iterator<Item = &'m str> {
        self.servers_by_client
            .get(client)
            .into_iter()
            .flatten()
            .copied()
    }

    /// The servers that a workload needs directly or indirectly, the nearest first.
    pub(super) fn all_servers_of(&self, workload: &str) -> Vec<&'m str> {
        let mut found: Vec<&str> = self.direct_servers_of(workload).collect();
        let mut next = 0;
        while let Some(&client) = found.get(next) {
            next += 1;
            // A proxy also serves other sites, so the workload may not need its backends.
            if self.proxies.contains(client) {
                continue;
            }

            for server in self.direct_servers_of(client) {
                if server != workload && !found.contains(&server) {
                    found.push(server);
                }
            }
        }
        found
    }
}
