//! `merge`: combines the bundles of several nodes into one file, or into one report.

use super::output::print_report;
use crate::cli::Merge;
use std::time::Instant;
use swarm_diagnosis::policy::Policy;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;

pub(super) async fn execute(options: &Merge, started: Instant) -> Result<ExitCode, ExpectedError> {
    if let Some(file) = &options.file {
        swarm_bundle::merge(&options.bundles, file, options.anonymize)?;
        return Ok(ExitCode::Healthy);
    }

    let policy = Policy::of(&options.gate, &[])?;
    let scope = crate::cli::Scope {
        bundle: options.bundles.clone(),
        ..Default::default()
    };
    let diagnosis = swarm_examine::Inquiry::of(scope)
        .examine(&policy)
        .await?
        .examination
        .diagnosis;
    print_report(&diagnosis, &policy, &options.output, started)
}
