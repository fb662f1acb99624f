//! `fix CHECK` and `run --fix`: applies remedies, and reports what is left.

use super::output::{self, console_beside_report, print, print_report};
use super::runtime::block_on;
use crate::cli::{Fix, Format, Output, Run};
use std::time::Instant;
use swarm_diagnosis::policy::Policy;
use swarm_fix::{FixResult, Level, Scope};
use swarm_rules::check_id;
use swarm_terminal::MessageKind;
use swarm_terminal::error::{ExpectedError, notice};
use swarm_terminal::exit::ExitCode;

pub(super) fn execute(fix: Fix, started: Instant) -> Result<ExitCode, ExpectedError> {
    // A swarm-doctor on another node calls this one over ssh, with an order to apply its part of a fix, or for a preview of it.
    if let Some(order) = &fix.order {
        return block_on(async { reply_to_caller(&swarm_fix::serve_order(order, &fix).await?) });
    }

    let check_name = fix.check.clone();
    let run = Run::from(fix);
    // The user has named the check, so `for_one` lets neither ignores nor a baseline hide its findings.
    let policy = Policy::of(&run.gate, &[])?.for_one().with_sites(run.sites);

    let check = check_id::find(&check_name, &policy.catalogue).map_err(ExpectedError::usage)?;
    if let Some(text) = check.notice() {
        notice(&text);
    }

    let scope = Scope::Check(check.id());
    block_on(fix_and_report(
        &run,
        run.fix.flatten(),
        scope,
        &policy,
        started,
    ))
}

fn reply_to_caller(reply: &str) -> Result<ExitCode, ExpectedError> {
    print(|out| out.write_all(reply.as_bytes()))
}

pub(super) async fn fix_and_report(
    run: &Run,
    level: Option<Level>,
    scope: Scope<'_>,
    policy: &Policy,
    started: Instant,
) -> Result<ExitCode, ExpectedError> {
    let console = console_beside_report(&run.output);
    let ended = swarm_fix::fix(run, &run.fixing, level, scope, policy, &console).await?;
    print_closing_report(ended, run, policy, started)
}

/// Prints the verdict on each fix, the findings that are left, and the next step.
pub(super) fn print_closing_report(
    ended: FixResult,
    run: &Run,
    policy: &Policy,
    started: Instant,
) -> Result<ExitCode, ExpectedError> {
    let Some(diagnosis) = &ended.diagnosis else {
        return Ok(ExitCode::Refused);
    };

    // A dry run has already printed its plans, which take the place of the report.
    if run.fixing.dry_run && run.output.format.is_prose() {
        output::save(&run.output, diagnosis, policy).map_err(ExpectedError::usage)?;
        return Ok(output::exit_code(&run.output, diagnosis, policy));
    }

    // Each cause was shown in full when its fix was offered, so the report does not repeat the details.
    let was_fix_tried = ended.has_verdict;
    let has_shown_causes =
        was_fix_tried || !diagnosis.findings.is_empty() || !diagnosis.open_steps.is_empty();
    let is_brief = has_shown_causes && run.output.format == Format::Human && !run.output.verbose;
    let output = Output {
        quiet: run.output.quiet || is_brief,
        ..run.output.clone()
    };
    let console = console_beside_report(&run.output);
    let print_verdicts = || {
        for line in ended.summary.lines() {
            console.say(MessageKind::Plain, line);
        }
    };

    // A brief report ends with the next command. A full one would push the verdicts off the screen.
    if is_brief {
        print_verdicts();
    }
    let report_code = print_report(diagnosis, policy, &output, started)?;
    if !is_brief {
        print_verdicts();
    }

    // A failed fix has its own exit code, so that scripts can tell it from a finding that was left alone.
    Ok(ended.exit.unwrap_or(report_code))
}
