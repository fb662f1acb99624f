//! Sets aside the faults that a release does not depend on. The release may well be their repair.

use crate::judge::stages::Case;
use crate::judge::{Cause, Verdict};
use std::collections::BTreeSet;
use swarm_facts::{FactGroup, GapReason, NodeName, Snapshot};
use swarm_model::Subject;
use swarm_model::placement::{accepts_tasks, satisfies_constraints};
use swarm_model::settling::Settling;

/// What a release does not need.
pub(in crate::judge::stages) struct Unneeded {
    pub(in crate::judge::stages) causes: Vec<Cause>,
    idle_nodes: BTreeSet<NodeName>,
    /// Whether the swarm is settling only because such nodes have restarted.
    settles_elsewhere: bool,
}

/// The causes that count. If the question is about a release, the others are returned apart.
pub(super) fn needed(causes: Vec<Cause>, case: Case<'_, '_>) -> (Vec<Cause>, Option<Unneeded>) {
    if !case.policy.is_for_release || case.ctx.snapshot.stack.peek().is_none() {
        return (causes, None);
    }
    let idle_nodes = nodes_without_part(case.ctx.snapshot);
    // What follows from an unneeded fault is unneeded too, unless it is about the file.
    let (causes, kept) = causes.into_iter().partition(|cause| {
        is_apart(&cause.finding.subject, &idle_nodes)
            && cause.findings().all(|it| judges_running_swarm(&it.check))
    });
    let settling = Settling::new(case.ctx);
    let settles_elsewhere = settling.awaited().next().is_some()
        && settling.awaited().all(|node| idle_nodes.contains(node));
    (
        kept,
        Some(Unneeded {
            causes,
            idle_nodes,
            settles_elsewhere,
        }),
    )
}

impl Unneeded {
    /// Whether a check has found, or has left open, only what the release does not need.
    pub(in crate::judge::stages) fn covers(&self, verdict: &Verdict, kept: &[Cause]) -> bool {
        let has_finding_in = |causes: &[Cause]| {
            let mut findings = causes.iter().flat_map(Cause::findings);
            findings.any(|finding| finding.check == verdict.check)
        };
        let is_open_only_elsewhere = verdict.is_open()
            && judges_running_swarm(&verdict.check)
            && verdict.open().all(|(subject, gap)| {
                let is_starting =
                    *subject == Subject::Cluster && matches!(gap.why, GapReason::Starting { .. });
                is_apart(subject, &self.idle_nodes) || (is_starting && self.settles_elsewhere)
            });
        !has_finding_in(kept) && (has_finding_in(&self.causes) || is_open_only_elsewhere)
    }
}

fn is_apart(subject: &Subject, idle_nodes: &BTreeSet<NodeName>) -> bool {
    match subject {
        Subject::Service(_) => true,
        Subject::Node(node) => idle_nodes.contains(node),
        Subject::Link { from, to } => idle_nodes.contains(from) || idle_nodes.contains(to),
        Subject::Cluster | Subject::Network(_) => false,
    }
}

/// The nodes that get no task of the stack. The manager that takes the deployment is never among them.
fn nodes_without_part(snapshot: &Snapshot) -> BTreeSet<NodeName> {
    let compose = snapshot
        .stack
        .peek()
        .and_then(|stack| stack.parsed.as_ref().ok());
    let placements = compose.iter().flat_map(|compose| &compose.services);
    let placements = BTreeSet::from_iter(
        placements
            .map(|service| Vec::from_iter(service.constraints.iter().map(|it| it.value.clone()))),
    );

    let asked = Vec::from_iter(snapshot.hosts.iter().filter_map(swarm_facts::Host::own_id));
    let (needed, idle): (Vec<_>, Vec<_>) = snapshot.nodes.items().iter().partition(|node| {
        let is_eligible =
            accepts_tasks(node) && placements.iter().any(|it| satisfies_constraints(it, node));
        is_eligible || asked.contains(&node.id)
    });
    // A machine that has joined again has two entries with one name.
    let idle = idle
        .into_iter()
        .filter(|node| needed.iter().all(|other| other.name != node.name));
    idle.map(|node| node.name.clone()).collect()
}

/// Whether a built-in check judges the running swarm, and not the stack file.
fn judges_running_swarm(id: &str) -> bool {
    swarm_checks::built_in()
        .any(|check| check.meta.id == id && !check.meta.needs.contains(&FactGroup::Stack))
}
