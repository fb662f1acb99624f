//! How each check has ended.

use crate::judge::stages::Case;
use crate::judge::stages::assess::CheckRun;
use crate::judge::{Ignored, NOT_EXAMINED, Status, Verdict};
use std::time::Duration;
use swarm_facts::bundle::{ArtifactStatus, Entry, Manifest};
use swarm_facts::other_nodes::{Missing, OtherNodes};
use swarm_facts::{FactGroup, Gap, GapReason, Source};
use swarm_model::{Finding, Meta, Subject};

/// Each selected check gets a verdict. If the user has named a topic, so does any other check with a reported finding.
pub(super) fn verdicts(
    checks: &[CheckRun<'_>],
    reported: &[&Finding],
    ignored: &[Ignored],
    settled_gaps: &[GapReason],
    case: Case<'_, '_>,
) -> Vec<Verdict> {
    let selection = &case.policy.selection;
    let is_shown = |run: &&CheckRun<'_>| {
        let is_of_topic = !selection.topics().is_empty()
            && reported.iter().any(|finding| finding.check == run.meta.id);
        is_of_topic || (selection.asks(run.meta) && is_part_of_run(run, case.manifest))
    };
    let of_checks = checks.iter().filter(is_shown).map(|run| {
        let mut unknown = run.unknown.clone();
        unknown.retain(|(_, gap)| !settled_gaps.contains(&gap.why));
        Verdict {
            took: run.took,
            ..verdict(run.meta, unknown, reported, ignored)
        }
    });
    case.other_nodes()
        .and_then(on_other_nodes)
        .into_iter()
        .chain(of_checks)
        .collect()
}

/// Works out the status of one check. The findings may be those of any checks.
pub(in crate::judge) fn verdict(
    check: &Meta,
    unknown: Vec<(Subject, Gap)>,
    counting: &[&Finding],
    ignored: &[Ignored],
) -> Verdict {
    let own = counting.iter().filter(|finding| finding.check == check.id);
    let status = match own.map(|finding| finding.severity).max() {
        Some(worst) => worst.into(),
        None if unknown.iter().any(|(_, gap)| gap.why.is_inconclusive()) => Status::Unknown,
        None if ignored
            .iter()
            .any(|ignored| ignored.finding.check == check.id) =>
        {
            Status::Ignored
        }
        None if !unknown.is_empty() => Status::Skipped,
        None => Status::Healthy,
    };
    Verdict {
        check: check.id.clone(),
        title: check.title.clone(),
        healthy: check.healthy.clone(),
        status,
        unknown,
        took: Duration::ZERO,
    }
}

/// Whether the nodes were examined that the run has tried. Only a run on all nodes can pass this.
fn on_other_nodes(tried: OtherNodes) -> Option<Verdict> {
    let gap = |missing: Missing| {
        let source = Source {
            need: FactGroup::Info,
            artifact: String::new(),
            origin: missing.origin,
        };
        (
            missing.node.map_or(Subject::Cluster, Subject::Node),
            Gap {
                source,
                why: missing.why,
            },
        )
    };
    let status = match tried.missing[..] {
        [] => tried.are_all_asked.then_some(Status::Healthy)?,
        _ => Status::Unknown,
    };
    Some(Verdict {
        check: NOT_EXAMINED.into(),
        title: "a node of the swarm was not examined".into(),
        healthy: "every node of the swarm was examined".into(),
        status,
        unknown: tried.missing.into_iter().map(gap).collect(),
        took: Duration::ZERO,
    })
}

/// False for a check whose facts this run did not collect at all, such as a preflight check in a normal run.
fn is_part_of_run(run: &CheckRun<'_>, manifest: &Manifest) -> bool {
    let has_judged = run.has_found || run.unknown.is_empty();
    if has_judged {
        return true;
    }
    for (_, gap) in &run.unknown {
        let was_collected = manifest
            .entries
            .iter()
            .any(|entry| entry.need == gap.source.need && was_attempted(entry));
        if was_collected || !matches!(gap.why, GapReason::NotAsked { .. }) {
            return true;
        }
    }
    false
}

pub(super) fn was_attempted(entry: &Entry) -> bool {
    !matches!(
        entry.status,
        ArtifactStatus::Failed {
            why: GapReason::NotAsked { .. }
        }
    )
}
