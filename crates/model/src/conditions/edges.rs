//! Hand-written links from a check to a possible cause, for cases that [`Condition::needs`] does not cover.

use super::Condition::{self, *};

/// The conditions whose failure can also lead to a finding of this check.
pub(super) fn extra_causes_of(check: &str) -> impl Iterator<Item = Condition> {
    EDGES
        .iter()
        .filter(move |(id, ..)| *id == check)
        .map(|(_, condition, _)| *condition)
}

/// Each row has the id of a check, a condition whose failure can cause its findings, and the reason.
#[rustfmt::skip]
pub const EDGES: &[(&str, Condition, &str)] = &[
    ("engine/crashed", StateFiles, "dockerd crashes on a damaged database"),
    ("engine/memory-high", TaskDatabase, "dockerd maps the task database into its memory"),
    ("host/firewall-drops-swarm", PortsFree, "the routing mesh redirects a port with a firewall rule"),
    ("network/addresses-low", FreeAddress, "a network that is full is also nearly full"),
    ("network/asymmetric", GossipPort, "a rule or route for one direction looks like this"),
    ("network/asymmetric", DataPort, "the same for overlay packets"),
    ("network/duplicate-ip", Address, "a copy of a node, or a local address, is on two hosts"),
    ("network/gossip-overloaded", Running, "each restart of a task is announced to all nodes"),
    ("network/gossip-overloaded", Unique, "two hosts with one identity contradict each other"),
    ("network/ingress-ipv6", MeshRules, "without the rules connections over IPv4 pile up, too"),
    ("network/permanent-neighbour-entry", Route, "without a route no host answers at any MAC address"),
    ("service/log-driver-failing", DiskSpace, "a log driver writes to the data root"),
    ("swarm/data-path-addr-missing", Address, "it is usually the advertise address"),
    ("swarm/duplicate-hostname", Unique, "a copy of a node has its hostname"),
    ("swarm/external-ca-failing", Route, "the CA is another host"),
    ("swarm/not-a-manager", Commands, "a locked or half-joined manager answers like a worker"),
    ("swarm/root-rotation-stuck", Ready, "a node that is down requests no certificate"),
];
