//! Each scenario in `fixtures/` is a test case: its report is compared with the reviewed one.
//!
//! `cargo scenarios ID` runs those of one check, and rewrites their reports with `SWARM_DOCTOR_REWRITE=1`.

#![expect(clippy::unwrap_used, reason = "a broken fixture has to stop the test")]

#[path = "../it/support/mod.rs"]
mod support;

use libtest_mimic::{Arguments, Failed, Trial};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::process::ExitCode;
use support::{Scenario, fixtures, folders, scenario};
use swarm_doctor::examine::diagnose_by;
use swarm_doctor::policy::{Policy, Selection};
use swarm_doctor::report::{Format as _, Json};
use swarm_doctor::rules::Catalogue;
use swarm_facts::Snapshot;
use swarm_model::{BuiltIn, Check, CheckContext, Evidence, Finding, Findings};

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

fn main() -> ExitCode {
    let mut trials = Vec::new();
    for check in swarm_checks::built_in() {
        let id: &str = &check.meta.id;
        for kind in folders(&fixtures().join(id)) {
            let folder = fixtures().join(id).join(&kind);
            trials.push(Trial::test(format!("{id}/{kind}"), move || {
                test(check, &scenario(id, &folder))
            }));
        }
    }
    libtest_mimic::run(&Arguments::from_args(), trials).exit_code()
}

fn test(check: &BuiltIn, scenario: &Scenario) -> Result<(), Failed> {
    // Checks that run on request have to be asked for.
    let selection = if scenario.check.starts_with("posture/") {
        Selection::of(
            std::slice::from_ref(&scenario.check),
            "a test",
            &Catalogue::default(),
        )?
    } else {
        Selection::default()
    };
    let diagnosis = diagnose_by(&scenario.bundle, &Policy::from(selection));
    let mut remedies = diagnosis.all_findings().flat_map(|finding| &finding.remedy);
    if let Some(remedy) = remedies.find(|remedy| remedy.risk != remedy.risk()) {
        return Err(format!("the field `risk` is out of date: {remedy:?}").into());
    }
    let mut json = Vec::new();
    Json.render(&diagnosis, &mut json)?;
    let report: Value = serde_json::from_slice(&json)?;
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
    let mut out = Findings::new(&check.meta);
    check.judge(
        &CheckContext::new(&Snapshot::from_bundle(&scenario.bundle)),
        &mut out,
    );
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
