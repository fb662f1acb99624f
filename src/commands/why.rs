//! `why`: follows one service, connection or URL, and prints where it fails.

use super::{block_on_interruptibly, output, print};
use crate::cli::{Format, Output, WhyCommand};
use crate::report;
use std::time::Instant;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_examine::{Inquiry, Logins};
use swarm_options::Gate;
use swarm_terminal::error::{ExpectedError, notice};
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, Stream, Terminal};

pub(super) fn execute(command: &WhyCommand) -> Result<ExitCode, ExpectedError> {
    let question = &command.question;
    let gate = Gate {
        config: question.config.clone(),
        rules: question.rules.clone(),
        ..Gate::default()
    };
    let mut policy = Policy::of(&gate, &[])?.covering(command.coverage);
    if question.wait.is_some() && question.config.is_none() {
        policy = policy.with_folder_configuration()?;
    }
    policy.forbids_requests |= question.no_request;
    let output = Output {
        format: command.output.format,
        reports: command.reports.clone(),
        verbose: command.output.verbose,
        quiet: false,
        color: command.output.color,
    };

    let console = output::console_beside_report(&output);
    let inquiry = Inquiry {
        save: question.save.as_deref(),
        shows_progress: output.wants_progress() && question.wait.is_none(),
        logins: match question.wait {
            Some(_) => Logins::IfConfigured,
            None => super::logins(&output, &console),
        },
        receipts: Some(super::own_receipts()),
        ..Inquiry::of(question.scope.clone())
    };

    match &question.subject {
        Some(subject) => {
            block_on_interruptibly(answer_question(command, subject, inquiry, &output, &policy))
        }
        None => block_on_interruptibly(list_all_that_is_broken(&inquiry, &output, &policy)),
    }
}

async fn answer_question(
    command: &WhyCommand,
    subject: &str,
    inquiry: Inquiry<'_>,
    output: &Output,
    policy: &Policy,
) -> Result<ExitCode, ExpectedError> {
    let started = Instant::now();
    let question = &command.question;
    let terminal = Terminal::stdout(output.color);
    let (answer, diagnosis) = match question.wait {
        Some(limit) => {
            let console = Console::new(terminal, Stream::Error);
            let survival = command.survive.unwrap_or_default();
            let policy = inquiry.within_rights(policy.clone()).await;
            crate::why::follow_deployment(
                inquiry,
                question.sites,
                subject,
                limit,
                survival,
                policy,
                &console,
            )
            .await?
        }
        None => crate::why::examine_and_explain(inquiry, question, subject, policy.clone()).await?,
    };
    let interrupted = diagnosis
        .all_findings()
        .filter(|finding| finding.check == swarm_checks::interrupted_fix::META.id);
    for finding in interrupted {
        notice(&format!(
            "{}; `swarm-doctor run --fix` completes it or rolls it back",
            finding.summary
        ));
    }

    let narrowed = answer.narrow(diagnosis, policy);
    let detail = report::WhyDetail {
        ends_with_note: question.wait.is_some(),
        evidence_as_of: output.verbose.then_some(narrowed.header.taken),
    };
    match output.format {
        Format::Human => print(|out| report::why_in_detail(&answer, detail, terminal, out))?,
        Format::Json | Format::JsonV1 => print(|out| report::why_json(&answer, out))?,
        format => {
            write_report(output, &narrowed, policy, started)?;
            // These formats have no place for what was not tried.
            answer.note.iter().for_each(|note| notice(note));
            if !answer.way_back.is_empty() {
                notice(&format!(
                    "to bring the whole release back: {}",
                    answer.way_back.join("; ")
                ));
            }
            return Ok(match format {
                Format::Nagios => output::exit_code(output, &narrowed, policy),
                _ => answer.exit_code(),
            });
        }
    };
    output::save(output, &narrowed, policy).map_err(ExpectedError::usage)?;
    Ok(answer.exit_code())
}

async fn list_all_that_is_broken(
    inquiry: &Inquiry<'_>,
    output: &Output,
    policy: &Policy,
) -> Result<ExitCode, ExpectedError> {
    let started = Instant::now();
    let policy = &policy.clone().with_sites(false);
    let diagnosis = inquiry.examine(policy).await?.examination.diagnosis;

    write_report(output, &diagnosis, policy, started)?;
    Ok(output::exit_code(output, &diagnosis, policy))
}

fn write_report(
    output: &Output,
    diagnosis: &Diagnosis,
    policy: &Policy,
    started: Instant,
) -> Result<(), ExpectedError> {
    let may_suggest_fix = false;
    let out = &mut std::io::stdout().lock();
    output::write(output, diagnosis, policy, may_suggest_fix, started, out)
}
