//! Decides when a root cause has appeared and when it is gone, so that a brief or flapping one floods no channel.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use swarm_diagnosis::judge::{Diagnosis, NOT_EXAMINED, Sighting};
use swarm_facts::{SignedDuration, Timestamp};
use swarm_model::{Finding, Risk, Severity, Subject, shell_quote};

/// How long a resolved cause is remembered, in case it returns.
const MAX_RESOLVED_AGE: SignedDuration = SignedDuration::from_hours(6);

#[derive(Clone, Copy)]
pub(crate) struct Rules {
    pub(crate) lowest: Severity,
    /// How long a cause has to last, and to stay away.
    pub(crate) seconds: i64,
}

/// A change, as a webhook gets it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Event {
    pub(crate) resolved: bool,
    pub(crate) at: Timestamp,
    pub(crate) host: String,
    pub(crate) check: String,
    pub(crate) subject: String,
    pub(crate) summary: String,
    pub(crate) next: String,
}

#[derive(Serialize, Deserialize)]
struct Tracked {
    /// As it was first seen.
    event: Event,
    last_seen: Timestamp,
    absent_since: Option<Timestamp>,
    is_announced: bool,
    /// How often it was announced as gone. Each time doubles how long it has to stay away.
    resolutions: u32,
    /// Absent for a node that was not examined, and in the files of earlier releases.
    #[serde(default)]
    sighting: Option<Sighting>,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Tracker(BTreeMap<String, Tracked>);

impl Tracked {
    fn is_rechecked_by(&self, diagnosis: &Diagnosis) -> bool {
        match &self.sighting {
            Some(sighting) => sighting.is_rechecked_by(diagnosis),
            None => {
                Sighting::named(&self.event.check, &self.event.subject).is_rechecked_by(diagnosis)
            }
        }
    }
}

fn key(check: &str, subject: &impl std::fmt::Display) -> String {
    format!("{check} {subject}")
}

impl Tracker {
    pub(crate) fn observe(&mut self, diagnosis: &Diagnosis, rules: Rules) -> Vec<Event> {
        let now = diagnosis.header.taken;
        let age = |since: Timestamp| now.duration_since(since).as_secs();
        let mut events = Vec::new();
        let causes = diagnosis
            .findings
            .iter()
            .filter(|cause| cause.severity() >= rules.lowest);
        for event in causes
            .map(|cause| event(&cause.finding, diagnosis))
            .chain(missing_nodes(diagnosis))
        {
            let new = || Tracked {
                event: event.clone(),
                last_seen: now,
                absent_since: None,
                is_announced: false,
                resolutions: 0,
                sighting: None,
            };
            let tracked = self
                .0
                .entry(key(&event.check, &event.subject))
                .or_insert_with(new);
            // A crash loop is not seen in every run, so only a longer gap starts the count again.
            if tracked
                .absent_since
                .is_some_and(|since| age(since) * 2 > rules.seconds)
                && !tracked.is_announced
            {
                tracked.event = event.clone();
            }
            if !tracked.is_announced && age(tracked.event.at) >= rules.seconds {
                tracked.is_announced = true;
                events.push(Event {
                    at: tracked.event.at,
                    ..event
                });
            }
        }
        // What has become the consequence of another cause is not gone, and neither is what could not be checked.
        let found = diagnosis
            .all_findings()
            .map(|finding| (key(&finding.check, &finding.subject), finding))
            .collect::<BTreeMap<_, _>>();
        let missing = diagnosis
            .not_examined()
            .map(|(node, _)| key(NOT_EXAMINED, node))
            .collect::<BTreeSet<_>>();
        for (key, tracked) in &mut self.0 {
            if let Some(finding) = found.get(key) {
                tracked.sighting = Some(Sighting::of(finding, diagnosis));
            }
            let is_present = found.contains_key(key) || missing.contains(key);
            if is_present || tracked.is_announced && !tracked.is_rechecked_by(diagnosis) {
                (tracked.last_seen, tracked.absent_since) = (now, None);
                continue;
            }
            let since = *tracked.absent_since.get_or_insert(now);
            if tracked.is_announced && age(since) >= rules.seconds << tracked.resolutions.min(6) {
                (tracked.is_announced, tracked.resolutions) = (false, tracked.resolutions + 1);
                events.push(Event {
                    resolved: true,
                    at: since,
                    next: String::new(),
                    ..tracked.event.clone()
                });
            }
        }
        self.0.retain(|_, tracked| {
            tracked.is_announced || age(tracked.last_seen) < MAX_RESOLVED_AGE.as_secs()
        });
        events
    }
}

/// A node that cannot be examined is worth a message, because its problems would get none.
fn missing_nodes(diagnosis: &Diagnosis) -> impl Iterator<Item = Event> {
    let host = &diagnosis.header.host;
    let nodes = diagnosis
        .not_examined()
        .filter(|(subject, _)| matches!(subject, Subject::Node(_)));
    nodes.map(move |(node, gap)| Event {
        resolved: false,
        at: diagnosis.header.taken,
        host: host.to_string(),
        check: NOT_EXAMINED.to_owned(),
        subject: node.to_string(),
        summary: shortened(&format!("{node} cannot be examined ({})", gap.why)),
        next: format!(
            "Check that {node} is up and that {} works",
            gap.source.origin
        ),
    })
}

fn shortened(summary: &str) -> String {
    swarm_terminal::text::cut_end(summary, 400, false).into_owned()
}

/// Describes a finding in the doctor's own fixed words.
fn without_quotes(finding: &Finding, diagnosis: &Diagnosis) -> String {
    let verdict = diagnosis
        .verdicts
        .iter()
        .find(|verdict| verdict.check == finding.check);
    let title = verdict.map_or(&finding.check, |verdict| &verdict.title);
    let known = finding
        .known_error
        .map(|id| format!(" (known error {id})"))
        .unwrap_or_default();
    format!("{title}{known}. The details are left out because they may contain a mounted secret.")
}

fn event(finding: &Finding, diagnosis: &Diagnosis) -> Event {
    let host = diagnosis.header.host.to_string();
    let may_have_secret = diagnosis.secrets.may_be_quoted_in(finding);
    // A message may be cut or read late, so the commands are left to a new run.
    let remedy = if may_have_secret {
        None
    } else {
        finding.remedy.as_ref().map(|remedy| {
            format!(
                "{}{}. ",
                remedy.title,
                if remedy.risk() == Risk::Destructive {
                    " (destructive)"
                } else {
                    ""
                }
            )
        })
    };
    let nodes = if diagnosis.header.members.is_empty() {
        ""
    } else {
        " --all-nodes"
    };
    let next = format!(
        "{}For the commands, run on {}: sudo swarm-doctor run{nodes}",
        remedy.unwrap_or_default(),
        shell_quote(&host)
    );
    let summary = if may_have_secret {
        without_quotes(finding, diagnosis)
    } else {
        shortened(&finding.summary)
    };
    Event {
        resolved: false,
        at: diagnosis.header.taken,
        host,
        check: finding.check.to_string(),
        subject: finding.subject.to_string(),
        summary,
        next,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The messages for runs half a minute apart, of which `x` finds the cause, `.` does not, and `?` cannot check.
    fn messages(runs: &str) -> String {
        let (broken, mut tracker) = (
            swarm_diagnosis::demo::diagnosis().unwrap(),
            Tracker::default(),
        );
        let mut sent = String::new();
        for (number, run) in (0..).zip(runs.chars()) {
            let mut diagnosis = broken.clone();
            diagnosis.header.taken += swarm_facts::SignedDuration::from_secs(30 * number);
            if run != 'x' {
                diagnosis.findings.clear();
            }
            if run == '?' {
                for verdict in diagnosis.verdicts.iter_mut() {
                    let source = swarm_facts::Source {
                        need: swarm_facts::FactGroup::Firewall,
                        artifact: String::new(),
                        origin: String::new(),
                    };
                    verdict.unknown.push((
                        swarm_model::Subject::Cluster,
                        swarm_facts::Gap {
                            source,
                            why: swarm_facts::GapReason::TimedOut { after_ms: 1 },
                        },
                    ));
                }
            }
            let events = tracker.observe(
                &diagnosis,
                Rules {
                    lowest: Severity::Error,
                    seconds: 60,
                },
            );
            sent.extend(
                events
                    .iter()
                    .map(|event| if event.resolved { '-' } else { '+' }),
            );
        }
        sent
    }

    #[test]
    fn only_lasting_changes_are_sent() {
        assert_eq!(messages("xx....x....xx..."), "");
        assert_eq!(messages("xxxxxx......"), "+-");
        assert_eq!(messages("xxx?????????"), "+");
        assert_eq!(messages(&"x.".repeat(50)), "+");
        assert_eq!(messages(&"xxxx....".repeat(20)), "+-+");
    }
}
