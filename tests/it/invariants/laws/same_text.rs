//! Law 5: the same text gets the same verdict, from each command and however it was saved or pasted.

use super::Case;
use crate::commands::file_cases::{CASES, folder, gzip};
use crate::commands::files::doctor_in;
use std::fs;
use std::path::Path;
use swarm_catalogue::ErrorSource;
use swarm_diagnosis::explain::judge_text;
use swarm_doctor::judge::Outcome;
use swarm_doctor::policy::Policy;
use swarm_facts::FactGroup;
use swarm_facts::file::Content;
use swarm_harness::sweep;
use swarm_model::Severity;

fn as_people_bring_it(text: &str) -> [(&'static str, Vec<u8>); 6] {
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    [
        ("plain", text.into()),
        (
            "UTF-16",
            windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        ),
        ("gzip", gzip(text.as_bytes())),
        (
            "prompt",
            format!("admin@node1:~$ cat file\n{text}admin@node1:~$ \n").into(),
        ),
        ("sentence", format!("This is what I have:\n\n{text}").into()),
        (
            "fence",
            format!("Here it is.\n```\n{text}```\nWhat is wrong?\n").into(),
        ),
    ]
}

/// The exit code, with the check, the severity and the summary of the first finding.
fn verdict(folder: &Path, command: &[&str]) -> (i32, Option<[String; 3]>) {
    let (code, report) = doctor_in(folder, &[command, &["./file", "-o", "json"]].concat());
    let report: serde_json::Value = serde_json::from_str(&report).unwrap();
    let first = report["findings"].get(0);
    let fields = |first: &serde_json::Value| {
        ["check", "severity", "summary"].map(|key| first[key].as_str().unwrap().to_owned())
    };
    (code, first.map(fields))
}

#[test]
fn each_command_gives_each_form_of_a_file_the_same_verdict() {
    let scratch = tempfile::tempdir().unwrap();
    let scratch = scratch.path();
    for (name, code, _) in sweep::in_turn(sweep::select(CASES)) {
        let text = fs::read_to_string(folder().join(name)).unwrap();
        let mut cause_of_plain = None;
        for (form, content) in as_people_bring_it(&text) {
            fs::write(scratch.join("file"), content).unwrap();
            let (exit, first) = verdict(scratch, &["run"]);
            let cause = first
                .as_ref()
                .map(|[check, severity, _]| (check.clone(), severity.clone()));
            assert_eq!(
                (exit, &cause),
                (code, &*cause_of_plain.get_or_insert(cause.clone())),
                "{name}, {form}"
            );

            let (_, explained) = doctor_in(scratch, &["explain", "./file"]);
            let is_named = first.as_ref().is_none_or(|[check, severity, summary]| {
                explained.contains(severity)
                    && (explained.contains(check) || explained.contains(summary))
            });
            assert!(is_named, "{name}, {form}: {explained}");

            let is_text =
                name.ends_with(".log") || ["systemctl-status.txt", "cut-error.txt"].contains(&name);
            if !is_text {
                let preflight = verdict(scratch, &["preflight", "--offline"]);
                assert_eq!(preflight, (exit, first), "{name}, {form}");
            }
        }
    }
}

/// Says how the two forms of the verdict on a text differ.
fn find_difference(text: &[u8]) -> Option<String> {
    let judged = judge_text("text", &Content::whole(text), &Policy::default()).unwrap();
    let answers = &judged.explained.answers;
    let has_error = answers
        .iter()
        .any(|answer| answer.severity == Severity::Error);
    let fails = judged
        .diagnosis
        .as_ref()
        .is_some_and(|it| it.outcome() == Outcome::Unhealthy);
    let cause = judged.diagnosis.as_ref().and_then(|it| it.findings.first());
    let cause = cause
        .filter(|cause| cause.severity() > Severity::Info)
        .map(|cause| &cause.finding);
    // `explain` lists unknown errors apart from the causes.
    let cause = cause.filter(|cause| cause.check != "engine/unexplained-errors");
    let first = answers
        .first()
        .filter(|first| first.severity > Severity::Info || cause.is_some());

    let is_same_cause = match (first, cause) {
        (Some(first), Some(cause)) => first.id() == cause.check || first.summary == cause.summary,
        (first, cause) => first.is_none() && cause.is_none(),
    };
    let ids = (
        first.map(|first| first.id()),
        cause.map(|cause| &cause.check),
    );
    (has_error != fails || !is_same_cause)
        .then(|| format!("error {has_error}, run fails {fails}, causes {ids:?}"))
}

#[test]
fn each_known_message_and_each_log_has_one_cause_and_one_severity() {
    let rows = ErrorSource::ALL.iter().flat_map(|place| place.rows());
    let samples = sweep::select(rows.filter_map(|row| Some((&row.id, row.samples.first()?))));
    let samples = samples.into_iter().flat_map(|(id, sample)| {
        let logged = format!("time=\"2026-04-02T09:30:01Z\" level=warning msg={sample:?}");
        [sample.to_string(), logged].map(|text| (id.to_string(), text.into_bytes()))
    });
    let logs = Case::swept().flat_map(|case| {
        let logs = case.bundles.iter().flat_map(|bundle| {
            let entries = bundle.entries(FactGroup::EngineLog);
            entries.filter_map(|entry| bundle.artifacts.get(&entry.artifact))
        });
        logs.map(|log| (case.name.clone(), log.to_vec()))
    });

    // Most scenarios share the log of their base.
    let texts =
        std::collections::BTreeMap::from_iter(samples.chain(logs).map(|(name, text)| (text, name)));
    let differences = sweep::in_turn(&texts)
        .into_iter()
        .filter_map(|(text, name)| Some(format!("{name}: {}", find_difference(text)?)));
    let differences = Vec::from_iter(differences);
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}
