//! `why`: collects the facts that a question needs.

use std::time::{Duration, Instant};
use swarm_diagnosis::why::{Deployment, Question, State};
use swarm_examine::asking;
use swarm_options::WhyArgs;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::{Console, MessageKind};

pub use swarm_diagnosis::why::{Explanation, explain};

/// Examines what the options name, and answers.
pub(crate) async fn why(why: &WhyArgs, subject: &str) -> Result<Explanation, ExpectedError> {
    let question = Question::of(subject, why.target.as_deref()).map_err(ExpectedError::usage)?;
    let mut scope = asking(&why.scope, question);
    scope.source.request.take_if(|_| why.no_request);
    let seen = swarm_examine::examination(&scope, why.save.as_deref()).await?;
    explain(subject, why.target.as_deref(), &seen.snapshot, &seen.diagnosis)
}

/// Follows a deployment until its outcome is known or the time is over, and prints its progress.
pub(crate) async fn deployed(
    why: &WhyArgs,
    name: &str,
    limit: Duration,
    console: &Console,
) -> Result<Explanation, ExpectedError> {
    let (began, mut seen) = (Instant::now(), swarm_examine::examination(&why.scope, None).await?);
    let (deployment, mut printed) = (Deployment::find(name, &seen)?, Vec::new());
    loop {
        let mut verdict = deployment.verdict(&seen);
        if verdict.state() != State::Unknown {
            return Ok(verdict.with_missing_nodes(&seen.diagnosis));
        }
        if began.elapsed() >= limit {
            verdict.note = Some(format!("The outcome is still open after {} s.", limit.as_secs()));
            return Ok(verdict.with_missing_nodes(&seen.diagnosis));
        }
        for hop in verdict.hops.iter().filter(|hop| hop.state == State::Unknown && !printed.contains(*hop)) {
            console.say(MessageKind::Plain, &format!("Waiting for {}: {}", hop.what, hop.detail));
        }
        printed = verdict.hops;
        tokio::time::sleep(Duration::from_secs(1)).await;
        seen = swarm_examine::examination(&why.scope, None).await?;
    }
}
