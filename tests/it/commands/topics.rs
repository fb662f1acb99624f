//! A topic fails if its trouble is there, and a narrowed run passes only what it has seen.

use std::path::Path;
use swarm_diagnosis::Examination;
use swarm_diagnosis::judge::{Diagnosis, Outcome};
use swarm_diagnosis::policy::{Policy, Selection, Topic};
use swarm_doctor::cli::Coverage;
use swarm_doctor::rules::{Catalogue, check_id};
use swarm_harness::sweep;
use swarm_model::{Finding, Severity};
use swarm_support::{Scenario, fixtures, healthy, scenarios};

/// The words for each trouble. They are listed here once more, so that a gap in `topics.toml` shows.
fn words_for(finding: &Finding) -> Vec<&'static str> {
    match &*finding.check {
        "network/manager-port-blocked" => vec!["ports", "firewall", "2377"],
        "network/gossip-port-blocked" => vec!["ports", "firewall", "7946"],
        "network/vxlan-blocked" => vec!["ports", "firewall", "4789"],
        "host/firewall-drops-swarm" => {
            let ports = ["2377", "7946", "4789"]
                .into_iter()
                .filter(|port| finding.summary.contains(&format!("{port}/")));
            ports.chain(["ports", "firewall"]).collect()
        }
        "engine/live-restore" => vec!["live-restore"],
        "swarm/stale-advertise-addr" | "swarm/local-advertise-addr" => vec!["advertise"],
        "network/ingress-missing" | "network/ingress-sandbox-missing" | "swarm/join-stalled" => {
            vec!["ingress"]
        }
        "network/fdb-stale" if finding.summary.contains("network ingress") => vec!["ingress"],
        "dns/vip-pinned-in-hosts" => vec!["vip", "hosts"],
        "network/vip-unreachable" => vec!["vip"],
        "swarm/lost-quorum" => vec!["quorum"],
        "service/dependency-unreachable" if finding.summary.contains("/etc/hosts") => {
            vec!["vip", "hosts"]
        }
        check if !check.starts_with("stack/") && finding.summary.contains("NiFi") => vec!["nifi"],
        _ => Vec::new(),
    }
}

fn selecting(word: &str) -> Policy {
    Selection::of(&[word.to_owned()], "a test", &Catalogue::default())
        .unwrap()
        .into()
}

fn narrowed(seen: &Examination, word: &str) -> Diagnosis {
    swarm_diagnosis::diagnose_snapshot(&seen.snapshot, &seen.manifest, &selecting(word))
}

/// The words that do not fail, although the plain run fails because of their trouble.
fn words_that_miss(plain: &Diagnosis, ask: impl Fn(&str) -> Diagnosis) -> Vec<&'static str> {
    let failing = plain
        .findings
        .iter()
        .filter(|cause| cause.severity() == Severity::Error);
    let mut words: Vec<_> = failing
        .flat_map(|cause| cause.findings())
        .flat_map(words_for)
        .collect();
    words.sort_unstable();
    words.dedup();

    words.retain(|word| ask(word).outcome() != Outcome::Unhealthy);
    words
}

#[test]
fn each_word_for_a_trouble_fails_in_the_scenarios() {
    let mut missed = Vec::new();
    for scenario in sweep::select(scenarios()) {
        for word in words_that_miss(scenario.diagnosis(), |word| {
            narrowed(scenario.examination(), word)
        }) {
            missed.push(format!("{word}: {}/{}", scenario.check, scenario.kind));
        }
    }
    assert!(missed.is_empty(), "{missed:#?}");
}

#[test]
fn each_word_for_a_trouble_fails_in_the_recorded_bundles() {
    let mut paths = Vec::new();
    for folder in std::iter::once(String::new()).chain(swarm_support::folders(&fixtures())) {
        let files = std::fs::read_dir(fixtures().join(folder))
            .unwrap()
            .map(|entry| entry.unwrap().path());
        paths.extend(files.filter(|path| path.to_string_lossy().ends_with(".tar.zst")));
    }
    paths.sort();
    assert!(paths.len() > 50);

    let mut missed = Vec::new();
    for path in sweep::select(&paths) {
        let run = |policy: &Policy| {
            swarm_diagnosis::offline(std::slice::from_ref(path), policy)
                .unwrap()
                .1
        };
        for word in words_that_miss(&run(&Policy::default()), |word| run(&selecting(word))) {
            missed.push(format!("{word}: {}", path.display()));
        }
    }
    assert!(missed.is_empty(), "{missed:#?}");
}

#[test]
fn each_topic_finds_its_sample_and_keeps_the_checks_with_its_word() {
    for topic in Topic::all() {
        let scenario = Scenario::named(&topic.sample);
        let diagnosis = narrowed(scenario.examination(), &topic.name);
        assert!(
            diagnosis
                .all_findings()
                .any(|finding| finding.check == scenario.check),
            "{}",
            topic.name
        );

        let policy = selecting(&topic.name);
        for check in check_id::about(&topic.name, &policy.catalogue) {
            assert_eq!(
                policy.selection.asks(check),
                !check.id.starts_with("posture/"),
                "{}",
                check.id
            );
        }
    }
}

#[test]
fn a_topic_passes_over_another_fault_and_names_it() {
    let blocked = Scenario::named("network/vxlan-blocked/fires").examination();
    for word in ["2377", "7946", "live-restore"] {
        let diagnosis = narrowed(blocked, word);
        assert_eq!(diagnosis.outcome(), Outcome::NoFaultFound, "{word}");
        assert!(
            diagnosis
                .notes
                .iter()
                .any(|note| note.starts_with("outside this selection")),
            "{word}"
        );
    }
}

#[test]
fn no_topic_fails_a_healthy_node_or_calls_it_healthy() {
    for (name, bundle) in sweep::select(healthy()) {
        let seen = Examination::of(vec![bundle.into()]).unwrap();
        for topic in Topic::all() {
            let diagnosis = narrowed(&seen, &topic.name);
            assert_ne!(diagnosis.outcome(), Outcome::Healthy);

            let is_blind = ["quorum", "nifi"].contains(&topic.name.as_str())
                && diagnosis.header.role == "worker";
            let is_complete = seen.diagnosis.open().next().is_none();
            assert!(
                !is_complete || diagnosis.open().next().is_some() == is_blind,
                "{} on {name}",
                topic.name
            );
            assert!(
                diagnosis
                    .all_findings()
                    .all(|finding| finding.check == "host/ipvs-missing"),
                "{} on {name}",
                topic.name
            );
        }
    }
}

#[test]
fn a_required_swarm_is_not_met_by_a_host_outside_one() {
    let outside = Scenario::named("join/already-a-member/near-miss").examination();
    let policy = selecting("live-restore");
    let judge = |policy: &Policy| {
        swarm_diagnosis::diagnose_snapshot(&outside.snapshot, &outside.manifest, policy).outcome()
    };

    assert_eq!(judge(&policy), Outcome::OutsideSwarm);

    let strict = policy.covering(Coverage {
        require_swarm: true,
        api_only: false,
    });
    let diagnosis =
        swarm_diagnosis::diagnose_snapshot(&outside.snapshot, &outside.manifest, &strict);
    assert_eq!(diagnosis.outcome(), Outcome::Incomplete);
    assert_eq!(
        diagnosis.exit_code(strict.fail_on, true),
        swarm_doctor::exit::ExitCode::Unknown
    );
}

#[test]
fn an_unreadable_rule_is_named_under_every_selection() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("owner.toml"), "id = \"site/owner").unwrap();

    for word in ["live-restore", "engine/live-restore"] {
        let (code, report) = run_on_demo(folder.path(), &["--checks", ".", word]);
        assert_eq!(code, 3, "{report}");
        assert!(report.contains("owner.toml"), "{report}");
    }
}

#[test]
fn a_file_with_the_name_of_a_topic_does_not_change_a_gate() {
    let folder = tempfile::tempdir().unwrap();
    for word in ["ports", "network"] {
        std::fs::write(folder.path().join(word), "{}").unwrap();
        assert_eq!(run_on_demo(folder.path(), &[word]).0, 1);
    }
}

fn run_on_demo(folder: &Path, arguments: &[&str]) -> (i32, String) {
    let demo = fixtures().join("demo.tar.zst");
    crate::commands::files::doctor_in(
        folder,
        &[&["run", "--bundle", demo.to_str().unwrap()], arguments].concat(),
    )
}

/// The answer of `why SERVICE --wait` on a recorded swarm.
fn deployment_in(recording: &str, service: &str) -> Outcome {
    let path = fixtures().join(format!("field/{recording}.tar.zst"));
    let bundle = swarm_bundle::embedded(&std::fs::read(path).unwrap()).unwrap();
    let seen = Examination::of(vec![bundle.into()]).unwrap();

    let deployment = swarm_diagnosis::why::Deployment::find(service, &seen).unwrap();
    deployment.verdict(&seen).answer.outcome()
}

#[test]
fn a_deployment_does_not_pass_over_a_failure_on_its_way() {
    assert_eq!(
        deployment_in("replicas-of-dependency-crash", "cs2"),
        Outcome::Unhealthy
    );
    assert_eq!(
        deployment_in("dependency-crashes", "needcrash"),
        Outcome::Unhealthy
    );
    assert_eq!(
        deployment_in("gossip-blocked-before-deploy", "g"),
        Outcome::Unhealthy
    );
    assert_eq!(
        deployment_in("host-port-silent-on-worker", "pub"),
        Outcome::Incomplete
    );
}

#[test]
fn a_silent_host_port_leaves_the_firewall_in_doubt_and_no_other_topic() {
    let path = fixtures().join("field/host-port-silent-on-worker.tar.zst");
    let outcome = |word| {
        swarm_diagnosis::offline(std::slice::from_ref(&path), &selecting(word))
            .unwrap()
            .1
            .outcome()
    };

    assert_eq!(outcome("firewall"), Outcome::Incomplete);
    assert_eq!(outcome("advertise"), Outcome::NoFaultFound);
}

#[test]
fn a_stack_that_is_being_deployed_is_not_sent_to_the_server_of_another() {
    let path = fixtures().join("field/stack-half-deployed.tar.zst");
    let (_, diagnosis) =
        swarm_diagnosis::offline(&[path], &selecting("dns/no-common-network")).unwrap();
    assert_eq!(diagnosis.outcome(), Outcome::Starting);
}
