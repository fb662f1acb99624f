//! Applies the user's policy to the results of the checks, and groups the findings under their root causes.
//!
//! A *gap* is the reason why a check could not judge a subject. A *vital* is a direct measurement of something that users rely
//! on, such as a service or a link. A finding *counts* unless the user ignores it.

use super::by_vitals::follow_vitals;
use super::map::HostMeasurements;
use super::open_questions::{find_outage_elsewhere, note_open_questions};
use super::runner::TimedFindings;
use super::selected::keep_selected;
use super::{
    ApplicationOutput, Diagnosis, Header, Ignored, Map, MountedSecrets, Requested, ServiceMap,
    Status, Verdict, too_early,
};
use crate::policy::{IgnoreReason, Policy};
use std::collections::BTreeMap;
use std::time::Duration;
use swarm_facts::Vantage;
use swarm_facts::bundle::{ArtifactStatus, Entry, Manifest};
use swarm_facts::{FactGroup, GapReason};
use swarm_model::apps::app_member::unread_settings;
use swarm_model::conditions::observe::{self, Observer};
use swarm_model::conditions::{Cause, ConditionModel};
use swarm_model::vitals::Vitals;
use swarm_model::{CheckContext, Condition, Finding, Findings, Severity};

/// What a run leaves out if it asks only the engine's API.
pub(crate) const LIMITS_OF_API: &str = "only the API was asked, so ports, firewalls, overlay traffic, daemon.json and the engine's log were not examined; \
    they need a run on a node";

const IDLE_WORKER: &str =
    "no task runs here, and a worker cannot see whether it is listed as Down; ask on a manager";

/// On a host without Docker, that is the whole answer. A join or a stack is another question, which such a host may well ask.
fn skip_without_docker(outs: &mut [&mut Findings<'_>], ctx: &CheckContext<'_>) {
    let snapshot = ctx.snapshot;
    let [host] = snapshot.hosts.as_slice() else {
        return;
    };
    let asks_more = host.join.peek().is_some() || snapshot.stack.peek().is_some();
    let is_about_engine = |out: &Findings<'_>| {
        out.meta.role.shows.contains(&Condition::Engine) && !out.found.is_empty()
    };
    let Ok(engine) = host.engine.get() else {
        return;
    };
    if asks_more
        || !swarm_checks::engine::lacks_docker(host)
        || !outs.iter().any(|out| is_about_engine(out))
    {
        return;
    }
    for out in outs.iter_mut().filter(|out| !is_about_engine(out)) {
        out.found.clear();
        out.unknown = vec![(
            host.into(),
            engine.not_applicable("Docker is not installed"),
        )];
    }
}

/// Builds the diagnosis from the results of all checks.
pub(super) fn conclude(
    mut results: Vec<TimedFindings<'_>>,
    HostMeasurements {
        mut observed,
        links,
    }: HostMeasurements,
    ctx: &CheckContext<'_>,
    header: Header,
    map: Map,
    manifest: &Manifest,
    policy: &Policy,
) -> Diagnosis {
    let snapshot = ctx.snapshot;
    // The observations from the managers' list of nodes come before those of single hosts.
    observed.splice(0..0, observe::node_list(snapshot));
    let mut vitals = Vitals::new(ctx, links);
    let mut outs: Vec<&mut Findings<'_>> = results.iter_mut().map(|(out, _)| out).collect();
    skip_without_docker(&mut outs, ctx);
    follow_vitals(&mut outs, &vitals, &policy.selection, ctx);
    let has_postponed = too_early::separate_starting_from_broken(outs, &observed, ctx);

    // Move all findings into one list. Each result keeps its gaps.
    let observer = Observer::of_swarm(snapshot);
    let secret_words = swarm_facts::hidden::withheld_on(&[snapshot]);
    let mut found = Vec::new();
    let mut selected = Vec::new();
    for (index, (out, _)) in results.iter_mut().enumerate() {
        swarm_bundle::leave_unknown(out, manifest);
        out.withhold_in_gaps(&secret_words);
        out.unknown.sort();
        out.unknown.dedup();
        raise_asked_trouble(out, policy);
        override_severity(out, policy);
        observed.extend(observer.misses(out));
        if policy.selection.asks(out.meta) && is_part_of_run(out, manifest) {
            selected.push(index);
        }
        found.append(&mut out.found);
    }

    // Adapt the findings to this swarm, and take its secrets out of them.
    adapt_to_swarm(&mut found, &vitals, ctx);
    for finding in &mut found {
        finding.mask_secrets(&secret_words, snapshot);
    }

    // Decide which findings count.
    let is_complete = |id: &str| {
        results
            .iter()
            .any(|(out, _)| out.meta.id == id && has_seen_everything(out, header.vantage))
    };
    let (ignore_reasons, ignore_notes) = policy.ignore_reason(&found, manifest.taken, is_complete);
    let is_counted: Vec<bool> = ignore_reasons.iter().map(Option::is_none).collect();
    let counting: Vec<&Finding> = found
        .iter()
        .zip(&is_counted)
        .filter(|(_, is_counted)| **is_counted)
        .map(|(finding, _)| finding)
        .collect();
    vitals.settle(&counting, has_postponed);
    vitals.withhold(&secret_words);
    let settled_gaps = accept_ignored_doubts(found.iter().zip(&is_counted), &mut vitals);

    // Group the findings under their root causes.
    let checks: Vec<_> = results.iter().map(|(out, _)| out.meta).collect();
    let model = ConditionModel {
        ctx,
        observed: &observed,
        found: &found,
    };
    let mut causes = model.root_causes(&is_counted, &checks);
    super::by_vitals::confirm_failed_probes(&mut causes, &mut vitals, policy);
    let outage_elsewhere = find_outage_elsewhere(&causes, &policy.selection, ctx);
    let outside_selection = keep_selected(&mut causes, &policy.selection, &vitals, ctx);
    model.log_ranking(&causes);
    let unread = unread_settings(ctx);
    let unread_note = super::unread::point_at_nodes(&mut causes, &unread);
    let upgrade_note = causes
        .first_mut()
        .and_then(|first| super::upgrades::mention(first, snapshot));

    // Nothing more is added to a finding, so its sentence can be written.
    for cause in &mut causes {
        cause.finding.write_summary();
        cause
            .consequences
            .iter_mut()
            .for_each(Finding::write_summary);
    }
    let reported: Vec<&Finding> = causes.iter().flat_map(Cause::findings).collect();

    // Each selected check gets a verdict. If the user has named a topic, so does any other check with a reported finding.
    // `verdict` takes each finding together with whether it counts.
    let ignored = found
        .iter()
        .zip(&is_counted)
        .filter(|(_, is_counted)| !**is_counted);
    let counted = reported.iter().map(|finding| (*finding, &true));
    let judged: Vec<_> = counted.chain(ignored).collect();
    let mut verdicts = Vec::new();
    for (index, (out, took)) in results.iter_mut().enumerate() {
        let is_of_topic = !policy.selection.topics().is_empty()
            && reported.iter().any(|finding| finding.check == out.meta.id);
        if selected.contains(&index) || is_of_topic {
            out.unknown
                .retain(|(_, gap)| !settled_gaps.contains(&gap.why));
            verdicts.push(verdict(out, judged.iter().copied(), *took));
        }
    }

    let is_root = !manifest.unprivileged;
    let secrets = MountedSecrets::new(ctx, &vitals, is_root);
    let mut output = ApplicationOutput::new(snapshot, &checks, &secret_words);
    output.quoting_note.clone_from(&outside_selection);
    let mut notes = Vec::from_iter(policy.selection.note());
    notes.extend(outside_selection);
    if header.vantage == Vantage::Api {
        notes.push(LIMITS_OF_API.to_owned());
    }
    let has_error = causes
        .iter()
        .any(|cause| cause.severity() == Severity::Error);
    if header.is_idle_worker && !has_error && policy.selection.words().is_empty() {
        notes.push(IDLE_WORKER.to_owned());
    }
    // A narrowed run that needs these settings is incomplete instead.
    notes.extend(unread_note.filter(|_| policy.selection.words().is_empty()));
    notes.extend(ignore_notes);
    notes.extend(super::open_questions::note_absent_program(
        &policy.selection,
        ctx,
    ));
    notes.extend(upgrade_note);
    notes.extend(swarm_model::engine::tested::untested_engine_note(
        ctx.snapshot,
    ));
    notes.extend(super::sites::notes(ctx, policy.sites));
    notes.extend(secrets.warning_for(reported.iter().copied()));

    let mut diagnosis = Diagnosis {
        header,
        extent: policy.selection.extent(),
        map,
        services: ServiceMap::find(ctx, &vitals, &reported),
        just_started: super::too_early::just_started(ctx),
        change: None,
        requested: Requested::all(ctx),
        findings: causes,
        observed,
        vitals,
        verdicts,
        ignored: ignored_findings(found, ignore_reasons),
        notes,
        secrets,
        output,
        collected: collection_times(manifest),
        next: Vec::new(),
        open_steps: Vec::new(),
        next_after_fix: None,
        selection: policy.selection.note(),
        timeline: None,
    };
    note_open_questions(
        &mut diagnosis,
        &policy.selection,
        outage_elsewhere,
        ctx,
        manifest,
    );
    diagnosis
}

/// Completes the findings, and fits their remedies to this swarm.
fn adapt_to_swarm(found: &mut Vec<Finding>, vitals: &Vitals, ctx: &CheckContext<'_>) {
    swarm_checks::engine::name_in_effects(found, ctx.snapshot);
    for finding in found.iter_mut() {
        swarm_checks::service::cause::explain_remaining(finding, vitals, ctx);
    }
    swarm_model::fit_remedies(found, ctx.snapshot);
    swarm_forecast::printed::review_remedies(found, ctx, &swarm_checks::BUILT_IN);
}

/// Whether a check saw enough to say that an earlier finding is resolved. Through the API alone, a subject that was merely
/// skipped may still have the problem, so there any gap counts.
fn has_seen_everything(out: &Findings<'_>, vantage: Vantage) -> bool {
    if vantage == Vantage::Api {
        out.unknown.is_empty()
    } else {
        !is_incomplete(out)
    }
}

/// A user who names a trouble asks whether it is there, so its topic fails even if nothing is seen to be damaged yet.
fn raise_asked_trouble(out: &mut Findings<'_>, policy: &Policy) {
    let mut topics = policy.selection.topics().iter();
    if !topics.any(|topic| topic.is_trouble(&out.meta.id)) {
        return;
    }
    for finding in &mut out.found {
        if finding.severity == Severity::Warning {
            finding.severity = Severity::Error;
        }
    }
}

pub(super) fn override_severity(out: &mut Findings<'_>, policy: &Policy) {
    let Some(severity) = policy.severities.get(out.meta.id.as_ref()) else {
        return;
    };
    for finding in &mut out.found {
        finding.severity = *severity;
    }
}

/// A user who ignores the warning about a port has confirmed that it is closed on purpose.
/// Returns the gaps that are settled in this way.
fn accept_ignored_doubts<'f>(
    found: impl Iterator<Item = (&'f Finding, &'f bool)>,
    vitals: &mut Vitals,
) -> Vec<GapReason> {
    let ignored = found.filter(|(finding, is_counted)| !**is_counted && !finding.doubts.is_empty());
    ignored
        .flat_map(|(finding, _)| vitals.accept_doubts(finding))
        .map(|gap| gap.why)
        .collect()
}

/// False for a check whose facts this run did not collect at all, such as a preflight check in a normal run.
fn is_part_of_run(out: &Findings<'_>, manifest: &Manifest) -> bool {
    let has_judged = !out.found.is_empty() || out.unknown.is_empty();
    if has_judged {
        return true;
    }
    for (_, gap) in &out.unknown {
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

fn was_attempted(entry: &Entry) -> bool {
    !matches!(
        entry.status,
        ArtifactStatus::Failed {
            why: GapReason::NotAsked { .. }
        }
    )
}

fn is_incomplete(out: &Findings<'_>) -> bool {
    out.unknown.iter().any(|(_, gap)| gap.why.is_inconclusive())
}

/// Works out the status of one check. `found` has the findings of all checks, each with whether it counts.
pub(super) fn verdict<'f>(
    out: &Findings<'_>,
    found: impl Iterator<Item = (&'f Finding, &'f bool)>,
    took: Duration,
) -> Verdict {
    let mut worst = None;
    let mut has_ignored = false;
    for (finding, is_counted) in found.filter(|(finding, _)| finding.check == out.meta.id) {
        if *is_counted {
            worst = worst.max(Some(finding.severity));
        } else {
            has_ignored = true;
        }
    }
    let status = match worst {
        Some(worst) => worst.into(),
        None if is_incomplete(out) => Status::Unknown,
        None if has_ignored => Status::Ignored,
        None if !out.unknown.is_empty() => Status::Skipped,
        None => Status::Healthy,
    };
    Verdict {
        check: out.meta.id.clone(),
        title: out.meta.title.clone(),
        healthy: out.meta.healthy.clone(),
        status,
        unknown: out.unknown.clone(),
        took,
    }
}

fn ignored_findings(found: Vec<Finding>, reasons: Vec<Option<IgnoreReason>>) -> Vec<Ignored> {
    let mut ignored = Vec::new();
    for (mut finding, reason) in found.into_iter().zip(reasons) {
        if let Some(excuse) = reason {
            finding.write_summary();
            ignored.push(Ignored { finding, excuse });
        }
    }
    ignored.sort_by_cached_key(|Ignored { finding, .. }| {
        (
            finding.check.clone(),
            finding.subject.clone(),
            finding.summary.clone(),
        )
    });
    ignored
}

/// The time of the slowest artifact in each group. They are collected side by side.
fn collection_times(manifest: &Manifest) -> BTreeMap<FactGroup, Duration> {
    let mut times = BTreeMap::new();
    for entry in manifest.entries.iter().filter(|entry| was_attempted(entry)) {
        let slowest = times.entry(entry.need).or_default();
        *slowest = Duration::from_micros(entry.took_us).max(*slowest);
    }
    times
}
