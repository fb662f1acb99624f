//! `preflight --drain`, `--reboot` and `--upgrade`: what the change would break, or its steps.

use crate::cli::{self, Preflight};
use swarm_diagnosis::Examination;
use swarm_diagnosis::judge::{Diagnosis, ExaminedHost};
use swarm_diagnosis::policy::Policy;
use swarm_examine::request::ExtraFacts;
use swarm_examine::{fleet, live, read_hosts};
use swarm_terminal::error::ExpectedError;

/// Examines this host, all nodes or the bundles, and predicts the change.
pub(crate) async fn examine_and_predict(
    preflight: &Preflight,
    policy: &Policy,
) -> Result<Diagnosis, ExpectedError> {
    if !preflight.bundle.is_empty() {
        return predict(&preflight.change, read_hosts(&preflight.bundle)?, policy);
    }

    let source = &preflight.source;
    let mut diagnosis = if preflight.fleet.all_nodes {
        predict_with_all_nodes(preflight, policy).await?
    } else {
        let all_checks = Policy::default().covering(policy.selection.coverage());
        let save = preflight.save.as_deref();
        let member = live(source, save, &all_checks, ExtraFacts::default()).await?;
        predict(&preflight.change, vec![member], policy)?
    };

    // Some fixes last only until the next reboot, so a planned reboot reports them.
    let state_dir = &preflight.fixing.receipts.state_dir;
    if let Some(node) = &preflight.change.reboot
        && let Some(findings) = swarm_fix::temporary_fixes(node, source, state_dir).await
    {
        diagnosis.add_first(findings, policy);
    }
    Ok(diagnosis)
}

async fn predict_with_all_nodes(
    preflight: &Preflight,
    policy: &Policy,
) -> Result<Diagnosis, ExpectedError> {
    let wanted = fleet::Wanted {
        save: preflight.save.as_deref(),
        progress: preflight.output.wants_progress(),
        ..fleet::Wanted::default()
    };
    let asked = ExtraFacts::default();
    let gathered = fleet::gather(&preflight.source, &preflight.fleet, asked, wanted).await?;
    if gathered.members.is_empty() {
        return Err(swarm_examine::no_node_examined_error(&gathered.missing));
    }

    let mut diagnosis = predict(&preflight.change, gathered.members, policy)?;
    // A node that was not reached matters only if the prediction needs it.
    if diagnosis.open().next().is_some() {
        fleet::report(&mut diagnosis, &gathered.missing);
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
    // The facts are judged without the policy, because a finding that a gate ignores can still keep an engine from starting.
    swarm_diagnosis::what_if::predict(asked, &Examination::of(members)?, policy)
}
