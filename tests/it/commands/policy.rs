//! What ignores, baselines, selections and broken rules do to a diagnosis.

use std::collections::BTreeMap;
use std::path::Path;
use swarm_diagnosis::judge::{Diagnosis, Status, run_checks};
use swarm_diagnosis::offline;
use swarm_diagnosis::policy::{Baseline, Ignore, Policy, Selection};
use swarm_facts::bundle::{Bundle, Manifest};
use swarm_facts::{FactGroup, Source};
use swarm_model::{Check, Confidence, Evidence, Findings, Meta, Severity, Subject};
use swarm_rules::{Catalogue, TEMPLATE};

fn ignore(text: &str) -> Result<Ignore, String> {
    Ignore::parse(text, &Catalogue::default())
}

fn chosen(words: &[&str]) -> Result<Selection, String> {
    let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
    Selection::of(&words, "a test", &Catalogue::default())
}

fn meta(id: &str) -> &'static Meta {
    &swarm_checks::built_in()
        .find(|check| check.meta.id == id)
        .unwrap()
        .meta
}

/// A check with scripted findings.
struct Scripted(Meta, Vec<(Severity, Subject, &'static str)>);

impl Scripted {
    fn new(
        id: &'static str,
        causes: &'static [swarm_model::Str],
        found: Vec<(Severity, Subject, &'static str)>,
    ) -> Self {
        let meta = meta(id);
        Self(
            Meta {
                caused_by: causes.into(),
                links: swarm_model::CausalLinks::NONE,
                ..meta.clone()
            },
            found,
        )
    }
}

impl Check for Scripted {
    fn meta(&self) -> &Meta {
        &self.0
    }

    fn judge(&self, _: &swarm_model::CheckContext<'_>, out: &mut Findings<'_>) {
        for (severity, subject, summary) in &self.1 {
            let source = Source {
                need: FactGroup::Info,
                artifact: "engine/info.json".into(),
                origin: "GET /info".into(),
            };
            let evidence = Evidence::Value {
                source,
                shown: "a value".into(),
            };
            out.report(subject.clone(), *summary, evidence)
                .severity(*severity)
                .confidence(Confidence::High);
        }
    }
}

const CAUSE: &[swarm_model::Str] = &[std::borrow::Cow::Borrowed("swarm/lost-quorum")];

fn node(name: &str) -> Subject {
    Subject::Node(name.into())
}

fn judged(policy: &Policy, checks: &[Scripted]) -> Diagnosis {
    let manifest = Manifest {
        schema: swarm_facts::bundle::SCHEMA.into(),
        tool: "0.1.0".into(),
        host: "m1".into(),
        taken: "2026-03-01T03:12:44.5Z".parse().unwrap(),
        took_ms: 84,
        utc_offset_seconds: 0,
        unprivileged: false,
        root: None,
        entries: Vec::new(),
    };
    let snapshot = swarm_facts::Snapshot::from_bundle(&Bundle {
        manifest: manifest.clone(),
        artifacts: BTreeMap::new(),
    });
    run_checks(
        checks.iter().map(|check| check as &dyn Check),
        &snapshot,
        &manifest,
        policy,
    )
}

fn quorum_and_node() -> [Scripted; 2] {
    [
        Scripted::new(
            "swarm/lost-quorum",
            &[],
            vec![(Severity::Error, Subject::Cluster, "no leader")],
        ),
        Scripted::new(
            "swarm/node-down",
            CAUSE,
            vec![(Severity::Error, node("n2"), "n2 is down")],
        ),
    ]
}

fn ignoring(ignores: &[&str]) -> Policy {
    let ignores = ignores.iter().map(|said| ignore(said).unwrap()).collect();
    Policy {
        ignores,
        ..Policy::default()
    }
}

#[test]
fn what_is_ignored_is_shown_and_does_not_count() {
    let diagnosis = judged(
        &ignoring(&["swarm/node-down@n2=it moves"]),
        &quorum_and_node(),
    );
    assert_eq!(diagnosis.findings.len(), 1);
    assert!(diagnosis.findings[0].consequences.is_empty());
    assert_eq!(diagnosis.ignored[0].why.reason, "it moves");
    assert_eq!(diagnosis.verdicts[1].status, Status::Ignored);
    let other = judged(
        &ignoring(&["swarm/node-down@n3=it moves"]),
        &quorum_and_node(),
    );
    assert!(other.ignored.is_empty() && other.findings[0].consequences.len() == 1);
}

#[test]
fn what_an_ignored_cause_brings_about_counts() {
    let diagnosis = judged(
        &ignoring(&["swarm/lost-quorum=we know"]),
        &quorum_and_node(),
    );
    assert_eq!(diagnosis.findings.len(), 1);
    assert_eq!(diagnosis.findings[0].finding.check, "swarm/node-down");
    assert_eq!(diagnosis.ignored[0].finding.check, "swarm/lost-quorum");
}

#[test]
fn an_ignore_that_ran_out_counts_again_and_is_said() {
    let past = judged(
        &ignoring(&["swarm/lost-quorum=we know, until 2026-02-28"]),
        &quorum_and_node(),
    );
    assert!(past.ignored.is_empty());
    let note = "swarm/lost-quorum on the swarm is active again: it was ignored until 2026-02-28 (--ignore): we know";
    assert_eq!(past.notes, [note]);
    let last = judged(
        &ignoring(&["swarm/lost-quorum=we know, until 2026-03-01"]),
        &quorum_and_node(),
    );
    assert!(last.notes.is_empty() && last.ignored.len() == 1);
}

#[test]
fn a_weight_that_the_user_gives_goes_before_that_of_the_check() {
    let severities = [("swarm/lost-quorum".to_owned(), Severity::Info)].into();
    let diagnosis = judged(
        &Policy {
            severities,
            ..Policy::default()
        },
        &quorum_and_node()[..1],
    );
    assert_eq!(diagnosis.verdicts[0].status, Status::Info);
}

#[test]
fn a_cause_that_was_not_asked_for_is_shown_only_with_what_was() {
    let policy = Policy::from(chosen(&["network/peer-unreachable"]).unwrap());
    let [quorum, _] = quorum_and_node();
    let silent = (Severity::Error, node("n2"), "n2 is silent");
    let both = [
        quorum,
        Scripted::new("network/peer-unreachable", CAUSE, vec![silent]),
    ];
    let diagnosis = judged(&policy, &both);
    assert_eq!(diagnosis.findings[0].finding.check, "swarm/lost-quorum");
    assert_eq!(
        diagnosis.findings[0].consequences[0].check,
        "network/peer-unreachable"
    );
    assert_eq!(diagnosis.verdicts.len(), 1);
    assert!(judged(&policy, &both[..1]).findings.is_empty());
    assert!(
        diagnosis.notes[0].starts_with("1 of "),
        "{:?}",
        diagnosis.notes
    );
}

fn baseline(diagnosis: &Diagnosis) -> Policy {
    use swarm_report::{Format as _, Json};
    let mut report = Vec::new();
    Json.render(diagnosis, &mut report).unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), report).unwrap();
    Policy {
        baseline: Some(Baseline::read(file.path()).unwrap()),
        ..Policy::default()
    }
}

#[test]
fn only_what_is_not_in_the_baseline_counts() {
    let before = judged(&Policy::default(), &quorum_and_node());
    let policy = baseline(&before);
    let same = judged(&policy, &quorum_and_node());
    assert!(same.findings.is_empty() && same.notes.is_empty());
    assert_eq!(same.ignored.len(), 2);
    assert!(
        same.ignored[0]
            .why
            .reason
            .starts_with("known since 2026-03-01T")
    );
    // A report on the ground of a baseline is one itself.
    assert_eq!(
        judged(&baseline(&same), &quorum_and_node()).ignored.len(),
        2
    );
    // One more of the kind, other words for an old one, and one that got worse.
    let more = |severity| {
        let found = vec![
            (severity, node("n2"), "n2 is down for 5 s"),
            (Severity::Warning, node("n2"), "n2 is new"),
        ];
        judged(&policy, &[Scripted::new("swarm/node-down", &[], found)])
    };
    let counts = |diagnosis: &Diagnosis| {
        diagnosis
            .all_findings()
            .map(|one| one.summary.clone())
            .collect::<Vec<_>>()
    };
    assert_eq!(counts(&more(Severity::Error)), ["n2 is new"]);
    let before = baseline(&judged(
        &Policy::default(),
        &[Scripted::new(
            "swarm/node-down",
            &[],
            vec![(Severity::Warning, node("n2"), "n2 is slow")],
        )],
    ));
    assert_eq!(
        counts(&judged(&before, &quorum_and_node()[1..])),
        ["n2 is down"]
    );
}

#[test]
fn what_is_gone_and_still_in_the_baseline_is_said() {
    let policy = baseline(&judged(&Policy::default(), &quorum_and_node()));
    let healed = [
        Scripted::new("swarm/lost-quorum", &[], Vec::new()),
        Scripted::new(
            "swarm/node-down",
            CAUSE,
            vec![(Severity::Error, node("n2"), "n2 is down")],
        ),
    ];
    let diagnosis = judged(&policy, &healed);
    assert!(
        diagnosis.notes[0].starts_with("resolved, and still in the baseline "),
        "{:?}",
        diagnosis.notes
    );
    assert!(
        diagnosis.notes[0].ends_with(": swarm/lost-quorum on the swarm"),
        "{:?}",
        diagnosis.notes
    );
    // A check that was not asked does not tell that something is gone.
    assert!(judged(&policy, &healed[1..]).notes.is_empty());
}

#[test]
fn a_broken_file_leaves_the_other_checks_as_they_are() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("broken.toml"), "id = 5").unwrap();
    std::fs::write(folder.path().join("named.toml"), "id = 'site/rule'\ntitle = 't'\nseverity = 'error'\nsubject = 'host'\nmessage = 'm'\nwhen = 'host.nothing'").unwrap();
    std::fs::write(folder.path().join("works.toml"), TEMPLATE).unwrap();
    let catalogue = Catalogue::load(&[folder.path().to_owned()]).unwrap();
    assert_eq!(catalogue.faults.len(), 2);
    let bundle = [Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/no-leader.tar.zst")];
    let (_, plain) = offline(&bundle, &Policy::default()).unwrap();
    let policy = Policy::of_checks(catalogue, Selection::default());
    let (_, diagnosis) = offline(&bundle, &policy).unwrap();
    assert_eq!(diagnosis.verdicts.len(), plain.verdicts.len() + 3);
    let why = |id: &str| {
        let verdict = diagnosis
            .verdicts
            .iter()
            .find(|verdict| verdict.check == id)
            .unwrap();
        verdict
            .open()
            .next()
            .map(|(_, gap)| format!("{} ({})", gap.why, gap.source.origin))
    };
    assert!(
        why("rules/broken")
            .unwrap()
            .starts_with("malformed at line 1: column 6: invalid type")
    );
    assert!(
        why("site/rule")
            .unwrap()
            .contains("host has no field \"nothing\"")
    );
    assert!(
        why("site/service-without-limit")
            .unwrap()
            .starts_with("HTTP 500"),
        "the manager has no quorum"
    );
}
