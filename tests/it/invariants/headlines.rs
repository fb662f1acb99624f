//! A report never searches a summary, so each check has to mark the names and IDs in its own.

use std::collections::BTreeSet;
use swarm_model::{Finding, Headline, Subject};
use swarm_support::scenarios;

/// Fails with the summary of each finding, in any scenario, that breaks the rule.
fn assert_all_findings(rule: impl Fn(&Finding) -> bool) {
    let findings = scenarios()
        .iter()
        .flat_map(|scenario| scenario.diagnosis().all_findings());
    let wrong: BTreeSet<String> = findings
        .filter(|finding| !rule(finding))
        .map(|finding| {
            format!(
                "{} on {}: {}",
                finding.check, finding.subject, finding.summary
            )
        })
        .collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_node_that_is_the_subject_is_an_argument_of_the_headline() {
    assert_all_findings(|finding| {
        let is_word = |name: &&str| {
            let words = finding.summary.split([' ', '\'']);
            words
                .map(|word| word.trim_end_matches([',', ':', ';']))
                .any(|word| word == *name)
        };
        let is_about_nodes = matches!(finding.subject, Subject::Node(_) | Subject::Link { .. });
        let mut mentioned = finding.subject.names().into_iter().filter(is_word);
        !is_about_nodes || mentioned.all(|name| finding.wording().has_name(name))
    });
}

#[test]
fn a_service_or_network_that_is_the_subject_is_named() {
    assert_all_findings(|finding| match &finding.subject {
        Subject::Service(name) | Subject::Network(name) => {
            !finding.names_subject() || finding.summary.contains(name)
        }
        _ => true,
    });
}

#[test]
fn the_ids_of_tasks_and_the_handles_of_rules_are_marked() {
    assert_all_findings(|finding| {
        let short = finding.wording().text_without_ids();
        Headline::with_ids(&short).text_without_ids() == short
    });
}

#[test]
fn nothing_is_added_to_a_finding_after_its_summary_is_written() {
    assert_all_findings(|finding| finding.draft() == finding.summary);
}

#[test]
fn clauses_reach_the_summary_only_when_it_is_written() {
    let diagnosis = swarm_support::sample::rich();
    let mut finding = diagnosis.findings[0].finding.clone();
    let written = finding.summary.clone();
    finding.restate("web fails").also_say("db is down");
    assert_eq!(finding.summary, written);
    finding.write_summary();
    assert_eq!(finding.summary, "web fails; db is down");
}
