//! Decides on which nodes a service may run, by the same rules as swarm's scheduler.

use crate::ServiceChange;
use std::net::IpAddr;
use swarm_facts::Availability;
use swarm_facts::host::{Address, Protocol};
use swarm_facts::service::{Platform, Service};
use swarm_facts::swarm::{Node, NodeState};

/// One condition on a node, such as `node.labels.zone!=a`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Constraint<'a> {
    /// The attribute of the node, such as `node.hostname`.
    pub key: &'a str,
    /// True for `==`, and false for `!=`.
    pub equal: bool,
    pub value: &'a str,
}

impl<'a> Constraint<'a> {
    /// Parses `key==value` or `key!=value`. Returns `None` if malformed, in which case swarm rejects it too.
    pub fn parse(text: &'a str) -> Option<Self> {
        // The first operator counts, and the value may contain another one.
        let operator_start = ["==", "!="]
            .iter()
            .filter_map(|operator| text.find(operator))
            .min()?;
        let key = text[..operator_start].trim();
        let equal = text[operator_start..].starts_with("==");
        let value = text[operator_start + "==".len()..].trim();

        (!key.is_empty() && !value.is_empty()).then_some(Self { key, equal, value })
    }

    /// The `NAME` in a key of the form `node.labels.NAME`.
    pub fn node_label(&self) -> Option<&'a str> {
        strip_prefix_ignore_case(self.key, "node.labels.")
    }

    /// Whether swarm knows the key. A constraint with an unknown key holds on no node.
    pub fn is_known(&self) -> bool {
        let fixed_keys = [
            "node.id",
            "node.hostname",
            "node.ip",
            "node.role",
            "node.platform.os",
            "node.platform.arch",
        ];
        fixed_keys
            .iter()
            .any(|key| self.key.eq_ignore_ascii_case(key))
            || self.node_label().is_some()
            || strip_prefix_ignore_case(self.key, "engine.labels.").is_some()
    }

    /// The node's value for the key. A missing label is an empty string. Returns `None` for `node.ip` and for unknown keys.
    pub fn found_on<'n>(&self, node: &'n Node) -> Option<&'n str> {
        if let Some(name) = self.node_label() {
            return Some(node.labels.get(name).map_or("", String::as_str));
        }
        if let Some(name) = strip_prefix_ignore_case(self.key, "engine.labels.") {
            return Some(node.engine_labels.get(name).map_or("", String::as_str));
        }

        let role = if node.wants_manager {
            "manager"
        } else {
            "worker"
        };
        let attributes = [
            ("node.id", node.id.as_str()),
            ("node.hostname", node.name.as_str()),
            ("node.role", role),
            ("node.platform.os", &node.platform.os),
            ("node.platform.arch", &node.platform.architecture),
        ];
        attributes
            .into_iter()
            .find(|(key, _)| self.key.eq_ignore_ascii_case(key))
            .map(|(_, value)| value)
    }

    /// Whether the constraint holds on a node. Like swarm, this ignores case.
    pub fn holds(&self, node: &Node) -> bool {
        let has_value = if self.key.eq_ignore_ascii_case("node.ip") {
            node.addr.is_some_and(|addr| covers(self.value, addr))
        } else {
            match self.found_on(node) {
                Some(found) => found.eq_ignore_ascii_case(self.value),
                None => return false,
            }
        };
        has_value == self.equal
    }
}

fn strip_prefix_ignore_case<'a>(text: &'a str, prefix: &str) -> Option<&'a str> {
    let (head, rest) = text.split_at_checked(prefix.len())?;
    (head.eq_ignore_ascii_case(prefix) && !rest.is_empty()).then_some(rest)
}

/// Whether an address, or a network such as `192.0.2.0/24`, is or covers `addr`.
fn covers(text: &str, addr: IpAddr) -> bool {
    // `Address` treats a prefix that is too long for IPv4 as a single address, so this one serves both families.
    const SINGLE_ADDRESS_PREFIX: &str = "128";

    let (network, prefix) = text
        .split_once('/')
        .unwrap_or((text, SINGLE_ADDRESS_PREFIX));
    match (network.parse(), prefix.parse()) {
        (Ok(network), Ok(prefix)) => Address {
            addr: network,
            prefix,
        }
        .covers(addr),
        _ => false,
    }
}

/// Whether all constraints hold on the node. A malformed one is ignored.
pub fn satisfies_constraints(constraints: &[String], node: &Node) -> bool {
    constraints
        .iter()
        .all(|text| Constraint::parse(text).is_none_or(|constraint| constraint.holds(node)))
}

/// The changes that add the `wanted` constraint, and remove any that rule out all of `nodes`.
pub fn constrain(service: &Service, wanted: String, nodes: &[&Node]) -> Vec<ServiceChange> {
    let mut changes = Vec::new();
    for constraint in &service.placement.constraints {
        let allows_any = nodes
            .iter()
            .any(|node| satisfies_constraints(std::slice::from_ref(constraint), node));
        // Without any nodes to compare with, every constraint would seem to be in the way.
        if !nodes.is_empty() && !allows_any {
            changes.push(ServiceChange::ConstraintGone(constraint.clone()));
        }
    }
    changes.push(ServiceChange::Constraint(wanted));
    changes
}

/// Whether the node takes new tasks.
pub fn accepts_tasks(node: &Node) -> bool {
    node.availability == Availability::Active && node.state == NodeState::Ready
}

/// Why the node takes no new tasks, in words.
pub fn closed_because(node: &Node) -> Option<String> {
    match (&node.availability, &node.state) {
        (Availability::Active, NodeState::Ready) => None,
        (Availability::Active, state) => Some(state.as_str().to_owned()),
        (Availability::Drain, _) => Some("drained".to_owned()),
        (Availability::Pause, _) => Some("paused".to_owned()),
        (other, _) => Some(other.to_string()),
    }
}

/// Whether an image built for one of these platforms runs on the node. An empty list fits every node.
pub fn fits_platform(platforms: &[Platform], node: &Node) -> bool {
    platforms.is_empty()
        || platforms.iter().any(|wanted| {
            is_equal_or_unknown(&wanted.os, &node.platform.os)
                && is_equal_or_unknown(
                    normalize_architecture(&wanted.architecture),
                    normalize_architecture(&node.platform.architecture),
                )
        })
}

fn is_equal_or_unknown(wanted: &str, found: &str) -> bool {
    wanted.is_empty() || found.is_empty() || wanted == found
}

/// Translates an architecture to the name that images use.
fn normalize_architecture(name: &str) -> &str {
    match name {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

/// Whether a task of a global service has to be on the node.
pub fn has_to_run(service: &Service, node: &Node) -> bool {
    accepts_tasks(node)
        && satisfies_constraints(&service.placement.constraints, node)
        && fits_platform(&service.placement.platforms, node)
}

/// The ports that a task occupies on its node. Ingress ports occupy none, and for the port 0 the engine chooses a free one.
pub fn occupied_ports(service: &Service) -> impl Iterator<Item = (u16, Option<Protocol>)> {
    let fixed = service
        .ports
        .iter()
        .filter(|port| !port.ingress && port.published != 0);
    fixed.map(|port| (port.published, port.protocol))
}

/// Whether two services ask for the same host port, so that no node can run both.
pub fn share_host_port(one: &Service, other: &Service) -> bool {
    occupied_ports(one).any(|wanted| occupied_ports(other).any(|port| port == wanted))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn constraint(text: &str) -> Option<(&str, bool, &str)> {
        Constraint::parse(text).map(|c| (c.key, c.equal, c.value))
    }

    #[test]
    fn reads_constraints_with_and_without_blanks() {
        assert_eq!(
            constraint("node.role == manager"),
            Some(("node.role", true, "manager"))
        );
        assert_eq!(
            constraint("node.labels.a!=b==c"),
            Some(("node.labels.a", false, "b==c"))
        );
        assert_eq!(
            constraint("node.labels.a==b!=c"),
            Some(("node.labels.a", true, "b!=c"))
        );
        assert_eq!(constraint("node.role=manager"), None);
        assert_eq!(constraint("==x"), None);
    }

    #[test]
    fn networks_cover_addresses() {
        assert!(covers("192.0.2.0/24", "192.0.2.7".parse().unwrap()));
        assert!(covers("192.0.2.7", "192.0.2.7".parse().unwrap()));
        assert!(!covers("192.0.2.8", "192.0.2.7".parse().unwrap()));
        assert!(!covers("x", "192.0.2.7".parse().unwrap()));
    }
}
