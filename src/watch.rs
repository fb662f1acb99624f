//! Repeats an examination: `--wait` until it passes, and `--watch` until the user interrupts it.

use crate::judge::Outcome;
use std::collections::BTreeMap;
use std::io::{self, IsTerminal as _};
use std::time::{Duration, Instant};
use swarm_diagnosis::judge::{Diagnosis, Sighting};
use swarm_diagnosis::policy::Policy;
use swarm_model::tasks::state::PROBATION;
use swarm_model::{Finding, Severity};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::{ExitCode, FailOn};
use swarm_terminal::{Console, MessageKind};
use tokio::time::sleep;

/// The pause between two runs of `--wait`.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How often a plain run looks again at tasks that have just started.
const PROBATION_ROUNDS: u32 = 3;

/// Examines once, and again while the run would pass on tasks that have had no time to crash.
pub(crate) async fn outlast_probation(
    examine: impl AsyncFn() -> Result<Diagnosis, ExpectedError>,
    policy: &Policy,
    console: &Console,
) -> Result<Diagnosis, ExpectedError> {
    let find_young = |diagnosis: &Diagnosis| {
        let passes = diagnosis.exit_code(FailOn::Error, policy.allow_unknown) == ExitCode::Healthy;
        let young = diagnosis
            .awaited()
            .find(|vital| passes && vital.is_on_probation)?;
        Some(young.evidence.clone())
    };

    let mut diagnosis = examine().await?;
    // cron would mail this line.
    if let Some(why) = find_young(&diagnosis).filter(|_| io::stderr().is_terminal()) {
        let limit = PROBATION.as_secs();
        console.say(
            MessageKind::Plain,
            &format!("Waiting up to {limit} s: {why}"),
        );
    }
    for _ in 0..PROBATION_ROUNDS {
        if find_young(&diagnosis).is_none() {
            break;
        }
        sleep(PROBATION.unsigned_abs() / PROBATION_ROUNDS).await;
        diagnosis = examine().await?;
    }
    Ok(diagnosis)
}

/// Repeats the examination until it passes or the time is over, and prints why it waits. Returns the last diagnosis.
pub async fn wait(
    examine: impl AsyncFn() -> Result<Diagnosis, ExpectedError>,
    policy: &Policy,
    limit: Duration,
    console: &Console,
) -> Result<Diagnosis, ExpectedError> {
    let began = Instant::now();
    let mut printed = None;
    loop {
        let mut diagnosis = examine().await?;
        let left = limit.saturating_sub(began.elapsed());
        let why = match reason_to_wait(&diagnosis, policy) {
            Some(why) if !left.is_zero() => why,
            _ => {
                // This marks the run as incomplete if a rolling update or a job is still unfinished, and otherwise changes nothing.
                diagnosis.give_up_waiting();
                return Ok(diagnosis);
            }
        };

        if printed.as_ref() != Some(&why) {
            console.say(
                MessageKind::Plain,
                &format!("Waiting, {} s left: {why}", left.as_secs()),
            );
            printed = Some(why);
        }
        sleep(POLL_INTERVAL.min(left)).await;
    }
}

/// Returns `None` if the run has passed and nothing is in progress, or if waiting cannot help.
fn reason_to_wait(diagnosis: &Diagnosis, policy: &Policy) -> Option<String> {
    // Waiting does not bring a missing permission.
    let fails_as_incomplete = !policy.allow_unknown && diagnosis.outcome() == Outcome::Incomplete;
    if fails_as_incomplete && diagnosis.lacks_access() {
        return None;
    }

    if diagnosis.exit_code(policy.fail_on, policy.allow_unknown) != ExitCode::Healthy {
        return Some(describe_failure(diagnosis));
    }

    // The run passes, but a rolling update, a job or a task that has just started may still fail.
    let mut unfinished_work = diagnosis.awaited();
    unfinished_work.next().map(|work| work.evidence.clone())
}

/// Names the first root cause if there is a warning or an error, and otherwise the first incomplete check.
fn describe_failure(diagnosis: &Diagnosis) -> String {
    if let Some(cause) = diagnosis.findings.first()
        && diagnosis.worst_severity() > Some(Severity::Info)
    {
        let first = format!("{} on {}", cause.finding.check, cause.finding.subject);
        return match diagnosis.all_findings().count() - 1 {
            0 => first,
            more => format!("{first}, and {more} more"),
        };
    }

    for verdict in &diagnosis.verdicts {
        if let Some((_, gap)) = verdict.open().next() {
            return format!("{} is incomplete: {}", verdict.check, gap.why);
        }
    }
    String::new()
}

/// Runs at an interval. `report` gets every run but the first, with the changes since the one before.
pub async fn watch(
    examine: impl AsyncFn() -> Result<Diagnosis, ExpectedError>,
    first: Diagnosis,
    interval: Duration,
    mut report: impl FnMut(&Diagnosis, &[(MessageKind, String)]) -> Result<(), ExpectedError>,
) -> Result<ExitCode, ExpectedError> {
    let mut unresolved = Unresolved::default();
    unresolved.update(&first);

    let mut before = first;
    loop {
        sleep(interval).await;
        let now = examine().await?;
        let changes = [unresolved.update(&now), changed_gaps(&before, &now)].concat();
        report(&now, &changes)?;
        before = now;
    }
}

/// Identifies a finding across runs.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    check: String,
    subject: String,
    /// Tells apart several findings of one check about one subject.
    number: usize,
}

fn findings_by_key(diagnosis: &Diagnosis) -> BTreeMap<Key, &Finding> {
    let mut keyed = BTreeMap::new();
    for finding in diagnosis.all_findings() {
        let mut key = Key {
            check: finding.check.to_string(),
            subject: finding.subject.to_string(),
            number: 0,
        };
        while keyed.contains_key(&key) {
            key.number += 1;
        }
        keyed.insert(key, finding);
    }
    keyed
}

/// The findings that were printed and have not been seen to end.
#[derive(Default)]
struct Unresolved(BTreeMap<Key, (Severity, Sighting)>);

impl Unresolved {
    /// Returns the findings that are new, are resolved, or have another severity.
    fn update(&mut self, now: &Diagnosis) -> Vec<(MessageKind, String)> {
        let at = now.header.taken.strftime("%H:%M:%S");
        let found = findings_by_key(now);

        let mut changes = Vec::new();
        for (key, finding) in &found {
            let named = format!(
                "{} · {} · {}",
                finding.severity.as_str(),
                finding.check,
                finding.subject
            );
            let sighting = Sighting::of(finding, now);
            let earlier = self.0.insert(key.clone(), (finding.severity, sighting));
            match earlier {
                None => changes.push((
                    MessageKind::Bad,
                    format!("{at} + {named}: {}", finding.summary),
                )),
                Some((old, _)) if old != finding.severity => {
                    changes.push((
                        MessageKind::Bad,
                        format!("{at} ~ {named}, was {}", old.as_str()),
                    ));
                }
                Some(_) => {}
            }
        }

        // A finding that is gone counts as resolved only if its check could look for it.
        self.0.retain(|key, (_, sighting)| {
            let is_resolved = !found.contains_key(key) && sighting.is_rechecked_by(now);
            if is_resolved {
                changes.push((
                    MessageKind::Good,
                    format!("{at} - {} · {} is resolved", key.check, key.subject),
                ));
            }
            !is_resolved
        });
        changes
    }
}

/// The checks that became incomplete or complete.
fn changed_gaps(before: &Diagnosis, now: &Diagnosis) -> Vec<(MessageKind, String)> {
    let at = now.header.taken.strftime("%H:%M:%S");
    let old = incomplete_checks(before);
    let new = incomplete_checks(now);

    let mut changes = Vec::new();
    for (check, why) in new.iter().filter(|(check, _)| !old.contains_key(*check)) {
        changes.push((
            MessageKind::Plain,
            format!("{at} ? {check} is incomplete: {why}"),
        ));
    }
    for check in old.keys().filter(|check| !new.contains_key(*check)) {
        changes.push((
            MessageKind::Plain,
            format!("{at} ? {check} is complete again"),
        ));
    }
    changes
}

/// Maps the id of each incomplete check to its first reason.
fn incomplete_checks(diagnosis: &Diagnosis) -> BTreeMap<String, String> {
    let mut reasons = BTreeMap::new();
    for verdict in &diagnosis.verdicts {
        if let Some((_, gap)) = verdict.open().next() {
            reasons.insert(verdict.check.to_string(), gap.why.to_string());
        }
    }
    reasons
}
