//! How an entry that a node left behind is removed from the node list.

use crate::{Step, Target};
use swarm_catalogue::swarm_change::SwarmChange;
use swarm_facts::swarm::Node;

/// Removes the entry `old`, which `present` has replaced.
pub fn remove_node(manager: Target, old: &Node, present: &Node) -> Step {
    let step = Step::RemoveNode {
        node: manager.clone(),
        id: old.id.to_string(),
        manager: old.manager.is_some(),
    };
    match (old.addr, present.addr) {
        // Different addresses may mean two hosts with one hostname, so a person has to decide.
        (Some(old_addr), Some(new_addr)) if old_addr != new_addr => {
            let demotion = old
                .manager
                .is_some()
                .then(|| SwarmChange::Demote(old.id.to_string()));
            let changes = demotion
                .into_iter()
                .chain([SwarmChange::RemoveNode(old.id.to_string())]);
            step!("shared/remove-entry-by-id", manager, was = old_addr).with_commands(changes)
        }
        _ => step,
    }
}
