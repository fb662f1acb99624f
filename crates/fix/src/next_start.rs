//! Whether dockerd would start again, if a fix stopped it.

use crate::FixContext;
use crate::error::{FixError, Result};
use swarm_diagnosis::policy::{Policy, Selection};
use swarm_examine::examine;
use swarm_examine::request::ExtraFacts;
use swarm_model::{Finding, Severity};
use swarm_options::{Run, Source};

/// The checks that find a running dockerd unable to start again.
const NEXT_START: [&str; 5] = [
    "engine/unit-refused",
    "engine/daemon-json-malformed",
    "engine/daemon-json-refused",
    "engine/live-restore",
    "engine/nftables-backend",
];

/// Refuses to stop a dockerd that would stay down, whichever checks the user has selected or ignored. `check` is that of the fix.
pub(crate) async fn ensure_possible(
    check: Option<&str>,
    source: &Source,
    context: &FixContext<'_>,
) -> Result<()> {
    if context.system.engine_pid().is_none()
        || check.is_some_and(|check| NEXT_START.contains(&check))
    {
        return Ok(());
    }
    let catalogue = Policy::default().catalogue;
    let selection = Selection::of(&NEXT_START.map(str::to_owned), "the fix", &catalogue)
        .map_err(FixError::Failed)?;
    let (run, policy) = (
        Run {
            source: source.clone(),
            ..Run::default()
        },
        Policy::of_checks(catalogue, selection),
    );
    let examined = context
        .interrupts
        .unless_caught(examine(&run, &policy, ExtraFacts::default()))
        .await?;
    let (_, diagnosis) = examined.map_err(|error| FixError::Failed(error.to_string()))?;
    let is_obstacle = |finding: &&Finding| {
        finding.severity == Severity::Error && NEXT_START.contains(&&*finding.check)
    };
    let Some(obstacle) = diagnosis.all_findings().find(is_obstacle) else {
        return Ok(());
    };
    Err(FixError::Refused(format!(
        "dockerd would not start again; first run `swarm-doctor fix {}`",
        obstacle.check
    )))
}
