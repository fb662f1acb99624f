//! The hops through the load balancers of the examined nodes.

use super::{AnswerBuilder, State};
use swarm_facts::balancer::Sandbox;
use swarm_facts::link::Outcome;
use swarm_facts::network::Network;
use swarm_facts::{Host, NodeName};
use swarm_model::networks::balancers::{at_rest, is_unused};
use swarm_model::phrase::join_names;
use swarm_model::{Condition, Subject};

impl<'a> AnswerBuilder<'a, '_> {
    fn balancers(&self) -> Vec<(&'a NodeName, &'a Sandbox, &'a Network)> {
        let of_host = |host: &'a Host| {
            let all = at_rest(host.sandboxes.get().ok()?, host.networks.get().ok()?);
            Some(all.map(|(sandbox, network)| (&host.name, sandbox, network)))
        };
        self.ctx.snapshot.hosts.iter().filter_map(of_host).flatten().collect()
    }

    /// Where IPVS sends connections for a service: on one network and node, or else on the ingress network of each node.
    pub(super) fn balanced(&mut self, service: &str, at: Option<(&str, &NodeName)>) {
        for (node, sandbox, network) in self.balancers() {
            let is_meant = at.map_or(network.ingress, |at| at == (network.id.as_str(), node));
            let server = network.servers.iter().find(|it| it.service == service);
            let Some(server) = server.filter(|_| is_meant && sandbox.backends.is_some()) else { continue };
            let entry = if network.ingress { "its ports".to_owned() } else { format!("VIP {}", server.vip) };
            let what =
                statement!("IPVS on {node} balances {service}", "IPVS on {node} does not balance {service}");
            let is_wrong = sandbox.differences(network).iter().any(|it| it.server == server);
            let here = Subject::Node(node.clone());
            let broken = self.relate(|it| {
                let breaks = |condition| it.role.broken().any(|own| own == condition);
                let mut networks =
                    it.places().filter(|place| matches!(place, Subject::Network(_))).peekable();
                it.shows_on(&here)
                    && (networks.peek().is_none()
                        || networks.any(|it| *it == Subject::Network(network.name.clone())))
                    && (breaks(Condition::Balancer) || (is_wrong && breaks(Condition::Backends)))
            });
            let active: Vec<_> =
                sandbox.backends_of(server).filter(|it| it.weight > 0).map(|it| it.addr).collect();
            match broken {
                Some((_, summary)) => self.hop(Condition::Backends, service, State::Broken, what, summary),
                None if active.is_empty() => self.hop(
                    Condition::Backends,
                    service,
                    State::Broken,
                    what,
                    format!("{entry} to no backend"),
                ),
                None => self.hop(
                    Condition::Backends,
                    service,
                    State::Holds,
                    what,
                    format!("{entry} to {}", join_names(&active)),
                ),
            }
        }
    }

    /// Whether the tasks answer the routing mesh of each node at a published port; returns whether all that were asked do.
    pub(super) fn delivered(&mut self, service: &str, port: u16) -> bool {
        let (mut asked, mut all) = (false, true);
        for (node, sandbox, _) in self.balancers() {
            let connects: Vec<_> = sandbox.connects.iter().filter(|it| it.port == port).collect();
            let what = statement!(
                "the mesh on {node} reaches {service}",
                "the mesh on {node} cannot reach {service}"
            );
            match connects.iter().find(|it| it.outcome != Outcome::Open) {
                _ if connects.is_empty() => continue,
                Some(failed) if is_unused(sandbox, failed) => {
                    self.hop(
                        Condition::Mesh,
                        service,
                        State::Unknown,
                        what,
                        "no task listens there, and the service may not use this port",
                    );
                }
                Some(failed) => {
                    all = false;
                    self.relate(|it| it.role.broken().any(|own| own == Condition::Overlay));
                    self.hop(
                        Condition::Mesh,
                        service,
                        State::Broken,
                        what,
                        format!("the task at {}: {}", failed.addr, failed.outcome),
                    );
                }
                None => self.hop(
                    Condition::Mesh,
                    service,
                    State::Holds,
                    what,
                    format!("{0} of {0} tasks answer", connects.len()),
                ),
            }
            asked = true;
        }
        asked && all
    }
}
