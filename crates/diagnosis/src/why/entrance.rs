//! The way between clients and the task behind a published port: firewall, address translation and the route of the reply.

use super::request::SentRequest;
use super::{AnswerBuilder, State};
use swarm_checks::service::lost_packet::{self, diverted};
use swarm_checks::service::serving::Hypothesis;
use swarm_facts::connection::request::Reply;
use swarm_facts::host::Interface;
use swarm_facts::loss::{Loss, Namespace, Obstacle};
use swarm_model::{Condition, Severity, Subject};

impl<'a> AnswerBuilder<'a, '_> {
    /// Adds a hop where the node stops clients, or may do so. Returns whether that accounts for a failure.
    pub(super) fn way_from_outside(&mut self, sent: SentRequest<'a>, server: &str) -> bool {
        use Condition::{Bridge, Chains, Egress, ForwardRules, Forwarding};
        let node = sent.node(self.ctx);
        let what = format!("clients get through {node}");
        let found = self.relate(|finding| {
            let is_about_server = super::is_about(finding, server);
            let is_of_other_service =
                finding.places().any(|place| matches!(place, Subject::Service(_))) && !is_about_server;
            let is_on_way = |condition| {
                matches!(condition, Bridge | Chains | ForwardRules | Forwarding)
                    || condition == Egress && is_about_server
            };
            finding.severity == Severity::Error
                && finding.role.broken().any(is_on_way)
                && finding.affected_by(&Subject::Node(node.clone()))
                && !is_of_other_service
        });
        if let Some((_, summary)) = found {
            // A request that succeeded has passed the interface of the task, so that stops only some packets.
            let is_partial = (sent.request.front.succeeded() || self.hangs_at_small_mtu(sent, server))
                && self
                    .answer
                    .related
                    .iter()
                    .all(|finding| finding.role.broken().all(|condition| condition == Egress));
            self.hop(if is_partial { State::Unknown } else { State::Broken }, what, summary);
            return true;
        }
        let Some((lead, is_certain)) = self.obstacle(sent) else { return false };
        let detail = lead.clause.trim_start_matches("; ").to_owned();
        if is_certain {
            self.hop(State::Broken, what, detail);
            self.report(sent, server, format!("clients do not reach {server}"), lead);
            return true;
        }
        // Only a request from another node shows what the rule or the route does to clients.
        self.hop(State::Unknown, what, detail);
        self.ask_from_elsewhere();
        false
    }

    /// Whether the TLS handshake hangs at an interface of the task that is too small. That depends on the client: one whose
    /// first message is large learns the MTU from an ICMP error, and gets through.
    pub(super) fn hangs_at_small_mtu(&self, sent: SentRequest<'a>, server: &str) -> bool {
        let node = sent.node(self.ctx);
        let Some(host) = self.ctx.snapshot.hosts.iter().find(|host| host.name == node) else { return false };
        let tasks = host.containers.items().iter().filter(|task| task.service_name == server);
        let mut inside = tasks.filter_map(|task| task.netns.peek()).flat_map(|netns| &netns.interfaces);
        let has_smaller_end = |inner: &Interface| {
            let mut outside = host.interfaces.items().iter();
            outside.any(|outer| {
                Some(outer.index) == inner.peer && outer.peer == Some(inner.index) && outer.mtu < inner.mtu
            })
        };
        sent.request.front.reply == Reply::Unreachable && inside.any(has_smaller_end)
    }

    /// Each node of the routing mesh is an entrance, and a request to one says nothing about the rules of another.
    pub(super) fn untried_entrances(&mut self, all: &[SentRequest<'a>]) {
        for sent in all.iter().filter(|sent| sent.request.other_node.is_some()) {
            let host = sent.from;
            let is_tried = all.iter().any(|other| other.node(self.ctx) == host.name);
            let own = host.info.peek().and_then(|info| info.swarm.node_addr).filter(|_| !is_tried);
            if let Some(lead) =
                own.and_then(|addr| diverted(host, (addr, sent.request.front.addr.port()).into()))
            {
                self.hop(
                    State::Unknown,
                    format!("clients get through {}", host.name),
                    lead.clause.trim_start_matches("; "),
                );
                self.ask_from_elsewhere();
            }
        }
    }

    fn ask_from_elsewhere(&mut self) {
        let mut others = self.ctx.snapshot.nodes.items().iter().map(|other| &other.name);
        self.answer.elsewhere.extend(others.find(|other| !self.ctx.is_examined(other)).cloned());
    }

    /// What is in the way, and whether it is certain to stop clients.
    fn obstacle(&self, sent: SentRequest<'a>) -> Option<(Hypothesis, bool)> {
        let (node, addr, has_failed) = (sent.node(self.ctx), sent.request.front.addr, !sent.has_arrived());
        let host = self.ctx.snapshot.hosts.iter().find(|host| host.name == node)?;
        if let Some(loss) = host.losses.items().iter().find(|loss| loss.is_route_to_clients()) {
            return Some((
                lost_packet::lead(host, loss, self.ctx),
                has_failed || !matches!(loss.obstacle, Some(Obstacle::Detour(_))),
            ));
        }
        let is_ours = |loss: &&Loss| has_failed && loss.origin == Namespace::Node && loss.target == addr;
        let followed = || Some(lost_packet::lead(host, host.losses.items().iter().find(is_ours)?, self.ctx));
        Some((diverted(host, addr).or_else(followed)?, has_failed))
    }
}
