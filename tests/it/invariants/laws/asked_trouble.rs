//! Law 4: a trouble that is asked for fails.

use super::{Case, assert_holds, judge};
use swarm_doctor::exit::ExitCode;
use swarm_doctor::judge::{Diagnosis, ExaminedHost};
use swarm_doctor::policy::{Policy, Selection};
use swarm_model::Severity;
use swarm_rules::Catalogue;

/// The topic of each of the seven troubles, with the checks that name nothing but that trouble.
pub(super) const TROUBLES: [(&str, &[&str]); 7] = [
    (
        "ports",
        &[
            "network/manager-port-blocked",
            "network/gossip-port-blocked",
            "network/vxlan-blocked",
        ],
    ),
    ("live-restore", &["engine/live-restore"]),
    ("advertise", &["swarm/stale-advertise-addr"]),
    ("ingress", &["network/ingress-missing"]),
    ("vip", &["dns/vip-pinned-in-hosts"]),
    (
        "nifi",
        &[
            "apps/binds-foreign-address",
            "apps/binds-loopback",
            "apps/advertises-loopback",
        ],
    ),
    ("quorum", &["swarm/lost-quorum"]),
];

/// The stories whose topic or plain run need not fail: their name, and the reason.
const EXEMPTIONS: [(&str, &str); 2] = [
    (
        "the-only-manager-has-initialised-the-swarm-again",
        "the new swarm has a quorum, so only the plain run fails",
    ),
    (
        "each-task-reaches-only-itself-under-the-name-of-its-service",
        "every request is answered, so only the topic fails",
    ),
];

#[test]
fn a_topic_fails_if_the_plain_run_has_its_trouble_as_an_error() {
    let mut judged = 0;
    let mut violations = Vec::new();
    for case in swarm_harness::sweep::in_turn(Case::swept()) {
        for (topic, checks) in TROUBLES {
            let mut errors = case
                .diagnosis
                .all_findings()
                .filter(|finding| finding.severity == Severity::Error);
            if errors.any(|error| checks.contains(&error.check.as_ref())) {
                judged += 1;
                if !fails(&ask(topic, &case.members)) {
                    violations.push(format!("{}: `run {topic}` does not fail", case.name));
                }
            }
        }
    }
    assert_holds(judged, &violations);
}

/// A story knows which trouble it has made, and has seen a join, a deploy or a request fail.
#[test]
fn a_trouble_that_has_broken_something_fails_the_plain_run_and_its_topic() {
    let mut judged = 0;
    let mut violations = Vec::new();
    for case in Case::with_all_nodes() {
        let topic = case.name.split('/').nth(1).unwrap();
        let is_exempt = EXEMPTIONS.iter().any(|(name, _)| case.name.ends_with(name));
        if is_exempt || case.name.ends_with("-repaired") {
            continue;
        }

        judged += 1;
        if !fails(&case.diagnosis) || !fails(&ask(topic, &case.members)) {
            violations.push(format!(
                "{}: `run` or `run {topic}` does not fail on all nodes",
                case.name
            ));
        }
        // A single node may see too little, but its topic never passes beside a run that fails.
        for member in case.members.chunks(1) {
            judged += 1;
            let passes = ask(topic, member).outcome().exit_code() == ExitCode::Healthy;
            if passes && fails(&judge(member.to_vec(), &case.policy)) {
                violations.push(format!(
                    "{}: `run {topic}` passes on {}",
                    case.name, member[0].manifest.host
                ));
            }
        }
    }
    assert_holds(judged, &violations);
}

#[test]
fn a_trouble_that_has_broken_nothing_yet_fails_only_its_topic() {
    let mut cases = Case::with_all_nodes().iter();
    let case = cases
        .find(|case| case.name.ends_with(EXEMPTIONS[1].0))
        .unwrap();
    assert!(!fails(&case.diagnosis));
    assert!(fails(&ask("vip", &case.members)));
}

fn ask(topic: &str, members: &[ExaminedHost]) -> Diagnosis {
    let selection = Selection::of(&[topic.to_owned()], "a test", &Catalogue::default());
    judge(members.to_vec(), &Policy::from(selection.unwrap()))
}

fn fails(diagnosis: &Diagnosis) -> bool {
    diagnosis.outcome().exit_code() == ExitCode::Errors
}
