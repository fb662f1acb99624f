//! Where a probe that got no answer was last seen.

use crate::host::{Neighbour, PolicyRule, Route};
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, SocketAddr};
use swarm_netfilter::Ruleset;

/// The way of one packet through the network namespaces of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    /// Where it was sent from.
    pub origin: Namespace,
    /// Where it was sent to.
    pub target: SocketAddr,
    /// Each interface that it or its reply passed, in order.
    pub sightings: Vec<Sighting>,
    /// The namespace in which it ends.
    pub end: Namespace,
    /// What the kernel has in its way there.
    pub obstacle: Option<Obstacle>,
    /// The rules of that namespace, unless it is the node's own.
    pub firewall: Option<Ruleset>,
}

impl Loss {
    /// Whether nothing was sent, and the kernel was asked for the routes between a task and clients of its published port.
    pub fn is_route_to_clients(&self) -> bool {
        self.target.port() == 0
    }
}

/// A network namespace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Namespace {
    /// That of the node.
    Node,
    /// That of a task.
    Task {
        /// Its service.
        service: String,
        /// Its first process.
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
    /// The namespace of the interface.
    pub namespace: Namespace,
    /// Its name.
    pub interface: String,
    /// Whether the packet leaves there, or arrives.
    pub leaves: bool,
    /// Whether it is the reply.
    pub is_reply: bool,
    /// Its source there.
    pub from: IpAddr,
    /// Its destination there.
    pub to: IpAddr,
    /// The node that it goes to, where it is inside a VXLAN packet.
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
