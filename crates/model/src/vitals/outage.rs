//! What a finding says does not work, where it has not tried that itself. A measurement on the same path overrules it.

use super::{Channel, Health, Part, Vital, Vitals};
use crate::{CheckContext, Finding};
use crate::{Condition, Flow, Subject};
use swarm_facts::NodeName;

/// The failure that a finding infers from a table, a file or a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outage {
    /// Clients do not get through the routing mesh of a node at this port, or at any.
    Mesh { node: NodeName, port: Option<Flow> },
    /// Connections to this port of a node end outside the routing mesh. What gets them there may complete the handshake, as the socket
    /// with which dockerd reserves the port does, so a probe that passes proves nothing.
    MeshBypassed { node: NodeName, port: Flow },
    /// A node cannot send or receive this, to or from these peers or any.
    Link {
        node: NodeName,
        peers: Vec<NodeName>,
        channel: Channel,
    },
    /// The clients on a node do not reach a service through its VIP.
    Vip { node: NodeName, service: String },
    /// The service lacks tasks.
    Service(String),
}

impl Outage {
    /// No port of the routing mesh works on this node.
    pub fn of_mesh(node: &NodeName) -> Self {
        Self::Mesh {
            node: node.clone(),
            port: None,
        }
    }

    /// The node whose tables or log it was inferred from.
    pub fn node(&self) -> Option<&NodeName> {
        match self {
            Self::Mesh { node, .. }
            | Self::MeshBypassed { node, .. }
            | Self::Link { node, .. }
            | Self::Vip { node, .. } => Some(node),
            Self::Service(_) => None,
        }
    }
}

impl Vitals {
    /// For each outage that a finding infers, the vitals that would show it. A finding that names none is held to the
    /// conditions that it says are broken.
    pub fn trials_of(&self, finding: &Finding) -> Vec<Vec<(&Vital, Health)>> {
        if finding.outages.is_empty() {
            finding
                .broken()
                .map(|condition| self.tried_for_condition(condition, finding))
                .collect()
        } else {
            finding
                .outages
                .iter()
                .map(|outage| self.tried_for(outage))
                .collect()
        }
    }

    /// It is empty where no probe covers all that the condition stands for, such as each task's interface.
    fn tried_for_condition(
        &self,
        condition: Condition,
        finding: &Finding,
    ) -> Vec<(&Vital, Health)> {
        match (condition, &finding.subject) {
            (Condition::DataPort | Condition::Source, Subject::Node(node)) => {
                self.over_link(node, &finding.peers, Channel::Overlay)
            }
            (Condition::ManagerPort, Subject::Node(node)) => {
                self.over_link(node, &finding.peers, Channel::Manager)
            }
            (Condition::Ipvs, Subject::Node(node)) => self.through_mesh(node, None),
            (Condition::Reach, _) => {
                let named = self.connections().filter(|(_, to)| {
                    finding
                        .connections
                        .contains(&(to.client.clone(), to.target.clone()))
                });
                named.map(|(vital, _)| (vital, vital.health)).collect()
            }
            _ => Vec::new(),
        }
    }

    /// The broken link that keeps a client from its server, unless a probe has got through.
    pub fn broken_link_of(&self, connection: &Vital, ctx: &CheckContext<'_>) -> Option<&Vital> {
        let links = self.links_under(connection, ctx);
        let is_overlay = |link: &Vital| {
            matches!(
                link.part,
                Part::Link {
                    channel: Channel::Overlay,
                    ..
                }
            )
        };

        // Names and routes outlast the gossip that brought them, so gossip counts only with a second sign.
        let has_failed = connection.failed_hops().next().is_some();
        let carries_traffic = links
            .iter()
            .any(|link| is_overlay(link) && link.health == Health::Holds);
        let needs_gossip = has_failed || !carries_traffic;

        links
            .into_iter()
            .find(|link| link.health == Health::Broken && (is_overlay(link) || needs_gossip))
    }

    /// The links for gossip and overlay traffic between the nodes of a client and those of its server.
    /// None of them matters if a probe has got through.
    pub fn links_under(&self, connection: &Vital, ctx: &CheckContext<'_>) -> Vec<&Vital> {
        let (Part::Dependency(to) | Part::Route(to)) = &connection.part else {
            return Vec::new();
        };
        if connection.health == Health::Holds || connection.is_unused {
            return Vec::new();
        }

        let nodes_of = |name: &str| {
            let service = ctx
                .known_services()
                .iter()
                .find(|service| service.name == name)?;
            Some(ctx.state_of(service).nodes.clone())
        };
        let clients = nodes_of(&to.client).unwrap_or_default();
        let servers = nodes_of(&to.server).unwrap_or_default();

        let is_under = |link: &&Vital| {
            let Part::Link { from, to, channel } = &link.part else {
                return false;
            };
            let is_between = clients.contains(from) && servers.contains(to)
                || clients.contains(to) && servers.contains(from);
            is_between && *channel != Channel::Manager
        };
        self.iter().filter(is_under).collect()
    }

    /// The vitals that an outage would break, as far as they were tried on its path. The result is empty if none was.
    pub fn tried_for(&self, outage: &Outage) -> Vec<(&Vital, Health)> {
        match outage {
            Outage::Mesh { node, port } => self.through_mesh(node, *port),
            Outage::MeshBypassed { node, port } => {
                let mut tried = self.through_mesh(node, Some(*port));
                tried.retain(|(_, health)| *health == Health::Broken);
                tried
            }
            Outage::Link {
                node,
                peers,
                channel,
            } => self.over_link(node, peers, *channel),
            Outage::Vip { node, service } => {
                let of_node = self
                    .connections()
                    .filter(|(vital, to)| vital.vantage == *node && to.server == *service);
                let by_vip = of_node.filter(|(vital, _)| {
                    vital
                        .raw_hops()
                        .iter()
                        .any(|hop| hop.condition == Condition::Vip)
                });
                by_vip.map(|(vital, _)| (vital, vital.health)).collect()
            }
            Outage::Service(name) => {
                Vec::from_iter(self.of_service(name).map(|vital| (vital, vital.health)))
            }
        }
    }

    /// A probe from the node itself says nothing about the way in from outside, unless it fails.
    fn through_mesh(&self, node: &NodeName, port: Option<Flow>) -> Vec<(&Vital, Health)> {
        let place = Subject::Node(node.clone());
        let mut tried = Vec::new();
        for (vital, _, _) in self
            .ports()
            .filter(|(vital, _, own)| port.is_none_or(|port| port == *own) && !vital.is_unused)
        {
            if vital.failed_hops().any(|hop| hop.subject == place) {
                tried.push((vital, Health::Broken));
            } else if vital.is_in_mesh
                && vital.vantage != *node
                && vital.probe_passed(Condition::Entrance, &place).is_some()
            {
                tried.push((vital, Health::Holds));
            }
        }
        tried
    }

    /// An echo over an overlay passes the rules of both nodes in both directions. A connection shows only its own direction.
    fn over_link(
        &self,
        node: &NodeName,
        peers: &[NodeName],
        wanted: Channel,
    ) -> Vec<(&Vital, Health)> {
        let is_meant = |peer: &NodeName| peers.is_empty() || peers.contains(peer);
        let (mut tried, mut has_inbound) = (Vec::new(), false);
        for vital in self.iter() {
            let Part::Link { from, to, channel } = &vital.part else {
                continue;
            };
            if *channel == wanted && (from == node && is_meant(to) || to == node && is_meant(from))
            {
                has_inbound |= to == node;
                let has_failed = vital.failed_hops().next().is_some();
                tried.push((
                    vital,
                    if has_failed {
                        Health::Broken
                    } else {
                        vital.health
                    },
                ));
            }
        }
        if wanted != Channel::Overlay && !has_inbound {
            tried.retain(|(_, health)| *health == Health::Broken);
        }
        tried
    }
}
