//! Asks the checks about a text. They get a host of which nothing is known but the text.
//!
//! Checks want times and repetitions that a paste may lack. So each question is asked twice, with different stand-ins, and only
//! what both answers share is kept: it follows from the text alone.

use super::paste::{Entry, ORIGIN, Paste, parsed};
use super::{Advice, Answer};
use catalogue::KnownErrors;
use checks::built_in;
use facts::artifact::{self, Artifact as _};
use facts::bundle::{self, ArtifactStatus, Bundle, Manifest};
use facts::log::{Line, Log};
use facts::parse::log::{Reading, read};
use facts::{Fact, Need, SignedDuration, Snapshot, Source, Timestamp, Why};
use model::{BuiltIn, Check as _, Evidence, Finding, Findings, Risk, Step, View};
use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// The name of a host that the text does not name.
const NODE: &str = "NODE";
/// The most hosts of a paste whose lines are judged as a log.
const HOSTS: usize = 16;

/// What stands in for the facts that a text lacks.
struct StandIn {
    now: Timestamp,
    offset_seconds: i32,
    /// The ages of the repetitions in seconds: checks ignore a line that came once, only within seconds, or long ago.
    ages: &'static [i64],
}

const STAND_INS: [StandIn; 2] = [
    StandIn { now: Timestamp::constant(1_700_000_000, 0), offset_seconds: 0, ages: &[120, 60, 4, 2, 0] },
    StandIn {
        now: Timestamp::constant(1_740_010_007, 0),
        offset_seconds: 3600,
        ages: &[250, 190, 130, 70, 5, 3, 1],
    },
];

/// What the checks find in the lines of each host, read as its log.
pub(super) fn of_log(paste: &Paste, errors: KnownErrors) -> Vec<Answer> {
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
            line.number += u32::try_from(paste.unread_lines).unwrap_or(0);
        }
        log
    });
    let hosts: BTreeSet<_> = logs[0].lines.iter().map(|line| line.host.as_deref()).collect();
    let mut answers = Vec::new();
    for host in hosts.into_iter().take(HOSTS) {
        let [first, second] = logs.each_ref().map(|log| {
            let lines = log.lines.iter().filter(|line| line.host.as_deref() == host).cloned().collect();
            judged(host, None, lines, errors)
        });
        for (finding, again) in pairs(&first, &second) {
            let quoted =
                |number| paste.entries.iter().find(|entry| entry.numbers.binary_search(&number).is_ok());
            answers.extend(
                quoted_lines(finding).find_map(quoted).and_then(|entry| shared(finding, again, entry)),
            );
        }
    }
    answers
}

/// What the checks know about one message, if the engine logged it again and again.
pub(super) fn of_entry(entry: &Entry, errors: KnownErrors) -> Vec<Answer> {
    let as_line = || Some(Line { message: entry.text.clone(), ..parsed("level=error msg=error")? });
    let Some(mut line) = entry.logged.clone().or_else(as_line) else { return Vec::new() };
    // A line that is repeated with the ID of its task would say that the task was tried again.
    line.fields.remove("task.id");
    // Some checks first ask whether the host is in a swarm.
    let mut answers = [None, Some("active")].into_iter().map(|state| {
        let ask = |stand_in: &StandIn| {
            let repeated = stand_in.ages.iter().zip(1..).map(|(age, number)| {
                let at = Some(stand_in.now - SignedDuration::from_secs(*age));
                Line { at, number, repeated: 1, ..line.clone() }
            });
            judged(line.host.as_deref(), state, repeated.collect(), errors)
        };
        let first = ask(&STAND_INS[0]);
        let second = if first.is_empty() { Vec::new() } else { ask(&STAND_INS[1]) };
        pairs(&first, &second).filter_map(|(finding, again)| shared(finding, again, entry)).collect()
    });
    answers.find(|found: &Vec<Answer>| !found.is_empty()).unwrap_or_default()
}

/// The findings that quote one of the lines, on a host in this relation to a swarm.
fn judged(host: Option<&str>, state: Option<&str>, lines: Vec<Line>, errors: KnownErrors) -> Vec<Finding> {
    let Some(taken) = lines.iter().filter_map(|line| line.at).max() else { return Vec::new() };
    let mut snapshot = Snapshot::of(&blank(host.unwrap_or(NODE), state, taken));
    let source = |need| Source { need, artifact: String::new(), origin: ORIGIN.into() };
    if let Some(host) = snapshot.hosts.first_mut() {
        let value = Log { lines, lost: Vec::new(), ends: Some(taken) };
        host.log = Fact::Seen(facts::Seen { value, source: source(Need::EngineLog) });
    }
    let mut view = View::of(&snapshot);
    view.errors = errors;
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

/// What both findings say.
fn shared(finding: &Finding, again: &Finding, entry: &Entry) -> Option<Answer> {
    let meta = super::meta(&finding.check)?;
    let is_whole = finding.summary == again.summary;
    let summary = match shared_clauses(&finding.summary, &again.summary) {
        Some(whole) if is_whole => whole,
        Some(end) => format!("{}: {end}", super::sign_of(meta)),
        None => super::sign_of(meta),
    };
    let is_vague = !is_whole && meta.role.explains.is_empty();
    let mut answer = Answer { is_vague, ..Answer::new(Some(meta), finding.severity, summary, entry) };
    let (Some(remedy), Some(other)) = (&finding.remedy, &again.remedy) else { return Some(answer) };
    let steps = remedy.steps.iter().filter(|step| other.steps.contains(step));
    let loses_state = remedy.risk() == Risk::Destructive;
    // Later steps may depend on the one that is left out.
    let is_harmless = |step: &&Step| !loses_state && !step.effect().needs_two_facts();
    answer.is_withheld = !steps.clone().all(|step| is_harmless(&step));
    let advice = |step: &Step| {
        Advice::new(format!("On {}: {}", step.target(), step.text()), step.effect(), step.commands())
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
