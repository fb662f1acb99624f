//! One examination, with the nodes on which a fix can be made. There may be only this one.

use crate::problem::Problem;
use crate::{Level, Plan};
use swarm_diagnosis::judge::{Diagnosis, MapNode, Role};
use swarm_examine::fleet::Reach;
use swarm_facts::swarm::NodeState;
use swarm_facts::{NodeName, Snapshot};
use swarm_model::Severity;
use swarm_model::{Finding, Step, Subject, Target};

const UNEXPLAINED_ERRORS: &str = "engine/unexplained-errors";

/// A node, and how commands get there.
pub(crate) type Place = (NodeName, Reach);

pub(crate) struct Swarm {
    pub(crate) snapshot: Snapshot,
    pub(crate) diagnosis: Diagnosis,
    pub(crate) places: Vec<Place>,
}

impl Swarm {
    /// This host, unless it is no node.
    pub(crate) fn here(&self) -> Option<&NodeName> {
        self.places
            .iter()
            .find(|(_, reach)| matches!(reach, Reach::Here))
            .map(|(name, _)| name)
    }

    pub(crate) fn uses_ssh(&self) -> bool {
        self.places
            .iter()
            .any(|(_, reach)| matches!(reach, Reach::Ssh(_)))
    }

    /// The node for a step. This one is the first choice among managers.
    pub(crate) fn find(&self, target: &Target) -> Option<&Place> {
        let is_manager = |name: &NodeName| {
            self.diagnosis
                .map
                .spots
                .iter()
                .any(|map_node| map_node.label == name.as_str() && is_ready_manager(map_node))
        };
        let fitting = self.places.iter().filter(|(name, _)| {
            target.is(name) || *target == Target::AnyManager && is_manager(name)
        });
        // A hostname that two hosts have names neither.
        let is_unique = |(name, _): &&Place| {
            self.places
                .iter()
                .filter(|(other, _)| other == name)
                .count()
                == 1
        };
        fitting
            .filter(is_unique)
            .min_by_key(|(name, reach)| (!matches!(reach, Reach::Here), name))
    }

    /// The steps of a remedy that one of the nodes can apply without a question, as far as they are within a level.
    pub(crate) fn plan(&self, finding: &Finding, level: Level) -> Plan {
        let targets = finding
            .remedy
            .iter()
            .flat_map(|remedy| &remedy.steps)
            .map(Step::target);
        let mut plans = targets
            .filter_map(|target| self.find(target))
            .map(|(node, _)| Plan::of(finding, node).within(level));
        let own = plans.find(|plan| !plan.here.is_empty() || plan.too_weak.is_some());
        own.unwrap_or_else(|| Plan::of(finding, &NodeName::default()))
    }

    /// A node that can change services, even if it takes no tasks itself.
    pub(crate) fn manager(&self) -> Option<&Place> {
        let examined = Target::manager(swarm_model::CheckContext::new(&self.snapshot).manager());
        self.find(&Target::AnyManager)
            .or_else(|| self.find(&examined))
    }

    /// Drops the note on log lines that no check explains, if they had an explanation until a fix cured their cause.
    pub(crate) fn forget_cured_errors(&mut self, before: &Diagnosis) {
        let is_explained_before = |finding: &Finding| {
            finding.severity == Severity::Info && Problem::of(finding).find(before).is_none()
        };
        self.diagnosis.findings.retain(|cause| {
            cause.finding.check != UNEXPLAINED_ERRORS || !is_explained_before(&cause.finding)
        });
    }

    /// A node that the remedy sends the user to, and that was not examined.
    pub(crate) fn unexamined_node<'f>(&self, finding: &'f Finding) -> Option<&'f Target> {
        let first = finding.remedy.as_ref()?.steps.first()?.target();
        let is_elsewhere = matches!(
            first,
            Target::Node(_) | Target::Peer(_) | Target::EachOtherNode
        );
        (is_elsewhere && self.find(first).is_none()).then_some(first)
    }

    /// Whether a finding is about a node that has the role of a manager, and no longer a place in raft.
    pub(crate) fn is_of_former_manager(&self, finding: &Finding) -> bool {
        let (Subject::Node(name) | Subject::Link { to: name, .. }) = &finding.subject else {
            return false;
        };
        self.snapshot
            .nodes
            .items()
            .iter()
            .any(|node| node.name == *name && node.wants_manager && node.manager.is_none())
    }
}

fn is_ready_manager(map_node: &MapNode) -> bool {
    map_node.role <= Role::Manager && map_node.state.as_deref() == Some(NodeState::Ready.as_str())
}
