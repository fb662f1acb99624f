//! `--wait` and `--watch`, which `run` and `preflight` share.

use super::output::{self, console_beside_report, print, print_report, stderr_console};
use crate::cli::{Format, Output};
use crate::watch;
use std::io::{self, IsTerminal as _};
use std::time::{Duration, Instant};
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_terminal::MessageKind;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;

const CLEAR_SCREEN: &[u8] = b"\x1b[H\x1b[J";

/// Repeats the examination until it passes or the time is up. Without a time limit, it examines once.
pub(super) async fn examine_until_passed(
    examine: impl AsyncFn() -> Result<Diagnosis, ExpectedError>,
    policy: &Policy,
    time_limit: Option<Duration>,
    output: &Output,
) -> Result<Diagnosis, ExpectedError> {
    match time_limit {
        Some(limit) => watch::wait(examine, policy, limit, &stderr_console(output)).await,
        None => examine().await,
    }
}

/// Repeats the examination at an interval, and prints each update.
pub(super) async fn watch_changes(
    examine: impl AsyncFn() -> Result<Diagnosis, ExpectedError>,
    first: Diagnosis,
    interval: Duration,
    policy: &Policy,
    output: &Output,
) -> Result<ExitCode, ExpectedError> {
    watch::watch(examine, first, interval, |diagnosis, changes| {
        print_update(diagnosis, changes, policy, output)
    })
    .await
}

/// A terminal is redrawn, a log gets only the changes, and a program gets the whole report.
fn print_update(
    diagnosis: &Diagnosis,
    changes: &[(MessageKind, String)],
    policy: &Policy,
    output: &Output,
) -> Result<(), ExpectedError> {
    let is_default_report = output.format == Format::Human && !output.verbose && !output.quiet;
    if is_default_report && io::stdout().is_terminal() {
        return redraw(diagnosis, policy, output);
    }

    if output.format.is_prose() {
        let console = console_beside_report(output);
        for (kind, change) in changes {
            console.say(*kind, change);
        }
        return output::save(output, diagnosis, policy).map_err(ExpectedError::usage);
    }

    print_report(diagnosis, policy, output, Instant::now())?;
    Ok(())
}

fn redraw(diagnosis: &Diagnosis, policy: &Policy, output: &Output) -> Result<(), ExpectedError> {
    print(|out| out.write_all(CLEAR_SCREEN))?;

    // The report shows how long this examination took, not how long the process has run.
    let now = Instant::now();
    let took = Duration::from_millis(diagnosis.header.took_ms);
    let started = now.checked_sub(took).unwrap_or(now);

    print_report(diagnosis, policy, output, started)?;
    Ok(())
}
