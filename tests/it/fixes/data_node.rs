//! A service is pinned or moved only to a node on which it has worked.

use crate::fixes::harm::seen;
use swarm_checks::BUILT_IN;
use swarm_facts::TaskState::{self, Failed, Running, Shutdown};
use swarm_facts::service::{Mount, Task};
use swarm_facts::volume::Volume;
use swarm_facts::{SignedDuration, Snapshot};
use swarm_forecast::{Forecast, Impact, LossKind, Prevention, ServiceUpdate, Site};
use swarm_model::{Check as _, CheckContext, Findings, ServiceChange};
use swarm_support::{fixtures, folder_bundle};

/// The node of a task, its state, and for how many seconds it has run.
type Run = (&'static str, &'static TaskState, i64);

const WORKED_ON_NODE1: Run = ("node1", &Shutdown, 3600);
const CRASHED_ON_NODE2: Run = ("node2", &Failed, 6);

/// A swarm with one Redis, which has a local volume and no constraint. The oldest of its tasks comes first.
fn redis_with(runs: &[Run]) -> Snapshot {
    let bundle = folder_bundle(&fixtures().join("healthy/stack-on-29/node1"));
    let mut snapshot = Snapshot::from_bundle(&bundle);
    let nodes = seen(&mut snapshot.nodes).clone();

    let services = seen(&mut snapshot.services);
    services.retain(|service| service.name == "shop_db");
    let redis = &mut services[0];
    redis.image = "redis:7".into();
    redis.placement.constraints.clear();
    redis.mounts = vec![Mount {
        kind: "volume".into(),
        source: "keys".into(),
        target: "/data".into(),
        ..Mount::default()
    }];
    let service_id = redis.id.clone();

    let mut end = snapshot.taken;
    let tasks = seen(&mut snapshot.tasks);
    tasks.retain(|task| task.service == service_id);
    let recorded = tasks.pop().unwrap();
    tasks.clear();
    for (index, &(name, state, seconds)) in runs.iter().enumerate().rev() {
        let node = nodes.iter().find(|node| node.name.as_str() == name);
        let start = end - SignedDuration::from_secs(seconds);
        let is_running = *state == Running;
        tasks.push(Task {
            id: format!("task{index}").as_str().into(),
            node: Some(node.unwrap().id.clone()),
            state: state.clone(),
            desired: if is_running { Running } else { Shutdown },
            exit_code: (!is_running).then_some((*state == Failed).into()),
            error: if *state == Failed {
                "task: non-zero exit (1)".into()
            } else {
                String::new()
            },
            created: Some(start),
            since: Some(if is_running { start } else { end }),
            ..recorded.clone()
        });
        end = start;
    }
    snapshot
}

fn forecast_update(snapshot: &Snapshot, change: ServiceChange) -> Forecast {
    let ctx = CheckContext::new(snapshot);
    let update = ServiceUpdate::with_changes("shop_db", vec![change]);
    let site = Site::named(&"node1".into(), &ctx);
    Forecast::new(&[(site, Impact::UpdateService(update))], &ctx, &BUILT_IN)
}

/// The constraint that protects the data during an update. Without one, the data still has to count as a loss.
fn pin_for_update(runs: &[Run]) -> Option<String> {
    let mut losses = forecast_update(&redis_with(runs), ServiceChange::Force)
        .losses
        .into_iter();
    let loss = losses.find(|loss| loss.kind == LossKind::LocalData);
    match loss.unwrap().prevention {
        Some(Prevention::Pin(pin)) => Some(pin.constraint),
        _ => None,
    }
}

#[test]
fn a_service_is_not_pinned_to_a_node_where_it_has_only_crashed() {
    let crash = CRASHED_ON_NODE2;
    let about_to_crash = ("node2", &Running, 1);
    for runs in [
        &[WORKED_ON_NODE1, crash][..],
        &[WORKED_ON_NODE1, crash, crash, crash, crash],
        &[WORKED_ON_NODE1, crash, crash, about_to_crash],
    ] {
        let pin = pin_for_update(runs);
        assert_eq!(pin.as_deref(), Some("node.hostname==node1"), "{runs:?}");
    }

    // The crashes have pushed the task that worked out of swarm's history.
    for last in [crash, about_to_crash] {
        assert_eq!(pin_for_update(&[crash, crash, crash, crash, last]), None);
    }
}

#[test]
fn without_that_task_the_age_of_the_volume_gives_a_guess() {
    for (age_on_node1, expected) in [(3600, "node1"), (10, "node2")] {
        let mut snapshot = redis_with(&[CRASHED_ON_NODE2; 5]);
        seen(&mut snapshot.nodes).retain(|node| node.name.as_str() != "node3");
        let now = snapshot.taken;
        let ago = |seconds| Some(now - SignedDuration::from_secs(seconds));
        seen(&mut snapshot.services)[0]
            .update
            .get_or_insert_default()
            .started = ago(40);
        let volume = Volume {
            name: "keys".into(),
            created: ago(age_on_node1),
        };
        let host = &mut snapshot.hosts[0];
        host.volumes = host.info.clone().map(|_| vec![volume]);

        let mut losses = forecast_update(&snapshot, ServiceChange::Force)
            .losses
            .into_iter();
        let Some(Prevention::Pin(pin)) = losses.find_map(|loss| loss.prevention) else {
            unreachable!("no pin is offered for {expected}")
        };
        assert_eq!(pin.constraint, format!("node.hostname=={expected}"));

        let pinned = forecast_update(&snapshot, ServiceChange::Constraint(pin.constraint));
        let guess = pinned
            .losses
            .iter()
            .find(|loss| loss.kind == LossKind::Guess);
        assert_eq!(guess.unwrap().object, expected);
    }
}

#[test]
fn a_running_service_is_moved_only_to_a_node_where_it_has_worked() {
    let id = "service/volume-left-behind";
    let check = swarm_checks::built_in().find(|check| check.meta.id == id);
    let check = check.unwrap();

    let crash = CRASHED_ON_NODE2;
    let [on_node1, on_node2] = ["node1", "node2"].map(|node| (node, &Running, 60));
    let stand_in = ("node2", &Shutdown, 600);
    let (by_update, by_drain) = (true, false);
    for (runs, is_updated, is_offered) in [
        (&[WORKED_ON_NODE1, on_node2][..], by_update, true),
        (&[WORKED_ON_NODE1, crash, crash, on_node2], by_update, true),
        (&[WORKED_ON_NODE1, crash, crash, on_node1], by_update, false),
        (&[WORKED_ON_NODE1, stand_in, on_node1], by_update, false),
        (&[crash, crash, crash, crash, on_node1], by_update, false),
        (&[crash, crash, crash, stand_in, on_node1], by_update, false),
        (
            &[crash, crash, crash, WORKED_ON_NODE1, on_node2],
            by_drain,
            true,
        ),
    ] {
        let mut snapshot = redis_with(runs);
        if is_updated {
            // The newest task comes first.
            for older in &mut seen(&mut snapshot.tasks)[1..] {
                older.template = None;
            }
        }
        let mut out = Findings::new(&check.meta);
        check.judge(&CheckContext::new(&snapshot), &mut out);
        assert_eq!(!out.found.is_empty(), is_offered, "{runs:?}");
    }
}

#[test]
fn only_a_task_in_a_crash_loop_has_nothing_to_lose() {
    let (crash, running) = (CRASHED_ON_NODE2, ("node2", &Running, 1));
    for (image, runs, is_at_stake) in [
        ("shop:1", &[crash, crash, crash, running][..], false),
        ("shop:1", &[crash, running], true),
        ("redis:7", &[crash, crash, crash, running], true),
    ] {
        let mut snapshot = redis_with(runs);
        seen(&mut snapshot.services)[0].image = image.into();
        let mut losses = forecast_update(&snapshot, ServiceChange::Force)
            .losses
            .into_iter();
        let stops = losses.any(|loss| matches!(loss.kind, LossKind::Stop | LossKind::Memory));
        assert_eq!(stops, is_at_stake, "{image} after {} tasks", runs.len());
    }
}
