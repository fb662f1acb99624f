//! Ranks faults by how much they affect users.

use super::dependencies::Dependencies;
use super::{Condition, Layer};
use crate::{CheckContext, Finding, Subject};
use std::cell::OnceCell;
use std::collections::BTreeMap;

/// What a fault breaks for users, from the most to the least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Impact {
    /// A node, a network or the managers, and so any service.
    Swarm,
    /// A service that has a published port or a route of a proxy, or that such a service depends on.
    Site,
    /// A service that another one connects to.
    Dependency,
    /// A service that nothing is seen to use.
    Isolated,
}

/// The impact of the faults in one swarm.
pub(super) struct Impacts<'m> {
    ctx: &'m CheckContext<'m>,
    /// Worked out on first use, because a healthy run does not need it.
    services: OnceCell<BTreeMap<&'m str, Impact>>,
}

impl<'m> Impacts<'m> {
    pub(super) fn new(ctx: &'m CheckContext<'m>) -> Self {
        Self {
            ctx,
            services: OnceCell::new(),
        }
    }

    pub(super) fn of_finding(&self, finding: &Finding) -> Impact {
        // A proxy serves sites, however their requests reach it.
        let breaks_proxy = finding.broken().any(|condition| {
            matches!(
                condition,
                Condition::Proxy | Condition::Loaded | Condition::Entrance
            )
        });
        if breaks_proxy {
            return Impact::Site;
        }

        match (&finding.subject, finding.links.layer()) {
            (Subject::Service(name), _) => {
                let services = self.services.get_or_init(|| impact_by_service(self.ctx));
                services
                    .get(name.as_str())
                    .copied()
                    .unwrap_or(Impact::Isolated)
            }
            // A worker reports its failing tasks without knowing their service.
            (_, Some(Layer::Task)) => Impact::Isolated,
            _ => Impact::Swarm,
        }
    }
}

fn impact_by_service<'m>(ctx: &CheckContext<'m>) -> BTreeMap<&'m str, Impact> {
    let mut servers_by_client = Dependencies::new(ctx).servers_by_client;
    let mut impacts: BTreeMap<&str, Impact> = servers_by_client
        .values()
        .flatten()
        .map(|server| (*server, Impact::Dependency))
        .collect();

    // Everything that can be reached from an exposed workload is part of a site.
    let mut unvisited = exposed_workloads(ctx);
    while let Some(name) = unvisited.pop() {
        impacts.insert(name, Impact::Site);
        // Removing the entry visits each client only once, even if services need each other in a ring.
        unvisited.extend(servers_by_client.remove(name).unwrap_or_default());
    }
    impacts
}

/// The services and containers that have a published port or a Traefik route.
fn exposed_workloads<'m>(ctx: &CheckContext<'m>) -> Vec<&'m str> {
    let mut names = Vec::new();
    for service in ctx.snapshot.services.items() {
        if !service.ports.is_empty() || service.traefik_port().is_some() {
            names.push(service.name.as_str());
        }
    }
    for host in &ctx.snapshot.hosts {
        for container in host.clients.items() {
            if !container.published.is_empty() {
                names.push(container.name.as_str());
            }
        }
    }
    names
}
