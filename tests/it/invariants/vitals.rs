//! Verdicts follow the vitals. `SWARM_DOCTOR_SEED` picks other fixtures and other damage.

use crate::diagnoses::stories::path;
use crate::invariants::agreement::{recordings, seeded};
use crate::support::isolated::doctor;
use fastrand::Rng;
use serde_json::{Value, json};
use std::sync::LazyLock;
use swarm_diagnosis::Examination;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::{Policy, Selection};
use swarm_diagnosis::why::{Deployment, State, explain};
use swarm_facts::bundle::Bundle;
use swarm_facts::{SignedDuration, Snapshot};
use swarm_harness::sweep;
use swarm_model::vitals::{Channel, Component, Health, InferredFailure, Vital};
use swarm_model::{Condition, Finding, Severity, Subject};
use swarm_options::Gate;
use swarm_support::{fixtures, folder_bundle, healthy, swept_scenarios};
use swarm_terminal::exit::{ExitCode, FailOn};

/// The checks that report vitals, and look for no cause.
const REPORTERS: [&str; 3] = [
    "swarm/unexplained-outage",
    "network/unexplained-loss",
    "service/unexplained-failure",
];

/// The swept recordings, and a third of the swept scenarios.
fn sample() -> Vec<(String, &'static Examination)> {
    static RECORDINGS: LazyLock<Vec<(String, Examination)>> = LazyLock::new(|| {
        let selected = sweep::select(recordings()).into_iter();
        selected
            .map(|(name, bundle)| (name, examine([bundle])))
            .collect()
    });

    let mut random = seeded();
    let mut sample = Vec::new();
    for scenario in swept_scenarios() {
        if random.u8(..3) == 0 {
            sample.push((
                format!("{}/{}", scenario.check, scenario.kind),
                scenario.examination(),
            ));
        }
    }
    sample.extend(RECORDINGS.iter().map(|(name, seen)| (name.clone(), seen)));
    sample
}

fn examine(bundles: impl IntoIterator<Item = Bundle>) -> Examination {
    Examination::of(bundles.into_iter().map(Into::into).collect()).unwrap()
}

#[test]
fn a_broken_vital_fails_a_run_without_any_other_check() {
    let others = swarm_checks::built_in().filter(|check| !REPORTERS.contains(&&*check.meta.id));
    let excluded: Vec<String> = others.map(|check| format!("!{}", check.meta.id)).collect();
    let policies = [&excluded[..], &REPORTERS.map(str::to_owned)]
        .map(|words| Policy::of(&Gate::default(), words).unwrap());
    let (mut kinds, mut passed) = (std::collections::BTreeSet::new(), Vec::new());
    for (name, seen) in sample() {
        let run =
            |policy| swarm_diagnosis::diagnose_snapshot(&seen.snapshot, &seen.manifest, policy);
        let alone = run(&policies[0]);
        let broken: Vec<&Vital> = alone
            .vitals
            .iter()
            .filter(|vital| vital.health == Health::Broken)
            .collect();
        kinds.extend(broken.iter().map(|vital| vital.component.kind()));
        // Checks that are asked for by name have their possible causes run behind them.
        let fails = |run: &Diagnosis| run.exit_code(FailOn::Error, true) == ExitCode::Errors;
        let Some(first) = broken.first() else {
            continue;
        };
        if !fails(&alone) || !fails(&run(&policies[1])) {
            passed.push(format!("{name}: {}", first.component.failure()));
        }
    }
    assert!(
        passed.is_empty() && sweep::is_enough(kinds.len(), 6),
        "{kinds:?}: {passed:#?}"
    );
}

#[test]
fn why_and_the_gates_give_a_vital_the_state_that_run_gives_it() {
    let (mut wrong, mut asked) = (Vec::new(), 0);
    for (name, seen) in sample() {
        for vital in seen.diagnosis.vitals.iter() {
            let (first, target) = match &vital.component {
                Component::Service(service) => (service.clone(), None),
                Component::Port { port, .. } if *port == swarm_model::Flow::tcp(port.port) => {
                    (format!(":{}", port.port), None)
                }
                Component::Route(to) | Component::Dependency(to) => {
                    (to.client.clone(), Some(to.target.as_str()))
                }
                _ => continue,
            };
            let Ok(answer) = explain(&first, target, &seen.snapshot, &seen.diagnosis) else {
                continue;
            };
            asked += 1;
            let own = answer.hops.iter().flat_map(|hop| &hop.observations);
            let mut replicas = own.filter(|seen| {
                seen.condition == Condition::Replicas && seen.subject == vital.component.subject()
            });
            let is_service = matches!(vital.component, Component::Service(_));
            if is_service
                && replicas.any(|seen| seen.state != vital.state() && seen.state != State::Broken)
                || vital.state() == State::Broken && answer.state() != State::Broken
            {
                wrong.push(format!(
                    "{name}: {} is {:?}, and why says {:?}",
                    vital.component,
                    vital.health,
                    answer.state()
                ));
            }
            if !is_service {
                continue;
            }
            let Some(deployment) = Deployment::find(&first, seen).ok() else {
                continue;
            };
            let passes = deployment.verdict(seen).answer.state() == State::Holds;
            let is_own_error = |finding: &&swarm_model::Finding| {
                let stops_answers = [
                    Condition::Listening,
                    Condition::Published,
                    Condition::Reach,
                    Condition::Serving,
                    Condition::Working,
                ];
                finding.severity == swarm_model::Severity::Error
                    && finding.subject == vital.component.subject()
                    && finding.leads_to.is_empty()
                    && finding.breaks_any(&stops_answers)
            };
            if let Some(error) = seen
                .diagnosis
                .all_findings()
                .find(is_own_error)
                .filter(|_| passes)
            {
                wrong.push(format!("{name}: why --wait passes over {}", error.summary));
            }
            let is_awaited = seen.diagnosis.awaited().any(|awaited| awaited == vital);
            if passes && (is_awaited || vital.state() == State::Broken) {
                wrong.push(format!(
                    "{name}: {} is {:?}, and why --wait passes",
                    vital.component, vital.health
                ));
            }
        }
    }
    assert!(
        wrong.is_empty() && sweep::is_enough(asked, 500),
        "{asked} questions: {wrong:#?}"
    );
}

fn edit(bundle: &mut Bundle, artifact: &str, change: impl FnOnce(&mut Value)) {
    let Some(bytes) = bundle.artifacts.get_mut(artifact) else {
        return;
    };
    let mut value = serde_json::from_slice(bytes).unwrap();
    change(&mut value);
    *bytes = serde_json::to_vec(&value).unwrap();
}

fn items<'v>(value: &'v mut Value, key: &str) -> impl Iterator<Item = &'v mut Value> + use<'v> {
    value
        .get_mut(key)
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten()
}

fn rename_chains(bundle: &mut Bundle, random: &mut Rng) {
    let chain = random
        .choice([
            "DOCKER-INGRESS",
            "DOCKER-FORWARD",
            "DOCKER-BRIDGE",
            "DOCKER",
        ])
        .unwrap();
    edit(bundle, "host/firewall.json", |rules| {
        *rules = serde_json::from_str(
            &rules
                .to_string()
                .replace(&format!("\"{chain}\""), "\"MOBY\""),
        )
        .unwrap();
    });
}

fn drop_entries(bundle: &mut Bundle, random: &mut Rng) {
    edit(bundle, "host/firewall.json", |firewall| {
        for table in items(firewall, "tables").filter(|table| table["name"] == "nat") {
            items(table, "chains").for_each(|chain| {
                chain["rules"]
                    .as_array_mut()
                    .unwrap()
                    .retain(|_| random.bool())
            });
        }
    });
    edit(bundle, "host/sandboxes.json", |sandboxes| {
        for list in ["/0/backends", "/0/rules/marked_ports"] {
            sandboxes
                .pointer_mut(list)
                .and_then(Value::as_array_mut)
                .into_iter()
                .for_each(|list| list.retain(|_| random.bool()));
        }
    });
}

fn raise_version(bundle: &mut Bundle, random: &mut Rng) {
    edit(bundle, "engine/version.json", |version| {
        version["Version"] = json!(format!("{}.0.0", random.u8(30..40)))
    });
}

fn add_old_lines(bundle: &mut Bundle, random: &mut Rng) {
    let message = random.choice([
        "Failed creating ingress network: network sandbox join failed: subnet sandbox join failed",
        "Failed to add ingress: failed to setup ingress chain",
        "Failed to create a new service for vip 10.0.0.4 fwmark 260 in sbox ingress: no such file or directory",
        "agent: session failed",
        "error while reading from stream: rpc error: code = Unknown desc = The swarm does not have a leader.",
    ]);
    let at = bundle.manifest.taken - SignedDuration::from_mins(random.i64(15..600));
    let line = format!(
        "{} node dockerd[51]: time=\"{at}\" level=error msg=\"{}\"\n",
        at.strftime("%b %e %T"),
        message.unwrap()
    );
    bundle
        .artifacts
        .get_mut("log/messages")
        .into_iter()
        .for_each(|log| drop(log.splice(..0, line.bytes())));
}

fn add_stale_task(bundle: &mut Bundle, random: &mut Rng) {
    let at = bundle.manifest.taken - SignedDuration::from_mins(random.i64(3..600));
    let error = random.choice([
        "No such image: nginx:1.22",
        "mkdir /var/lib/docker/x: no space left on device",
        "task: non-zero exit (1)",
        "network sandbox join failed",
    ]);
    edit(bundle, "engine/tasks.json", |tasks| {
        let Some(tasks) = tasks.as_array_mut().filter(|tasks| !tasks.is_empty()) else {
            return;
        };
        let mut old = tasks[random.usize(..tasks.len())].clone();
        (old["ID"], old["DesiredState"]) =
            (json!(format!("stale{}", random.u32(..))), json!("shutdown"));
        (old["CreatedAt"], old["UpdatedAt"]) = (json!(at), json!(at));
        old["Status"] =
            json!({"Timestamp": at, "State": random.choice(["failed", "rejected"]), "Err": error});
        tasks.push(old);
    });
}

/// Whether a finding says that this does not work, on the path on which it was seen to work.
fn denies(finding: &Finding, vital: &Vital) -> bool {
    use Condition::{Backends, Entrance, Mesh, MeshRules};
    let is_about = |subject: &Subject| finding.affected_subjects().any(|place| place == subject);
    match &vital.component {
        Component::Port { port, .. } if vital.is_in_mesh => {
            let mut entrances = vital
                .hops()
                .filter(|hop| hop.condition == Entrance && hop.state == State::Holds);
            // No probe tries a UDP port, and one that ends at dockerd's own socket has not seen the mesh.
            let is_untried = |outage: &InferredFailure| match outage {
                InferredFailure::Mesh {
                    port: Some(own), ..
                } => own.protocol != port.protocol,
                other => matches!(other, InferredFailure::MeshBypassed { .. }),
            };
            !finding.outages.iter().any(is_untried)
                && finding.breaks_any(&[MeshRules, Mesh, Backends, Entrance])
                && entrances.any(|hop| {
                    hop.subject != Subject::Node(vital.vantage.clone()) && is_about(&hop.subject)
                })
        }
        Component::Link {
            channel: Channel::GossipUdp,
            ..
        }
        | Component::Port { .. } => false,
        part => finding.subject == part.subject() && finding.breaks_any(part.conditions()),
    }
}

#[test]
fn no_error_denies_what_was_seen_to_work() {
    let (mut random, all) = (seeded(), healthy());
    let (mut wrong, mut noticed) = (Vec::new(), 0);
    for round in 0..sweep::rounds(60) {
        let swarm = random
            .choice([
                "mesh-on-29.8",
                "mesh-on-29.8",
                "mesh-on-29.7",
                "mesh-on-26.1",
                "mesh-on-20.10",
                "ipvs",
            ])
            .unwrap();
        let mut bundles: Vec<Bundle> = all
            .iter()
            .filter(|(name, _)| name.contains(swarm))
            .map(|(_, bundle)| bundle.clone())
            .collect();
        let changes = [
            rename_chains,
            raise_version,
            add_old_lines,
            add_stale_task,
            drop_entries,
        ];
        let picked = changes.map(|_| random.bool());
        let damaged = bundles.last_mut().unwrap();
        changes
            .iter()
            .zip(picked)
            .filter(|(_, is_picked)| *is_picked)
            .for_each(|(change, _)| change(damaged, &mut random));
        let run = examine(bundles).diagnosis;
        noticed += run.findings.len();
        // A missing entry may break a path that was not tried, and a known engine needs its chains for the next container.
        let may_be_broken = picked[4] || picked[0] && !picked[1];
        for error in run
            .all_findings()
            .filter(|finding| finding.severity == Severity::Error)
        {
            if !may_be_broken
                || run
                    .vitals
                    .iter()
                    .any(|vital| vital.health == Health::Holds && denies(error, vital))
            {
                wrong.push(format!(
                    "round {round}, {swarm}, {picked:?}: {}: {}",
                    error.check, error.summary
                ));
            }
        }
    }
    assert!(
        wrong.is_empty() && sweep::is_enough(noticed, 10),
        "{noticed} findings: {wrong:#?}"
    );
}

#[test]
fn why_writes_junit_and_sarif_with_the_outcome_of_its_answer() {
    let folder = tempfile::tempdir().unwrap();
    let (junit, sarif) = (
        folder.path().join("why.xml"),
        folder.path().join("why.sarif"),
    );
    let mut why = doctor();
    why.args(["why", "todo_api", "--bundle"])
        .arg(path("image-for-arm"));
    why.arg(format!("--report=junit={}", junit.display()))
        .arg(format!("--report=sarif={}", sarif.display()));
    assert_eq!(why.output().unwrap().status.code(), Some(1));
    let junit = std::fs::read_to_string(junit).unwrap();
    assert!(
        junit.contains("<failure") && junit.contains("architecture"),
        "{junit}"
    );
    assert!(
        !junit.contains("host/ipvs-missing"),
        "it has a finding that is not about the question: {junit}"
    );
    let sarif: Value = serde_json::from_slice(&std::fs::read(sarif).unwrap()).unwrap();
    assert_eq!(sarif["runs"][0]["results"][0]["level"], "error");
}

#[test]
fn a_request_that_hangs_over_ipv6_leaves_its_port_undecided_for_a_minute() {
    let manager = healthy()
        .into_iter()
        .find(|(name, _)| name == "mesh-on-29.7/node1")
        .unwrap()
        .1;
    let exit_code = |seconds: u32, ignore: &[&str]| {
        let mut snapshot = Snapshot::from_bundle(&manager);
        for listener in crate::diagnoses::stories::seen(&mut snapshot.hosts[0].listeners) {
            (listener.queued, listener.unread_seconds) = (Some(1), Some(seconds));
        }
        let gate = Gate {
            ignore: ignore.iter().map(ToString::to_string).collect(),
            ..Gate::default()
        };
        let run = swarm_diagnosis::diagnose_snapshot(
            &snapshot,
            &manager.manifest,
            &Policy::of(&gate, &[]).unwrap(),
        );
        run.exit_code(FailOn::Error, false)
    };
    assert_eq!(exit_code(5, &[]), ExitCode::Unknown);
    assert_eq!(exit_code(90, &[]), ExitCode::Healthy);
    assert_eq!(
        exit_code(5, &["network/ingress-ipv6=only scanners use IPv6"]),
        ExitCode::Healthy
    );
}

#[test]
fn a_handshake_with_dockerd_does_not_clear_a_missing_rule() {
    let (_, run) =
        swarm_diagnosis::offline(&[path("mesh-rule-flushed")], &Policy::default()).unwrap();
    let first = &run.findings[0].finding;
    assert_eq!(
        (&*first.check, first.severity),
        ("host/ingress-rules-missing", Severity::Error)
    );
    let in_mesh: Vec<&Vital> = run.vitals.iter().filter(|vital| vital.is_in_mesh).collect();
    assert!(
        !in_mesh.is_empty() && in_mesh.iter().all(|vital| vital.health == Health::Broken),
        "{in_mesh:#?}"
    );
}

#[test]
fn a_tcp_probe_does_not_clear_a_udp_port() {
    let mut all = healthy();
    let [manager, mut worker] =
        ["node1", "node2"].map(|node| all.remove(&format!("mesh-on-29.8/{node}")).unwrap());
    edit(&mut worker, "host/sandboxes.json", |sandboxes| {
        // The only task behind the ports 5030-5032/udp.
        sandboxes[0]["backends"]
            .as_array_mut()
            .unwrap()
            .retain(|backend| backend["addr"] != "10.0.0.5");
    });
    let run = examine([manager, worker]).diagnosis;
    assert_eq!(run.findings[0].finding.check, "network/ipvs-backend-stale");
    assert_eq!(run.outcome(), swarm_doctor::judge::Outcome::Incomplete);
}

#[test]
fn a_nifi_whose_certificate_lacks_its_name_is_broken_at_once() {
    let bundle =
        swarm_doctor::bundle::read(&swarm_support::fixtures().join("nifi-not-certified.tar.zst"));
    let diagnosis = swarm_doctor::examine::diagnose(&bundle.unwrap());
    let first = &diagnosis.findings[0].finding;
    assert_eq!(
        (&*first.check, first.severity),
        ("apps/not-in-cluster", Severity::Error)
    );
    assert!(
        first.summary.contains("call it nifi-new"),
        "{}",
        first.summary
    );
    let commands = first.remedy.as_ref().unwrap().steps[0].commands();
    assert_eq!(
        commands,
        ["docker service update --hostname nifi-1 flow_nifi1"]
    );
    let is_nifi = |vital: &&Vital| {
        matches!(
            vital.component,
            Component::Member {
                program: "NiFi",
                ..
            }
        )
    };
    assert_eq!(
        diagnosis.vitals.iter().find(is_nifi).unwrap().health,
        Health::Broken
    );
}

#[test]
fn a_selected_check_of_tasks_waits_for_a_service_that_starts() {
    let mut bundle = folder_bundle(&fixtures().join("healthy/ipvs/node1"));
    edit(&mut bundle, "engine/tasks.json", |tasks| {
        tasks
            .as_array_mut()
            .unwrap()
            .iter_mut()
            .for_each(|task| task["Status"]["State"] = "preparing".into());
    });
    let catalogue = Policy::default().catalogue;
    let selection = Selection::of(
        &["service/unschedulable".to_owned()],
        "the test",
        &catalogue,
    )
    .unwrap();
    assert!(
        swarm_diagnosis::diagnose_by(&bundle, &Policy::of_checks(catalogue, selection))
            .is_starting()
    );
}
