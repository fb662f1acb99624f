//! Reconciles the findings with the vitals, which are direct measurements of what users rely on.
//!
//! A broken vital must show up as an error, and no finding may claim a failure of something that was seen to work.

use crate::policy::Selection;
use std::collections::BTreeSet;
use swarm_facts::engine::Version;
use swarm_facts::{Host, Sourced};
use swarm_model::conditions::{Cause, Layer};
use swarm_model::engine::tested::has_untested_layout;
use swarm_model::vitals::{Component, Health, Vital, Vitals};
use swarm_model::{
    CausalLinks, CheckContext, Condition, EvidenceKind, Finding, Findings, Meta, Risk, Severity,
    Subject,
};
use tracing::debug;

/// Adjusts the results of the checks in three steps:
///
/// 1. weakens or drops the findings that a measurement contradicts, and leaves those undecided that only hold for the tested engines;
/// 2. drops the findings that only repeat a broken vital, if another finding names its cause;
/// 3. if the user has selected checks, keeps them from passing while a service is still starting.
pub(super) fn follow_vitals(
    results: &mut [&mut Findings<'_>],
    vitals: &Vitals,
    selection: &Selection,
    ctx: &CheckContext<'_>,
) {
    for out in results.iter_mut() {
        let meta = out.meta;
        out.found
            .retain_mut(|finding| reconcile_finding(finding, meta, vitals, ctx));
        postpone_what_may_be_over(out);
        doubt_untested_layouts(out, vitals, ctx);
    }

    // A check that only runs as a possible cause is not shown by itself, so its findings cannot replace others.
    // But if the user has named a topic, the finding of any check may be shown.
    let mut shown: Vec<_> = results
        .iter_mut()
        .filter(|out| selection.asks(out.meta) || !selection.topics().is_empty())
        .map(|out| &mut **out)
        .collect();
    prefer_explanations(&mut shown, vitals);

    let is_partial_run = selection.note().is_some();
    if is_partial_run {
        // Keep only the checks that the user has selected directly, and not through topics alone.
        shown.retain(|out| selection.asks(out.meta) && selection.names(&out.meta.id));
        leave_starting_services_undecided(&mut shown, vitals);
    }
}

/// A selected check of tasks cannot pass while a service starts, even if the check that usually says so is not selected.
fn leave_starting_services_undecided(shown: &mut [&mut Findings<'_>], vitals: &Vitals) {
    let is_of_tasks = |meta: &Meta| {
        meta.role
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
        matches!(vital.part, Component::Service(_)) && vital.health == Health::Starting
    }) {
        if let Some(gap) = vital.gap()
            && !already_undecided.contains(&vital.part.subject())
        {
            shown[first_task_check]
                .unknown
                .push((vital.part.subject(), gap));
        }
    }
}

/// Weakens a finding that a measurement contradicts. Returns whether to keep the finding.
fn reconcile_finding(
    finding: &mut Finding,
    check: &Meta,
    vitals: &Vitals,
    ctx: &CheckContext<'_>,
) -> bool {
    if is_service_restored(finding, vitals, ctx) {
        return false;
    }
    // A measurement can only overrule a failure that the check has inferred.
    if finding.grounds != Some(EvidenceKind::Inferred) {
        return true;
    }

    // There is one group of measurements for each failure that the finding claims.
    let measurements = vitals.trials_of(finding);
    let is_contradicted =
        !measurements.is_empty() && measurements.iter().all(|group| is_seen_working(group));
    if is_contradicted {
        debug!(
            "{} on {} yields to a measurement",
            finding.check, finding.subject
        );
        let (working, _) = measurements[0][0];
        downgrade_to_warning(finding, check, working);
        // A contradicted finding that rests on log lines is dropped entirely.
        return finding.last_logged().is_none();
    }
    true
}

/// A problem that may be over is neither an error nor a pass.
fn postpone_what_may_be_over(out: &mut Findings<'_>) {
    for finding in out
        .found
        .extract_if(.., |found| found.may_be_over.is_some())
    {
        out.unknown
            .extend(finding.may_be_over.map(|gap| (finding.subject, gap)));
    }
}

fn is_seen_working(measurements: &[(&Vital, Health)]) -> bool {
    !measurements.is_empty()
        && measurements
            .iter()
            .all(|(_, health)| *health == Health::Holds)
}

/// An error that is inferred from the private layout of an untested engine may be wrong, unless a broken vital confirms it. It
/// becomes a warning, and leaves its check incomplete, so that the run does not pass.
fn doubt_untested_layouts(out: &mut Findings<'_>, vitals: &Vitals, ctx: &CheckContext<'_>) {
    for finding in &mut out.found {
        let is_inferred_from_layout = finding.severity == Severity::Error
            && finding.grounds == Some(EvidenceKind::Inferred)
            && finding.broken().any(Condition::is_engine_layout);
        if !is_inferred_from_layout {
            continue;
        }
        let Some(version) = untested_engine_of(finding, ctx) else {
            continue;
        };
        if is_confirmed(finding, vitals) {
            continue;
        }

        finding.severity = Severity::Warning;
        let reason = format!(
            "the warning rests on how the tested engines set up a node, and engine {} may differ",
            version.engine
        );
        out.unknown
            .push((finding.subject.clone(), version.undecidable(reason)));
    }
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

/// Raises a warning about a failed connection to an error if its cause is an error. By itself it is only a warning, because
/// the service may never use the setting that names the connection. A severity that the user has configured stays.
pub(super) fn confirm_failed_probes(
    causes: &mut [Cause],
    vitals: &mut Vitals,
    policy: &crate::policy::Policy,
) {
    for cause in causes
        .iter_mut()
        .filter(|cause| cause.finding.severity == Severity::Error)
    {
        for effect in &mut cause.consequences {
            let is_doubtful = effect.severity == Severity::Warning
                && !policy.severities.contains_key(effect.check.as_ref());
            if is_doubtful && vitals.confirm_connections_of(effect) {
                effect.severity = Severity::Error;
            }
        }
    }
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
fn downgrade_to_warning(finding: &mut Finding, check: &Meta, working: &Vital) {
    let success = working.part.success_headline();
    finding.restate(swarm_model::headline!("{}, but {}", check.title, success));
    if working.part.subject() != finding.subject {
        finding.may_omit_subject();
    }
    finding.severity = finding.severity.min(Severity::Warning);
    finding.role = CausalLinks::NONE;
    finding
        .remedy
        .take_if(|remedy| matches!(remedy.risk(), Risk::Disruptive | Risk::Destructive));
    let rests_on_log = finding.last_logged().is_some();
    if !rests_on_log {
        finding.with(working.as_evidence());
    }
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
