//! `preflight --drain`, `--reboot` and `--upgrade`: what the change would break, or its steps.

use crate::cli::{self, Preflight};
use swarm_diagnosis::Examination;
use swarm_diagnosis::judge::{Diagnosis, Member};
use swarm_diagnosis::policy::Policy;
use swarm_examine::request::ExtraFacts;
use swarm_examine::{live, members};
use swarm_terminal::error::ExpectedError;

/// Examines this host or the bundles, and predicts.
pub(crate) async fn what_if(
    preflight: &Preflight,
    policy: &Policy,
) -> Result<Diagnosis, ExpectedError> {
    let members = match preflight.bundle.as_slice() {
        [] => vec![
            live(
                &preflight.source,
                preflight.save.as_deref(),
                &Policy::default().covering(policy.selection.coverage()),
                ExtraFacts::default(),
            )
            .await?,
        ],
        paths => members(paths)?,
    };
    let mut diagnosis = predict(&preflight.change, members, policy)?;
    if let Some(node) = preflight.change.reboot.as_ref()
        && preflight.bundle.is_empty()
        && let Some(findings) = swarm_fix::temporary_fixes(
            node,
            &preflight.source,
            &preflight.fixing.receipts.state_dir,
        )
        .await
    {
        diagnosis.add_first(findings, policy);
    }
    Ok(diagnosis)
}

/// Predicts a change from the facts of these nodes.
///
/// # Errors
/// If the change names no node of the swarm, or no version.
pub fn predict(
    asked: &cli::Change,
    members: Vec<Member>,
    policy: &Policy,
) -> Result<Diagnosis, ExpectedError> {
    // A finding that a gate ignores still keeps an engine from starting.
    swarm_diagnosis::what_if::predict(asked, &Examination::of(members)?, policy)
}
