//! What somebody has meant to happen is told from a failure.

use crate::diagnoses::stories::{errors, judged};
use swarm_doctor::report::{Format as _, Human, Page};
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

#[test]
fn a_server_that_keeps_exiting_with_0_is_a_warning_while_it_runs() {
    let warnings = warnings("setup-page-comes-back");
    assert!(warnings.contains("club_forum was replaced"), "{warnings}");
    assert!(warnings.contains("Set-up is complete"), "{warnings}");
}

#[test]
fn the_effect_that_takes_the_site_down_is_on_the_first_screen() {
    let mut text = Vec::new();
    let diagnosis = judged("proxy-needs-dead-member", |_| {});
    let screen = Human { page: Page::PLAIN };
    screen.render(&diagnosis, &mut text).unwrap();
    let text = String::from_utf8(text).unwrap();
    assert!(text.contains("Effect: shop_app crashes"), "{text}");
    assert!(text.contains("Meanwhile: HAProxy starts"), "{text}");
}

#[test]
fn an_update_that_swarm_paused_because_its_job_completed_is_no_error() {
    let errors = errors(&judged("migration-pauses-update", |_| {}));
    assert!(
        errors.iter().all(|error| !error.contains("paused")),
        "{errors:#?}"
    );
}
