//! The command `why`.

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

pub(super) fn why(
    WhyCommand {
        question,
        coverage,
        reports,
    }: &WhyCommand,
) -> Result<ExitCode, ExpectedError> {
    let terminal = Terminal::stdout(question.output.color);
    let gate = Gate {
        config: question.config.clone(),
        rules: question.rules.clone(),
        ..Gate::default()
    };
    let policy = Policy::of(&gate, &[])?.covering(*coverage);
    block_on_interruptibly(async {
        let (answer, diagnosis) = match (&question.subject, question.wait) {
            (Some(stack), Some(limit)) => {
                crate::why::deployed(
                    question,
                    stack,
                    limit,
                    policy.clone(),
                    &Console::new(terminal, Stream::Error),
                )
                .await?
            }
            (Some(subject), None) => crate::why::why(question, subject, policy.clone()).await?,
            (None, _) => return what_is_broken(question, reports, &policy, terminal).await,
        };
        print(|out| match question.output.format {
            Layout::Json => report::why_json(&answer, out),
            Layout::Table => report::why(&answer, terminal, out),
        })?;
        for finding in interrupted_fixes(question, &diagnosis)
            .iter()
            .flat_map(|findings| &findings.found)
        {
            notice(&format!(
                "{}; `swarm-doctor run --fix` completes it or rolls it back",
                finding.summary
            ));
        }
        if !reports.is_empty() {
            save(reports, &answer.narrow(diagnosis, &policy), &policy)?;
        }
        Ok(answer.exit_code())
    })
}

async fn what_is_broken(
    question: &WhyArgs,
    reports: &[Wanted],
    policy: &Policy,
    terminal: Terminal,
) -> Result<ExitCode, ExpectedError> {
    let mut diagnosis =
        swarm_examine::examination_by(&question.scope, question.save.as_deref(), policy)
            .await?
            .diagnosis;
    if let Some(findings) = interrupted_fixes(question, &diagnosis) {
        diagnosis.add_first(findings, policy);
    }
    print(|out| match question.output.format {
        Layout::Json => Json.render(&diagnosis, out),
        Layout::Table => Human {
            page: Page {
                terminal,
                ..Page::PLAIN
            },
        }
        .render(&diagnosis, out),
    })?;
    save(reports, &diagnosis, policy)?;
    Ok(diagnosis.exit_code(policy.fail_on, policy.allow_unknown))
}

fn save(reports: &[Wanted], diagnosis: &Diagnosis, policy: &Policy) -> Result<(), ExpectedError> {
    output::save_all(reports, Page::PLAIN, diagnosis, policy).map_err(ExpectedError::usage)
}

fn interrupted_fixes(question: &WhyArgs, diagnosis: &Diagnosis) -> Option<Findings<'static>> {
    if !question.scope.bundle.is_empty() || diagnosis.header.vantage == swarm_facts::Vantage::Api {
        return None;
    }
    swarm_fix::interrupted_fixes(
        &question.scope.source,
        &Receipts::from_environment().state_dir,
    )
}
