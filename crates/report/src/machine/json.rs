//! The report for programs. It holds nothing but the diagnosis, so that a bundle judged twice gives the same bytes;
//! `schema.json` describes it.

mod escape;
pub(crate) mod finding;
mod subject;
mod verdict;

use crate::parts::tally::Tally;
use crate::{Format, TOOL_VERSION};
use finding::{JsonFinding, JsonStep};
use serde::Serialize;
use std::io::{self, Write};
use swarm_diagnosis::judge::{Diagnosis, PeerAnswers, Status};
use swarm_diagnosis::matrix::{Path, State};
use swarm_facts::{NodeName, Timestamp};
use swarm_model::vitals::{self, Health};
use verdict::JsonVerdict;

pub(crate) use escape::{write_line, write_pretty};
pub(crate) use finding::certainty;

/// Keys may be added to this format, but never renamed or removed.
const SCHEMA_ID: &str = "swarm-doctor.report/v1";

/// The report for programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Json;

impl Format for Json {
    fn render(&self, diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
        write_pretty(&Report::new(diagnosis), out)
    }
}

#[derive(Serialize)]
pub(crate) struct Report<'a> {
    schema: &'static str,
    tool: Tool,
    host: Host<'a>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    nodes: &'a [NodeName],
    taken: Timestamp,
    took_ms: u64,
    outcome: swarm_diagnosis::judge::Outcome,
    vantage: swarm_facts::Vantage,
    summary: Summary,
    findings: Vec<JsonFinding<'a>>,
    ignored: Vec<finding::JsonIgnored<'a>>,
    checks: Vec<JsonVerdict<'a>>,
    vitals: Vec<Vital<'a>>,
    peers: Vec<Peer<'a>>,
    notes: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    plan: Option<&'a swarm_facts::plan::Plan>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    next: Vec<JsonStep>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    open_steps: Vec<JsonStep>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    wanted: Vec<&'a swarm_model::Wanted>,
}

#[derive(Serialize)]
struct Tool {
    name: &'static str,
    version: &'static str,
}

#[derive(Serialize)]
struct Host<'a> {
    name: &'a NodeName,
    role: &'a str,
    node_id: Option<&'a str>,
    cluster_id: Option<&'a str>,
    node_addr: Option<&'a str>,
    engine: Option<&'a str>,
    api: Option<&'a str>,
    os: &'a str,
    kernel: &'a str,
    unprivileged: bool,
}

#[derive(Serialize)]
struct Summary {
    findings: FindingCounts,
    checks: CheckCounts,
    // The checks by their status; together they are all checks.
    healthy: usize,
    skipped: usize,
    unknown: usize,
    ignored: usize,
    info: usize,
    warnings: usize,
    errors: usize,
}

#[derive(Serialize)]
struct FindingCounts {
    errors: usize,
    warnings: usize,
    info: usize,
    ignored: usize,
}

#[derive(Serialize)]
struct CheckCounts {
    total: usize,
    passed: usize,
    incomplete: usize,
    skipped: usize,
}

/// Something that users rely on and the doctor measures, such as a published port.
#[derive(Serialize)]
struct Vital<'a> {
    kind: &'static str,
    name: String,
    state: &'static str,
    evidence: &'a str,
}

#[derive(Serialize)]
struct Peer<'a> {
    name: &'a str,
    addr: &'a str,
    answers: Vec<Answer<'a>>,
    /// The layers of which something is known.
    paths: Vec<&'a Path>,
    #[serde(skip_serializing_if = "Option::is_none")]
    echoes: Option<u32>,
}

#[derive(Serialize)]
struct Answer<'a> {
    attempt: &'a str,
    outcome: String,
}

fn json_summary(diagnosis: &Diagnosis) -> Summary {
    let tally = Tally::new(diagnosis);
    Summary {
        findings: FindingCounts {
            errors: tally.errors,
            warnings: tally.warnings,
            info: tally.infos,
            ignored: tally.ignored,
        },
        checks: CheckCounts {
            total: diagnosis.verdicts.len(),
            passed: tally.passed,
            incomplete: tally.incomplete,
            skipped: tally.skipped,
        },
        healthy: diagnosis.count(Status::Healthy),
        skipped: diagnosis.count(Status::Skipped),
        unknown: diagnosis.count(Status::Unknown),
        ignored: diagnosis.count(Status::Ignored),
        info: diagnosis.count(Status::Info),
        warnings: diagnosis.count(Status::Warning),
        errors: diagnosis.count(Status::Error),
    }
}

impl<'a> Report<'a> {
    pub(crate) fn new(diagnosis: &'a Diagnosis) -> Self {
        let header = &diagnosis.header;
        Self {
            schema: SCHEMA_ID,
            tool: Tool {
                name: "swarm-doctor",
                version: TOOL_VERSION,
            },
            host: Host {
                name: &header.host,
                role: &header.role,
                node_id: header.node_id.as_deref(),
                cluster_id: header.cluster_id.as_deref(),
                node_addr: header.node_addr.as_deref(),
                engine: header.engine.as_deref(),
                api: header.api.as_deref(),
                os: &header.os,
                kernel: &header.kernel,
                unprivileged: header.unprivileged,
            },
            nodes: &header.members,
            taken: header.taken,
            took_ms: header.took_ms,
            outcome: diagnosis.outcome(),
            vantage: header.vantage,
            summary: json_summary(diagnosis),
            findings: diagnosis.findings.iter().map(finding::json_cause).collect(),
            ignored: diagnosis
                .ignored
                .iter()
                .map(finding::json_ignored)
                .collect(),
            checks: diagnosis
                .verdicts
                .iter()
                .map(verdict::json_verdict)
                .collect(),
            vitals: diagnosis.vitals.iter().map(json_vital).collect(),
            peers: header.peers.iter().map(json_peer).collect(),
            notes: &diagnosis.notes,
            plan: diagnosis.plan.as_ref(),
            next: diagnosis.next.iter().map(finding::json_step).collect(),
            wanted: diagnosis.leads().collect(),
            open_steps: diagnosis
                .open_steps
                .iter()
                .map(finding::json_step)
                .collect(),
        }
    }
}

fn json_peer(peer: &PeerAnswers) -> Peer<'_> {
    Peer {
        name: &peer.name,
        addr: &peer.addr,
        answers: peer
            .answers
            .iter()
            .map(|(attempt, outcome)| json_answer(attempt, outcome))
            .collect(),
        paths: peer
            .paths
            .iter()
            .filter(|path| path.state != State::None)
            .collect(),
        echoes: peer.echoes,
    }
}

fn json_vital(vital: &vitals::Vital) -> Vital<'_> {
    let state = match vital.health {
        Health::Holds => "holds",
        Health::NotTried => "not-tried",
        Health::Starting => "starting",
        Health::Broken => "broken",
    };
    Vital {
        kind: vital.component.kind(),
        name: vital.component.to_string(),
        state,
        evidence: &vital.evidence,
    }
}

/// Programs get the outcome in kebab case.
fn json_answer<'a>(attempt: &'a str, outcome: &str) -> Answer<'a> {
    Answer {
        attempt,
        outcome: outcome.replace(' ', "-"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{SCHEMA, sample};
    use serde_json::Value;
    use swarm_facts::FactGroup;

    fn rendered(diagnosis: &Diagnosis) -> String {
        let mut out = Vec::new();
        Json.render(diagnosis, &mut out).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn the_schema_knows_every_need() {
        let mut schema: Value = serde_json::from_str(SCHEMA).unwrap();
        let needs = serde_json::to_value(FactGroup::ALL.as_slice()).unwrap();
        assert_eq!(schema["$defs"]["need"]["enum"].take(), needs);
    }

    #[test]
    fn the_schemas_know_every_kind_of_step_and_sheet() {
        let listed = |schema: &str, pointer: &str| {
            let schema: Value = serde_json::from_str(schema).unwrap();
            schema.pointer(pointer).cloned()
        };
        assert_eq!(
            listed(SCHEMA, "/$defs/step/properties/kind/enum"),
            Some(swarm_model::Step::KINDS.into())
        );
        assert_eq!(
            listed(crate::SHOW_SCHEMA, "/properties/kind/enum"),
            Some(swarm_diagnosis::show::FactSheet::KINDS.into())
        );
    }

    #[test]
    fn the_same_diagnosis_gives_the_same_bytes() {
        assert_eq!(rendered(&sample::rich()), rendered(&sample::rich()));
        assert!(rendered(&sample::rich()).ends_with("}\n"));
    }

    #[test]
    fn evidence_is_whole() {
        let report: Value = serde_json::from_str(&rendered(&sample::rich())).unwrap();
        let findings = report["findings"].as_array().unwrap();
        let mut pieces = findings
            .iter()
            .flat_map(|finding| finding["evidence"].as_array().unwrap());
        assert!(
            pieces.any(|piece| piece["text"] == sample::long_line().as_str()),
            "{report:#}"
        );
    }

    #[test]
    fn the_summary_counts_what_the_report_holds() {
        let report: Value = serde_json::from_str(&rendered(&sample::rich())).unwrap();
        let causes = report["findings"].as_array().unwrap();
        let consequences = causes
            .iter()
            .flat_map(|cause| cause["consequences"].as_array().unwrap());
        let all: Vec<&Value> = causes.iter().chain(consequences).collect();
        let of = |severity: &str| {
            all.iter()
                .filter(|finding| finding["severity"] == severity)
                .count()
        };
        let summary = &report["summary"];
        assert_eq!(summary["findings"]["errors"], of("error"));
        assert_eq!(summary["findings"]["warnings"], of("warning"));
        let checks = report["checks"].as_array().unwrap();
        let ended = |status: &str| {
            checks
                .iter()
                .filter(|check| check["status"] == status)
                .count()
        };
        assert_eq!(summary["checks"]["total"], checks.len());
        assert_eq!(summary["checks"]["passed"], ended("healthy"));
        assert_eq!(summary["checks"]["skipped"], ended("skipped"));
        for key in [
            "healthy", "skipped", "unknown", "ignored", "info", "warnings", "errors",
        ] {
            assert_eq!(summary[key], ended(key.trim_end_matches('s')), "{key}");
        }
    }

    #[test]
    fn a_consequence_has_no_remedy() {
        let report: Value = serde_json::from_str(&rendered(&sample::rich())).unwrap();
        for consequence in report["findings"][0]["consequences"].as_array().unwrap() {
            assert!(consequence["remedy"].is_null(), "{consequence:#}");
        }
    }
}
