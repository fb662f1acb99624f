//! A finding in the report for programs.

use super::subject::{JsonSubject, json_subject};
use serde::Serialize;
use swarm_diagnosis::judge::{Cause, Ignored};
use swarm_facts::{FactGroup, Timestamp};
use swarm_model::{Confidence, Effect, Evidence, Finding, Logged, Remedy, Step};

#[derive(Serialize)]
pub(crate) struct OneFinding<'a> {
    check: &'a str,
    severity: &'static str,
    confidence: &'static str,
    certainty: &'static str,
    subject: JsonSubject<'a>,
    summary: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    known_error: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    unsettled: Option<&'a str>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    leads: &'a [String],
    evidence: Vec<Proof<'a>>,
    remedy: Option<JsonRemedy<'a>>,
    /// Absent in a consequence.
    #[serde(skip_serializing_if = "Option::is_none")]
    consequences: Option<Vec<OneFinding<'a>>>,
}

/// An ignored finding.
#[derive(Serialize)]
pub(super) struct Excused<'a> {
    #[serde(flatten)]
    finding: OneFinding<'a>,
    reason: &'a str,
    until: Option<String>,
    by: &'a str,
}

#[derive(Serialize)]
struct Proof<'a> {
    kind: &'static str,
    need: FactGroup,
    artifact: &'a str,
    origin: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    line: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    at: Option<Timestamp>,
    text: &'a str,
}

#[derive(Serialize)]
struct JsonRemedy<'a> {
    title: &'a str,
    risk: &'static str,
    impact: &'a str,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    losses: &'a [swarm_model::remedy::StatedLoss],
    steps: Vec<Action>,
}

#[derive(Serialize)]
pub(super) struct Action {
    node: String,
    kind: &'static str,
    effect: Effect,
    risk: &'static str,
    text: String,
    commands: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    logged_values: Vec<Logged>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    alternative: bool,
}

pub(crate) fn top(cause: &Cause) -> OneFinding<'_> {
    // The remedy of the cause resolves its consequences, so theirs is left out.
    let consequence = |finding| OneFinding {
        remedy: None,
        ..one(finding)
    };
    let consequences = cause.consequences.iter().map(consequence).collect();
    OneFinding {
        consequences: Some(consequences),
        ..one(&cause.finding)
    }
}

pub(super) fn excused(ignored: &Ignored) -> Excused<'_> {
    let excuse = &ignored.excuse;
    let until = excuse.until.map(|until| until.to_string());
    Excused {
        finding: one(&ignored.finding),
        reason: &excuse.reason,
        until,
        by: &excuse.by,
    }
}

fn one(finding: &Finding) -> OneFinding<'_> {
    OneFinding {
        check: &finding.check,
        severity: finding.severity.as_str(),
        confidence: finding.confidence.as_str(),
        certainty: certainty(finding.confidence),
        subject: json_subject(&finding.subject),
        summary: &finding.summary,
        known_error: finding.known_error,
        unsettled: finding.unsettled.as_deref(),
        leads: &finding.leads,
        evidence: finding.evidence().iter().map(proof).collect(),
        remedy: finding.remedy.as_ref().map(json_remedy),
        consequences: None,
    }
}

/// The confidence in the words of the older key `certainty`.
pub(crate) fn certainty(confidence: Confidence) -> &'static str {
    match confidence {
        Confidence::Low => "hint",
        Confidence::Medium => "likely",
        Confidence::High => "proven",
    }
}

fn proof(evidence: &Evidence) -> Proof<'_> {
    let (kind, source, line, at, text) = match evidence {
        Evidence::Line {
            source,
            line,
            at,
            text,
        } => ("line", source, Some(*line), *at, text),
        Evidence::Value { source, shown } => ("value", source, None, None, shown),
        Evidence::Absent { source, what } => ("absent", source, None, None, what),
    };
    Proof {
        kind,
        need: source.need,
        artifact: &source.artifact,
        origin: &source.origin,
        line,
        at,
        text,
    }
}

fn json_remedy(remedy: &Remedy) -> JsonRemedy<'_> {
    JsonRemedy {
        title: &remedy.title,
        risk: remedy.risk().as_str(),
        impact: &remedy.impact,
        losses: &remedy.losses,
        steps: remedy.steps.iter().map(action).collect(),
    }
}

pub(super) fn action(step: &Step) -> Action {
    Action {
        node: step.target().to_string(),
        kind: step.kind(),
        effect: step.effect(),
        risk: step.effect().risk().as_str(),
        text: step.text(),
        commands: step.commands(),
        logged_values: step.logged().to_vec(),
        alternative: step.is_alternative(),
    }
}
