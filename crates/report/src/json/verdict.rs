//! A verdict in the report for programs.

use super::subject::{JsonSubject, json_subject};
use serde::Serialize;
use swarm_diagnosis::judge::Verdict;
use swarm_facts::{FactGroup, Gap, GapReason};
use swarm_model::Subject;

#[derive(Serialize)]
pub(super) struct CheckEnd<'a> {
    id: &'a str,
    title: &'a str,
    status: &'static str,
    unknown: Vec<Blank<'a>>,
}

#[derive(Serialize)]
struct Blank<'a> {
    subject: JsonSubject<'a>,
    need: FactGroup,
    origin: &'a str,
    reason: String,
    why: &'static str,
    open: bool,
}

pub(super) fn end(verdict: &Verdict) -> CheckEnd<'_> {
    CheckEnd {
        id: &verdict.check,
        title: &verdict.title,
        status: verdict.status.as_str(),
        unknown: verdict
            .unknown
            .iter()
            .map(|(subject, gap)| blank(subject, gap))
            .collect(),
    }
}

fn blank<'a>(subject: &'a Subject, gap: &'a Gap) -> Blank<'a> {
    let why = match &gap.why {
        GapReason::NotAsked { .. } => "not-asked",
        GapReason::NotApplicable { .. } => "not-applicable",
        GapReason::Denied { .. } => "denied",
        GapReason::TimedOut { .. } => "timed-out",
        GapReason::Unreachable { .. } => "unreachable",
        GapReason::Refused { .. } => "refused",
        GapReason::Undecidable { .. } => "undecidable",
        GapReason::Starting { .. } => "starting",
        GapReason::Malformed { .. } => "malformed",
    };
    Blank {
        subject: json_subject(subject),
        need: gap.source.need,
        origin: &gap.source.origin,
        reason: gap.why.to_string(),
        why,
        open: gap.why.is_inconclusive(),
    }
}
