//! The result of one examination, together with the nodes that a fix can reach.

use crate::plan::Plan;
use crate::problem::Problem;
use std::net::IpAddr;
use swarm_diagnosis::judge::{Diagnosis, MapNode, Role};
use swarm_examine::fleet::Reach;
use swarm_facts::swarm::NodeState;
use swarm_facts::{NodeName, Snapshot};
use swarm_model::{Finding, Severity, Subject, Target};
use swarm_options::Level;

const UNEXPLAINED_ERRORS: &str = "engine/unexplained-errors";

/// A node, and how commands get there.
pub(crate) type ReachableNode = (NodeName, Reach);

pub(crate) struct Swarm {
    pub(crate) snapshot: Snapshot,
    pub(crate) diagnosis: Diagnosis,
    pub(crate) reachable_nodes: Vec<ReachableNode>,
}

impl Swarm {
    /// The name of this host. `None` if it is not a node of the swarm.
    pub(crate) fn here(&self) -> Option<&NodeName> {
        self.reachable_nodes
            .iter()
            .find(|(_, reach)| matches!(reach, Reach::Here))
            .map(|(name, _)| name)
    }

    pub(crate) fn uses_ssh(&self) -> bool {
        self.reachable_nodes
            .iter()
            .any(|(_, reach)| matches!(reach, Reach::Ssh(_)))
    }

    /// The node on which a step for this target is applied. Among several managers, this host is preferred.
    pub(crate) fn find(&self, target: &Target) -> Option<&ReachableNode> {
        self.reachable_nodes
            .iter()
            .filter(|(name, _)| self.matches_target(name, target) && self.is_unique(name))
            .min_by_key(|(name, reach)| {
                let is_remote = !matches!(reach, Reach::Here);
                (is_remote, name)
            })
    }

    fn matches_target(&self, name: &NodeName, target: &Target) -> bool {
        if target.is(name) {
            return true;
        }

        let map_nodes = &self.diagnosis.map.spots;
        *target == Target::AnyManager
            && map_nodes
                .iter()
                .any(|node| node.label == name.as_str() && is_ready_manager(node))
    }

    /// A hostname that two hosts share identifies neither of them.
    fn is_unique(&self, name: &NodeName) -> bool {
        let namesakes = self
            .reachable_nodes
            .iter()
            .filter(|(other, _)| other == name);
        namesakes.count() == 1
    }

    /// The plan of the first reachable node that has automatic steps in the remedy, limited to `level`.
    pub(crate) fn plan(&self, finding: &Finding, level: Level) -> Plan {
        for step in finding.remedy.iter().flat_map(|remedy| &remedy.steps) {
            if let Some((node, _)) = self.find(step.target()) {
                let plan = Plan::of(finding, node).within(level);
                // A plan that was withheld for weak evidence is returned too, because it carries the reason.
                let has_automatic_steps = !plan.here.is_empty();
                if has_automatic_steps || plan.too_weak.is_some() {
                    return plan;
                }
            }
        }

        // No node has the empty name, so this plan leaves all steps to the user.
        Plan::of(finding, &NodeName::default())
    }

    /// A manager that can change services: one that is Ready, or else the one that was examined.
    pub(crate) fn manager(&self) -> Option<&ReachableNode> {
        let examined_manager =
            Target::manager(swarm_model::CheckContext::new(&self.snapshot).manager());
        self.find(&Target::AnyManager)
            .or_else(|| self.find(&examined_manager))
    }

    /// Once a fix has removed a finding, the log lines that it explained look unexplained. This drops the new note about them.
    pub(crate) fn drop_new_unexplained_errors(&mut self, before: &Diagnosis) {
        self.diagnosis.findings.retain(|cause| {
            let finding = &cause.finding;
            let is_new_note = finding.check == UNEXPLAINED_ERRORS
                && finding.severity == Severity::Info
                && Problem::of(finding).find(before).is_none();
            !is_new_note
        });
    }

    /// A node that the remedy sends the user to, and that was not examined.
    pub(crate) fn unexamined_node<'f>(&self, finding: &'f Finding) -> Option<&'f Target> {
        let first_target = finding.remedy.as_ref()?.steps.first()?.target();
        let is_elsewhere = matches!(
            first_target,
            Target::Node(_) | Target::Peer(_) | Target::EachOtherNode
        );
        (is_elsewhere && self.find(first_target).is_none()).then_some(first_target)
    }

    /// The addresses that the remedy sends the user to, and that no known node has.
    pub(crate) fn unlisted_hosts(&self, finding: &Finding) -> Vec<IpAddr> {
        let steps = finding.remedy.iter().flat_map(|remedy| &remedy.steps);
        let mut addresses = Vec::from_iter(steps.filter_map(|step| match step.target() {
            Target::Peer(label) => label.parse().ok(),
            _ => None,
        }));
        let peers = swarm_facts::peers_of(&self.snapshot);
        addresses.retain(|addr| peers.iter().all(|peer| peer.addr != *addr));
        addresses.dedup();
        addresses
    }

    /// Whether a finding is about a node that has the role of a manager, and no longer a place in raft.
    pub(crate) fn is_of_former_manager(&self, finding: &Finding) -> bool {
        let (Subject::Node(name) | Subject::Link { to: name, .. }) = &finding.subject else {
            return false;
        };
        // `wants_manager` is the node's `Spec.Role`, and `manager` is its `ManagerStatus`.
        self.snapshot
            .nodes
            .items()
            .iter()
            .any(|node| node.name == *name && node.wants_manager && node.manager.is_none())
    }
}

fn is_ready_manager(map_node: &MapNode) -> bool {
    let is_manager = matches!(map_node.role, Role::Leader | Role::Manager);
    is_manager && map_node.state.as_deref() == Some(NodeState::Ready.as_str())
}
