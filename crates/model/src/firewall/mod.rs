//! What the rules of a firewall mean for a node: who wrote them, and whom they admit.

pub mod engine_rules;
pub mod forwarding;
pub mod policy;
pub mod rule_owner;
