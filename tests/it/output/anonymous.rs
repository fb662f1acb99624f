//! The report of an anonymised bundle equals the report of the bundle, with pseudonyms.

use std::collections::BTreeMap;
use swarm_doctor::bundle::Pseudonyms;
use swarm_doctor::examine::{diagnose, diagnose_by};
use swarm_doctor::judge::Diagnosis;
use swarm_doctor::policy::Policy;
use swarm_facts::bundle::Bundle;
use swarm_harness::sweep;
use swarm_support::{healthy, swept_scenarios};

/// The causes and what follows from them: check, severity, confidence and subject, each with how many there are.
fn said(diagnosis: &Diagnosis, pseudonym: &dyn Fn(&str) -> String) -> BTreeMap<String, usize> {
    let mut said = BTreeMap::new();
    for cause in &diagnosis.findings {
        let head = &cause.finding;
        for finding in std::iter::once(head).chain(&cause.consequences) {
            let grade = (finding.severity.as_str(), finding.confidence.as_str());
            let subject = pseudonym(&finding.subject.to_string());
            let line = format!(
                "{} under {}: {grade:?} {subject}",
                finding.check, head.check
            );
            *said.entry(line).or_default() += 1;
        }
    }
    said
}

fn bundles() -> impl Iterator<Item = (String, Diagnosis, Bundle, Policy)> {
    let scenarios = swept_scenarios().into_iter().map(|scenario| {
        (
            scenario.folder.display().to_string(),
            scenario.diagnosis().clone(),
            scenario.bundle.clone(),
            scenario.policy(),
        )
    });
    scenarios.chain(
        sweep::select(healthy())
            .into_iter()
            .map(|(name, bundle)| (name, diagnose(&bundle), bundle, Policy::default())),
    )
}

#[test]
fn no_name_is_left_and_the_same_causes_are_named_on_the_pseudonyms() {
    let mut differ = Vec::new();
    for (at, original, bundle, policy) in bundles() {
        let pseudonyms = Pseudonyms::of(&bundle);
        let mut expected = said(&original, &|text| pseudonyms.text(text));
        let bundle = pseudonyms.bundle(bundle);
        // Near misses have the artifacts of the scenarios that fire.
        if !at.contains("/near-miss") {
            assert_nothing_is_left(&at, &bundle, &pseudonyms);
        }
        let anonymous = diagnose_by(&bundle, &policy);
        let mut now = said(&anonymous, &|text| text.to_owned());
        // These judge how a name is written, and say so where a pseudonym hides it.
        for check in ["stack/malformed", "stack/app-address"] {
            let mut gaps = anonymous
                .verdicts
                .iter()
                .filter(|verdict| verdict.check == check)
                .flat_map(|verdict| verdict.open());
            if gaps.any(|(_, gap)| gap.source.artifact.starts_with("withheld/")) {
                expected.retain(|line, _| !line.contains(check));
                now.retain(|line, _| !line.contains(check));
            }
        }
        if expected != now {
            differ.push(format!("{at}\n  expected {expected:#?}\n  now {now:#?}"));
        }
    }
    assert!(
        differ.is_empty(),
        "{} differ:\n{}",
        differ.len(),
        differ.join("\n")
    );
}

/// The names of the machines and their addresses are gone, be they text or the bytes of a rule.
fn assert_nothing_is_left(at: &str, bundle: &Bundle, pseudonyms: &Pseudonyms) {
    let mut telling: Vec<&str> = ["node1", "node2", "node3", "lab/busybox"].into();
    telling.retain(|name| pseudonyms.text(name) != *name);
    // By chance a subnet may keep its address.
    if !pseudonyms.text("192.0.2.1").starts_with("192.0.2.") {
        telling.extend(["192.0.2.", "\"c00002"]);
    }
    let manifest = serde_json::to_string(&bundle.manifest).unwrap();
    for telling in &telling {
        assert!(
            !manifest.contains(telling),
            "{at}: the manifest has {telling}"
        );
        for (name, content) in &bundle.artifacts {
            let text = String::from_utf8_lossy(content);
            assert!(!text.contains(telling), "{at}: {name} has {telling}");
        }
    }
}
