//! A fix updates each service once, and calls it rolled back only if its tasks are as before.

use super::{block_on, trial};
use serde_json::{Value, json};
use swarm_doctor::fix::Interrupts;
use swarm_fake_host::FakeSystem;
use swarm_fix::sequence::{Outcome, Verification};
use swarm_model::{ServiceChange, Step};

fn template(image: &str) -> Value {
    json!({"ContainerSpec": {"Image": image}})
}

/// A host whose service `app` asks for the image `app:2`.
fn host(steps: &[Step]) -> FakeSystem {
    let system = FakeSystem::for_steps(steps, Vec::new());
    system.edit_service("app", |spec| {
        spec["TaskTemplate"] = template("app:2");
        spec["Mode"] = json!({"Replicated": {"Replicas": 1}});
    });
    system
}

fn run_task(system: &FakeSystem, (id, image): (&str, &str)) {
    system.set_tasks(vec![json!({
        "ID": id, "ServiceID": "app", "Slot": 1, "Spec": template(image),
        "DesiredState": "running", "Status": {"State": "running"},
    })]);
}

#[test]
fn two_edits_of_one_service_are_one_update() {
    let [stop_first, scale] = [ServiceChange::StopFirst, ServiceChange::Replicas(3)];
    let together = [Step::update("app", "", [stop_first.clone(), scale.clone()])];
    let apart = [stop_first, scale].map(|change| Step::update("app", "", [change]));

    let acts = [&together[..], &apart].map(|steps| {
        let system = host(steps);
        let outcome = block_on(trial(&system, &Interrupts::default()).apply(steps));
        assert_eq!(outcome.unwrap(), Some(Outcome::Fixed));
        system.edit_service("app", |spec| {
            assert_eq!(spec["UpdateConfig"]["Order"], "stop-first", "{spec}");
            assert_eq!(spec["Mode"]["Replicated"]["Replicas"], 3, "{spec}");
        });
        system.acts()
    });
    assert_eq!(acts[0], acts[1]);
}

#[test]
fn a_service_is_rolled_back_only_if_the_version_of_before_runs() {
    use Outcome::{PartlyRolledBack, RolledBack};

    // A task with `app:1` has survived a paused update, and one with `app:3` is the fix's own.
    for (before, after, expected) in [
        (("old", "app:2"), ("new", "app:2"), RolledBack),
        (("old", "app:2"), ("new", "app:3"), PartlyRolledBack),
        (("old", "app:1"), ("old", "app:1"), RolledBack),
        (("old", "app:1"), ("new", "app:2"), PartlyRolledBack),
    ] {
        let steps = [Step::update("app", "", [ServiceChange::Force])];
        let system = host(&steps);
        run_task(&system, before);

        let trial = trial(&system, &Interrupts::default());
        let outcome = block_on(trial.apply_and_verify(&steps, async |_, _| {
            run_task(&system, after);
            Ok(Verification::Failed("it had no effect".into()))
        }));
        assert_eq!(outcome.unwrap(), Some(expected), "{before:?} {after:?}");
    }
}
