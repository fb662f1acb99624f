//! Law 5: the same text gets the same verdict, from each command and however it was saved or pasted.

use super::Case;
use crate::commands::file_cases::{CASES, folder, gzip};
use crate::commands::files::doctor_in;
use std::fs;
use std::path::Path;
use swarm_catalogue::{ErrorSource, KnownErrors};
use swarm_diagnosis::explain::{LogText, judge_text};
use swarm_doctor::judge::Outcome;
use swarm_doctor::policy::Policy;
use swarm_facts::FactGroup;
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
        (
            "second block",
            format!("Hosts:\n```\n127.0.0.1 localhost\n```\nAnd this:\n```\n{text}```\n").into(),
        ),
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

            // A gate takes a text with blocks as docker does, and refuses it.
            let is_text = [".log", ".txt", ".md"].iter().any(|it| name.ends_with(it));
            if !is_text && ["plain", "UTF-16", "gzip"].contains(&form) {
                let preflight = verdict(scratch, &["preflight", "--offline"]);
                assert_eq!(preflight, (exit, first), "{name}, {form}");
            }
        }
    }
}

#[test]
fn neither_the_order_of_a_log_nor_routine_lines_change_its_verdict() {
    let scratch = tempfile::tempdir().unwrap();
    let cause_of = |text: String| {
        fs::write(scratch.path().join("file"), text).unwrap();
        let (code, first) = verdict(scratch.path(), &["run"]);
        (code, first.map(|[check, severity, _]| (check, severity)))
    };
    let routine = |count: usize| {
        let line = |at: usize| {
            format!(
                "Mar  6 15:07:19 node1 sshd[9]: Accepted publickey from 192.0.{}.{}\n",
                at / 200,
                at % 200
            )
        };
        String::from_iter((0..count).map(line))
    };

    let logs = CASES
        .into_iter()
        .filter(|(name, ..)| name.ends_with(".log"));
    for (name, ..) in sweep::select(logs) {
        let log = fs::read_to_string(folder().join(name)).unwrap();
        let wanted = cause_of(log.clone());
        let reversed = String::from_iter(log.lines().rev().flat_map(|line| [line, "\n"]));
        assert_eq!(cause_of(reversed), wanted, "{name}, reversed");
        for count in [30, 3_000] {
            let padded = routine(count) + &log + &routine(count);
            assert_eq!(cause_of(padded), wanted, "{name}, {count} lines around it");
        }
    }
}

/// Says how the two forms of the verdict on a text differ.
fn find_difference(text: &[u8]) -> Option<String> {
    let text = LogText::read(text, KnownErrors::BUILT_IN, |_, _| ()).unwrap();
    let judged = judge_text("text", &text, &Policy::default()).unwrap();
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
