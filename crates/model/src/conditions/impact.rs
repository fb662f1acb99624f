//! Whom a fault hurts.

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
        match (&finding.subject, finding.role.layer()) {
            // A proxy serves sites, whatever way their requests take to it.
            _ if finding.broken().any(|condition| {
                matches!(
                    condition,
                    Condition::Proxy | Condition::Loaded | Condition::Entrance
                )
            }) =>
            {
                Impact::Site
            }
            (Subject::Service(name), _) => {
                let services = self.services.get_or_init(|| used_services(self.ctx));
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

fn used_services<'m>(ctx: &CheckContext<'m>) -> BTreeMap<&'m str, Impact> {
    let mut servers_by_client = Dependencies::new(ctx).servers_by_client;
    let mut impacts: BTreeMap<&str, Impact> = servers_by_client
        .values()
        .flatten()
        .map(|server| (*server, Impact::Dependency))
        .collect();
    let services = ctx.snapshot.services.items().iter();
    let entrances =
        services.filter(|service| !service.ports.is_empty() || service.traefik_port().is_some());
    let mut reached: Vec<&str> = entrances.map(|service| service.name.as_str()).collect();
    let containers = ctx
        .snapshot
        .hosts
        .iter()
        .flat_map(|host| host.clients.items());
    reached.extend(
        containers
            .filter(|plain| !plain.published.is_empty())
            .map(|plain| plain.name.as_str()),
    );
    while let Some(name) = reached.pop() {
        impacts.insert(name, Impact::Site);
        reached.extend(servers_by_client.remove(name).unwrap_or_default());
    }
    impacts
}
