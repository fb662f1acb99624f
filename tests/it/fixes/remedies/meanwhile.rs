//! Fixes and undos while others change the swarm, or while the engine is slow.

use super::{Case, RECEIPTS, block_on, extra, trial};
use serde_json::{Value, json};
use std::path::Path;
use std::time::Duration;
use swarm_doctor::fix::Interrupts;
use swarm_fake_host::{Failure, FakeSystem};
use swarm_fix::sequence::Outcome;
use swarm_model::{Change, ServiceChange, Step, Target};

fn case(name: &str) -> Case {
    extra().find(|case| case.name == name).unwrap()
}

fn applied(steps: &[Step]) -> FakeSystem {
    let system = FakeSystem::for_steps(steps, Vec::new());
    assert_eq!(
        block_on(trial(&system, &Interrupts::default()).apply(steps)).unwrap(),
        Some(Outcome::Fixed)
    );
    system
}

fn add_label(spec: &mut Value) {
    spec["Labels"]["release"] = "3".into();
}

fn assert_port_and_label(system: &FakeSystem) {
    system.edit_service("web", |spec| {
        assert_eq!(
            spec["EndpointSpec"]["Ports"][0]["PublishedPort"], 80,
            "{spec}"
        );
        assert_eq!(spec["Labels"]["release"], "3", "{spec}");
    });
}

/// The reason for which the undo is refused without one durable act.
fn refusal(system: &FakeSystem) -> String {
    let acts = system.acts();
    let error = block_on(trial(system, &Interrupts::default()).undo()).unwrap_err();
    assert_eq!(system.acts(), acts);
    error.to_string()
}

#[test]
fn an_update_at_any_point_of_an_interrupted_ingress_fix_costs_no_port() {
    let case = case("recreate the ingress network");
    for at in 1..=applied(&case.steps).acts() {
        let system = case.system();
        let trial = trial(&system, &Interrupts::default());
        system.fail_at(at, Failure::CrashAfter, Interrupts::default());
        drop(block_on(trial.apply(&case.steps)));
        system.next_process();
        system.edit_service("web", add_label);
        assert_ne!(
            block_on(trial.recover()).unwrap(),
            Some(Outcome::PartlyRolledBack),
            "{at}"
        );
        assert_port_and_label(&system);
    }
}

#[test]
fn the_undo_of_the_ingress_fix_keeps_a_later_update() {
    let system = applied(&case("recreate the ingress network").steps);
    system.edit_service("web", add_label);
    assert_eq!(
        block_on(trial(&system, &Interrupts::default()).undo()).unwrap(),
        Some(Outcome::RolledBack)
    );
    assert_port_and_label(&system);
}

#[test]
fn the_undo_of_the_ingress_fix_changes_nothing_once_other_ports_are_published() {
    for (service, reason) in [
        ("web", "published ports of web was changed"),
        ("blog", "blog publishes"),
    ] {
        let system = applied(&case("recreate the ingress network").steps);
        system.edit_service(service, |spec| {
            spec["EndpointSpec"]["Ports"] = json!([{"PublishedPort": 81, "TargetPort": 80}]);
        });
        let refusal = refusal(&system);
        assert!(refusal.contains(reason), "{refusal}");
    }
}

#[test]
fn an_undo_changes_no_service_if_one_has_changed() {
    let system = applied(&["shop", "blog"].map(|service| {
        Step::saying(
            Target::AnyManager,
            String::new(),
            Change::UpdateService {
                service: service.into(),
                changes: vec![ServiceChange::Force],
            },
        )
    }));
    system.edit_service("shop", add_label);
    assert!(refusal(&system).contains("service shop was changed"));
}

#[test]
fn an_undo_that_is_killed_is_completed_by_the_next_fix() {
    let (case, receipts) = (case("recreate the ingress network"), Path::new(RECEIPTS));
    let undone = applied(&case.steps);
    let first = undone.acts() + 1;
    block_on(trial(&undone, &Interrupts::default()).undo()).unwrap();
    for at in first..=undone.acts() {
        let system = applied(&case.steps);
        let trial = trial(&system, &Interrupts::default());
        system.fail_at(at, Failure::CrashAfter, Interrupts::default());
        drop(block_on(trial.undo()));
        system.next_process();
        block_on(trial.recover()).unwrap();
        assert!(system.state(receipts) == undone.state(receipts), "{at}");
    }
}

#[test]
fn a_join_waits_for_the_gossip_port_and_restarts_an_engine_that_keeps_it() {
    let case = case("leave and join");
    let usual = applied(&case.steps).acts();
    for (held, restarts) in [(Duration::from_secs(50), 0), (Duration::MAX, 1)] {
        let system = case.system();
        system.hold_ports_after_leave(held);
        assert_eq!(
            block_on(trial(&system, &Interrupts::default()).apply(&case.steps)).unwrap(),
            Some(Outcome::Fixed)
        );
        assert_eq!(system.acts(), usual + restarts);
    }
}
