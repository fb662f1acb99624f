//! Where a probe that got no answer was last seen.

use crate::system::host::{Neighbour, PolicyRule, Route};
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, SocketAddr};
use swarm_netfilter::Ruleset;

/// The path of a lost packet through the network namespaces of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    pub origin: Namespace,
    pub target: SocketAddr,
    /// Each interface that the packet or its reply passed, in order.
    pub sightings: Vec<Sighting>,
    /// The namespace in which the packet was lost.
    pub end: Namespace,
    /// What stops the packet in that namespace.
    pub obstacle: Option<Obstacle>,
    /// The rules of that namespace, unless it is the node's own.
    pub firewall: Option<Ruleset>,
}

impl Loss {
    /// Whether this is only a route lookup between a task and the clients of its published port, without any packet.
    pub fn is_route_to_clients(&self) -> bool {
        // No probe goes to port 0, so that port marks a lookup.
        self.target.port() == 0
    }
}

/// A network namespace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Namespace {
    Node,
    Task {
        service: String,
        /// The task's first process.
        pid: u32,
    },
    /// The bridge of an overlay network, or its load balancer.
    Network {
        /// The name of the network.
        name: String,
        /// Whether it is the load balancer.
        is_balancer: bool,
        /// The file of the namespace.
        path: String,
    },
}

/// A packet at an interface.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sighting {
    pub namespace: Namespace,
    pub interface: String,
    /// Whether the packet leaves through the interface, instead of arriving on it.
    pub leaves: bool,
    pub is_reply: bool,
    /// The packet's source address at this interface.
    pub from: IpAddr,
    /// The packet's destination address at this interface.
    pub to: IpAddr,
    /// The destination node, if the packet is wrapped in VXLAN.
    pub tunnel: Option<IpAddr>,
}

/// What stops a packet, other than a firewall.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Obstacle {
    /// A policy rule rejects it.
    Rule(PolicyRule),
    /// A route rejects it, or leads it away from the network of its destination.
    Route(Route),
    /// The kernel finds no route to this address for another reason.
    NoRoute(IpAddr),
    /// Replies leave through this interface, and not through the one that requests arrive on.
    Detour(String),
    /// A static neighbour entry sends it to another MAC address than its destination has.
    Neighbour(Neighbour),
    /// It is never sent, because its destination receives ARP requests and answers none.
    IgnoresArp,
}
