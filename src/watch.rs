//! Running more than once: until a run passes, or until it is interrupted.

use crate::judge::Outcome;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use swarm_diagnosis::judge::{Diagnosis, Sighting};
use swarm_diagnosis::policy::Policy;
use swarm_model::{Finding, Severity};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, MessageKind};
use tokio::time::sleep;

/// The pause between two runs of `--wait`.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Runs until one passes or the time is over, and prints why it waits. The last run is returned.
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
        let passes = diagnosis.exit_code(policy.fail_on, policy.allow_unknown) == ExitCode::Healthy;
        let why = if passes {
            diagnosis
                .awaited()
                .next()
                .map(|vital| vital.evidence.clone())
        } else {
            Some(fails(&diagnosis))
        };
        let is_hopeless = !policy.allow_unknown
            && diagnosis.outcome() == Outcome::Incomplete
            && diagnosis.lacks_access();
        let why = match why {
            Some(why) if !left.is_zero() && !is_hopeless => why,
            _ => {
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

/// Why the run fails, in one line.
fn fails(diagnosis: &Diagnosis) -> String {
    let mut worst = diagnosis.findings.iter().map(|cause| &cause.finding);
    if let Some(first) = worst.next()
        && diagnosis.worst_severity() > Some(Severity::Info)
    {
        let more = diagnosis.all_findings().count() - 1;
        let more = if more > 0 {
            format!(", and {more} more")
        } else {
            String::new()
        };
        return format!("{} on {}{more}", first.check, first.subject);
    }
    let mut open = diagnosis
        .verdicts
        .iter()
        .flat_map(|verdict| verdict.open().map(move |(_, gap)| (verdict, gap)));
    open.next()
        .map(|(verdict, gap)| format!("{} is incomplete: {}", verdict.check, gap.why))
        .unwrap_or_default()
}

/// Runs at an interval. `report` gets every run but the first, with the changes since the one before.
pub async fn watch(
    examine: impl AsyncFn() -> Result<Diagnosis, ExpectedError>,
    first: Diagnosis,
    every: Duration,
    mut report: impl FnMut(&Diagnosis, &[(MessageKind, String)]) -> Result<(), ExpectedError>,
) -> Result<ExitCode, ExpectedError> {
    let mut unresolved = Unresolved::default();
    unresolved.update(&first);
    let mut before = first;
    loop {
        sleep(every).await;
        let now = examine().await?;
        let changes = [unresolved.update(&now), changed_gaps(&before, &now)].concat();
        report(&now, &changes)?;
        before = now;
    }
}

/// The identity of a finding: its check, its subject, and its number among those with the same two.
type Key = (String, String, usize);

fn keyed(diagnosis: &Diagnosis) -> BTreeMap<Key, &Finding> {
    let mut keyed = BTreeMap::new();
    for finding in diagnosis.all_findings() {
        let mut key = (finding.check.to_string(), finding.subject.to_string(), 0);
        while keyed.contains_key(&key) {
            key.2 += 1;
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
        let found = keyed(now);
        let mut changes = Vec::new();
        for (key, finding) in &found {
            let named = format!(
                "{} · {} · {}",
                finding.severity.as_str(),
                finding.check,
                finding.subject
            );
            match self
                .0
                .insert(key.clone(), (finding.severity, Sighting::of(finding, now)))
            {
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
        self.0.retain(|key, (_, sighting)| {
            let is_resolved = !found.contains_key(key) && sighting.is_rechecked_by(now);
            if is_resolved {
                changes.push((
                    MessageKind::Good,
                    format!("{at} - {} · {} is resolved", key.0, key.1),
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
    let mut changes = Vec::new();
    let open = |diagnosis: &Diagnosis| -> BTreeMap<String, String> {
        let gaps = diagnosis.verdicts.iter().filter_map(|verdict| {
            let (_, gap) = verdict.open().next()?;
            Some((verdict.check.to_string(), gap.why.to_string()))
        });
        gaps.collect()
    };
    let (old, new) = (open(before), open(now));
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
