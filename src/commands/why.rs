//! `why`: follows one service, connection or URL, and prints where it fails.

use super::{block_on_interruptibly, output, print};
use crate::cli::{Layout, Receipts, WhyArgs, WhyCommand};
use crate::report::{self, Format as _, Human, Json, Page};
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_model::Findings;
use swarm_options::{Gate, Wanted};
use swarm_terminal::error::{ExpectedError, notice};
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, Stream, Terminal};

pub(super) fn execute(command: &WhyCommand) -> Result<ExitCode, ExpectedError> {
    let WhyCommand {
        question,
        coverage,
        reports,
    } = command;
    let gate = Gate {
        config: question.config.clone(),
        rules: question.rules.clone(),
        ..Gate::default()
    };
    let policy = Policy::of(&gate, &[])?.covering(*coverage);

    match &question.subject {
        Some(subject) => {
            block_on_interruptibly(answer_question(question, subject, reports, &policy))
        }
        None => block_on_interruptibly(list_all_that_is_broken(question, reports, &policy)),
    }
}

async fn answer_question(
    question: &WhyArgs,
    subject: &str,
    reports: &[Wanted],
    policy: &Policy,
) -> Result<ExitCode, ExpectedError> {
    let terminal = Terminal::stdout(question.output.color);
    let (answer, diagnosis) = match question.wait {
        Some(limit) => {
            let console = Console::new(terminal, Stream::Error);
            crate::why::follow_deployment(question, subject, limit, policy.clone(), &console)
                .await?
        }
        None => crate::why::examine_and_explain(question, subject, policy.clone()).await?,
    };

    print(|out| match question.output.format {
        Layout::Json => report::why_json(&answer, out),
        Layout::Table => report::why(&answer, terminal, out),
    })?;
    if let Some(interrupted) = interrupted_fixes(question, &diagnosis) {
        for finding in &interrupted.found {
            notice(&format!(
                "{}; `swarm-doctor run --fix` completes it or rolls it back",
                finding.summary
            ));
        }
    }

    if !reports.is_empty() {
        save_reports(reports, &answer.narrow(diagnosis, policy), policy)?;
    }
    Ok(answer.exit_code())
}

async fn list_all_that_is_broken(
    question: &WhyArgs,
    reports: &[Wanted],
    policy: &Policy,
) -> Result<ExitCode, ExpectedError> {
    let examination =
        swarm_examine::examination_by(&question.scope, question.save.as_deref(), policy).await?;
    let mut diagnosis = examination.diagnosis;
    if let Some(findings) = interrupted_fixes(question, &diagnosis) {
        diagnosis.add_first(findings, policy);
    }

    let page = Page {
        terminal: Terminal::stdout(question.output.color),
        ..Page::PLAIN
    };
    print(|out| match question.output.format {
        Layout::Json => Json.render(&diagnosis, out),
        Layout::Table => Human { page }.render(&diagnosis, out),
    })?;

    save_reports(reports, &diagnosis, policy)?;
    Ok(diagnosis.exit_code(policy.fail_on, policy.allow_unknown))
}

fn save_reports(
    reports: &[Wanted],
    diagnosis: &Diagnosis,
    policy: &Policy,
) -> Result<(), ExpectedError> {
    output::save_all(reports, Page::PLAIN, diagnosis, policy).map_err(ExpectedError::usage)
}

/// Finds the fixes that were left unfinished. Their receipts are files on the host, which neither a bundle nor the API shows.
fn interrupted_fixes(question: &WhyArgs, diagnosis: &Diagnosis) -> Option<Findings<'static>> {
    if !question.scope.bundle.is_empty() || diagnosis.header.vantage == swarm_facts::Vantage::Api {
        return None;
    }
    swarm_fix::interrupted_fixes(
        &question.scope.source,
        &Receipts::from_environment().state_dir,
    )
}
