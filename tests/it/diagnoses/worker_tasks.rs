//! A worker reports failing tasks as a problem of its node. They follow only from what concerns their own service, and do not
//! count against a later release.

use crate::diagnoses::merged::edited;
use crate::diagnoses::stories::path;
use swarm_doctor::examine::{diagnose_hosts, offline};
use swarm_doctor::judge::{Diagnosis, ExaminedHost, Status};
use swarm_doctor::policy::Policy;
use swarm_model::Severity;

/// The checks of the root causes that are errors, sorted.
fn root_causes(recording: &str) -> Vec<String> {
    let (_, diagnosis) = offline(&[path(recording)], &Policy::default()).unwrap();
    let roots = diagnosis.findings.iter().map(|cause| &cause.finding);
    let errors = roots.filter(|finding| finding.severity == Severity::Error);
    let mut checks: Vec<_> = errors.map(|finding| finding.check.to_string()).collect();
    checks.sort();
    checks
}

#[test]
fn a_paused_container_does_not_explain_the_crashes_of_a_stranger() {
    assert_eq!(
        root_causes("paused-beside-crash"),
        ["service/container-paused", "service/crashing-container"]
    );
}

#[test]
fn a_paused_server_explains_the_crashes_of_a_client_that_names_it() {
    assert_eq!(
        root_causes("paused-server-on-worker"),
        ["service/container-paused"]
    );
}

#[test]
fn a_task_that_cannot_start_does_not_explain_the_crashes_of_a_stranger() {
    let causes = root_causes("rejected-beside-crash");
    for check in [
        "service/container-not-started",
        "service/crashing-container",
    ] {
        assert!(causes.iter().any(|cause| cause == check), "{causes:?}");
    }
}

#[test]
fn a_rejection_that_both_the_manager_and_the_worker_see_is_one_cause() {
    assert_eq!(root_causes("rejected-on-worker"), ["service/task-rejected"]);
}

fn status_of_crashes(diagnosis: &Diagnosis) -> Status {
    let mut verdicts = diagnosis.verdicts.iter();
    let verdict = verdicts.find(|verdict| verdict.check == "service/crashing-container");
    verdict.unwrap().status
}

#[test]
fn crashes_count_only_until_a_new_container_outlives_them() {
    for (recording, status) in [
        ("crash-seen-by-worker", Severity::Error.into()),
        ("repaired-on-worker", Status::Unknown),
        ("replicas-crash-together", Severity::Error.into()),
    ] {
        let (_, diagnosis) = offline(&[path(recording)], &Policy::default()).unwrap();
        assert_eq!(status_of_crashes(&diagnosis), status, "{recording}");
    }
}

#[test]
fn the_crashes_of_an_earlier_release_do_not_count_if_a_manager_knows_that() {
    let status = |is_updated: bool| {
        let [mut manager, worker] = ["crash-seen-by-manager", "crash-seen-by-worker"]
            .map(|name| swarm_doctor::bundle::read(&path(name)).unwrap());
        if is_updated {
            manager = edited(&manager, "engine/services.json", |services| {
                for service in services.as_array_mut().unwrap() {
                    service["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"] = "shop:2".into();
                }
            });
        }
        let hosts = [manager, worker].map(ExaminedHost::of).into();
        status_of_crashes(&diagnose_hosts(hosts, &Policy::default()).unwrap().1)
    };
    assert_eq!(status(false), Severity::Error.into());
    assert_eq!(status(true), Status::Healthy);
}
