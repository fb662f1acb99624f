//! Asks the checks about a text. They get a host of which nothing is known but the text.
//!
//! Checks want times and repetitions that a paste may lack. So each question is asked twice, with different stand-ins, and only
//! what both answers share is kept: it follows from the text alone.

use super::harm::is_destructive_step;
use super::paste::{Entry, ORIGIN, Paste};
use super::place::{Place, SERVICE_ID, error_of};
use super::{Advice, Answer};
use checks::{BuiltIn, Check as _, Evidence, Finding, Findings, Risk, Step, View, built_in};
use facts::app::{Apps, Exited};
use facts::artifact::{self, Artifact as _};
use facts::bundle::{self, ArtifactStatus, Bundle, Manifest};
use facts::log::{Line, Log};
use facts::parse::log::{Reading, read};
use facts::{Fact, Need, SignedDuration, Snapshot, Source, Timestamp, Why};
use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// The name of a host that the text does not name.
const NODE: &str = "NODE";
/// A text that no check knows. What a check advises for it, it advises for any text.
const UNKNOWN: &str = "xyzzy";
/// The most hosts of a paste whose lines are judged as a log.
const HOSTS: usize = 16;

/// What stands in for the facts that a text lacks.
struct StandIn {
    now: Timestamp,
    offset_seconds: i32,
    /// The ages of the repetitions in seconds: checks ignore a line that came once, only within seconds, or long ago.
    ages: &'static [i64],
    exit_code: i64,
}

const STAND_INS: [StandIn; 2] = [
    StandIn {
        now: Timestamp::constant(1_700_000_000, 0),
        offset_seconds: 0,
        ages: &[120, 60, 4, 2, 0],
        exit_code: 1,
    },
    StandIn {
        now: Timestamp::constant(1_740_010_007, 0),
        offset_seconds: 3600,
        ages: &[250, 190, 130, 70, 5, 3, 1],
        exit_code: 2,
    },
];

/// What the checks find in the lines of each host, read as its log.
pub(super) fn of_log(paste: &Paste) -> Vec<Answer> {
    let logs = STAND_INS.each_ref().map(|stand_in| {
        let written = paste.end.and_then(|end| end.checked_add(SignedDuration::from_hours(48)).ok());
        let written = written.unwrap_or(stand_in.now);
        let mut log = read(
            ORIGIN,
            &paste.log,
            &Reading { written, offset_seconds: stand_in.offset_seconds, since: None },
        );
        let mut last = log.lines.iter().find_map(|line| line.at).unwrap_or(stand_in.now);
        for line in &mut log.lines {
            last = *line.at.get_or_insert(last);
        }
        log
    });
    let hosts: BTreeSet<_> = logs[0].lines.iter().map(|line| line.host.as_deref()).collect();
    let mut answers = Vec::new();
    for host in hosts.into_iter().take(HOSTS) {
        let [first, second] = logs.each_ref().map(|log| {
            let lines = log.lines.iter().filter(|line| line.host.as_deref() == host).cloned().collect();
            judged(host, None, lines, None)
        });
        for (finding, again) in pairs(&first, &second) {
            let quoted =
                |number| paste.entries.iter().find(|entry| entry.numbers.binary_search(&number).is_ok());
            answers.extend(
                quoted_lines(finding).find_map(quoted).and_then(|entry| shared(finding, again, entry, None)),
            );
        }
    }
    answers
}

/// What the checks know about one message, in the first of these places in which one knows it.
pub(super) fn of_entry(entry: &Entry, places: &[Place]) -> Vec<Answer> {
    let error = error_of(entry);
    for place in places.iter().copied() {
        let first = ask(place, entry, error, &STAND_INS[0]);
        if first.is_empty() {
            continue;
        }
        let second = ask(place, entry, error, &STAND_INS[1]);
        let of_any = if place.is_log() { Vec::new() } else { ask(place, entry, UNKNOWN, &STAND_INS[0]) };
        let knows = |finding: &Finding| {
            !of_any.iter().any(|it| it.check == finding.check && it.remedy == finding.remedy)
        };
        let known = pairs(&first, &second).filter(|(finding, _)| knows(finding));
        let answers: Vec<_> =
            known.filter_map(|(finding, again)| shared(finding, again, entry, place.lead(entry))).collect();
        if !answers.is_empty() {
            return answers;
        }
    }
    Vec::new()
}

/// The findings with the error in this place.
fn ask(place: Place, entry: &Entry, error: &str, stand_in: &StandIn) -> Vec<Finding> {
    let lines = place.lines(entry, error, stand_in.exit_code);
    let repeated = stand_in.ages.iter().flat_map(|age| {
        let at = Some(stand_in.now - SignedDuration::from_secs(*age));
        lines.iter().map(move |line| Line { at, repeated: 1, ..line.clone() })
    });
    let exited = (place == Place::Program).then(|| Exited {
        name: "SERVICE.1.TASK".into(),
        service: SERVICE_ID.into(),
        exit_code: stand_in.exit_code,
        lines: vec![if error == UNKNOWN { error } else { &entry.text }.to_owned()],
        ..Exited::default()
    });
    let host = entry.logged.as_ref().and_then(|line| line.host.as_deref());
    judged(
        host,
        place.state(),
        repeated.zip(1..).map(|(line, number)| Line { number, ..line }).collect(),
        exited,
    )
}

/// The findings that quote one of the lines, on a host in this relation to a swarm.
fn judged(host: Option<&str>, state: Option<&str>, lines: Vec<Line>, exited: Option<Exited>) -> Vec<Finding> {
    let Some(taken) = lines.iter().filter_map(|line| line.at).max() else { return Vec::new() };
    let mut snapshot = Snapshot::of(&blank(host.unwrap_or(NODE), state, taken));
    let source = |need| Source { need, artifact: String::new(), origin: ORIGIN.into() };
    if let Some(host) = snapshot.hosts.first_mut() {
        let value = Log { lines, lost: Vec::new(), ends: Some(taken) };
        host.log = Fact::Seen(facts::Seen { value, source: source(Need::EngineLog) });
        if let Some(exited) = exited {
            let value = Apps { exited: vec![exited], ..Apps::default() };
            host.apps = Fact::Seen(facts::Seen { value, source: source(Need::Apps) });
        }
    }
    let view = View::of(&snapshot);
    let found = |check: &'static BuiltIn| {
        let mut out = Findings::of(&check.meta);
        // A check that panics has judged nothing.
        catch_unwind(AssertUnwindSafe(|| check.judge(&view, &mut out)))
            .map(|()| out.found)
            .unwrap_or_default()
    };
    let all = built_in()
        .filter(|it| !it.meta.remaining && it.meta.needs.contains(&Need::EngineLog))
        .flat_map(found);
    all.filter(|finding| quoted_lines(finding).next().is_some()).collect()
}

/// A bundle without facts, but for the state of the swarm component where one is given.
fn blank(host: &str, state: Option<&str>, taken: Timestamp) -> Bundle {
    let entry = |need, artifact: &str, status| bundle::Entry {
        need,
        artifact: artifact.to_owned(),
        origin: String::new(),
        status,
        written: None,
        took_us: 0,
    };
    let unseen = ArtifactStatus::Failed { why: Why::NotApplicable { reason: "only a text is known".into() } };
    let manifest = Manifest {
        schema: bundle::SCHEMA.into(),
        tool: String::new(),
        host: host.into(),
        taken,
        took_ms: 0,
        utc_offset_seconds: 0,
        unprivileged: false,
        root: Some(ORIGIN.into()),
        entries: Need::ALL.iter().map(|need| entry(*need, need.name(), unseen.clone())).collect(),
    };
    let mut bundle = Bundle { manifest, artifacts: Default::default() };
    if let Some(state) = state {
        let info = serde_json::json!({ "Name": host, "Swarm": { "LocalNodeState": state } }).to_string();
        bundle
            .put(entry(Need::Info, artifact::Info::PATH, ArtifactStatus::Collected), Some(info.into_bytes()));
    }
    bundle
}

fn quoted_lines(finding: &Finding) -> impl Iterator<Item = u32> {
    finding.evidence().iter().filter_map(|evidence| match evidence {
        Evidence::Line { line, source, .. } if source.need == Need::EngineLog => Some(*line),
        _ => None,
    })
}

/// Each finding with the same one of the second answer.
fn pairs<'a>(
    first: &'a [Finding],
    second: &'a [Finding],
) -> impl Iterator<Item = (&'a Finding, &'a Finding)> {
    first.iter().filter_map(|finding| {
        let mut alike = second.iter().filter(|it| it.check == finding.check && it.subject == finding.subject);
        Some((finding, alike.clone().find(|it| it.summary == finding.summary).or_else(|| alike.next())?))
    })
}

/// What both findings say. With a `lead`, the first clause of the summary is replaced by it.
fn shared(finding: &Finding, again: &Finding, entry: &Entry, lead: Option<&str>) -> Option<Answer> {
    let meta = super::meta(&finding.check)?;
    let clauses = shared_clauses(&finding.summary, &again.summary);
    let is_whole = clauses.as_ref() == Some(&finding.summary);
    let summary = match (clauses, lead) {
        (Some(whole), Some(lead)) if is_whole => {
            format!("{lead}: {}", whole.split_once(": ").map_or(&*whole, |it| it.1))
        }
        (Some(end), Some(lead)) => format!("{lead}: {end}"),
        (Some(whole), None) if is_whole => whole,
        (Some(end), None) => format!("{}: {end}", super::sign_of(meta)),
        (None, _) => super::sign_of(meta),
    };
    let is_vague = !is_whole && lead.is_none() && meta.role.explains.is_empty();
    let mut answer = Answer { is_vague, ..Answer::new(meta, finding.severity, summary, entry) };
    let (Some(remedy), Some(other)) = (&finding.remedy, &again.remedy) else { return Some(answer) };
    let steps = remedy.steps.iter().filter(|step| other.steps.contains(step));
    // Later steps may depend on the one that is left out.
    let is_harmless = |step: &&Step| remedy.risk != Risk::Destructive && !is_destructive_step(step);
    answer.is_withheld = !steps.clone().all(|step| is_harmless(&step));
    let advice = |step: &Step| Advice {
        text: format!("On {}: {}", step.target(), step.text()),
        commands: step.commands(),
    };
    answer.advice = steps.take_while(is_harmless).map(advice).collect();
    Some(answer)
}

/// The clauses at the end of a sentence that the other one has too.
fn shared_clauses(one: &str, other: &str) -> Option<String> {
    let starts = one.match_indices([':', ';']).map(|(at, _)| at + 1).filter(|at| one[*at..].starts_with(' '));
    let mut ends = [0].into_iter().chain(starts).map(|at| &one[at..]);
    ends.find(|end| other.ends_with(end)).map(|end| end.trim().to_owned())
}
