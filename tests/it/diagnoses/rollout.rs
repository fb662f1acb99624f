//! What a service is meant to do, and when its deployment is complete.

use crate::diagnoses::stories::{errors, judged, path, seen};
use swarm_diagnosis::Examination;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::why::{Deployment, State};
use swarm_facts::TaskState::{self, Complete, Failed, Ready, Running, Shutdown};
use swarm_facts::service::{RestartCondition, Service, Task, UpdateStatus};
use swarm_facts::{SignedDuration, Snapshot};
use swarm_model::CheckContext;
use swarm_model::tasks::purpose::describe_rest;
use swarm_model::vitals::Health;
use swarm_support::Scenario;

const TWO_NODES: &str = "variable-set-twice";

/// The state of a task, and how many seconds ago it was created and entered that state.
type History<'a> = &'a [(TaskState, i64, i64)];

fn snapshot(name: &str) -> Snapshot {
    Snapshot::from_bundle(&swarm_doctor::bundle::read(&path(name)).unwrap())
}

fn service() -> Service {
    Service {
        id: "work".into(),
        name: "work".into(),
        replicas: Some(1),
        ..Service::default()
    }
}

/// Adds a service. The tasks of a global one go to different nodes.
fn deploy(snapshot: &mut Snapshot, service: &Service, history: History<'_>) {
    for (index, (state, created, since)) in history.iter().enumerate() {
        let ago = |seconds: i64| Some(snapshot.taken - SignedDuration::from_secs(seconds));
        let task = Task {
            id: format!("zzz{index}").as_str().into(),
            service: service.id.clone(),
            node: Some(
                snapshot.nodes.items()[if service.replicas.is_some() { 0 } else { index }]
                    .id
                    .clone(),
            ),
            slot: service.replicas.unwrap_or(0),
            desired: match state {
                _ if service.job => Complete,
                Ready | Running => state.clone(),
                _ => Shutdown,
            },
            state: state.clone(),
            exit_code: Some(i64::from(*state == Failed)),
            created: ago(*created),
            since: ago(*since),
            ..Task::default()
        };
        seen(&mut snapshot.tasks).push(task);
    }
    seen(&mut snapshot.services).push(service.clone());
}

fn health(service: &Service, history: History<'_>) -> Health {
    with_exits(service, history, 1)
        .vitals
        .of_service(&service.name)
        .unwrap()
        .health
}

#[test]
fn a_schedule_is_no_crash_loop() {
    let checked = Service {
        health_test: vec!["CMD".into(), "check".into()],
        ..service()
    };
    for (service, period, is_error) in [
        (service(), 35, false),
        (service(), 6, true),
        (checked, 35, true),
    ] {
        let mut history = vec![(Ready, 0, 0)];
        history.extend((0..4).map(|turn| (Complete, (turn + 1) * period, turn * period)));
        let errors = errors(&judged(TWO_NODES, |snapshot| {
            deploy(snapshot, &service, &history)
        }));
        assert_eq!(
            errors.iter().any(|error| error.contains("work exits")),
            is_error,
            "{period} s"
        );
    }
}

/// The diagnosis of a swarm with one more service, whose failed tasks exited with this code.
fn with_exits(service: &Service, history: History<'_>, code: i64) -> Diagnosis {
    judged(TWO_NODES, |snapshot| {
        deploy(snapshot, service, history);
        let tasks = seen(&mut snapshot.tasks).iter_mut();
        for task in tasks.filter(|task| task.service == service.id && task.state == Failed) {
            (task.exit_code, task.error) = (Some(code), format!("task: non-zero exit ({code})"));
        }
    })
}

#[test]
fn a_task_that_runs_between_two_crashes_proves_nothing() {
    let corrected = Service {
        template: Some(1),
        ..service()
    };
    let global = Service {
        replicas: None,
        ..service()
    };
    let once = [(Failed, 4, 2), (Running, 2, 0)];
    let cases: [(&str, &Service, History<'_>, i64, bool); 8] = [
        ("one crash", &service(), &once, 1, true),
        (
            "two crashes",
            &service(),
            &[(Failed, 6, 4), (Failed, 4, 2), (Running, 2, 0)],
            1,
            true,
        ),
        (
            "a slow crash",
            &service(),
            &[(Failed, 60, 25), (Running, 25, 20)],
            1,
            true,
        ),
        (
            "outlived",
            &service(),
            &[(Failed, 14, 12), (Running, 12, 10)],
            1,
            false,
        ),
        (
            "after a long life",
            &service(),
            &[(Failed, 900, 2), (Running, 2, 0)],
            1,
            false,
        ),
        ("killed from outside", &service(), &once, 137, false),
        ("an earlier version", &corrected, &once, 1, false),
        (
            "another task works",
            &global,
            &[(Failed, 4, 2), (Running, 60, 58)],
            1,
            false,
        ),
    ];
    for (name, service, history, code, is_starting) in cases {
        assert_eq!(
            with_exits(service, history, code).is_starting(),
            is_starting,
            "{name}"
        );
    }
}

#[test]
fn a_new_service_gets_nine_seconds_to_fail_even_if_its_clock_is_ahead() {
    for (age, is_new) in [(0, true), (8, true), (9, false), (-3600, false)] {
        let diagnosis = with_exits(&service(), &[(Running, 9, age)], 0);
        assert_eq!(
            diagnosis.just_started.contains(&service().name),
            is_new,
            "{age} s"
        );
        assert!(!diagnosis.is_starting(), "{age} s");
    }
}

#[test]
fn a_service_that_has_done_its_work_needs_no_task() {
    let migration = Service {
        restart: RestartCondition::OnFailure,
        ..service()
    };
    let labels = [("swarm.cronjob.enable".into(), "true".into())].into();
    let nightly = Service {
        restart: RestartCondition::None,
        labels,
        ..service()
    };
    let delayed = Service {
        restart_delay: Some(60),
        ..service()
    };
    for (service, state, rest) in [
        (&migration, Complete, Some("completed")),
        (&migration, Failed, None),
        (&nightly, Complete, Some("idle until its next run")),
        (&nightly, Failed, None),
        (
            &delayed,
            Complete,
            Some("idle; it runs again 60 s after each exit"),
        ),
        (&service(), Complete, None),
    ] {
        let mut snapshot = snapshot(TWO_NODES);
        deploy(&mut snapshot, service, &[(state, 20, 18)]);
        assert_eq!(
            describe_rest(service, &CheckContext::new(&snapshot)).as_deref(),
            rest
        );
    }
}

#[test]
fn a_reboot_does_not_reopen_a_deployment() {
    let diagnosis = judged("stack-after-reboot", |_| {});
    for service in snapshot("stack-after-reboot")
        .services
        .get()
        .unwrap()
        .iter()
    {
        let vital = diagnosis.vitals.of_service(&service.name).unwrap();
        assert_eq!(vital.health, Health::Holds, "{vital:?}");
    }
}

#[test]
fn a_task_stays_if_only_the_placement_changed_and_its_node_fits() {
    let mut moved = Service {
        template: Some(1),
        ..service()
    };
    assert_eq!(health(&moved, &[(Running, 90, 90)]), Health::Holds);
    moved
        .placement
        .constraints
        .push("node.labels.ssd==true".into());
    assert_eq!(health(&moved, &[(Running, 90, 90)]), Health::Starting);
}

#[test]
fn a_global_job_has_to_complete_on_each_node() {
    let mut job = Service {
        job: true,
        replicas: None,
        ..service()
    };
    let with_second = |state| health(&job, &[(Complete, 50, 40), (state, 50, 40)]);
    assert!(matches!(
        [Complete, Running, Failed].map(with_second),
        [Health::Holds, Health::Starting, Health::Broken]
    ));
    job.placement
        .constraints
        .push("node.platform.os==windows".into());
    assert!(matches!(health(&job, &[]), Health::Holds));
}

#[test]
fn a_task_has_to_outlive_only_the_crashes_at_a_start() {
    let after_exit = |created| health(&service(), &[(Failed, created, 15), (Running, 15, 10)]);
    assert!(matches!(
        [200, 55].map(after_exit),
        [Health::Holds, Health::Starting]
    ));
}

#[test]
fn only_a_rollback_by_swarm_is_a_failure() {
    let update = Some(UpdateStatus {
        state: "rollback_completed".into(),
        ..UpdateStatus::default()
    });
    let automatic = Service {
        update,
        ..service()
    };
    let by_hand = Service {
        previous_image: Some("work:2".into()),
        ..automatic.clone()
    };
    let states = [automatic, by_hand].map(|service| {
        let mut seen = Examination::of(vec![
            swarm_doctor::bundle::read(&path(TWO_NODES)).unwrap().into(),
        ])
        .unwrap();
        deploy(&mut seen.snapshot, &service, &[(Running, 50, 50)]);
        seen.diagnosis = with_exits(&service, &[(Running, 50, 50)], 1);
        Deployment::find("work", &seen)
            .unwrap()
            .verdict(&seen)
            .answer
            .state()
    });
    assert_eq!(states, [State::Broken, State::Holds]);
}

#[test]
fn a_list_of_tasks_that_is_late_decides_nothing() {
    let bundle = swarm_doctor::bundle::read(&path(TWO_NODES)).unwrap();
    let mut seen = Examination::of(vec![bundle.into()]).unwrap();
    let name = seen.snapshot.services.items()[0].name.clone();
    let source = seen.snapshot.tasks.get().unwrap().source.clone();
    let why = swarm_facts::GapReason::TimedOut { after_ms: 2000 };
    seen.snapshot.tasks = swarm_facts::Fact::Unseen(swarm_facts::Gap { source, why });

    let progress = Deployment::find(&name, &seen).unwrap().verdict(&seen);
    assert_eq!(
        (progress.answer.state(), progress.is_final),
        (State::Unknown, false)
    );
}

#[test]
fn a_proxy_fails_for_its_wrong_route_and_not_for_a_dead_backend_of_another_deployment() {
    let check = "service/dependency-unreachable";
    for (name, passes) in [
        ("fires-nginx", false),
        ("fires-route-without-traffic", true),
    ] {
        let seen = Scenario::named(&format!("{check}/{name}")).examination();
        let verdict = Deployment::find("web", seen).unwrap().verdict(seen).answer;
        assert_eq!(
            verdict.state() == State::Holds,
            passes,
            "{name}: {verdict:#?}"
        );
    }
}

#[test]
fn a_release_is_not_blamed_for_the_failures_that_it_repairs() {
    let errors = errors(&judged("repairing-releases", |_| {})).join("\n");
    // The job failed on one node, and its next release completed on another.
    assert!(!errors.contains("e_job"), "{errors}");
    // Only the earlier version has crashed.
    assert!(!errors.contains("a_web crashes"), "{errors}");
    assert!(errors.contains("b_web cannot resolve"), "{errors}");
}

#[test]
fn a_firewall_that_drops_the_clients_of_a_port_fails_the_deployment() {
    let bundle = swarm_doctor::bundle::read(&path("port-dropped-in-docker-user")).unwrap();
    let examination = Examination::of(vec![bundle.into()]).unwrap();
    let progress = Deployment::find("shop", &examination)
        .unwrap()
        .verdict(&examination);
    assert_eq!(progress.answer.state(), State::Broken);
    assert_eq!(progress.answer.causes[0].finding.check, "host/forward-drop");
}

#[test]
fn no_rollback_leads_to_a_release_that_never_got_a_container() {
    let recording = crate::diagnoses::stories::path("two-bad-releases");
    let (_, diagnosis) = swarm_doctor::examine::offline(&[recording], &Default::default()).unwrap();
    let finding = &diagnosis.findings[0].finding;
    assert_eq!(finding.check, "service/update-paused");
    let steps = finding.remedy.iter().flat_map(|remedy| &remedy.steps);
    let commands: Vec<String> = steps.flat_map(|step| step.commands()).collect();
    assert!(
        !commands.iter().any(|command| command.contains("rollback")),
        "{commands:?}"
    );
}
