//! Keeps "broken" and "still starting" apart.

use crate::policy::Selection;
use std::collections::BTreeSet;
use swarm_facts::{Gap, GapReason};
use swarm_model::conditions::{ConditionModel, Layer, Observation};
use swarm_model::settling::Settling;
use swarm_model::vitals::{Component, Health, Vitals};
use swarm_model::{CheckContext, Finding, Findings, Severity, Subject};
use tracing::debug;

/// A selected check of tasks cannot pass while a service starts, even if the check that usually says so is not selected.
pub(super) fn with_starting_services<'c>(
    results: Vec<Findings<'c>>,
    vitals: &Vitals,
    selection: &Selection,
) -> Vec<Findings<'c>> {
    let is_partial_run = selection.note().is_some();
    // A check that is selected only through a topic does not count.
    let named = results
        .iter()
        .filter(|out| is_partial_run && selection.asks(out.meta) && selection.names(&out.meta.id));
    let Some(check_of_tasks) = named.clone().map(|out| out.meta).find(|meta| {
        let mut broken = meta.links.broken();
        broken.any(|condition| condition.layer() == Layer::Task)
    }) else {
        return results;
    };

    let undecided = BTreeSet::from_iter(named.flat_map(|out| &out.unknown).map(|(it, _)| it));
    let starting = vitals.iter().filter(|vital| {
        matches!(vital.component, Component::Service(_)) && vital.health == Health::Starting
    });
    let gaps = starting.filter_map(|vital| Some((vital.component.subject(), vital.gap()?)));
    let gaps = Vec::from_iter(gaps.filter(|(subject, _)| !undecided.contains(subject)));
    let results = results.into_iter().map(|out| {
        if out.meta.id != check_of_tasks.id {
            return out;
        }
        let unknown = [out.unknown, gaps.clone()].concat();
        Findings { unknown, ..out }
    });
    results.collect()
}

/// The findings that may only be symptoms of a restart, each with the reason to wait.
pub(super) struct Postponed(Vec<(Finding, Gap)>);

impl Postponed {
    /// Finds each root cause that a recent restart explains, together with its consequences.
    pub(super) fn among(
        results: &[Findings<'_>],
        observed: &[Observation],
        ctx: &CheckContext<'_>,
    ) -> Self {
        let settling = Settling::new(ctx);
        if settling.is_over() {
            return Self(Vec::new());
        }

        let found: Vec<Finding> = results.iter().flat_map(|out| out.found.clone()).collect();
        let checks: Vec<_> = results.iter().map(|out| out.meta).collect();
        let model = ConditionModel {
            ctx,
            observed,
            found: &found,
        };
        // The user's ignore rules apply later, so every finding counts here.
        let is_counted = vec![true; found.len()];

        let mut postponed = Vec::new();
        for cause in model.root_causes(&is_counted, &checks) {
            if let Some(gap) = settling.postpones(&cause.finding, ctx) {
                debug!(
                    "cause {} on {} is postponed: {}",
                    cause.finding.check, cause.finding.subject, gap.why
                );
                postponed.extend(cause.findings().map(|it| (it.clone(), gap.clone())));
            }
        }
        Self(postponed)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The result of a check, with a gap in place of each postponed finding.
    pub(super) fn left_open_in<'c>(&self, out: Findings<'c>) -> Findings<'c> {
        let own = self.0.iter().filter(|(it, _)| it.check == out.meta.id);
        let stands = |finding: &Finding| !own.clone().any(|(it, _)| finding.is_same_problem(it));
        let gaps = own
            .clone()
            .map(|(it, gap)| (it.subject.clone(), gap.clone()));
        Findings {
            found: out.found.into_iter().filter(stands).collect(),
            unknown: out.unknown.into_iter().chain(gaps).collect(),
            ..out
        }
    }
}

/// A service that has an error is no longer called starting.
pub(super) fn without_broken_as_starting(results: Vec<Findings<'_>>) -> Vec<Findings<'_>> {
    let errors = results
        .iter()
        .flat_map(|out| &out.found)
        .filter(|finding| finding.severity == Severity::Error);
    let broken: BTreeSet<Subject> = errors.map(|finding| finding.subject.clone()).collect();
    let stands = |(subject, gap): &(Subject, Gap)| {
        let is_starting_service =
            matches!(subject, Subject::Service(_)) && matches!(gap.why, GapReason::Starting { .. });
        !(is_starting_service && broken.contains(subject))
    };
    let results = results.into_iter().map(|out| Findings {
        unknown: out.unknown.into_iter().filter(stands).collect(),
        ..out
    });
    results.collect()
}
