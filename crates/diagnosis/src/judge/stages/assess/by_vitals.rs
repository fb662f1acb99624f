//! No finding may claim a failure of something that a vital, which is a direct measurement, has seen to work.

use swarm_facts::engine::Version;
use swarm_facts::{Gap, Host, Sourced};
use swarm_model::engine::tested::has_untested_layout;
use swarm_model::vitals::{Health, Vital, Vitals};
use swarm_model::{
    CausalLinks, CheckContext, Condition, EvidenceKind, Finding, Findings, Meta, Risk, Severity,
};
use tracing::debug;

/// The results of the checks beside the measurements. What they contradict is weaker or gone, and what holds only for the tested
/// engines is undecided.
pub(super) fn weighed<'c>(
    out: Findings<'c>,
    vitals: &Vitals,
    ctx: &CheckContext<'_>,
) -> Findings<'c> {
    let (mut found, mut unknown) = (Vec::new(), out.unknown);
    for finding in out.found {
        let subject = finding.subject.clone();
        let (finding, gap) = weigh(finding, out.meta, vitals, ctx);
        found.extend(finding);
        unknown.extend(gap.map(|gap| (subject, gap)));
    }
    Findings {
        found,
        unknown,
        ..out
    }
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
