//! Keeps a run on all nodes from recommending itself.

use crate::{Command, Remedy, Step};
use swarm_catalogue::Examined;
use swarm_facts::NodeName;

/// The remedy without the advice to examine all nodes. It is for a problem `on_nodes`, in a run that has failed to examine `unreached`.
pub fn without_hint(mut remedy: Remedy, on_nodes: &[NodeName], unreached: &[NodeName]) -> Remedy {
    let Some(index) = remedy.steps.iter().position(examines_all_nodes) else {
        return remedy;
    };

    // Prefer an unreached node that the finding is about.
    let node = unreached
        .iter()
        .find(|node| on_nodes.contains(node))
        .or(unreached.first());
    let replacement = match node {
        Some(node) => Some(step!("shared/examine-unreached-node", node)),
        // All nodes were examined. A first step becomes the advice to read the timeline, and a later one is dropped.
        None if index == 0 => Some(step!("shared/read-timeline", crate::Target::AnyManager)),
        None => None,
    };

    let hint = remedy.steps.remove(index);
    if let Some(step) = replacement {
        let step = if hint.is_alternative {
            step.instead()
        } else {
            step
        };
        remedy.steps.insert(index, step);
    }
    remedy.risk = remedy.risk();
    remedy
}

pub fn examines_all_nodes(step: &Step) -> bool {
    let nodes = Examined::AllNodes;
    step.change
        .parts()
        .contains(&Command::Examine { nodes }.into())
}
