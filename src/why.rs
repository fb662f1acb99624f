//! `why`: collects the facts that a question needs.

use std::time::{Duration, Instant};
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_diagnosis::why::{Deployment, Progress, Question, State};
use swarm_examine::{asking, examination_by, masking_listed};
use swarm_model::Interest;
use swarm_options::{Scope, WhyArgs};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::{Console, MessageKind};

pub use swarm_diagnosis::why::{Explanation, explain};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The pause while no manager answers, or while each examination sends requests to the sites.
const SLOW_POLL_INTERVAL: Duration = Duration::from_secs(3);

/// An answer, and the diagnosis from which it was selected.
pub(crate) type Answered = (Explanation, Diagnosis);

pub(crate) async fn examine_and_explain(
    why: &WhyArgs,
    subject: &str,
    policy: Policy,
) -> Result<Answered, ExpectedError> {
    let question = Question::of(subject, why.target.as_deref()).map_err(ExpectedError::usage)?;
    let mut scope = asking(&scope_with_masked_urls(why, &policy), question.clone());
    let policy = policy.for_question(question.interest());
    if why.no_request {
        scope.source.request = None;
    }

    let examination = examination_by(&scope, why.save.as_deref(), &policy).await?;
    let answer = explain(
        subject,
        why.target.as_deref(),
        &examination.snapshot,
        &examination.diagnosis,
    )?;
    Ok((answer, examination.diagnosis))
}

/// Follows a deployment until its outcome is known or the time is over, and prints its progress.
pub(crate) async fn follow_deployment(
    why: &WhyArgs,
    name: &str,
    limit: Duration,
    policy: Policy,
    console: &Console,
) -> Result<Answered, ExpectedError> {
    let save = why.save.as_deref();
    let scope = scope_with_masked_urls(why, &policy);
    let mut policy = policy.for_question(Interest::default());
    let began = Instant::now();

    let mut examination = examination_by(&scope, save, &policy).await?;
    while Deployment::awaits_managers(&examination) {
        if began.elapsed() >= limit {
            let answer = explain(name, None, &examination.snapshot, &examination.diagnosis)?;
            return Ok((answer, examination.diagnosis));
        }
        console.say(MessageKind::Plain, "Waiting for the managers to answer.");
        tokio::time::sleep(SLOW_POLL_INTERVAL).await;
        examination = examination_by(&scope, save, &policy).await?;
    }

    let deployment = Deployment::find(name, &examination)?;
    let mut printed = Vec::new();
    loop {
        let Progress {
            mut answer,
            is_final,
        } = deployment.verdict(&examination);

        // `--sites` takes effect only once the deployment works, because earlier requests would have tested the old version.
        let has_postponed_requests = why.sites && !policy.sites;
        if answer.state() == State::Holds && has_postponed_requests {
            policy = policy.with_sites(true);
            examination = examination_by(&scope, save, &policy).await?;
            continue;
        }

        if is_final || began.elapsed() >= limit {
            if !is_final && answer.state() == State::Unknown {
                answer.note = Some(format!(
                    "The outcome is still open after {} s.",
                    limit.as_secs()
                ));
            }
            return Ok((
                answer.with_missing_nodes(&examination.diagnosis),
                examination.diagnosis,
            ));
        }

        printed = print_new_progress(&answer, &printed, console);
        let pause = if policy.sites {
            SLOW_POLL_INTERVAL
        } else {
            POLL_INTERVAL
        };
        tokio::time::sleep(pause).await;
        examination = examination_by(&scope, save, &policy).await?;
    }
}

/// Prints what the deployment waits for, except for the lines of the last round. Returns the lines of this round.
fn print_new_progress(
    answer: &Explanation,
    last_round: &[String],
    console: &Console,
) -> Vec<String> {
    let mut lines = Vec::new();
    for hop in answer.hops.iter().filter(|hop| hop.state != State::Holds) {
        let line = format!("Waiting for {}: {}", hop.what, hop.detail);
        if !last_round.contains(&line) {
            console.say(MessageKind::Plain, &line);
        }
        lines.push(line);
    }
    lines
}

/// The scope of the question, set to mask the secret parts of the configured URLs in logs.
fn scope_with_masked_urls(why: &WhyArgs, policy: &Policy) -> Scope {
    Scope {
        source: masking_listed(&why.scope.source, policy),
        ..why.scope.clone()
    }
}
