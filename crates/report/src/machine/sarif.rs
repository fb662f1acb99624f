//! The report as SARIF 2.1.0, for tools that show the results of static analysis.

use super::json;
use crate::parts::{evidence, finding};
use crate::{Format, MANUAL, TOOL_VERSION, manual_page};
use serde_json::{Value, json};
use std::io::{self, Write};
use swarm_diagnosis::judge::{Cause, Diagnosis, Verdict};
use swarm_facts::FactGroup;
use swarm_model::{BuiltIn, Evidence, Finding, Severity, Subject};

/// SARIF counts lines from 1. A result without a known line points here.
const FIRST_LINE: u32 = 1;

/// SARIF 2.1.0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sarif;

impl Format for Sarif {
    fn render(&self, diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
        let header = &diagnosis.header;
        let host = header.host.as_str();
        let rule_ids: Vec<&str> = diagnosis
            .verdicts
            .iter()
            .map(|verdict| verdict.check.as_ref())
            .collect();
        let results = build_results(diagnosis, &rule_ids);

        // Each CI runner has a different hostname, which would start a new analysis, so stack files get a fixed category.
        let category = if diagnosis.collected.contains_key(&FactGroup::Stack) {
            "stack"
        } else {
            host
        };
        let run = json!({
            "tool": { "driver": {
                "name": "swarm-doctor",
                "version": TOOL_VERSION,
                "semanticVersion": TOOL_VERSION,
                "informationUri": format!("file://{MANUAL}/README.md"),
                "rules": diagnosis.verdicts.iter().map(|verdict| build_rule(&verdict.check, &verdict.title)).collect::<Vec<_>>(),
            } },
            "automationDetails": { "id": format!("swarm-doctor/{category}/") },
            "columnKind": "unicodeCodePoints",
            "invocations": [{
                "executionSuccessful": true,
                "startTimeUtc": diagnosis.header.taken,
                "machine": host,
                "toolExecutionNotifications": build_notifications(diagnosis, &rule_ids),
            }],
            "results": results,
        });
        let log = json!({
            "$schema": "https://json.schemastore.org/sarif-2.1.0.json",
            "version": "2.1.0",
            "runs": [run],
        });
        json::write_pretty(&log, out)
    }
}

fn build_results(diagnosis: &Diagnosis, rule_ids: &[&str]) -> Vec<Value> {
    let mut results = Vec::new();
    for cause in &diagnosis.findings {
        results.push(build_result(&cause.finding, None, rule_ids, diagnosis));
        for consequence in &cause.consequences {
            results.push(build_result(consequence, Some(cause), rule_ids, diagnosis));
        }
    }

    for ignored in &diagnosis.ignored {
        let mut result = build_result(&ignored.finding, None, rule_ids, diagnosis);
        result["suppressions"] =
            json!([{ "kind": "external", "justification": ignored.why.reason }]);
        results.push(result);
    }
    results
}

fn build_rule(id: &str, title: &str) -> Value {
    let mut rule = json!({
        "id": id,
        "name": rule_name(id),
        "shortDescription": { "text": title },
        "fullDescription": { "text": title },
        "help": { "text": title },
        "helpUri": format!("file://{}", manual_page(id)),
        "properties": { "tags": [id.split('/').next().unwrap_or_default()] },
    });

    if let Some(BuiltIn { meta, .. }) = swarm_checks::built_in().find(|check| check.meta.id == id) {
        // The explanation comes from doc comments, whose lines start with the space after the slashes.
        let lines = meta
            .explain
            .trim_end()
            .lines()
            .map(|line| line.strip_prefix(' ').unwrap_or(line));
        let text = lines.collect::<Vec<_>>().join("\n");
        let first_paragraph = text.split("\n\n").next().unwrap_or_default();
        rule["fullDescription"] = json!({ "text": first_paragraph });
        rule["help"] = json!({ "text": text, "markdown": text });
        rule["defaultConfiguration"] = json!({ "level": level(meta.severity) });
    }
    rule
}

/// `swarm/lost-quorum` as `LostQuorum`.
fn rule_name(id: &str) -> String {
    let words = id.rsplit('/').next().unwrap_or_default().split('-');
    words
        .map(|word| {
            word.get(..1).unwrap_or_default().to_uppercase() + word.get(1..).unwrap_or_default()
        })
        .collect()
}

fn level(severity: Severity) -> &'static str {
    match severity {
        Severity::Error => "error",
        Severity::Warning => "warning",
        Severity::Info => "note",
    }
}

/// `cause` is the root cause if the finding is one of its consequences.
fn build_result(
    finding: &Finding,
    cause: Option<&Cause>,
    rule_ids: &[&str],
    diagnosis: &Diagnosis,
) -> Value {
    let taken = diagnosis.header.taken;
    let mut text = format!("{}: {}", finding.subject, finding.summary);
    if let Some(cause) = cause {
        text.push_str(&format!("\n\nConsequence, {}.", finding::caused_by(cause)));
    } else if let Some(remedy) = &finding.remedy {
        text.push_str(&format!("\n\nRemedy: {}", remedy.title));
    }

    let evidence: Vec<String> = finding
        .evidence()
        .iter()
        .map(|piece| {
            format!(
                "{}: {}",
                evidence::origin(piece, taken),
                evidence::text(piece)
            )
        })
        .collect();

    let mut result = json!({
        "ruleId": finding.check,
        "level": level(finding.severity),
        "message": plain_message(&text),
        "locations": [build_location(finding, diagnosis)],
        "partialFingerprints": { "checkAndSubject/v1": fingerprint(finding) },
        "properties": {
            "confidence": finding.confidence.as_str(),
            "certainty": json::certainty(finding.confidence),
            "evidence": evidence,
        },
    });
    if let Some(index) = rule_ids.iter().position(|id| *id == finding.check) {
        result["ruleIndex"] = json!(index);
    }
    result
}

/// A message that is only text: `[text](target)` in a name from the swarm would be a link (SARIF 2.1.0, 3.11.6).
fn plain_message(text: &str) -> Value {
    json!({ "text": text.replace('\\', r"\\").replace('[', r"\[").replace(']', r"\]") })
}

/// Finds the path and line of the first evidence that comes from a file on a node. Such an origin is an absolute path.
fn find_file_on_node(finding: &Finding) -> Option<(&str, u32)> {
    finding.evidence().iter().find_map(|piece| match piece {
        Evidence::Line { source, line, .. } if source.origin.starts_with('/') => {
            Some((source.origin.as_str(), *line))
        }
        Evidence::Value { source, .. } if source.origin.starts_with('/') => {
            Some((source.origin.as_str(), FIRST_LINE))
        }
        _ => None,
    })
}

fn build_location(finding: &Finding, diagnosis: &Diagnosis) -> Value {
    let host = diagnosis.header.host.as_str();
    let kind = finding.subject.kind();
    let name = finding.subject.to_string();
    let node = match &finding.subject {
        Subject::Node(node) => node.as_str(),
        _ => host,
    };

    let (uri, line) = if let Some((path, line)) = evidence::file_location(finding, diagnosis) {
        // Code scanning matches a relative path, or one below the checkout, with a file of the repository.
        let scheme = if path.starts_with('/') { "file://" } else { "" };
        (format!("{scheme}{}", percent_encode(path, "/")), line)
    } else if let Some((path, line)) = find_file_on_node(finding) {
        (
            format!(
                "file://{}{}",
                percent_encode(node, ""),
                percent_encode(path, "/")
            ),
            line,
        )
    } else {
        // Some tools reject a result without a file, so the subject stands in for one.
        (
            format!("swarm/{kind}/{}", percent_encode(&name, "")),
            FIRST_LINE,
        )
    };

    let physical = json!({ "artifactLocation": { "uri": uri }, "region": { "startLine": line.max(FIRST_LINE) } });
    json!({
        "physicalLocation": physical,
        "logicalLocations": [{ "name": name, "kind": kind, "fullyQualifiedName": format!("{kind}/{name}") }],
    })
}

/// Escapes a part of a URI, except for unreserved characters and those in `kept`.
fn percent_encode(text: &str, kept: &str) -> String {
    text.bytes()
        .map(|byte| match char::from(byte) {
            char if char.is_ascii_alphanumeric()
                || "-._~".contains(char)
                || kept.contains(char) =>
            {
                char.to_string()
            }
            _ => format!("%{byte:02X}"),
        })
        .collect()
}

/// Identifies a finding across runs.
fn fingerprint(finding: &Finding) -> String {
    let key = format!(
        "{}\n{}\n{}",
        finding.check,
        finding.subject.kind(),
        finding.subject
    );
    swarm_os::sha256::of(key)
}

/// Builds a warning for each incomplete check.
fn build_notifications(diagnosis: &Diagnosis, rule_ids: &[&str]) -> Vec<Value> {
    diagnosis
        .open()
        .map(|verdict| build_notification(verdict, rule_ids))
        .collect()
}

fn build_notification(verdict: &Verdict, rule_ids: &[&str]) -> Value {
    let mut reasons: Vec<String> = verdict
        .open()
        .map(|(subject, gap)| format!("{subject}: {}: {}", gap.source.origin, gap.why))
        .collect();
    reasons.dedup();

    let mut rule = json!({ "id": verdict.check });
    if let Some(index) = rule_ids.iter().position(|id| *id == verdict.check) {
        rule["index"] = json!(index);
    }
    json!({
        "level": "warning",
        "message": plain_message(&format!("{} is incomplete: {}", verdict.check, reasons.join("; "))),
        "associatedRule": rule,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;

    #[test]
    fn results_have_a_place_a_rule_and_a_name_that_stays() {
        let mut out = Vec::new();
        Sarif.render(&sample::rich(), &mut out).unwrap();
        let log: Value = serde_json::from_slice(&out).unwrap();
        let run = &log["runs"][0];
        let results = run["results"].as_array().unwrap();
        assert_eq!(results.len(), sample::rich().all_findings().count());
        for result in results {
            let index = usize::try_from(result["ruleIndex"].as_u64().unwrap()).unwrap();
            assert_eq!(
                run["tool"]["driver"]["rules"][index]["id"],
                result["ruleId"]
            );
        }
        let uri = |index: usize| {
            &results[index]["locations"][0]["physicalLocation"]["artifactLocation"]["uri"]
        };
        assert_eq!(uri(0), "swarm/node/m3");
        let dns = results
            .iter()
            .position(|result| result["ruleId"] == "dns/upstream-dead")
            .unwrap();
        assert_eq!(uri(dns), "file://m1/var/log/messages");
        assert_eq!(
            results[dns]["locations"][0]["physicalLocation"]["region"]["startLine"],
            51_200
        );
        assert_eq!(
            run["invocations"][0]["toolExecutionNotifications"]
                .as_array()
                .unwrap()
                .len(),
            2
        );
    }

    #[test]
    fn text_from_the_swarm_is_never_a_link() {
        let mut diagnosis = sample::rich();
        diagnosis.findings[0].finding.summary = r"[a](https://example.org) \[b](1)".into();
        for (subject, _) in diagnosis
            .verdicts
            .iter_mut()
            .flat_map(|verdict| &mut verdict.unknown)
        {
            *subject = Subject::Service("[c](2)".into());
        }
        let mut out = Vec::new();
        Sarif.render(&diagnosis, &mut out).unwrap();
        let log: Value = serde_json::from_slice(&out).unwrap();
        let text = |of: &str| {
            log.pointer(&format!("/runs/0/{of}/0/message/text"))
                .unwrap()
                .as_str()
                .unwrap()
        };
        assert!(
            text("results").contains(r"\[a\](https://example.org) \\\[b\](1)"),
            "{}",
            text("results")
        );
        assert!(text("invocations/0/toolExecutionNotifications").contains(r"\[c\](2)"));
    }

    #[test]
    fn a_name_cannot_lead_elsewhere() {
        assert_eq!(percent_encode("../x?#\u{e9} ", ""), "..%2Fx%3F%23%C3%A9%20");
    }
}
