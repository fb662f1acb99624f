//! Keeps "broken" and "still starting" apart.

use std::collections::BTreeSet;
use swarm_facts::GapReason;
use swarm_model::conditions::{ConditionModel, Observation};
use swarm_model::settling::Settling;
use swarm_model::tasks::state::Phase;
use swarm_model::{CheckContext, Finding, Findings, Severity, Subject};
use tracing::debug;

/// Postpones the findings that a recent restart explains, and stops calling a service "starting" once it has an error.
/// Returns whether any finding was postponed.
pub(super) fn separate_starting_from_broken(
    mut results: Vec<&mut Findings<'_>>,
    observed: &[Observation],
    ctx: &CheckContext<'_>,
) -> bool {
    let has_postponed = postpone_symptoms(&mut results, observed, ctx);

    let errors = results
        .iter()
        .flat_map(|out| &out.found)
        .filter(|finding| finding.severity == Severity::Error);
    let broken: BTreeSet<Subject> = errors.map(|finding| finding.subject.clone()).collect();
    for out in results {
        out.unknown.retain(|(subject, gap)| {
            let is_starting_service = matches!(subject, Subject::Service(_))
                && matches!(gap.why, GapReason::Starting { .. });
            !(is_starting_service && broken.contains(subject))
        });
    }
    has_postponed
}

/// The names of the services that run, but have not had the time to fail.
pub(super) fn just_started(ctx: &CheckContext<'_>) -> Vec<String> {
    let services = ctx.snapshot.services.items().iter();
    services
        .filter(|service| ctx.state_of(service).phase == Phase::JustStarted)
        .map(|service| service.name.clone())
        .collect()
}

/// Postpones each root cause that may only be a symptom of a restart, together with its consequences.
fn postpone_symptoms(
    results: &mut [&mut Findings<'_>],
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
