//! What the needs of conditions do not give: findings that are a reason themselves, and may still have another one.

use super::Condition::{self, *};

/// A finding of a check follows from what breaks a condition.
pub struct Edge {
    /// The id of the check.
    pub check: &'static str,
    /// The condition.
    pub on: Condition,
    /// Why.
    pub reason: &'static str,
}

const fn edge(check: &'static str, on: Condition, reason: &'static str) -> Edge {
    Edge { check, on, reason }
}

/// The edges that are written by hand.
#[rustfmt::skip]
pub const EDGES: &[Edge] = &[
    edge("engine/crashed", StateFiles, "dockerd crashes on a damaged database"),
    edge("engine/memory-high", TaskDatabase, "dockerd maps the task database into its memory"),
    edge("host/firewall-drops-swarm", PortsFree, "the routing mesh redirects a port with a firewall rule"),
    edge("network/addresses-low", FreeAddress, "a network that is full is also nearly full"),
    edge("network/asymmetric", GossipPort, "a rule or route for one direction looks like this"),
    edge("network/asymmetric", DataPort, "the same for overlay packets"),
    edge("network/duplicate-ip", Address, "a copy of a node, or a local address, is on two hosts"),
    edge("network/gossip-overloaded", Running, "each restart of a task is announced to all nodes"),
    edge("network/gossip-overloaded", Unique, "two hosts with one identity contradict each other"),
    edge("network/ingress-ipv6", MeshRules, "without the rules connections over IPv4 pile up, too"),
    edge("network/ipvs-idle-timeout", Ipvs, "without IPVS no connection passes a VIP"),
    edge("network/permanent-neighbour-entry", Route, "without a route no host answers at any MAC address"),
    edge("service/log-driver-failing", DiskSpace, "a log driver writes to the data root"),
    edge("swarm/data-path-addr-missing", Address, "it is usually the advertise address"),
    edge("swarm/duplicate-hostname", Unique, "a copy of a node has its hostname"),
    edge("swarm/external-ca-failing", Route, "the CA is another host"),
    edge("swarm/not-a-manager", Commands, "a locked or half-joined manager answers like a worker"),
    edge("swarm/root-rotation-stuck", Ready, "a node that is down requests no certificate"),
    edge("dns/vip-pinned-in-hosts", Advertise, "the entry is how the program came to a wrong address"),
];
