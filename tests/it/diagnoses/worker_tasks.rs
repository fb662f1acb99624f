//! A worker reports failing tasks as a problem of its node. They follow only from what concerns their own service.

#![expect(clippy::unwrap_used, reason = "a broken fixture has to stop the test")]

use crate::diagnoses::stories::path;
use swarm_doctor::examine::offline;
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
