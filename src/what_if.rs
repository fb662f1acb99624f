//! `preflight --drain`, `--reboot` and `--upgrade`: what the change would break, or its steps.

use crate::cli::{self, Preflight};
use swarm_diagnosis::Examination;
use swarm_diagnosis::judge::{Diagnosis, ExaminedHost};
use swarm_diagnosis::policy::Policy;
use swarm_examine::Inquiry;
use swarm_terminal::error::ExpectedError;

/// Examines this host, all nodes or the bundles, and predicts the change.
pub(crate) async fn examine_and_predict(
    inquiry: Inquiry<'_>,
    preflight: &Preflight,
    policy: &Policy,
) -> Result<Diagnosis, ExpectedError> {
    // All checks judge the facts, because a finding that a gate ignores can still keep an engine from starting.
    let all_checks = Policy::default().covering(policy.selection.coverage());
    let inquiry = Inquiry {
        keeps_node_facts: true,
        ..inquiry
    };
    let examination = inquiry.examine(&all_checks).await?.examination;
    let diagnosis = swarm_diagnosis::what_if::predict(&preflight.change, &examination, policy)?;

    // Some fixes last only until the next reboot, so a planned reboot reports them.
    let state_dir = &preflight.fixing.receipts.state_dir;
    if let Some(node) = &preflight.change.reboot
        && preflight.bundle.is_empty()
        && let Some(findings) = swarm_fix::temporary_fixes(node, &preflight.source, state_dir).await
    {
        return Ok(diagnosis.with_first(findings, policy));
    }
    Ok(diagnosis)
}

/// Predicts a change from the facts of these nodes.
///
/// # Errors
/// If the change names no node of the swarm, or no version.
pub fn predict(
    asked: &cli::Change,
    members: Vec<ExaminedHost>,
    policy: &Policy,
) -> Result<Diagnosis, ExpectedError> {
    swarm_diagnosis::what_if::predict(asked, &Examination::of(members)?, policy)
}
