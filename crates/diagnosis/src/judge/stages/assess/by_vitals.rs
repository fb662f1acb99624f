//! Reconciles the findings with the vitals, which are direct measurements of what users rely on.
//!
//! A broken vital must show up as an error, and no finding may claim a failure of something that was seen to work.

use crate::policy::Selection;
use std::collections::BTreeSet;
use swarm_facts::engine::Version;
use swarm_facts::{Gap, Host, Sourced};
use swarm_model::conditions::Layer;
use swarm_model::engine::tested::has_untested_layout;
use swarm_model::vitals::{Component, Health, Vital, Vitals};
use swarm_model::{
    CausalLinks, CheckContext, Condition, EvidenceKind, Finding, Findings, Meta, Risk, Severity,
    Subject,
};
use tracing::debug;

/// The results of the checks after three steps:
///
/// 1. findings that a measurement contradicts are weaker or gone, and those that only hold for the tested engines are undecided;
/// 2. findings that only repeat a broken vital are gone, if another finding names its cause;
/// 3. if the user has selected checks, they do not pass while a service is still starting.
pub(super) fn reconciled<'c>(
    results: Vec<Findings<'c>>,
    vitals: &Vitals,
    selection: &Selection,
    ctx: &CheckContext<'_>,
) -> Vec<Findings<'c>> {
    let weigh_each = |mut out: Findings<'c>| {
        for finding in std::mem::take(&mut out.found) {
            let subject = finding.subject.clone();
            let (finding, gap) = weigh(finding, out.meta, vitals, ctx);
            out.found.extend(finding);
            out.unknown.extend(gap.map(|gap| (subject, gap)));
        }
        out
    };
    let mut results = Vec::from_iter(results.into_iter().map(weigh_each));

    // A check that only runs as a possible cause is not shown by itself, so its findings cannot replace others.
    // But if the user has named a topic, the finding of any check may be shown.
    let mut shown: Vec<_> = results
        .iter_mut()
        .filter(|out| selection.asks(out.meta) || !selection.topics().is_empty())
        .collect();
    prefer_explanations(&mut shown, vitals);

    let is_partial_run = selection.note().is_some();
    if is_partial_run {
        // Keep only the checks that the user has selected directly, and not through topics alone.
        shown.retain(|out| selection.asks(out.meta) && selection.names(&out.meta.id));
        leave_starting_services_undecided(&mut shown, vitals);
    }
    results
}

/// What is left of a finding beside the measurements, and the reason if that leaves its check incomplete.
fn weigh(
    finding: Finding,
    check: &Meta,
    vitals: &Vitals,
    ctx: &CheckContext<'_>,
) -> (Option<Finding>, Option<Gap>) {
    if is_service_restored(&finding, vitals, ctx) {
        return (None, None);
    }
    let mut finding = match contradicting_vital(&finding, vitals) {
        // What we see beats what a log has said.
        Some(_) if finding.last_logged().is_some() => return (None, None),
        Some(working) => as_warning(finding, check, working),
        None => finding,
    };
    // A problem that may be over is neither an error nor a pass.
    if let Some(gap) = finding.may_be_over {
        return (None, Some(gap));
    }

    let doubt = doubt_about_layout(&finding, vitals, ctx);
    if doubt.is_some() {
        finding.severity = Severity::Warning;
    }
    (Some(finding), doubt)
}

/// A selected check of tasks cannot pass while a service starts, even if the check that usually says so is not selected.
fn leave_starting_services_undecided(shown: &mut [&mut Findings<'_>], vitals: &Vitals) {
    let is_of_tasks = |meta: &Meta| {
        meta.links
            .broken()
            .any(|condition| condition.layer() == Layer::Task)
    };
    let Some(first_task_check) = shown.iter().position(|out| is_of_tasks(out.meta)) else {
        return;
    };

    let already_undecided: BTreeSet<_> = shown
        .iter()
        .flat_map(|out| &out.unknown)
        .map(|(subject, _)| subject.clone())
        .collect();
    for vital in vitals.iter().filter(|vital| {
        matches!(vital.component, Component::Service(_)) && vital.health == Health::Starting
    }) {
        if let Some(gap) = vital.gap()
            && !already_undecided.contains(&vital.component.subject())
        {
            shown[first_task_check]
                .unknown
                .push((vital.component.subject(), gap));
        }
    }
}

/// A vital that works although the finding infers its failure, if that holds for each failure that it claims.
fn contradicting_vital<'v>(finding: &Finding, vitals: &'v Vitals) -> Option<&'v Vital> {
    if finding.grounds != Some(EvidenceKind::Inferred) {
        return None;
    }
    let measurements = vitals.trials_of(finding);
    if !measurements.iter().all(|group| is_seen_working(group)) {
        return None;
    }
    let &(working, _) = measurements.first()?.first()?;
    debug!(
        "{} on {} yields to a measurement",
        finding.check, finding.subject
    );
    Some(working)
}

fn is_seen_working(measurements: &[(&Vital, Health)]) -> bool {
    !measurements.is_empty()
        && measurements
            .iter()
            .all(|(_, health)| *health == Health::Holds)
}

/// An error that is inferred from the private layout of an untested engine may be wrong, unless a broken vital confirms it. It
/// becomes a warning, and leaves its check incomplete, so that the run does not pass.
fn doubt_about_layout(finding: &Finding, vitals: &Vitals, ctx: &CheckContext<'_>) -> Option<Gap> {
    let is_inferred_from_layout = finding.severity == Severity::Error
        && finding.grounds == Some(EvidenceKind::Inferred)
        && finding.broken().any(Condition::is_engine_layout);
    if !is_inferred_from_layout {
        return None;
    }
    let version = untested_engine_of(finding, ctx).filter(|_| !is_confirmed(finding, vitals))?;
    Some(version.undecidable(format!(
        "the warning rests on how the tested engines set up a node, and engine {} may differ",
        version.engine
    )))
}

/// The version of an engine that the finding is about, if its layout was not tested.
fn untested_engine_of<'a>(
    finding: &Finding,
    ctx: &CheckContext<'a>,
) -> Option<&'a Sourced<Version>> {
    let is_concerned = |host: &Host| {
        finding.affected_by(&host.into())
            || finding.on_nodes.contains(&host.name)
            || finding
                .outages
                .iter()
                .any(|outage| outage.node() == Some(&host.name))
    };
    let mut hosts = ctx.snapshot.hosts.iter();
    let host = hosts.find(|host| has_untested_layout(host) && is_concerned(host))?;
    host.version.get().ok()
}

fn is_confirmed(finding: &Finding, vitals: &Vitals) -> bool {
    let measurements = vitals.trials_of(finding);
    let mut results = measurements.iter().flatten();
    results.any(|(_, health)| *health == Health::Broken)
        || vitals
            .iter()
            .any(|vital| vital.health == Health::Broken && vital.is_explained_by(finding))
}

/// A problem in a worker's log may be over. The worker cannot know that, but a manager shows that the service runs, or has changed since.
fn is_service_restored(finding: &Finding, vitals: &Vitals, ctx: &CheckContext<'_>) -> bool {
    let has_service_list = ctx.snapshot.services.peek().is_some();
    if !has_service_list {
        return false;
    }
    let Some(id) = finding.logged_service.as_ref() else {
        return false;
    };
    // A service that has been removed since has no problem either.
    ctx.service(id).is_none_or(|service| {
        let is_of_earlier_release = ctx.tasks_of(service).any(|task| {
            Some(&task.id) == finding.logged_task.as_ref() && task.template != service.template
        });
        let vital = vitals.of_service(&service.name);
        is_of_earlier_release || vital.is_some_and(|vital| vital.health == Health::Holds)
    })
}

/// Leaves a warning about what the check found, without its claim and without a remedy that interrupts anything.
fn as_warning(mut finding: Finding, check: &Meta, working: &Vital) -> Finding {
    let success = working.component.success_headline();
    finding.restate(swarm_model::headline!("{}, but {}", check.title, success));
    if working.component.subject() != finding.subject {
        finding.may_omit_subject();
    }
    finding.severity = finding.severity.min(Severity::Warning);
    finding.links = CausalLinks::NONE;
    finding
        .remedy
        .take_if(|remedy| matches!(remedy.risk(), Risk::Disruptive | Risk::Destructive));
    finding.with(working.as_evidence());
    finding
}

/// Removes findings that only restate a broken vital, if another finding explains that vital.
/// If the explanation is only a warning, it becomes an error.
fn prefer_explanations(results: &mut [&mut Findings<'_>], vitals: &Vitals) {
    let findings: Vec<&Finding> = results.iter().flat_map(|out| &out.found).collect();
    let mut explained = BTreeSet::<&Component>::new();
    let mut raised_to_error = BTreeSet::new();
    for (part, positions) in vitals.explanations(&findings) {
        let has_error = positions
            .iter()
            .any(|position| findings[*position].severity == Severity::Error);
        if has_error {
            explained.insert(part);
            continue;
        }

        // A warning about a node may be about something else, so only a service's own warning is raised.
        let subject = part.subject();
        if matches!(subject, Subject::Service(_))
            && let Some(warning) = positions
                .iter()
                .find(|position| findings[**position].subject == subject)
        {
            explained.insert(part);
            raised_to_error.insert(*warning);
        }
    }

    for (position, finding) in results
        .iter_mut()
        .flat_map(|out| &mut out.found)
        .enumerate()
    {
        if raised_to_error.contains(&position) {
            finding.severity = Severity::Error;
        }
    }

    // An unexplained vital keeps the first finding that restates it.
    let mut restated = BTreeSet::new();
    for out in results {
        out.found.retain(|finding| match &finding.restates {
            Some(part) => !explained.contains(part) && restated.insert(part.clone()),
            None => true,
        });
    }
}
