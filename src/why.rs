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

/// An answer, and the diagnosis from which it was selected.
pub(crate) type Answered = (Explanation, Diagnosis);

/// Examines what the options name, and answers.
pub(crate) async fn why(
    why: &WhyArgs,
    subject: &str,
    policy: Policy,
) -> Result<Answered, ExpectedError> {
    let question = Question::of(subject, why.target.as_deref()).map_err(ExpectedError::usage)?;
    let mut scope = asking(&masking(why, &policy), question.clone());
    let policy = policy.for_question(question.interest());
    scope.source.request.take_if(|_| why.no_request);
    let seen = examination_by(&scope, why.save.as_deref(), &policy).await?;
    Ok((
        explain(
            subject,
            why.target.as_deref(),
            &seen.snapshot,
            &seen.diagnosis,
        )?,
        seen.diagnosis,
    ))
}

/// Follows a deployment until its outcome is known or the time is over, and prints its progress.
pub(crate) async fn deployed(
    why: &WhyArgs,
    name: &str,
    limit: Duration,
    policy: Policy,
    console: &Console,
) -> Result<Answered, ExpectedError> {
    let (save, scope) = (why.save.as_deref(), masking(why, &policy));
    let mut policy = policy.for_question(Interest::default());
    let (began, mut seen) = (Instant::now(), examination_by(&scope, save, &policy).await?);
    while Deployment::awaits_managers(&seen) {
        if began.elapsed() >= limit {
            let answer = explain(name, None, &seen.snapshot, &seen.diagnosis)?;
            return Ok((answer, seen.diagnosis));
        }
        console.say(MessageKind::Plain, "Waiting for the managers to answer.");
        tokio::time::sleep(Duration::from_secs(3)).await;
        seen = examination_by(&scope, save, &policy).await?;
    }

    let (deployment, mut printed) = (Deployment::find(name, &seen)?, Vec::new());
    loop {
        let Progress {
            mut answer,
            is_final,
        } = deployment.verdict(&seen);
        // Until the new version runs, a request would only try the old one.
        if answer.state() == State::Holds && why.sites && !policy.sites {
            policy = policy.with_sites(true);
            seen = examination_by(&scope, save, &policy).await?;
            continue;
        }
        if is_final || began.elapsed() >= limit {
            if !is_final && answer.state() == State::Unknown {
                answer.note = Some(format!(
                    "The outcome is still open after {} s.",
                    limit.as_secs()
                ));
            }
            return Ok((answer.with_missing_nodes(&seen.diagnosis), seen.diagnosis));
        }
        let open = answer.hops.iter().filter(|hop| hop.state != State::Holds);
        let lines: Vec<String> = open
            .map(|hop| format!("Waiting for {}: {}", hop.what, hop.detail))
            .collect();
        for line in lines.iter().filter(|line| !printed.contains(*line)) {
            console.say(MessageKind::Plain, line);
        }
        printed = lines;
        tokio::time::sleep(Duration::from_secs(if policy.sites { 3 } else { 1 })).await;
        seen = examination_by(&scope, save, &policy).await?;
    }
}

/// The scope, set to take the secret parts of the configured URLs out of logs.
fn masking(why: &WhyArgs, policy: &Policy) -> Scope {
    Scope {
        source: masking_listed(&why.scope.source, policy),
        ..why.scope.clone()
    }
}
