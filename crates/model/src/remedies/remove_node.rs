//! How an entry that a node left behind is removed from the node list.

use crate::{Change, Step, Target};
use swarm_facts::swarm::Node;

/// Removes the entry `old`, which `present` has replaced.
pub fn remove_node(manager: Target, old: &Node, present: &Node) -> Step {
    let change = Change::RemoveNode {
        id: old.id.to_string(),
        manager: old.manager.is_some(),
        waits: false,
    };
    match (old.addr, present.addr) {
        // Different addresses may mean two hosts with one hostname, so a person has to decide.
        (Some(old_addr), Some(new_addr)) if old_addr != new_addr => {
            step!("shared/remove-entry-by-id", manager, was = old_addr).with_commands([change])
        }
        _ => Step::new(manager, change),
    }
}
