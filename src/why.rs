//! `why`: collects the facts that a question needs.

use std::time::{Duration, Instant};
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_diagnosis::why::{Deployment, Question, State, Streak};
use swarm_examine::Inquiry;
use swarm_model::Interest;
use swarm_options::WhyArgs;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::{Console, MessageKind};

pub use swarm_diagnosis::why::{Explanation, explain};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The pause while no manager answers, or while each examination sends requests to the sites.
const SLOW_POLL_INTERVAL: Duration = Duration::from_secs(3);
/// The shortest time between two lines of progress.
const MIN_SILENCE: Duration = Duration::from_secs(5);

/// An answer, and the diagnosis from which it was selected.
pub(crate) type Answered = (Explanation, Diagnosis);

pub(crate) async fn examine_and_explain(
    inquiry: Inquiry<'_>,
    why: &WhyArgs,
    subject: &str,
    policy: Policy,
) -> Result<Answered, ExpectedError> {
    let question = Question::of(subject, why.target.as_deref()).map_err(ExpectedError::usage)?;
    let mut policy = policy.for_question(question.interest());
    // The site of a service is a part of its answer. Other questions name their own path.
    if matches!(question, Question::Name(_) | Question::Port(_)) {
        policy = policy.with_sites(false);
    }
    let mut inquiry = inquiry.about(question);
    if why.no_request {
        inquiry.scope.source.request = None;
    }

    let examination = inquiry.examine(&policy).await?.examination;
    let answer = explain(
        subject,
        why.target.as_deref(),
        &examination.snapshot,
        &examination.diagnosis,
    )?;
    Ok((answer, examination.diagnosis))
}

/// Follows a deployment until its outcome is known or the time is over, and prints its progress. Each task has to run for `survival`.
pub(crate) async fn follow_deployment(
    mut inquiry: Inquiry<'_>,
    are_sites_asked: bool,
    name: &str,
    limit: Duration,
    survival: Duration,
    policy: Policy,
    console: &Console,
) -> Result<Answered, ExpectedError> {
    let folder_urls = policy.folder_urls.clone();
    let mut urls = [&policy.urls[..], &folder_urls].concat().into_iter();
    let mut policy = policy.for_question(Interest::default());
    let mut with_sites =
        Some(policy.clone().with_sites(are_sites_asked)).filter(|policy| policy.sites.is_some());
    let began = Instant::now();

    let mut examination = inquiry.examine(&policy).await?.examination;
    while Deployment::awaits_managers(&examination) {
        if began.elapsed() >= limit {
            let answer = explain(name, None, &examination.snapshot, &examination.diagnosis)?;
            return Ok((answer, examination.diagnosis));
        }
        console.say(MessageKind::Plain, "Waiting for the managers to answer.");
        tokio::time::sleep(SLOW_POLL_INTERVAL).await;
        examination = inquiry.examine(&policy).await?.examination;
    }

    let mut deployment = Deployment::find(name, &examination)?.surviving(survival);
    let mut waiting = WaitingLine::default();
    let mut answered_urls = Vec::new();
    let mut streak = Streak::default();
    let mut failed_request = None;
    let mut had_failed = false;
    loop {
        let mut progress = deployment.verdict(&examination);
        let works = progress.answer.state() == State::Holds;
        let has_time = began.elapsed() < limit;
        // A probe sees a crash before the managers list it, so a failure gets its cause from a second look.
        let has_failed = progress.is_final && progress.answer.state() == State::Broken;
        let is_final = progress.is_final && (had_failed || !has_failed);
        had_failed |= has_failed;
        if !works && inquiry.scope.source.request.is_some() {
            streak = Streak::after_failure();
            let answer = deployment.conclude(deployment.verdict(&examination), limit, &examination);
            failed_request = Some((answer, examination.diagnosis.clone()));
        }

        // Requests begin only once the deployment works, because earlier ones would have tested the old version.
        // The URLs are asked one after the other, as `why URL` does.
        if works && !streak.is_complete() && (has_time || failed_request.is_some()) {
            // A few successes do not outweigh a failure when the time is over.
            if !has_time && let Some(failure) = failed_request {
                return Ok(failure);
            }
            streak.add_success();
        } else if works && (urls.len() > 0 || with_sites.is_some()) {
            answered_urls.extend(deployment.take_url_hops(&mut progress));
            inquiry.scope.source.request = urls.find(|url| {
                let refusal = deployment
                    .refusal_of(url, &examination)
                    .filter(|_| folder_urls.contains(url));
                let is_allowed = refusal.is_none();
                answered_urls.extend(refusal);
                is_allowed
            });
            deployment.expect_request(inquiry.scope.source.request.is_some());
            if inquiry.scope.source.request.is_some() {
                streak = Streak::for_replicas(deployment.most_replicas(&examination));
                failed_request = None;
            }
            policy = with_sites.take().unwrap_or(policy);
        } else if is_final || !has_time {
            progress.answer.hops.append(&mut answered_urls);
            let answer = deployment.conclude(progress, limit, &examination);
            return Ok((answer, examination.diagnosis));
        } else {
            waiting.print(&progress.answer, console);
            let sends_requests = inquiry.scope.source.request.is_some() || policy.sites.is_some();
            let pause = if sends_requests || has_failed {
                SLOW_POLL_INTERVAL
            } else {
                POLL_INTERVAL
            };
            tokio::time::sleep(pause).await;
        }
        examination = inquiry.examine(&policy).await?.examination;
    }
}

/// The last line that said what the deployment waits for, and when it was printed.
#[derive(Default)]
struct WaitingLine(Option<(String, Instant)>);

impl WaitingLine {
    /// Prints the worst hop, unless that would repeat the last line or follow it at once.
    fn print(&mut self, answer: &Explanation, console: &Console) {
        let open = Vec::from_iter(answer.hops.iter().filter(|hop| hop.state != State::Holds));
        let Some(worst) = open.iter().rev().max_by_key(|hop| hop.state) else {
            return;
        };
        let others = match open.len() - 1 {
            0 => String::new(),
            count => format!(" and {count} more"),
        };

        let line = format!("Waiting for {}{others}: {}", worst.what, worst.detail);
        let is_due = |(last, at): &(String, Instant)| *last != line && at.elapsed() >= MIN_SILENCE;
        if self.0.as_ref().is_none_or(is_due) {
            console.say(MessageKind::Plain, &line);
            self.0 = Some((line, Instant::now()));
        }
    }
}
