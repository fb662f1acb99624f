//! Decides which findings stand, and how severe they are. Only the answer to a question may raise a severity later.

mod broken_vitals;
mod by_vitals;
mod failed_probes;
mod too_early;

use super::Case;
use crate::judge::map::HostMeasurements;
use crate::judge::runner::TimedFindings;
use crate::policy::Selection;
use std::time::Duration;
use swarm_facts::Gap;
use swarm_model::conditions::Observation;
use swarm_model::conditions::observe::{self, Observer};
use swarm_model::vitals::Vitals;
use swarm_model::{CheckContext, Condition, Finding, Findings, Look, Meta, Subject};

pub(super) struct Assessed<'c> {
    pub(super) findings: Vec<Finding>,
    pub(super) checks: Vec<CheckRun<'c>>,
    pub(super) vitals: Vitals,
    pub(super) observed: Vec<Observation>,
    /// Whether a recent restart has put off any finding.
    pub(super) has_postponed: bool,
}

/// What is left of the result of a check once its findings are taken out.
pub(super) struct CheckRun<'c> {
    pub(super) meta: &'c Meta,
    pub(super) has_found: bool,
    pub(super) unknown: Vec<(Subject, Gap)>,
    pub(super) wanted: Vec<Look>,
    pub(super) took: Duration,
}

pub(super) fn assess<'c>(
    results: Vec<TimedFindings<'c>>,
    measured: HostMeasurements,
    case: Case<'_, '_>,
) -> Assessed<'c> {
    let Case { ctx, policy, .. } = case;
    // The observations from the managers' list of nodes come before those of single hosts.
    let mut observed = observe::node_list(ctx.snapshot);
    observed.extend(measured.observed);
    let vitals = Vitals::new(ctx, measured.links);

    let (results, times): (Vec<_>, Vec<_>) = results.into_iter().unzip();
    let results = unless_docker_is_missing(results, ctx, &policy.selection).into_iter();
    let results = Vec::from_iter(results.map(|out| by_vitals::weighed(out, &vitals, ctx)));
    let results = broken_vitals::reported_once(results, &vitals, &policy.selection);
    let results = too_early::with_starting_services(results, &vitals, &policy.selection);
    let postponed = too_early::Postponed::among(&results, &observed, ctx);
    let results = Vec::from_iter(results.into_iter().map(|out| postponed.left_open_in(out)));
    let results = too_early::without_broken_as_starting(results);

    let observer = Observer::of_swarm(ctx.snapshot);
    let (mut findings, mut checks) = (Vec::new(), Vec::new());
    for (mut out, took) in results.into_iter().zip(times) {
        swarm_bundle::leave_unknown(&mut out, case.manifest);
        out.unknown.sort();
        out.unknown.dedup();
        observed.extend(observer.misses(&out));
        checks.push(CheckRun {
            meta: out.meta,
            has_found: !out.found.is_empty(),
            unknown: out.unknown,
            wanted: out.wanted,
            took,
        });
        findings.extend(out.found.into_iter().map(|finding| policy.weigh(finding)));
    }

    let metas = Vec::from_iter(checks.iter().map(|run| run.meta));
    let (findings, vitals) = failed_probes::confirmed(findings, vitals, &observed, &metas, case);
    Assessed {
        findings,
        checks,
        vitals,
        observed,
        has_postponed: !postponed.is_empty(),
    }
}

/// A check that only runs as a possible cause is not shown by itself, so its findings cannot replace others.
/// But if the user has named a topic, the finding of any check may be shown.
fn is_shown(out: &Findings<'_>, selection: &Selection) -> bool {
    selection.asks(out.meta) || !selection.topics().is_empty()
}

/// On a host without Docker, that is the whole answer. A join or a stack is another question, which such a host may well ask.
fn unless_docker_is_missing<'c>(
    results: Vec<Findings<'c>>,
    ctx: &CheckContext<'_>,
    selection: &Selection,
) -> Vec<Findings<'c>> {
    let snapshot = ctx.snapshot;
    let [host] = snapshot.hosts.as_slice() else {
        return results;
    };
    let asks_more = host.join.peek().is_some() || snapshot.stack.peek().is_some();
    let is_about_engine = |out: &Findings<'_>| {
        out.meta.links.shows.contains(&Condition::Engine)
            && !out.found.is_empty()
            && is_shown(out, selection)
    };
    let Ok(engine) = host.engine.get() else {
        return results;
    };
    if asks_more
        || !swarm_checks::engine::lacks_docker(host)
        || !results.iter().any(is_about_engine)
    {
        return results;
    }

    let skip_unless_about_engine = |out: Findings<'c>| {
        if is_about_engine(&out) {
            return out;
        }
        let mut skipped = Findings::new(out.meta);
        skipped.inconclusive(host, engine.not_applicable("Docker is not installed"));
        skipped
    };
    results.into_iter().map(skip_unless_about_engine).collect()
}
