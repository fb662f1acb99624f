//! Observations about a service from the load balancers of the examined nodes.

use super::{Component, Connection, Vital};
use crate::conditions::observe::Observer;
use crate::conditions::{Basis, Observation, State};
use crate::networks::balancers::{LoadBalancer, is_unused};
use crate::phrase::join_names;
use crate::{CheckContext, Condition, Subject};
use std::collections::HashMap;
use swarm_facts::Host;
use swarm_facts::container::Connect;
use swarm_facts::link::Outcome;
use swarm_facts::network::VirtualServer;

/// A load balancer, with its services by name.
pub(super) struct Balancer<'a> {
    pub(super) inner: LoadBalancer<'a>,
    servers: HashMap<&'a str, &'a VirtualServer>,
}

impl<'a> Balancer<'a> {
    pub(super) fn all(ctx: &CheckContext<'a>) -> Vec<Self> {
        let hosts = ctx.snapshot.hosts.iter();
        let balancers = hosts.flat_map(LoadBalancer::seen_on).map(|inner| {
            let servers = inner.network.servers.iter();
            let servers = servers.map(|server| (server.service.as_str(), server));
            Self {
                inner,
                servers: servers.collect(),
            }
        });
        balancers.collect()
    }

    /// Observes where the connections for a service are sent. Returns `None` if the table is unknown.
    pub(super) fn backends(&self, service: &str) -> Option<Observation> {
        let server = self.servers.get(service)?;
        let entrance = if self.inner.network.ingress {
            "its ports".to_owned()
        } else {
            format!("VIP {}", server.vip)
        };

        let reading = match self.inner.backends(server)?.as_slice() {
            [] => (State::Broken, format!("{entrance} to no backend")),
            addrs => (State::Holds, format!("{entrance} to {}", join_names(addrs))),
        };
        let observation = self.observe(Condition::Backends, service, reading);
        Some(observation.about(&self.inner.network.name))
    }

    /// Whether each task answers the routing mesh of this node at a published port.
    pub(super) fn delivery(&self, service: &str, port: u16) -> Option<Observation> {
        let tried = self.connects(port).count();
        if tried == 0 {
            return None;
        }

        let failed = self
            .connects(port)
            .find(|connect| connect.outcome != Outcome::Open);
        let reading = match failed {
            None => (State::Holds, format!("{tried} of {tried} tasks answer")),
            Some(failed) if is_unused(self.inner.sandbox, failed) => (
                State::Unknown,
                "no task listens there, and the service may not use this port".to_owned(),
            ),
            Some(failed) => (
                State::Broken,
                format!("the task at {}: {}", failed.addr, failed.outcome),
            ),
        };
        Some(Observation {
            basis: Basis::Probe,
            ..self.observe(Condition::Mesh, service, reading)
        })
    }

    /// The connections that a task refused at a port which its service uses.
    pub(super) fn refusals(&self, port: u16) -> impl Iterator<Item = &'a Connect> {
        self.connects(port).filter(|connect| {
            matches!(connect.outcome, Outcome::Refused { .. })
                && !is_unused(self.inner.sandbox, connect)
        })
    }

    fn connects(&self, port: u16) -> impl Iterator<Item = &'a Connect> + use<'a> {
        self.inner
            .sandbox
            .connects
            .iter()
            .filter(move |connect| connect.port == port)
    }

    fn observe(
        &self,
        condition: Condition,
        service: &str,
        reading: (State, String),
    ) -> Observation {
        Observer::on(self.inner.host).observation(
            condition,
            Subject::workload(service),
            Ok(reading),
        )
    }
}

/// The VIPs that could not be tried from the containers of a node.
#[doc(hidden)]
pub fn untried_vips(host: &Host) -> Vec<Vital> {
    let Ok(sandboxes) = host.sandboxes.get() else {
        return Vec::new();
    };
    let balancers = LoadBalancer::seen_on(host);
    let servers = balancers.iter().flat_map(LoadBalancer::untried_vips);
    let to_vital = |server: &VirtualServer| {
        let connection = Connection {
            client: host.name.to_string(),
            host: server.service.clone(),
            port: None,
            target: format!("the VIP of {}", server.service),
            server: server.service.clone(),
        };
        let part = Component::Dependency(connection);
        let mut vital = Vital::new(part, Observer::on(host), &sandboxes.source);
        vital.evidence =
            "no container here reached both the load balancer and the tasks".to_owned();
        vital
    };
    servers.map(to_vital).collect()
}
