//! What a visitor has typed into the log of an application reaches no bundle, ticket, notification or open report.

use crate::commands::files::doctor_in;
use std::cell::RefCell;
use std::collections::BTreeSet;
use swarm_doctor::bundle::withheld;
use swarm_doctor::examine::diagnose_by;
use swarm_doctor::judge::Diagnosis;
use swarm_doctor::report::{Format, Html, Json, Markdown, Prometheus};
use swarm_facts::FactGroup;
use swarm_facts::bundle::Bundle;
use swarm_facts::messages::{OF_PROGRAMS, edit_under};
use swarm_harness::sweep;
use swarm_support::{Scenario, scenarios};

const TYPED: &str = "tulipnoon";

/// The scenarios that have output, each with a word planted at both ends of its lines.
fn with_typed_word() -> Vec<(&'static Scenario, Bundle)> {
    let keys = Vec::from_iter(
        OF_PROGRAMS
            .into_iter()
            .filter(|key| !["body", "route"].contains(key)),
    );
    let groups = [
        FactGroup::Apps,
        FactGroup::Connections,
        FactGroup::Containers,
    ];
    let plant = |line: &str| match line {
        "" => String::new(),
        line => format!("{TYPED} {line} ; {TYPED}"),
    };

    let mut planted = Vec::new();
    for scenario in sweep::select(scenarios()) {
        let mut bundle = scenario.bundle.clone();
        for entry in &bundle.manifest.entries {
            if groups.contains(&entry.need)
                && let Some(content) = bundle.artifacts.get_mut(&entry.artifact)
            {
                edit_under(&keys, content, &plant);
            }
        }
        if bundle != scenario.bundle {
            planted.push((scenario, bundle));
        }
    }
    planted
}

fn render(format: &dyn Format, diagnosis: &Diagnosis) -> String {
    let mut out = Vec::new();
    format.render(diagnosis, &mut out).unwrap();
    String::from_utf8(out).unwrap()
}

fn lines_with_typed_word(at: &Scenario, text: &str) -> Vec<String> {
    let lines = text.lines().filter(|line| line.contains(TYPED));
    let at = at.folder.display();
    lines.map(|line| format!("{at}: {line:.300}")).collect()
}

/// What was found, in its order.
fn verdict(diagnosis: &Diagnosis) -> Vec<String> {
    let findings = diagnosis.all_findings().map(|finding| {
        let grade = (finding.severity, finding.confidence, finding.known_error);
        format!("{} {} {grade:?}", finding.check, finding.subject)
    });
    findings
        .chain([format!("{:?}", diagnosis.outcome())])
        .collect()
}

#[test]
fn the_public_copy_has_the_same_verdict_and_no_word_of_a_log() {
    let (mut leaks, mut quoting) = (Vec::new(), 0);
    for (scenario, bundle) in with_typed_word() {
        let whole = diagnose_by(&bundle, &scenario.policy());
        quoting += usize::from(render(&Json, &whole).contains(TYPED));

        let public = whole.without_output();
        assert_eq!(verdict(&public), verdict(&whole));
        for format in [&Json as &dyn Format, &Html::default(), &Prometheus] {
            leaks.extend(lines_with_typed_word(scenario, &render(format, &public)));
        }
        leaks.extend(lines_with_typed_word(
            scenario,
            &format!("{:#?}", public.services),
        ));
    }
    assert!(leaks.is_empty(), "{}", leaks.join("\n"));
    assert!(
        sweep::is_enough(quoting, 50),
        "{quoting} reports quote a log"
    );
}

/// Names such as `db.internal` that a bundle has only in lines of output, and in what was found out from them.
fn names_only_logged(bundle: &Bundle) -> BTreeSet<String> {
    let lines = RefCell::new(String::new());
    let mut elsewhere = String::new();
    for (path, content) in &bundle.artifacts {
        let mut rest = content.clone();
        edit_under(&OF_PROGRAMS, &mut rest, &|line| {
            lines.borrow_mut().extend([line, " "]);
            String::new()
        });
        if path != "connections.json" {
            elsewhere += &String::from_utf8_lossy(&rest);
        }
    }
    // That file also has the hosts that a variable names.
    for host in swarm_facts::Snapshot::from_bundle(bundle).hosts {
        let dependencies = host
            .clients
            .items()
            .iter()
            .flat_map(|client| &client.dependencies);
        for named in dependencies.filter(|named| {
            matches!(
                named.origin,
                swarm_facts::connection::Origin::Variable { .. }
            )
        }) {
            elsewhere += &named.host;
        }
    }

    let is_joint = |char| ".-_/".contains(char);
    let lines = lines.into_inner();
    lines
        .split(|char: char| !char.is_alphanumeric() && !is_joint(char))
        .map(|word| word.trim_matches(is_joint))
        .filter(|word| word.len() >= 8 && word.contains(is_joint) && !elsewhere.contains(word))
        .map(str::to_owned)
        .collect()
}

#[test]
fn a_host_or_a_path_that_a_check_extracts_is_not_public() {
    // An application may answer with a page that has the same markup as ours.
    let other_page = Scenario::named("service/crash-loop/fires").diagnosis();
    let other_page = render(&Html::default(), other_page);

    let (mut leaks, mut quoted) = (Vec::new(), 0);
    for scenario in sweep::select(scenarios()) {
        let mut names = names_only_logged(&scenario.bundle);
        names.retain(|name| !other_page.contains(&format!("<meta {name}")));
        if names.is_empty() {
            continue;
        }
        let whole = render(&Json, scenario.diagnosis());
        let public = scenario.diagnosis().without_output();
        let pages = [&Json as &dyn Format, &Html::default(), &Prometheus];
        let pages = pages.map(|format| render(format, &public)).concat();
        for name in names.iter().filter(|name| whole.contains(*name)) {
            quoted += 1;
            let lines = pages.lines().filter(|line| line.contains(name));
            let at = scenario.folder.display();
            leaks.extend(lines.map(|line| format!("{at}: {name}: {line:.300}")));
        }
    }
    assert!(leaks.is_empty(), "{}", leaks.join("\n"));
    assert!(sweep::is_enough(quoted, 50), "{quoted} names are quoted");
}

/// A row of the catalogue may capture the rest of a line. Such a value stays, and so does its verdict.
#[test]
fn markdown_keeps_no_word_that_a_bundle_drops() {
    let (mut leaks, mut dropped) = (Vec::new(), 0);
    for (scenario, bundle) in with_typed_word() {
        let stored = withheld(&bundle).artifacts.into_values();
        if !stored
            .into_iter()
            .any(|content| String::from_utf8_lossy(&content).contains(TYPED))
        {
            dropped += 1;
            let report = render(&Markdown, &diagnose_by(&bundle, &scenario.policy()));
            leaks.extend(lines_with_typed_word(scenario, &report));
        }
    }
    assert!(leaks.is_empty(), "{}", leaks.join("\n"));
    assert!(
        sweep::is_enough(dropped, 100),
        "{dropped} bundles drop the word"
    );
}

#[test]
fn markdown_of_a_pasted_log_keeps_only_the_matched_words() {
    let folder = tempfile::tempdir().unwrap();
    let line =
        format!("api.1.abc@node1 | ERROR order of {TYPED} failed: no space left on device\n");
    std::fs::write(folder.path().join("api.log"), line).unwrap();
    for (format, is_quoted) in [("json", true), ("markdown", false)] {
        let (_, report) = doctor_in(folder.path(), &["run", "./api.log", "-o", format]);
        assert!(report.contains("no space left on device"), "{report}");
        assert_eq!(report.contains(TYPED), is_quoted, "{report}");
    }
}

#[test]
fn a_bundle_with_matched_words_replays_the_same_verdict() {
    let mut differ = Vec::new();
    for (scenario, _) in with_typed_word() {
        let replayed = diagnose_by(&withheld(&scenario.bundle), &scenario.policy());
        let (live, replayed) = (verdict(scenario.diagnosis()), verdict(&replayed));
        if live != replayed {
            let at = scenario.folder.display();
            differ.push(format!("{at}\n  live {live:?}\n  replayed {replayed:?}"));
        }
    }
    assert!(differ.is_empty(), "{}", differ.join("\n"));
}
