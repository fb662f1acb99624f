//! `preflight`: reports on a join, a deployment or another change before it is made.

use super::output::{print_report, print_stats};
use super::repeat::{examine_until_passed, watch_changes};
use super::runtime::block_on_interruptibly;
use crate::cli::Preflight;
use std::time::Instant;
use swarm_diagnosis::policy::Policy;
use swarm_terminal::error::{ExpectedError, notice};
use swarm_terminal::exit::ExitCode;

pub(super) fn execute(options: &Preflight, started: Instant) -> Result<ExitCode, ExpectedError> {
    let policy = Policy::of(&options.gate, &[])?
        .asking_all()
        .covering(options.coverage);
    if options.fix.is_some() || options.fixing.emit_script.is_some() {
        notice("preflight changes nothing; --fix and --emit-script have no effect");
    }

    block_on_interruptibly(examine_and_report(options, &policy, started))
}

async fn examine_and_report(
    options: &Preflight,
    policy: &Policy,
    started: Instant,
) -> Result<ExitCode, ExpectedError> {
    let output = &options.output;
    let policy = &crate::preflight::within_rights(options, policy).await;
    let examine = async || crate::preflight::preflight(options, policy).await;

    let diagnosis = examine_until_passed(&examine, policy, options.wait, output).await?;
    let code = print_report(&diagnosis, policy, output, started)?;
    if options.stats {
        print_stats(&diagnosis, output);
    }

    match options.watch {
        Some(interval) => watch_changes(examine, diagnosis, interval, policy, output).await,
        None => Ok(code),
    }
}
