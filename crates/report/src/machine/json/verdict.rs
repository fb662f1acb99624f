//! A verdict in the report for programs.

use super::subject::{JsonSubject, json_subject};
use serde::Serialize;
use swarm_diagnosis::judge::Verdict;
use swarm_facts::{FactGroup, Gap, GapReason};
use swarm_model::Subject;

#[derive(Serialize)]
pub(super) struct JsonVerdict<'a> {
    id: &'a str,
    title: &'a str,
    status: &'static str,
    unknown: Vec<JsonGap<'a>>,
}

/// A fact that a check needed but did not get.
#[derive(Serialize)]
struct JsonGap<'a> {
    subject: JsonSubject<'a>,
    need: FactGroup,
    origin: &'a str,
    /// The reason as text for people.
    reason: String,
    /// The kind of reason, such as `timed-out`.
    why: &'static str,
    /// Whether this gap makes the check incomplete. A fact that was not requested or does not apply does not.
    open: bool,
}

pub(super) fn json_verdict(verdict: &Verdict) -> JsonVerdict<'_> {
    JsonVerdict {
        id: &verdict.check,
        title: &verdict.title,
        status: verdict.status.as_str(),
        unknown: verdict
            .unknown
            .iter()
            .map(|(subject, gap)| json_gap(subject, gap))
            .collect(),
    }
}

fn json_gap<'a>(subject: &'a Subject, gap: &'a Gap) -> JsonGap<'a> {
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
    JsonGap {
        subject: json_subject(subject),
        need: gap.source.need,
        origin: &gap.source.origin,
        reason: gap.why.to_string(),
        why,
        open: gap.why.is_inconclusive(),
    }
}
