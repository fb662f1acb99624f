//! A service whose placement constraints no node satisfies.

use super::{Diagnosis, Scheduling};
use swarm_facts::swarm::Node;
use swarm_model::placement::{Constraint, accepts_tasks, satisfies_constraints};
use swarm_model::{ServiceChange, Step, Target};

const MAX_LISTED_NODES: usize = 8;

impl Scheduling<'_> {
    pub(in crate::service::unschedulable) fn explain_constraints(&self) -> Diagnosis {
        let constraints = &self.service.placement.constraints;
        // First look for a constraint that no node satisfies, even on its own.
        if let Some(text) = constraints
            .iter()
            .find(|text| !self.holds_on_any_node(text))
        {
            let nodes = self.describe_nodes(std::slice::from_ref(text));
            return Diagnosis::new(self.describe_unmet(text), nodes, self.steps_to_meet(text));
        }

        // Each constraint holds on some node, but no node satisfies all. Look for a node that only lacks one label.
        let missing_label = constraints
            .iter()
            .find(|text| required_label(text).is_some() && self.best_node_ignoring(text).is_some());
        let steps = match missing_label {
            Some(text) => self.steps_to_meet(text),
            None => vec![step!(
                "scheduling/complete-node",
                Target::AnyManager,
                name = self.service.name
            )],
        };
        let reason = format!("no node satisfies all of {}", constraints.join(", "));
        Diagnosis::new(reason, self.describe_nodes(constraints), steps)
    }

    fn holds_on_any_node(&self, text: &str) -> bool {
        Constraint::parse(text)
            .is_some_and(|constraint| self.nodes.iter().any(|node| constraint.holds(node)))
    }

    fn describe_unmet(&self, text: &str) -> String {
        if !Constraint::parse(text).is_some_and(|constraint| constraint.is_known()) {
            return format!("the constraint {text} has an unknown key");
        }
        match self.nodes.len() {
            1 => format!("the only node does not match the constraint {text}"),
            count => format!("none of {count} nodes matches the constraint {text}"),
        }
    }

    /// Prefers to add a missing label to a node, then to correct the constraint, and removes it only as a last resort.
    fn steps_to_meet(&self, text: &str) -> Vec<Step> {
        let name = &self.service.name;
        let remove = step!(
            "scheduling/remove-constraint",
            Target::AnyManager,
            name,
            text
        );

        if let Some((label, value)) = required_label(text)
            && let Some(node) = self.best_node_ignoring(text)
        {
            let add_label = step!(
                "scheduling/label-node",
                Target::AnyManager,
                label,
                value,
                holder = node.name
            );
            return vec![add_label, remove.instead()];
        }

        if self.lacks_label_prefix(text) {
            let new = ServiceChange::Constraint(format!("node.labels.{}", text.trim()));
            let changes = [ServiceChange::ConstraintGone(text.to_owned()), new];
            return vec![Step::update(
                name,
                "write node.labels. before the name of the label",
                changes,
            )];
        }

        vec![self.pin_again(text).unwrap_or(remove)]
    }

    /// Whether the key is the bare name of a node label, as in `zone==a` for `node.labels.zone==a`.
    fn lacks_label_prefix(&self, text: &str) -> bool {
        let Some(constraint) = Constraint::parse(text) else {
            return false;
        };
        !constraint.is_known()
            && self
                .nodes
                .iter()
                .any(|node| node.labels.contains_key(constraint.key))
    }

    /// A service that is pinned to a node for its data has to stay pinned: anywhere else it would start without that data.
    /// Returns `None` if `old` does not pin the service to one node, or if the service keeps no data on a node.
    fn pin_again(&self, old: &str) -> Option<Step> {
        let constraint = Constraint::parse(old)
            .filter(|pin| pin.equal && ["node.id", "node.hostname"].contains(&pin.key))?;
        let mounts = &self.service.mounts;
        let writable_folder = mounts.iter().find(|mount| {
            mount.kind == "bind" && !mount.read_only && !mount.source.ends_with(".sock")
        });
        let data = &mounts
            .iter()
            .find(|mount| mount.is_local_volume())
            .or(writable_folder)?
            .source;

        let name = &self.service.name;
        let Some(node) = self.data_node else {
            return Some(step!(
                "scheduling/pin-to-unknown-node",
                Target::AnyManager,
                name,
                old,
                data
            ));
        };
        let new = format!("{}=={}", constraint.key, constraint.found_on(node)?);
        Some(step!(
            "scheduling/pin-to-data",
            Target::AnyManager,
            name,
            old,
            new,
            data,
            holder = node.name
        ))
    }

    /// Finds a node that satisfies all other constraints. Prefers one that has, or may have, the service's data.
    fn best_node_ignoring(&self, lacking: &str) -> Option<&Node> {
        let mut others = self.service.placement.constraints.clone();
        others.retain(|constraint| constraint != lacking);

        let candidates = self
            .nodes
            .iter()
            .filter(|node| accepts_tasks(node) && satisfies_constraints(&others, node));
        candidates.min_by_key(|node| {
            let has_data = self.data_node.is_some_and(|holder| holder.id == node.id);
            (!has_data, !self.has_run_on(node), &node.name)
        })
    }

    fn has_run_on(&self, node: &Node) -> bool {
        self.own_tasks
            .iter()
            .any(|task| task.node.as_ref() == Some(&node.id))
    }

    /// Lists the values that the nodes have for the keys of the constraints.
    fn describe_nodes(&self, constraints: &[String]) -> Vec<String> {
        let mut shown = Vec::new();
        for constraint in constraints
            .iter()
            .filter_map(|text| Constraint::parse(text))
        {
            for node in self.nodes.iter().take(MAX_LISTED_NODES) {
                let found = match constraint.found_on(node) {
                    Some("") => "not set",
                    Some(found) => found,
                    None => continue,
                };
                shown.push(format!("{}: {}: {found}", node.name, constraint.key));
            }
        }
        shown
    }
}

/// Parses `node.labels.LABEL==VALUE`.
fn required_label(text: &str) -> Option<(&str, &str)> {
    let constraint = Constraint::parse(text).filter(|constraint| constraint.equal)?;
    Some((constraint.node_label()?, constraint.value))
}
