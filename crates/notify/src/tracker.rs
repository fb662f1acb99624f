//! Decides when a root cause has appeared and when it is gone, so that a brief or flapping one floods no channel.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use swarm_diagnosis::judge::{Diagnosis, NOT_EXAMINED, Sighting};
use swarm_facts::{SignedDuration, Timestamp};
use swarm_model::{Finding, Risk, Severity, Subject, shell_quote};

/// How long a resolved cause is remembered, in case it returns.
const MAX_RESOLVED_AGE: SignedDuration = SignedDuration::from_hours(6);
/// The time that a returning cause has to stay away grows to at most 64 times the usual one.
const MAX_DOUBLINGS: u32 = 6;
const MAX_SUMMARY_COLUMNS: usize = 400;

#[derive(Clone, Copy)]
pub(crate) struct Rules {
    /// The lowest severity that is worth a message.
    pub(crate) lowest: Severity,
    /// How long a cause has to last before it is announced, and to stay away before it counts as resolved.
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

impl Event {
    /// Drops the texts that may quote a log, which earlier releases have stored.
    pub(crate) fn drop_quotes(&mut self) {
        self.summary = format!("{} has found a problem", self.check);
        if !self.resolved {
            let host = shell_quote(&self.host);
            self.next = format!("For the commands, run on {host}: sudo swarm-doctor run");
        }
    }
}

#[derive(Serialize, Deserialize)]
struct Tracked {
    /// The cause as it was announced, with the time at which it began.
    event: Event,
    last_seen: Timestamp,
    absent_since: Option<Timestamp>,
    is_announced: bool,
    /// How often it was announced as gone. Each time doubles how long it has to stay away.
    resolutions: u32,
    /// Where the cause was last found. `None` for a node that was not examined, and in the files of earlier releases.
    #[serde(default)]
    sighting: Option<Sighting>,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Tracker(BTreeMap<String, Tracked>);

impl Tracked {
    fn new(event: Event, now: Timestamp) -> Self {
        Self {
            event,
            last_seen: now,
            absent_since: None,
            is_announced: false,
            resolutions: 0,
            sighting: None,
        }
    }

    /// A crash loop is not seen in every run, so the waiting time starts again only after a gap of more than half of it.
    fn note_seen(&mut self, now: Timestamp, rules: Rules) {
        if let Some(since) = self.absent_since.take()
            && !self.is_announced
            && seconds_between(since, now) * 2 > rules.seconds
        {
            self.event.at = now;
        }
        self.last_seen = now;
    }

    /// Returns the announcement once the cause has lasted long enough.
    fn note_present(&mut self, event: Event, now: Timestamp, rules: Rules) -> Option<Event> {
        self.note_seen(now, rules);
        if self.is_announced || seconds_between(self.event.at, now) < rules.seconds {
            return None;
        }

        self.is_announced = true;
        self.event = Event {
            at: self.event.at,
            ..event
        };
        Some(self.event.clone())
    }

    /// Returns the resolution once an announced cause has stayed away long enough.
    fn note_absent(&mut self, now: Timestamp, rules: Rules) -> Option<Event> {
        let since = *self.absent_since.get_or_insert(now);
        let required_seconds = rules.seconds << self.resolutions.min(MAX_DOUBLINGS);
        if !self.is_announced || seconds_between(since, now) < required_seconds {
            return None;
        }

        self.is_announced = false;
        self.resolutions += 1;
        Some(Event {
            resolved: true,
            at: since,
            next: String::new(),
            ..self.event.clone()
        })
    }

    fn is_rechecked_by(&self, diagnosis: &Diagnosis) -> bool {
        match &self.sighting {
            Some(sighting) => sighting.is_rechecked_by(diagnosis),
            None => {
                Sighting::named(&self.event.check, &self.event.subject).is_rechecked_by(diagnosis)
            }
        }
    }
}

fn tracking_key(check: &str, subject: &impl std::fmt::Display) -> String {
    format!("{check} {subject}")
}

fn seconds_between(earlier: Timestamp, later: Timestamp) -> i64 {
    later.duration_since(earlier).as_secs()
}

impl Tracker {
    /// Returns the changes that are worth a message.
    pub(crate) fn observe(&mut self, diagnosis: &Diagnosis, rules: Rules) -> Vec<Event> {
        // A channel has more readers than the logs of applications have.
        let public = diagnosis.without_output();
        let mut events = self.announce_new(&public, rules);
        events.extend(self.resolve_gone(&public, diagnosis, rules));

        let now = diagnosis.header.taken;
        self.0.retain(|_, tracked| {
            tracked.is_announced
                || seconds_between(tracked.last_seen, now) < MAX_RESOLVED_AGE.as_secs()
        });
        events
    }

    pub(crate) fn events_mut(&mut self) -> impl Iterator<Item = &mut Event> {
        self.0.values_mut().map(|tracked| &mut tracked.event)
    }

    fn announce_new(&mut self, diagnosis: &Diagnosis, rules: Rules) -> Vec<Event> {
        let now = diagnosis.header.taken;
        let causes = diagnosis
            .findings
            .iter()
            .filter(|cause| cause.severity() >= rules.lowest)
            .map(|cause| event_for_finding(&cause.finding, diagnosis));

        let mut events = Vec::new();
        for event in causes.chain(events_for_missing_nodes(diagnosis)) {
            let tracked = self
                .0
                .entry(tracking_key(&event.check, &event.subject))
                .or_insert_with(|| Tracked::new(event.clone(), now));
            events.extend(tracked.note_present(event, now, rules));
        }
        events
    }

    /// The keys are those of the `public` copy. Only the whole `diagnosis` tells where a finding was seen, and which gaps hide it.
    fn resolve_gone(
        &mut self,
        public: &Diagnosis,
        diagnosis: &Diagnosis,
        rules: Rules,
    ) -> Vec<Event> {
        let now = diagnosis.header.taken;
        // All findings count, because a cause that has become the consequence of another is not gone.
        let found = public
            .all_findings()
            .map(|finding| tracking_key(&finding.check, &finding.subject))
            .zip(diagnosis.all_findings())
            .collect::<BTreeMap<_, _>>();
        let missing = diagnosis
            .not_examined()
            .map(|(node, _)| tracking_key(NOT_EXAMINED, node))
            .collect::<BTreeSet<_>>();

        let mut events = Vec::new();
        for (key, tracked) in &mut self.0 {
            if let Some(finding) = found.get(key) {
                tracked.sighting = Some(Sighting::of(finding, diagnosis));
            }

            let is_present = found.contains_key(key) || missing.contains(key);
            // An announced cause is gone only if its check has really looked for it again.
            if is_present || (tracked.is_announced && !tracked.is_rechecked_by(diagnosis)) {
                tracked.note_seen(now, rules);
            } else {
                events.extend(tracked.note_absent(now, rules));
            }
        }
        events
    }
}

/// A node that cannot be examined is announced, because its own problems would go unnoticed.
fn events_for_missing_nodes(diagnosis: &Diagnosis) -> impl Iterator<Item = Event> {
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
        summary: shorten(&format!("{node} cannot be examined ({})", gap.why)),
        next: format!(
            "Check that {node} is up and that {} works",
            gap.source.origin
        ),
    })
}

fn shorten(summary: &str) -> String {
    swarm_terminal::text::cut_end(summary, MAX_SUMMARY_COLUMNS, false).into_owned()
}

fn describe_remedy(finding: &Finding) -> String {
    let Some(remedy) = &finding.remedy else {
        return String::new();
    };
    let warning = if remedy.risk() == Risk::Destructive {
        " (destructive)"
    } else {
        ""
    };
    format!("{}{}. ", remedy.title, warning)
}

fn event_for_finding(finding: &Finding, diagnosis: &Diagnosis) -> Event {
    let host = diagnosis.header.host.to_string();

    // A message may be cut or read late, so the commands are left to a new run.
    let is_single_node_run = diagnosis.header.members.is_empty();
    let nodes = if is_single_node_run {
        ""
    } else {
        " --all-nodes"
    };
    let next = format!(
        "{}For the commands, run on {}: sudo swarm-doctor run{nodes}",
        describe_remedy(finding),
        shell_quote(&host)
    );

    Event {
        resolved: false,
        at: diagnosis.header.taken,
        host,
        check: finding.check.to_string(),
        subject: finding.subject.to_string(),
        summary: shorten(&finding.summary),
        next,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The messages for runs half a minute apart, of which `x` finds the cause, `.` does not, and `?` cannot check.
    /// `w` finds it as a mere warning.
    fn messages(runs: &str) -> String {
        let (broken, mut tracker) = (
            swarm_diagnosis::demo::diagnosis().unwrap(),
            Tracker::default(),
        );
        let mut sent = String::new();
        for (number, run) in (0..).zip(runs.chars()) {
            let mut diagnosis = broken.clone();
            diagnosis.header.taken += swarm_facts::SignedDuration::from_secs(30 * number);
            if run == 'w' {
                for cause in &mut diagnosis.findings {
                    cause.consequences.clear();
                    cause.finding.severity = Severity::Warning;
                }
            } else if run != 'x' {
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

    #[test]
    fn a_cause_that_returns_as_a_warning_waits_anew() {
        assert_eq!(messages("xxx......wx"), "+-");
        assert_eq!(messages("xxx......wxx"), "+-+");
    }
}
