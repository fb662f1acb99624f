//! Recordings of a swarm with the nftables backend, each with one fault on the node that was examined.

use swarm_doctor::judge::{Diagnosis, Outcome};
use swarm_doctor::report::{Format as _, Human, Page};
use swarm_model::Severity;
use swarm_support::{Scenario, fixtures, folder_bundle};

/// Each recording, with the check and the words of its first cause.
const FAULTS: [(&str, &str, &str); 14] = [
    ("forwarding-off", "host/ip-forward-off", "ip_forward is 0"),
    ("2377-closed", "host/firewall-drops-swarm", "drops 2377/tcp"),
    (
        "ingress-forwarding-off",
        "host/sandbox-forwarding-off",
        "ingress_sbox",
    ),
    (
        "balancer-empty",
        "network/ipvs-backend-stale",
        "missing the tasks of web",
    ),
    (
        "vip-map-flushed",
        "network/ipvs-backend-stale",
        "load balancer of app",
    ),
    (
        "vip-leads-to-other-service",
        "network/ipvs-backend-stale",
        "sends connections for db to 10.0.1.3",
    ),
    (
        "port-leaves-task-out",
        "network/ipvs-backend-stale",
        "missing the tasks of web at 10.0.0.6",
    ),
    (
        "balancer-rules-flushed",
        "network/load-balancer-incomplete",
        "nat-publish-port",
    ),
    (
        "balancer-drops",
        "network/mesh-port-unreachable",
        "port 8080 of web",
    ),
    (
        "ruleset-flushed",
        "host/docker-chains-missing",
        "docker-bridges",
    ),
    (
        "leftover-forward-policy",
        "host/forward-drop",
        "-P FORWARD DROP",
    ),
    ("ufw-drops-host-mode", "host/forward-drop", "8081 of hostm"),
    ("forward-chain-of-host", "host/forward-drop", "8080 of web"),
    ("gateway-bridge-lost", "network/bridge-down", "is missing"),
];

fn diagnosis(name: &str) -> Diagnosis {
    let path = fixtures().join(format!("nftables/{name}.tar.zst"));
    swarm_diagnosis::diagnose(&swarm_doctor::bundle::read(&path).unwrap())
}

#[test]
fn a_swarm_that_works_is_healthy_on_both_nodes() {
    for node in ["node1", "node2"] {
        let bundle = folder_bundle(&fixtures().join("healthy/nftables").join(node));
        assert_eq!(
            swarm_diagnosis::diagnose(&bundle).outcome(),
            Outcome::Healthy
        );
    }
}

#[test]
fn each_fault_is_the_first_cause_and_no_remedy_assumes_the_other_backend() {
    for (name, check, words) in FAULTS {
        let diagnosis = diagnosis(name);
        let first = &diagnosis.findings[0].finding;
        assert_eq!(
            (first.check.as_ref(), first.severity),
            (check, Severity::Error),
            "{name}"
        );
        assert!(first.summary.contains(words), "{name}: {}", first.summary);

        let remedies = diagnosis
            .all_findings()
            .filter_map(|finding| finding.remedy.as_ref());
        for command in remedies
            .flat_map(|remedy| &remedy.steps)
            .flat_map(|step| step.commands())
        {
            let assumes_iptables = ["ipvs", "DOCKER", "firewall-backend"]
                .iter()
                .any(|word| command.contains(word));
            assert!(!assumes_iptables, "{name}: {command}");
        }
    }
}

#[test]
fn a_table_alone_makes_no_error() {
    assert_eq!(diagnosis("unused-element").outcome(), Outcome::NoErrors);
    let not_followed = Scenario::named("network/ipvs-backend-stale/fires-not-followed");
    assert_eq!(not_followed.diagnosis().outcome(), Outcome::Incomplete);
}

#[test]
fn a_port_that_a_leftover_policy_drops_is_an_error_of_its_own() {
    let diagnosis = diagnosis("leftover-forward-policy");
    let mut findings = diagnosis.all_findings();
    let port = findings.find(|finding| finding.summary.contains("port 8080"));
    assert_eq!(port.unwrap().severity, Severity::Error);
}

#[test]
fn a_stopped_engine_is_only_started() {
    let scenario = Scenario::named("engine/nftables-backend/near-miss-stopped-on-29-10");
    let findings = Vec::from_iter(scenario.diagnosis().all_findings());
    assert_eq!(findings[0].check, "engine/unreachable");
    let steps = findings
        .iter()
        .filter_map(|finding| finding.remedy.as_ref());
    let mut steps = steps.flat_map(|remedy| &remedy.steps);
    assert!(steps.all(|step| step.kind() != "edit-json"));
}

#[test]
fn a_port_that_answers_here_and_refuses_on_another_node_is_not_taken_for_unused() {
    let diagnosis = diagnosis("port-refused-on-other-node");
    assert_eq!(diagnosis.outcome(), Outcome::Incomplete);
    assert_eq!(
        diagnosis.findings[0].finding.summary,
        "port 8096 of held refuses connections on node2"
    );
}

#[test]
fn old_rejections_in_slots_that_were_scaled_away_are_no_fault() {
    let diagnosis = diagnosis("scaled-down-after-rejections");
    assert!(
        diagnosis
            .all_findings()
            .all(|finding| finding.check != "service/task-rejected")
    );
}

#[test]
fn a_manager_knows_that_the_tasks_of_a_removed_service_are_stopping() {
    let diagnosis = diagnosis("removed-service-stops");
    assert_eq!(diagnosis.outcome(), Outcome::NoErrors);
    assert!(
        diagnosis
            .all_findings()
            .all(|finding| !finding.summary.contains('\n'))
    );
}

#[test]
fn a_swarm_that_changes_has_no_error() {
    for name in [
        "update-starts-first",
        "worker-is-drained",
        "worker-sees-scale-up",
        "just-joined",
    ] {
        assert_ne!(diagnosis(name).outcome(), Outcome::Unhealthy, "{name}");
    }
}

#[test]
fn a_rule_that_takes_a_port_away_from_the_routing_mesh_is_named() {
    let summary = &diagnosis("port-redirected").findings[0].finding.summary;
    assert!(
        summary.contains("diverts packets to the published port 8080"),
        "{summary}"
    );
}

#[test]
fn a_worker_does_not_pass_over_a_task_that_refuses_the_routing_mesh() {
    let starting = diagnosis("worker-task-starts").outcome();
    assert_eq!(starting.exit_code().number(), 3, "{starting:?}");
    let lost = diagnosis("worker-task-lost-redirect");
    assert_eq!(lost.outcome(), Outcome::Unhealthy);
    assert!(
        lost.findings[0]
            .finding
            .summary
            .contains("has lost the rule")
    );
}

#[test]
fn a_udp_port_that_the_map_lacks_is_named() {
    let diagnosis = diagnosis("udp-port-lost");
    // No connection can confirm what the table says about UDP.
    assert_eq!(diagnosis.outcome(), Outcome::Incomplete);
    assert!(diagnosis.findings[0].finding.summary.contains("5300/udp"));
}

#[test]
fn a_vip_that_could_not_be_tried_is_listed_and_fails_nothing() {
    let diagnosis = diagnosis("vip-untried");
    let mut shown = Vec::new();
    let report = Human { page: Page::PLAIN };
    report.render(&diagnosis, &mut shown).unwrap();
    let shown = String::from_utf8(shown).unwrap();
    let untried = shown.split_once("Not tried:").unwrap().1;
    assert!(untried.contains("the VIP of guarded"), "{shown}");
    assert!(!untried.contains("the VIP of web"), "{shown}");
    assert_eq!(diagnosis.outcome(), Outcome::NoFaultFound);
}
