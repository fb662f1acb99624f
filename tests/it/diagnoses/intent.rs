//! What somebody has meant to happen is told from a failure.

use crate::diagnoses::stories::{errors, judged};
use swarm_model::Severity;

fn warnings(recording: &str) -> String {
    let diagnosis = judged(recording, |_| {});
    assert_eq!(errors(&diagnosis), [""; 0]);
    let found = diagnosis.all_findings();
    let warnings = found.filter(|finding| finding.severity == Severity::Warning);
    Vec::from_iter(warnings.map(|finding| finding.summary.as_str())).join("\n")
}

fn only_error(recording: &str) -> String {
    let mut errors = errors(&judged(recording, |_| {}));
    assert_eq!(errors.len(), 1, "{errors:#?}");
    errors.remove(0)
}

#[test]
fn a_drained_node_that_is_off_is_a_warning() {
    assert!(warnings("drained-and-off").contains("node2 is drained and down"));
}

#[test]
fn a_task_that_ended_with_its_engine_is_no_finished_job() {
    assert!(only_error("dead-worker").contains("sender ended with its engine"));
}

#[test]
fn a_job_that_succeeds_is_no_error_and_one_that_fails_keeps_its_schedule() {
    let error = only_error("scheduled-jobs");
    assert!(error.contains("--force backup"), "{error}");
    assert!(!error.contains("--restart-delay"), "{error}");
}

#[test]
fn a_rollback_is_reported_even_if_the_new_task_exited_with_0() {
    let warnings = warnings("rollback-unhealthy");
    assert!(warnings.contains("rolled back"), "{warnings}");
    assert!(warnings.contains("health check"), "{warnings}");
}
