//! Law 1: a newer engine hides nothing.

use super::{Case, assert_holds};
use swarm_doctor::exit::ExitCode;
use swarm_doctor::judge::Diagnosis;
use swarm_facts::{Fact, Snapshot};
use swarm_model::engine::regressions::newest_known_release;
use swarm_model::{Condition, Finding, Severity};
use swarm_support::Scenario;

const FUTURE_RELEASE: &str = "99.0.0";

/// The conditions that rest on how an engine sets up its devices and rules.
const LAYOUT: [Condition; 7] = [
    Condition::Backends,
    Condition::Balancer,
    Condition::Chains,
    Condition::Devices,
    Condition::Fdb,
    Condition::IngressSandbox,
    Condition::MeshRules,
];

/// The errors that a newer engine really cures: the check, words of its summary, and the reason.
const EXEMPTIONS: [(&str, &str, &str); 6] = [
    (
        "engine/nftables-backend",
        "",
        "a swarm may use it from 29.10",
    ),
    (
        "engine/daemon-json-refused",
        "was added in",
        "the newer engine has the option",
    ),
    (
        "engine/version-skew",
        "",
        "all nodes then have the same version",
    ),
    (
        "stack/malformed",
        "docker refuses",
        "the client of a newer engine accepts more files",
    ),
    (
        "network/subnet-overlap",
        "name server",
        "from 28, the engine asks name servers from the host",
    ),
    (
        "network/attachment-missing",
        "engines before 24",
        "24 has mended that",
    ),
];

#[test]
fn an_error_stays_an_error_on_a_newer_engine() {
    let mut judged = 0;
    let mut violations = Vec::new();
    for case in swarm_harness::sweep::in_turn(Case::swept()) {
        if case.diagnosis.worst_severity() != Some(Severity::Error) {
            continue;
        }

        for version in [newest_known_release().to_string(), FUTURE_RELEASE.into()] {
            judged += 1;
            let newer = case.judge_with(|snapshot| set_version(snapshot, &version));
            let causes = case.diagnosis.findings.iter();
            let causes = causes.filter(|cause| !is_doubted(&cause.finding, &newer));
            let findings =
                causes.flat_map(|cause| cause.consequences.iter().chain([&cause.finding]));
            let lost = findings.filter(|finding| is_lost(finding, &newer));
            let lost = Vec::from_iter(lost.map(|error| &error.summary));
            if !lost.is_empty() {
                violations.push(format!("{} on {version} loses {lost:?}", case.name));
            }
        }
    }
    assert_holds(judged, &violations);
}

#[test]
fn an_error_that_rests_on_an_untested_layout_leaves_the_run_incomplete() {
    let case = Case::of_scenario(Scenario::named("network/vxlan-device-missing/fires"));
    for (version, expected) in [
        ("19.03.15", ExitCode::Unknown),
        ("29.10.2", ExitCode::Errors),
        (FUTURE_RELEASE, ExitCode::Unknown),
    ] {
        let diagnosis = case.judge_with(|snapshot| set_version(snapshot, version));
        assert_eq!(diagnosis.outcome().exit_code(), expected, "{version}");
    }
}

fn is_lost(finding: &Finding, newer: &Diagnosis) -> bool {
    let is_exempt = EXEMPTIONS
        .iter()
        .any(|(check, words, _)| finding.check == *check && finding.summary.contains(words));
    let is_kept = newer.all_findings().any(|other| {
        (&other.check, &other.subject, other.severity)
            == (&finding.check, &finding.subject, Severity::Error)
    });
    finding.severity == Severity::Error && !(is_kept || is_exempt || is_doubted(finding, newer))
}

/// An error that rests on the engine's private layout may leave its check incomplete instead.
fn is_doubted(finding: &Finding, newer: &Diagnosis) -> bool {
    finding.broken().any(|broken| LAYOUT.contains(&broken))
        && newer.open().any(|verdict| verdict.check == finding.check)
        && newer.outcome().exit_code() != ExitCode::Healthy
}

/// Changes the version wherever an engine states it.
fn set_version(snapshot: &mut Snapshot, version: &str) {
    for host in &mut snapshot.hosts {
        if let Fact::Seen(own) = &mut host.version {
            version.clone_into(&mut own.value.engine);
        }
        if let Fact::Seen(info) = &mut host.info {
            version.clone_into(&mut info.value.server_version);
        }
        if let Fact::Seen(log) = &mut host.log {
            let lines = log.value.lines.iter_mut();
            for start in lines.filter(|line| line.message == "Docker daemon") {
                start.fields.insert("version".into(), version.into());
            }
        }
    }
    if let Fact::Seen(nodes) = &mut snapshot.nodes {
        for node in &mut nodes.value {
            version.clone_into(&mut node.engine);
        }
    }
}
