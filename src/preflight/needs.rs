//! Turns the faults that a release does not depend on into notes. The release may well be their repair.

use std::collections::BTreeSet;
use swarm_diagnosis::judge::{Cause, Diagnosis, Verdict};
use swarm_facts::{FactGroup, NodeName, Snapshot};
use swarm_model::placement::{accepts_tasks, satisfies_constraints};
use swarm_model::{Finding, Severity, Subject};

const MAX_NOTES: usize = 3;

pub(super) fn set_aside_what_is_not_needed(diagnosis: &mut Diagnosis, snapshot: &Snapshot) {
    let idle = nodes_without_part(snapshot);
    let is_apart = |subject: &Subject| match subject {
        Subject::Service(_) => true,
        Subject::Node(node) => idle.contains(node),
        Subject::Link { from, to } => idle.contains(from) || idle.contains(to),
        Subject::Cluster | Subject::Network(_) => false,
    };
    let is_unneeded =
        |finding: &Finding| is_apart(&finding.subject) && judges_running_swarm(&finding.check);

    // A plan is pasted into pull requests, so its notes quote no more of a log than a ticket does.
    let has_error = diagnosis
        .findings
        .iter()
        .any(|cause| is_unneeded(&cause.finding));
    let shared = has_error.then(|| diagnosis.with_matched_words().findings);

    // What follows from an unneeded fault is unneeded too, unless it is about the file.
    let (set_aside, kept): (Vec<Cause>, Vec<Cause>) = std::mem::take(&mut diagnosis.findings)
        .into_iter()
        .partition(|cause| {
            is_unneeded(&cause.finding)
                && cause.findings().all(|it| judges_running_swarm(&it.check))
        });

    // Their verdicts go too, unless the same check also has a finding that stays.
    diagnosis.verdicts.retain(|verdict| {
        let is_open_only_elsewhere = verdict.is_open()
            && judges_running_swarm(&verdict.check)
            && verdict.open().all(|(subject, _)| is_apart(subject));
        has_finding_in(verdict, &kept)
            || !(has_finding_in(verdict, &set_aside) || is_open_only_elsewhere)
    });

    let is_set_aside = |cause: &&Cause| {
        let Finding { check, subject, .. } = &cause.finding;
        set_aside
            .iter()
            .any(|it| it.finding.check == *check && it.finding.subject == *subject)
    };
    let errors = shared
        .iter()
        .flatten()
        .filter(|cause| cause.severity() == Severity::Error)
        .filter(is_set_aside);
    let notes = errors.map(|cause| format!("before this deployment, {}", cause.finding.summary));
    diagnosis.notes.extend(notes.take(MAX_NOTES));
    diagnosis.findings = kept;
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

fn has_finding_in(verdict: &Verdict, causes: &[Cause]) -> bool {
    let mut findings = causes.iter().flat_map(Cause::findings);
    findings.any(|finding| finding.check == verdict.check)
}
