//! Takes the secrets out of the findings, writes their sentences, and adds all else that a report shows.

mod notes;
pub(super) mod open_questions;
mod sites;
pub(super) mod verdicts;
mod wanted;

pub(crate) use notes::LIMITS_OF_API;

use super::Case;
use super::advise::Advised;
use super::rank::Ranked;
use crate::judge::{
    ApplicationOutput, Cause, Diagnosis, Ignored, Map, MountedSecrets, Requested, ServiceMap,
};
use std::collections::BTreeMap;
use std::time::Duration;
use swarm_facts::FactGroup;
use swarm_facts::bundle::Manifest;
use swarm_model::tasks::state::Phase;
use swarm_model::{CheckContext, Finding, Severity};

/// The most faults that a plan names although its release does not need their repair.
const MAX_EARLIER_FAULTS: usize = 3;

pub(super) fn present(Advised(ranked): Advised<'_>, map: Map, case: Case<'_, '_>) -> Diagnosis {
    let Case {
        ctx,
        manifest,
        policy,
        ..
    } = case;
    let Ranked {
        causes,
        ignored,
        checks,
        mut vitals,
        mut observed,
        remarks,
    } = ranked;

    let secret_words = swarm_facts::hidden::withheld_on(&[ctx.snapshot]);
    let written = |mut finding: Finding| {
        finding.mask_secrets(&secret_words, ctx.snapshot);
        finding.write_summary();
        finding
    };
    let causes = Vec::from_iter(causes.into_iter().map(|cause| Cause {
        finding: written(cause.finding),
        consequences: cause.consequences.into_iter().map(written).collect(),
    }));
    let mut ignored = Vec::from_iter(ignored.into_iter().map(|ignored| Ignored {
        finding: written(ignored.finding),
        ..ignored
    }));
    ignored.sort_by_cached_key(|Ignored { finding, .. }| {
        (
            finding.check.clone(),
            finding.subject.clone(),
            finding.summary.clone(),
        )
    });
    vitals.withhold(&secret_words);
    for observation in &mut observed {
        observation.evidence = secret_words.mask(&observation.evidence);
    }

    let reported = Vec::from_iter(causes.iter().flat_map(Cause::findings));
    let secrets = MountedSecrets::new(ctx, &vitals, !manifest.unprivileged);
    let metas = Vec::from_iter(checks.iter().map(|run| run.meta));
    let mut output = ApplicationOutput::new(ctx.snapshot, &metas, &secret_words);
    output.quoting_note = remarks
        .outside_selection
        .as_ref()
        .map(|note| secret_words.mask(note));
    let mut notes = notes::notes(&remarks, &causes, case);
    notes.extend(secrets.warning_for(reported.iter().copied()));

    let mut verdicts =
        verdicts::verdicts(&checks, &reported, &ignored, &remarks.settled_gaps, case);
    if let Some(unneeded) = &remarks.unneeded {
        verdicts.retain(|verdict| !unneeded.covers(verdict, &causes));
        let errors = unneeded
            .causes
            .iter()
            .filter(|cause| cause.severity() == Severity::Error);
        notes.extend(errors.take(MAX_EARLIER_FAULTS).map(|cause| {
            // A plan is pasted into pull requests, so its notes quote no more of a log than a ticket does.
            let mut shared = cause.finding.clone();
            if output.may_be_quoted_in(&shared) {
                shared.mask_secrets(&output.unmatched_words(), ctx.snapshot);
            }
            format!("before this deployment, {}", written(shared).summary)
        }));
    }

    let mut diagnosis = Diagnosis {
        header: case.header.clone(),
        extent: policy.selection.extent(),
        map,
        services: ServiceMap::find(ctx, &vitals, &reported),
        just_started: just_started(ctx),
        change: None,
        plan: ctx
            .snapshot
            .stack
            .peek()
            .and_then(|stack| stack.plan.clone()),
        requested: Requested::all(ctx),
        verdicts,
        wanted: Vec::new(),
        findings: causes,
        observed,
        vitals,
        ignored,
        notes: notes.iter().map(|note| secret_words.mask(note)).collect(),
        secrets,
        output,
        collected: collection_times(manifest),
        next: Vec::new(),
        open_steps: Vec::new(),
        next_after_fix: None,
        selection: policy.selection.note(),
        timeline: None,
    };
    // These two rest on the outcome of all the rest.
    let question = open_questions::open_question_of(&diagnosis, remarks.outage_elsewhere, case);
    diagnosis.verdicts.extend(question);
    diagnosis.wanted = wanted::wanted_looks(&diagnosis, &checks, case);

    for (_, gap) in diagnosis
        .verdicts
        .iter_mut()
        .flat_map(|verdict| &mut verdict.unknown)
    {
        gap.withhold(&secret_words);
    }
    diagnosis
}

/// The names of the services that run, but have not had the time to fail.
fn just_started(ctx: &CheckContext<'_>) -> Vec<String> {
    let services = ctx.snapshot.services.items().iter();
    services
        .filter(|service| ctx.state_of(service).phase == Phase::JustStarted)
        .map(|service| service.name.clone())
        .collect()
}

/// The time of the slowest artifact in each group. They are collected side by side.
fn collection_times(manifest: &Manifest) -> BTreeMap<FactGroup, Duration> {
    let mut times = BTreeMap::new();
    for entry in manifest
        .entries
        .iter()
        .filter(|entry| verdicts::was_attempted(entry))
    {
        let slowest = times.entry(entry.need).or_default();
        *slowest = Duration::from_micros(entry.took_us).max(*slowest);
    }
    times
}
