//! How an entry that a node left behind is removed from the node list.

use crate::{Step, Target};
use swarm_facts::swarm::Node;

/// Removes `old`, which `present` replaced. Two different addresses may belong to two hosts with one hostname, so a person
/// has to decide then.
pub fn remove_node(on: Target, old: &Node, present: &Node) -> Step {
    let (id, manager) = (old.id.to_string(), old.manager.is_some());
    let step = Step::RemoveNode {
        node: on.clone(),
        id,
        manager,
    };
    match (old.addr, present.addr) {
        (Some(was), Some(is)) if was != is => {
            step!("shared/remove-entry-by-id", on.clone(), was).running(step.commands())
        }
        _ => step,
    }
}
