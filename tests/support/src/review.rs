//! The test of a scenario: its check answers as intended, and its report is the reviewed one.

use crate::{Scenario, as_json};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::error::Error;
use std::fs;
use swarm_model::{Evidence, Finding};

/// The keys of a finding that are reviewed. The others repeat these for readers of older releases.
const REVIEWED: [&str; 8] = [
    "check",
    "confidence",
    "consequences",
    "evidence",
    "remedy",
    "severity",
    "subject",
    "summary",
];
/// Two lines of a terminal, in characters.
const MAX_SUMMARY: usize = 160;
const LONG_WORD: usize = 20;

/// Tests a scenario. With `SWARM_DOCTOR_REWRITE` set, it first rewrites the reviewed report.
pub fn review(scenario: &Scenario) -> Result<(), Box<dyn Error>> {
    compare_report(scenario)?;
    review_own_findings(scenario)
}

fn compare_report(scenario: &Scenario) -> Result<(), Box<dyn Error>> {
    let diagnosis = scenario.diagnosis();
    let mut remedies = diagnosis.all_findings().flat_map(|finding| &finding.remedy);
    if let Some(remedy) = remedies.find(|remedy| remedy.risk != remedy.risk()) {
        return Err(format!("the field `risk` is out of date: {remedy:?}").into());
    }

    let report: Value = serde_json::from_str(&as_json(diagnosis))?;
    let now = serde_json::to_string_pretty(&reviewed(&report, &scenario.check))? + "\n";
    let file = scenario.folder.join("report.json");
    if std::env::var_os("SWARM_DOCTOR_REWRITE").is_some() {
        fs::write(&file, &now)?;
    }

    let before = fs::read_to_string(&file).unwrap_or_default();
    if now != before {
        let difference = similar::TextDiff::from_lines(&before, &now)
            .unified_diff()
            .to_string();
        return Err(format!("{}\n{difference}", scenario.say).into());
    }
    Ok(())
}

/// Looks at the findings of the scenario's own check, before they are ranked among the others.
fn review_own_findings(scenario: &Scenario) -> Result<(), Box<dyn Error>> {
    let out = scenario.own_findings();
    if out.found.is_empty() == scenario.kind.starts_with("fires") {
        return Err(format!(
            "{} It finds {:?}, unknown: {:?}",
            scenario.say, out.found, out.unknown
        )
        .into());
    }
    let is_blank = |piece: &Evidence| text(piece).trim().is_empty();
    if out
        .found
        .iter()
        .flat_map(|finding| finding.evidence())
        .any(is_blank)
    {
        return Err("evidence without text".into());
    }
    if let Some(finding) = out.found.iter().find(|finding| is_too_long(finding)) {
        return Err(format!("more than {MAX_SUMMARY} characters: {}", finding.summary).into());
    }
    if !scenario.say.ends_with('.') {
        return Err("`say` is not a sentence".into());
    }
    Ok(())
}

fn text(piece: &Evidence) -> &str {
    let (Evidence::Line { text, .. }
    | Evidence::Value { shown: text, .. }
    | Evidence::Absent { what: text, .. }) = piece;
    text
}

/// The values of a finding are not its fault: a quotation from its evidence at the end does not count, and a path, ID or setting
/// counts as a long word.
fn is_too_long(finding: &Finding) -> bool {
    let summary = &finding.summary;
    let is_quoted = |at: &usize| {
        let start: String = summary[at + 2..].chars().take(40).collect();
        finding
            .evidence()
            .iter()
            .any(|piece| text(piece).contains(&start))
    };
    let end = summary
        .match_indices(": ")
        .map(|(at, _)| at)
        .find(is_quoted)
        .unwrap_or(summary.len());
    let length: usize = summary[..end]
        .split(' ')
        .map(|word| word.chars().count().min(LONG_WORD) + 1)
        .sum();
    // This one lists every wrong option of a file.
    length - 1 > MAX_SUMMARY && finding.check != "engine/daemon-json-refused"
}

/// The findings, each missing fact once, and whether the scenario's own check is unknown. Other checks are not named: a new
/// one would change every report.
fn reviewed(report: &Value, own: &str) -> Value {
    let unknown = || {
        report["checks"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|check| check["status"] == "unknown")
    };
    let gaps = unknown().flat_map(|check| check["unknown"].as_array().unwrap());
    let line = |gap: &Value| {
        format!(
            "{}: {}",
            gap["need"].as_str().unwrap(),
            gap["reason"].as_str().unwrap()
        )
    };
    let missing: BTreeSet<String> = gaps.filter(|gap| gap["open"] == true).map(line).collect();
    let mut reviewed = json!({ "findings": findings(&report["findings"]) });
    if !missing.is_empty() {
        reviewed["missing"] = json!(missing);
    }
    if unknown().any(|check| check["id"] == own) {
        reviewed["status"] = json!("unknown");
    }
    reviewed
}

fn findings(all: &Value) -> Value {
    let one = |finding: &Value| {
        let mut finding = finding.as_object().unwrap().clone();
        finding.retain(|key, _| REVIEWED.contains(&key.as_str()));
        if let Some(consequences) = finding.get_mut("consequences") {
            *consequences = findings(consequences);
        }
        Value::Object(finding)
    };
    all.as_array().unwrap().iter().map(one).collect()
}
