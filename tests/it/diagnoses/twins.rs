//! A cause that no check lists is found from a twin that works. `fixtures/twins/README.md` names the cases.

use super::stories::seen;
use swarm_diagnosis::{diagnose_snapshot, read_hosts};
use swarm_doctor::examine::offline;
use swarm_doctor::judge::Diagnosis;
use swarm_doctor::policy::Policy;
use swarm_facts::connection::Client;
use swarm_facts::{SignedDuration, Snapshot};
use swarm_model::{Finding, Severity, Subject};
use swarm_support::fixtures;

fn examined(name: &str, policy: &Policy) -> (Snapshot, Diagnosis) {
    offline(&[fixtures().join(format!("twins/{name}.tar.zst"))], policy).unwrap()
}

fn beside_stack_files() -> Policy {
    Policy {
        stack_places: vec![fixtures().join("twins")],
        ..Policy::default()
    }
}

fn first_about_service(diagnosis: &Diagnosis) -> Option<&Finding> {
    let mut roots = diagnosis.findings.iter().map(|cause| &cause.finding);
    roots.find(|finding| matches!(finding.subject, Subject::Service(_)))
}

/// The summary, the commands and the leads in one line.
fn said(diagnosis: &Diagnosis) -> String {
    let finding = first_about_service(diagnosis).unwrap();
    let steps = finding.remedy.iter().flat_map(|remedy| &remedy.steps);
    let commands = Vec::from_iter(steps.flat_map(|step| step.commands()));
    format!(
        "{} | {} | {}",
        finding.summary,
        commands.join("; "),
        finding.leads.join("; ")
    )
}

/// The diagnosis of a case after an edit of the log of each container.
fn with_logs(name: &str, edit: impl Fn(&mut Client)) -> Diagnosis {
    let path = fixtures().join(format!("twins/{name}.tar.zst"));
    let mut node = read_hosts(&[path]).unwrap().remove(0);
    seen(&mut node.snapshot.hosts[0].clients)
        .iter_mut()
        .for_each(edit);
    diagnose_snapshot(&node.snapshot, &node.manifest, &Policy::default())
}

#[test]
fn the_one_difference_is_the_cause_and_its_remedy_is_the_smallest_step() {
    for (name, cause, command, avoided) in [
        (
            "login-in-memory",
            "the scaling has added on node1",
            "docker service scale ledger_app=1",
            "rollback",
        ),
        (
            "volume-held",
            "its old task still runs, and holds events_data",
            "--update-order stop-first",
            "rollback",
        ),
        ("wrong-interface", "inside this task", "logs", "--update"),
        (
            "shared-network",
            "dropped network_mode: service:tunnel of site",
            "",
            "logs",
        ),
        (
            "tmpfs-dropped",
            "dropped tmpfs: /tmp (line 2",
            "--mount-add type=tmpfs,target=/tmp",
            "--read-only",
        ),
    ] {
        let (_, diagnosis) = examined(name, &beside_stack_files());
        let said = said(&diagnosis);
        assert!(
            said.contains(cause) && said.contains(command) && !said.contains(avoided),
            "{name}: {said}"
        );
        let finding = first_about_service(&diagnosis).unwrap();
        assert!(finding.severity > Severity::Info, "{name}");
        assert!(
            finding
                .remedy
                .iter()
                .flat_map(|it| &it.steps)
                .all(|step| !step.is_automatic()),
            "{name}"
        );
    }
}

#[test]
fn without_the_file_it_is_asked_for_and_no_protection_is_given_up() {
    let silent = said(&examined("shared-network", &Policy::default()).1);
    assert!(
        silent.contains("in the folder with that of edge") && !silent.contains("has dropped"),
        "{silent}"
    );
    let read_only = said(&examined("tmpfs-dropped", &Policy::default()).1);
    assert!(
        read_only.contains("type=tmpfs") && !read_only.contains("--read-only"),
        "{read_only}"
    );
}

#[test]
fn a_file_that_is_only_found_changes_nothing_for_other_stacks() {
    for name in ["login-in-memory", "volume-held", "wrong-interface"] {
        let [without, with] = [Policy::default(), beside_stack_files()]
            .map(|policy| said(&examined(name, &policy).1));
        assert_eq!(without, with);
    }
}

#[test]
fn an_error_that_both_replicas_log_is_not_blamed_on_one() {
    let diagnosis = with_logs("login-in-memory", |log| {
        if log.service == "ledger_app" {
            log.repeated = vec!["ERROR the old report is not supported".to_owned()];
            log.fails_since_start = true;
        }
    });
    let finding = first_about_service(&diagnosis).unwrap();
    assert_eq!((finding.severity, finding.twin), (Severity::Info, None));
}

#[test]
fn a_program_whose_next_failure_is_overdue_has_recovered() {
    let diagnosis = with_logs("wrong-interface", |log| {
        for failure in log.dependencies.iter_mut().flat_map(|it| &mut it.failure) {
            for time in failure.at.iter_mut().chain(&mut failure.first_at) {
                *time -= SignedDuration::from_secs(30);
            }
        }
    });
    assert_eq!(first_about_service(&diagnosis), None);
}

#[test]
fn the_noise_of_healthy_stacks_has_no_cause() {
    // Each of these logs something that is really wrong, although its clients are served.
    let flawed = ["monitor_exporter", "shop_app", "upload_web"].map(Subject::workload);
    for batch in 1..=3 {
        let bundle = fixtures().join(format!("noisy/batch-{batch}.tar.zst"));
        let (_, diagnosis) = offline(&[bundle], &Policy::default()).unwrap();
        assert!(diagnosis.services.as_ref().unwrap().services.len() >= 10);
        for finding in diagnosis.findings.iter().map(|cause| &cause.finding) {
            let is_quiet =
                finding.severity == Severity::Info || finding.check == "host/ipvs-missing";
            assert!(
                finding.twin.is_none() && (is_quiet || flawed.contains(&finding.subject)),
                "{}",
                finding.summary
            );
        }
    }
}
