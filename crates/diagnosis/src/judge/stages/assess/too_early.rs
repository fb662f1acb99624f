//! Keeps "broken" and "still starting" apart.

use std::collections::BTreeSet;
use swarm_facts::GapReason;
use swarm_model::conditions::{ConditionModel, Observation};
use swarm_model::settling::Settling;
use swarm_model::{CheckContext, Finding, Findings, Severity, Subject};
use tracing::debug;

/// Postpones the findings that a recent restart explains, and stops calling a service "starting" once it has an error.
/// Also returns whether any finding was postponed.
pub(super) fn apart_from_starting<'c>(
    mut results: Vec<Findings<'c>>,
    observed: &[Observation],
    ctx: &CheckContext<'_>,
) -> (Vec<Findings<'c>>, bool) {
    let has_postponed = postpone_symptoms(&mut results, observed, ctx);

    let errors = results
        .iter()
        .flat_map(|out| &out.found)
        .filter(|finding| finding.severity == Severity::Error);
    let broken: BTreeSet<Subject> = errors.map(|finding| finding.subject.clone()).collect();
    for out in &mut results {
        out.unknown.retain(|(subject, gap)| {
            let is_starting_service = matches!(subject, Subject::Service(_))
                && matches!(gap.why, GapReason::Starting { .. });
            !(is_starting_service && broken.contains(subject))
        });
    }
    (results, has_postponed)
}

/// Postpones each root cause that may only be a symptom of a restart, together with its consequences.
fn postpone_symptoms(
    results: &mut [Findings<'_>],
    observed: &[Observation],
    ctx: &CheckContext<'_>,
) -> bool {
    let settling = Settling::new(ctx);
    if settling.is_over() {
        return false;
    }

    let mut has_postponed = false;
    let found: Vec<Finding> = results.iter().flat_map(|out| out.found.clone()).collect();
    let checks: Vec<_> = results.iter().map(|out| out.meta).collect();
    let model = ConditionModel {
        ctx,
        observed,
        found: &found,
    };
    // The user's ignore rules apply later, so every finding counts here.
    let is_counted = vec![true; found.len()];

    for cause in model.root_causes(&is_counted, &checks) {
        let Some(gap) = settling.postpones(&cause.finding, ctx) else {
            continue;
        };
        has_postponed = true;
        debug!(
            "cause {} on {} is postponed: {}",
            cause.finding.check, cause.finding.subject, gap.why
        );
        for postponed in cause.findings() {
            for out in results
                .iter_mut()
                .filter(|out| out.meta.id == postponed.check)
            {
                out.found
                    .retain(|finding| !finding.is_same_problem(postponed));
                out.inconclusive(postponed.subject.clone(), gap.clone());
            }
        }
    }
    has_postponed
}
