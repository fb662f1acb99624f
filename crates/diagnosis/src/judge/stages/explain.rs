//! Completes each finding with what the facts say about its cause.

use super::assess::Assessed;
use swarm_checks::engine::with_regressions;
use swarm_checks::service::cause::with_cause;
use swarm_model::CheckContext;

pub(super) struct Explained<'c>(pub(super) Assessed<'c>);

pub(super) fn explain<'c>(assessed: Assessed<'c>, ctx: &CheckContext<'_>) -> Explained<'c> {
    let findings = with_regressions(assessed.findings, ctx.snapshot).into_iter();
    let findings = findings
        .map(|finding| with_cause(finding, &assessed.vitals, ctx))
        .collect();
    Explained(Assessed {
        findings,
        ..assessed
    })
}
