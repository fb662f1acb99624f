//! The result of one examination, together with the nodes that a fix can reach.

use crate::plan::Plan;
use crate::problem::Problem;
use std::net::IpAddr;
use swarm_diagnosis::judge::{Diagnosis, MapNode, Role};
use swarm_examine::fleet::Reach;
use swarm_facts::swarm::NodeState;
use swarm_facts::{NodeName, Snapshot};
use swarm_model::{Consent, Finding, Look, Severity, Step, Subject, Target};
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
        self.find_by(|name| self.matches_target(name, target))
    }

    fn find_by(&self, fits: impl Fn(&NodeName) -> bool) -> Option<&ReachableNode> {
        self.reachable_nodes
            .iter()
            .filter(|(name, _)| fits(name) && self.is_unique(name))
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
            if let Some((node, _)) = self.find(&step.on) {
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

    /// A Ready manager that is not this node.
    pub(crate) fn manager_other_than(&self, node: &Target) -> Option<&ReachableNode> {
        self.find_by(|name| !node.is(name) && self.matches_target(name, &Target::AnyManager))
    }

    /// The next node's part of a plan that changes the members of the swarm. Each part is planned only in its turn, because what it
    /// finds depends on the one before. `None` if the next step is for a person, or on a node that this run does not reach.
    pub(crate) fn next_part(&self, plan: &Plan) -> Option<Plan> {
        if !plan.here.iter().any(|step| step.change.is_of_membership()) {
            return None;
        }
        let mut rest = plan.open_steps();
        let node_of = |step: &Step| {
            let place = self
                .find(&step.on)
                .filter(|_| step.consent != Consent::Manual);
            place.map(|(name, _)| name)
        };
        let node = node_of(rest.first()?)?;
        let count = rest
            .iter()
            .take_while(|step| node_of(step) == Some(node))
            .count();
        let here = rest.drain(..count).map(|step| Step {
            on: node.into(),
            consent: Consent::ByFacts,
            ..step
        });
        Some(Plan {
            here: here.collect(),
            rest,
            is_later_part: true,
            ..plan.clone()
        })
    }

    /// A place that a plan needs, and that this run does not reach: for a change that `--fix` can make there, or to see more.
    pub(crate) fn unreached_place(&self, plan: &Plan) -> Option<Target> {
        let is_unreached = |step: &&Step| match &step.on {
            Target::AnyManager => self.manager().is_none(),
            Target::Node(_) | Target::Peer(_) | Target::OtherManager | Target::EachOtherNode => {
                self.find(&step.on).is_none()
            }
            _ => false,
        };
        let open = plan.open_steps();
        let mut changes = open.iter().filter(|step| step.consent != Consent::Manual);
        if let Some(step) = changes.clone().find(is_unreached) {
            return Some(step.on.clone());
        }
        // What a remedy needs from a host that has moved is known only once that host is found.
        let mut moved = plan
            .finding
            .moved
            .iter()
            .map(|host| Target::from(&host.name));
        if let Some(host) = moved.find(|host| self.find(host).is_none()) {
            return Some(host);
        }
        if !plan.here.is_empty() {
            return None;
        }
        if let Some(step) = plan.steps().first().filter(is_unreached) {
            return Some(step.on.clone());
        }

        // Without a change to offer, the facts of another node may give one.
        let mut wanted = self.diagnosis.wanted.iter();
        let node = wanted.find_map(|wanted| match &wanted.look {
            Look::Node(node) if wanted.check.as_ref() == Some(&plan.finding.check) => Some(node),
            _ => None,
        });
        node.filter(|_| changes.next().is_none()).map(Target::from)
    }

    /// The addresses that the remedy sends the user to, and that no known node has.
    pub(crate) fn unlisted_hosts(&self, finding: &Finding) -> Vec<IpAddr> {
        let steps = finding.remedy.iter().flat_map(|remedy| &remedy.steps);
        let mut addresses = Vec::from_iter(steps.filter_map(|step| match &step.on {
            Target::Peer(label) => label.parse().ok(),
            _ => None,
        }));
        let peers = swarm_facts::peers_of(&self.snapshot);
        addresses.retain(|addr| peers.iter().all(|peer| peer.addr != *addr));
        addresses.dedup();
        addresses
    }

    /// Whether a node is connected to the managers from this address.
    pub(crate) fn lists_address(&self, addr: IpAddr) -> bool {
        let mut nodes = self.snapshot.nodes.items().iter();
        nodes.any(|node| node.state == NodeState::Ready && node.addr == Some(addr))
    }

    /// Whether a finding is about a node that has the role of a manager, and no longer a place in raft. One that this run
    /// reaches can be dealt with, so it does not count.
    pub(crate) fn is_of_absent_manager(&self, finding: &Finding) -> bool {
        let (Subject::Node(name) | Subject::Link { to: name, .. }) = &finding.subject else {
            return false;
        };
        if self.find(&name.into()).is_some() {
            return false;
        }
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
