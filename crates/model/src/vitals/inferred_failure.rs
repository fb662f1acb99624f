//! Some findings infer an outage without testing it. This module finds the vitals that did test it, and so can overrule them.
//!
//! A [`Vital`] is a measurement, such as the probe of a port. For example, a firewall rule may seem to block 4789/udp, while a ping
//! over the overlay shows that packets pass.

use super::{Channel, Component, Health, Vital, Vitals};
use crate::{CheckContext, Finding};
use crate::{Condition, Flow, Subject};
use swarm_facts::NodeName;

/// The failure that a finding infers from a table, a file or a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InferredFailure {
    /// Clients do not get through the routing mesh of a node. `None` means all ports.
    Mesh { node: NodeName, port: Option<Flow> },
    /// Connections to this port of a node end outside the routing mesh. A successful probe does not disprove that, because the socket
    /// with which dockerd reserves the port also completes the handshake.
    MeshBypassed { node: NodeName, port: Flow },
    /// A channel between a node and these peers is blocked. An empty list means all peers.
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

impl InferredFailure {
    /// No port of the routing mesh works on this node.
    pub fn of_mesh(node: &NodeName) -> Self {
        Self::Mesh {
            node: node.clone(),
            port: None,
        }
    }

    /// The node whose tables or log the outage was inferred from.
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

impl Finding {
    /// Whether this finding makes a request end outside the routing mesh, so that no task has seen it.
    pub(crate) fn diverts(&self, request: &Self) -> bool {
        self.outages.iter().any(|outage| {
            matches!(outage, InferredFailure::MeshBypassed { node, port }
                if request.on_nodes.contains(node) && request.flows.contains(port))
        })
    }
}

impl Vitals {
    /// For each outage that a finding infers, the vitals that test it. If it names no outage, its broken conditions are used instead.
    pub fn trials_of(&self, finding: &Finding) -> Vec<Vec<(&Vital, Health)>> {
        if finding.outages.is_empty() {
            finding
                .broken()
                .map(|condition| self.trials_for_condition(condition, finding))
                .collect()
        } else {
            finding
                .outages
                .iter()
                .map(|outage| self.tried_for(outage))
                .collect()
        }
    }

    /// Returns nothing for a condition that no probe covers completely, such as one about each task's interface.
    fn trials_for_condition(
        &self,
        condition: Condition,
        finding: &Finding,
    ) -> Vec<(&Vital, Health)> {
        match (condition, &finding.subject) {
            (Condition::DataPort | Condition::Source, Subject::Node(node)) => {
                self.trials_over_link(node, &finding.peers, Channel::Overlay)
            }
            (Condition::ManagerPort, Subject::Node(node)) => {
                self.trials_over_link(node, &finding.peers, Channel::Manager)
            }
            (Condition::Ipvs, Subject::Node(node)) => self.trials_through_mesh(node, None),
            (Condition::Reach, _) => {
                let named = self
                    .connections()
                    .filter(|(_, connection)| finding.names_connection(connection));
                named.map(|(vital, _)| (vital, vital.health)).collect()
            }
            _ => Vec::new(),
        }
    }

    /// The broken link that keeps a client from its server, unless a probe has got through.
    pub fn broken_link_of(&self, connection: &Vital, ctx: &CheckContext<'_>) -> Option<&Vital> {
        let links = self.links_under(connection, ctx);

        // Names and routes outlast the gossip that brought them. So broken gossip counts only if a hop of the connection has failed,
        // or if no overlay link is seen to work.
        let has_failed = connection.has_failed_hop();
        let carries_traffic = links
            .iter()
            .any(|link| is_overlay(link) && link.health == Health::Holds);
        let gossip_counts = has_failed || !carries_traffic;

        links
            .into_iter()
            .find(|link| link.health == Health::Broken && (is_overlay(link) || gossip_counts))
    }

    /// The links for gossip and overlay traffic between the nodes of a client and those of its server.
    /// None of them matters if a probe has got through.
    pub fn links_under(&self, connection: &Vital, ctx: &CheckContext<'_>) -> Vec<&Vital> {
        let (Component::Dependency(ends) | Component::Route(ends)) = &connection.component else {
            return Vec::new();
        };
        if connection.health == Health::Holds || connection.is_unused {
            return Vec::new();
        }

        let client_nodes = nodes_running(&ends.client, ctx);
        let server_nodes = nodes_running(&ends.server, ctx);
        let connects = |from, to| client_nodes.contains(from) && server_nodes.contains(to);
        self.iter()
            .filter(|link| match &link.component {
                Component::Link { from, to, channel } => {
                    *channel != Channel::Manager && (connects(from, to) || connects(to, from))
                }
                _ => false,
            })
            .collect()
    }

    /// The vitals that tested the path of an outage, each with its result on that path.
    pub fn tried_for(&self, outage: &InferredFailure) -> Vec<(&Vital, Health)> {
        match outage {
            InferredFailure::Mesh { node, port } => self.trials_through_mesh(node, *port),
            InferredFailure::MeshBypassed { node, port } => {
                // dockerd's own socket accepts a connection that bypasses the mesh, so only a failed probe says anything.
                let mut trials = self.trials_through_mesh(node, Some(*port));
                trials.retain(|(_, health)| *health == Health::Broken);
                trials
            }
            InferredFailure::Link {
                node,
                peers,
                channel,
            } => self.trials_over_link(node, peers, *channel),
            InferredFailure::Vip { node, service } => self.trials_through_vip(node, service),
            InferredFailure::Service(name) => {
                Vec::from_iter(self.of_service(name).map(|vital| (vital, vital.health)))
            }
        }
    }

    fn trials_through_vip(&self, node: &NodeName, service: &str) -> Vec<(&Vital, Health)> {
        self.connections()
            .filter(|(vital, connection)| vital.vantage == *node && connection.server == service)
            .filter(|(vital, _)| vital.hops.iter().any(|hop| hop.condition == Condition::Vip))
            .map(|(vital, _)| (vital, vital.health))
            .collect()
    }

    /// The ports that were tried on this node. A probe from the node itself says nothing about the way in from outside,
    /// unless it fails.
    fn trials_through_mesh(&self, node: &NodeName, port: Option<Flow>) -> Vec<(&Vital, Health)> {
        let place = Subject::Node(node.clone());
        let ports = self.ports().filter(|(vital, _, published)| {
            !vital.is_unused && port.is_none_or(|port| port == *published)
        });

        let mut trials = Vec::new();
        for (vital, _, _) in ports {
            if vital.failed_hops().any(|hop| hop.subject == place) {
                trials.push((vital, Health::Broken));
            } else if vital.is_in_mesh
                && vital.vantage != *node
                && vital.probe_passed(Condition::Entrance, &place)
            {
                trials.push((vital, Health::Holds));
            }
        }
        trials
    }

    fn trials_over_link(
        &self,
        node: &NodeName,
        peers: &[NodeName],
        wanted: Channel,
    ) -> Vec<(&Vital, Health)> {
        let is_affected_peer = |peer: &NodeName| peers.is_empty() || peers.contains(peer);
        let mut trials = Vec::new();
        let mut has_inbound = false;
        for vital in self.iter() {
            if let Component::Link { from, to, channel } = &vital.component
                && *channel == wanted
            {
                let is_outbound = from == node && is_affected_peer(to);
                let is_inbound = to == node && is_affected_peer(from);
                if is_outbound || is_inbound {
                    // A lost probe speaks for the outage, even if it was not enough to call the link itself broken.
                    let health = if vital.has_failed_hop() {
                        Health::Broken
                    } else {
                        vital.health
                    };
                    trials.push((vital, health));
                }
                has_inbound |= is_inbound;
            }
        }

        // An overlay echo passes both firewalls in both directions. Other probes test only one direction, so without an inbound one,
        // only failures count.
        if wanted != Channel::Overlay && !has_inbound {
            trials.retain(|(_, health)| *health == Health::Broken);
        }
        trials
    }
}

fn is_overlay(link: &Vital) -> bool {
    matches!(
        link.component,
        Component::Link {
            channel: Channel::Overlay,
            ..
        }
    )
}

fn nodes_running(name: &str, ctx: &CheckContext<'_>) -> Vec<NodeName> {
    let mut services = ctx.known_services().iter();
    match services.find(|service| service.name == name) {
        Some(service) => ctx.state_of(service).nodes.clone(),
        None => Vec::new(),
    }
}
