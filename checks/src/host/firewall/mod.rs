//! The flows that a swarm needs from a firewall, and how to change its rules.

pub(super) mod arp;
pub(super) mod blocked;
pub(super) mod forward_remedy;
pub(super) mod logged;
pub(super) mod mesh;
pub(super) mod nat_rules;
pub(super) mod published;
pub(super) mod remedy;
pub(super) mod required_flow;
pub(super) mod source_nat;
pub(super) mod telling;
