//! Observations about a service from the load balancers of the examined nodes.

use crate::conditions::observe::Observer;
use crate::conditions::{Basis, Observation, State};
use crate::networks::balancers::{is_unused, steady_balancers};
use crate::phrase::join_names;
use crate::{CheckContext, Condition, Subject};
use std::collections::HashMap;
use swarm_facts::Host;
use swarm_facts::balancer::Sandbox;
use swarm_facts::container::Connect;
use swarm_facts::link::Outcome;
use swarm_facts::network::{Network, VirtualServer};

/// The load balancer of one network on one node.
pub(super) struct Balancer<'a> {
    pub(super) host: &'a Host,
    pub(super) network: &'a Network,
    sandbox: &'a Sandbox,
    servers: HashMap<&'a str, &'a VirtualServer>,
}

impl<'a> Balancer<'a> {
    pub(super) fn all(ctx: &CheckContext<'a>) -> Vec<Self> {
        let mut balancers = Vec::new();
        for host in &ctx.snapshot.hosts {
            let (Some(sandboxes), Some(networks)) = (host.sandboxes.peek(), host.networks.peek())
            else {
                continue;
            };
            for (sandbox, network) in steady_balancers(sandboxes, networks) {
                let servers = network
                    .servers
                    .iter()
                    .map(|server| (server.service.as_str(), server))
                    .collect();
                balancers.push(Self {
                    host,
                    network,
                    sandbox,
                    servers,
                });
            }
        }
        balancers
    }

    /// Observes where IPVS sends the connections for a service. Returns `None` if the IPVS table was not read.
    pub(super) fn backends(&self, service: &str) -> Option<Observation> {
        self.sandbox.backends.as_ref()?;
        let server = self.servers.get(service)?;
        let entrance = if self.network.ingress {
            "its ports".to_owned()
        } else {
            format!("VIP {}", server.vip)
        };

        // IPVS sends no new connection to a backend with weight 0.
        let active = self
            .sandbox
            .backends_of(server)
            .filter(|backend| backend.weight > 0);
        let reading = match Vec::from_iter(active.map(|backend| backend.addr)).as_slice() {
            [] => (State::Broken, format!("{entrance} to no backend")),
            addrs => (State::Holds, format!("{entrance} to {}", join_names(addrs))),
        };
        let observation = self.observe(Condition::Backends, service, reading);
        Some(observation.about(&self.network.name))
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
            Some(failed) if is_unused(self.sandbox, failed) => (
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
            matches!(connect.outcome, Outcome::Refused { .. }) && !is_unused(self.sandbox, connect)
        })
    }

    fn connects(&self, port: u16) -> impl Iterator<Item = &'a Connect> + use<'a> {
        self.sandbox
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
        Observer::on(self.host).reads(condition, Subject::workload(service), Ok(reading))
    }
}
