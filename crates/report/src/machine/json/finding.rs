//! A finding in the report for programs.

use super::subject::{JsonSubject, json_subject};
use serde::Serialize;
use swarm_diagnosis::judge::{Cause, Ignored};
use swarm_facts::{FactGroup, Timestamp};
use swarm_model::{Confidence, Effect, Evidence, Finding, Logged, Remedy, Step};

#[derive(Serialize)]
pub(crate) struct JsonFinding<'a> {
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
    evidence: Vec<JsonEvidence<'a>>,
    remedy: Option<JsonRemedy<'a>>,
    /// Absent in a consequence.
    #[serde(skip_serializing_if = "Option::is_none")]
    consequences: Option<Vec<JsonFinding<'a>>>,
}

/// An ignored finding.
#[derive(Serialize)]
pub(super) struct JsonIgnored<'a> {
    #[serde(flatten)]
    finding: JsonFinding<'a>,
    reason: &'a str,
    until: Option<String>,
    by: &'a str,
}

#[derive(Serialize)]
struct JsonEvidence<'a> {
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
    steps: Vec<JsonStep>,
}

#[derive(Serialize)]
pub(super) struct JsonStep {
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

pub(crate) fn json_cause(cause: &Cause) -> JsonFinding<'_> {
    // The remedy of the cause resolves its consequences, so theirs is left out.
    let consequence = |finding| JsonFinding {
        remedy: None,
        ..json_finding(finding)
    };
    let consequences = cause.consequences.iter().map(consequence).collect();
    JsonFinding {
        consequences: Some(consequences),
        ..json_finding(&cause.finding)
    }
}

pub(super) fn json_ignored(ignored: &Ignored) -> JsonIgnored<'_> {
    let why = &ignored.why;
    let until = why.until.map(|until| until.to_string());
    JsonIgnored {
        finding: json_finding(&ignored.finding),
        reason: &why.reason,
        until,
        by: &why.by,
    }
}

fn json_finding(finding: &Finding) -> JsonFinding<'_> {
    JsonFinding {
        check: &finding.check,
        severity: finding.severity.as_str(),
        confidence: finding.confidence.as_str(),
        certainty: certainty(finding.confidence),
        subject: json_subject(&finding.subject),
        summary: &finding.summary,
        known_error: finding.known_error,
        unsettled: finding.unsettled.as_deref(),
        leads: &finding.leads,
        evidence: finding.evidence().iter().map(json_evidence).collect(),
        remedy: finding.remedy.as_ref().map(json_remedy),
        consequences: None,
    }
}

/// The value of the key `certainty`, which says the same as the key `confidence` in other words.
pub(crate) fn certainty(confidence: Confidence) -> &'static str {
    match confidence {
        Confidence::Low => "hint",
        Confidence::Medium => "likely",
        Confidence::High => "proven",
    }
}

fn json_evidence(evidence: &Evidence) -> JsonEvidence<'_> {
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
    JsonEvidence {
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
        steps: remedy.steps.iter().map(json_step).collect(),
    }
}

pub(super) fn json_step(step: &Step) -> JsonStep {
    JsonStep {
        node: step.on.to_string(),
        kind: step.kind(),
        effect: step.effect,
        risk: step.effect.risk().as_str(),
        text: step.text.clone(),
        commands: step.commands(),
        logged_values: step.logged.to_vec(),
        alternative: step.is_alternative,
    }
}
