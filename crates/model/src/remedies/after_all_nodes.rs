//! Keeps a run on all nodes from recommending itself.

use crate::{Command, Finding, Step};
use swarm_catalogue::Examined;
use swarm_facts::NodeName;

/// Replaces the advice to examine all nodes. `unreached` are the nodes that this run failed to examine.
pub fn replace_hint(finding: &mut Finding, unreached: &[NodeName]) {
    let Some(remedy) = &mut finding.remedy else {
        return;
    };
    let Some(at) = remedy.steps.iter().position(examines_all_nodes) else {
        return;
    };
    let node = unreached
        .iter()
        .find(|node| finding.on_nodes.contains(node))
        .or(unreached.first());
    let step = match node {
        Some(node) => step!("shared/examine-unreached-node", node),
        None if at == 0 => step!("shared/read-timeline", crate::Target::AnyManager),
        None => {
            remedy.steps.remove(at);
            remedy.risk = remedy.risk();
            return;
        }
    };
    remedy.steps[at] = if remedy.steps[at].is_alternative() {
        step.instead()
    } else {
        step
    };
    remedy.risk = remedy.risk();
}

fn examines_all_nodes(step: &Step) -> bool {
    let (Step::Manual(instruction) | Step::Alternative(instruction)) = step else {
        return false;
    };
    instruction.commands.contains(&Command::Examine {
        nodes: Examined::AllNodes,
    })
}
