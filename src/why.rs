//! `why`: collects the facts that a question needs.

use diagnosis::why::{Deployment, Question, State};
use examine::asking;
use options::WhyArgs;
use std::time::{Duration, Instant};
use terminal::error::ExpectedError;
use terminal::{Console, MessageKind};

pub use diagnosis::why::{Explanation, explain};

/// Examines what the options name, and answers.
pub(crate) async fn why(why: &WhyArgs, subject: &str) -> Result<Explanation, ExpectedError> {
    let question = Question::of(subject, why.target.as_deref()).map_err(ExpectedError::usage)?;
    let mut scope = asking(&why.scope, question);
    scope.source.request.take_if(|_| why.no_request);
    let seen = examine::examination(&scope, why.save.as_deref()).await?;
    explain(subject, why.target.as_deref(), &seen.snapshot, &seen.diagnosis)
}

/// Follows a deployment until its outcome is known or the time is over, and prints its progress.
pub(crate) async fn deployed(
    why: &WhyArgs,
    name: &str,
    limit: Duration,
    console: &Console,
) -> Result<Explanation, ExpectedError> {
    let (began, mut seen) = (Instant::now(), examine::examination(&why.scope, None).await?);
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
        seen = examine::examination(&why.scope, None).await?;
    }
}
