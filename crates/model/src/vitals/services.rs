//! Whether each service runs the tasks that it wants. Each gets a [`Vital`], which is a health with its evidence.

use super::{Component, Health, Vital};
use crate::CheckContext;
use crate::conditions::observe::Observer;
use crate::phrase::{counted, join_names};
use crate::settling::Settling;
use crate::tasks::pending::{awaits_room, has_found_no_node};
use crate::tasks::state::{Failure, Phase, ServiceState, Version, last_error};
use crate::tasks::task_slots::{nodes_of, wanted_slots};
use crate::tasks::{Purpose, purpose};
use std::cell::LazyCell;
use std::collections::BTreeSet;
use swarm_facts::service::Service;

pub(super) fn measure(ctx: &CheckContext<'_>) -> Vec<Vital> {
    let Ok(services) = ctx.snapshot.services.get() else {
        return Vec::new();
    };
    let observer = Observer::of_swarm(ctx.snapshot);
    // A task on a node that is down stays listed as running, so the tasks can be judged only together with the node list.
    let tasks = ctx.snapshot.nodes.get().and(ctx.snapshot.tasks.get());
    let settling = LazyCell::new(|| Settling::new(ctx));

    let mut vitals = Vec::with_capacity(services.len());
    for service in &services.value {
        let part = Component::Service(service.name.clone());
        vitals.push(match &tasks {
            Ok(tasks) => {
                let state = ctx.state_of(service);
                let (health, evidence) = judge_service(service, &state, ctx);
                // A service that only scales up does not keep the run from passing.
                let must_wait = match state.phase {
                    Phase::AfterCrash => true,
                    _ if health == Health::Starting && waits_for_room(service, ctx) => true,
                    Phase::Starting if purpose(service, ctx) == Purpose::Run => {
                        state.running.is_empty() || waits_for_node(service, &settling, ctx)
                    }
                    _ => false,
                };
                let mut vital = Vital::new(part, observer.clone(), &tasks.source);
                vital.is_on_probation = state.phase == Phase::JustStarted;
                vital.with_health(health, evidence).blocking_if(must_wait)
            }
            Err(gap) => Vital::new(part, observer.clone(), &gap.source)
                .with_health(Health::NotTried, gap.why.to_string()),
        });
    }
    vitals
}

fn judge_service(
    service: &Service,
    state: &ServiceState,
    ctx: &CheckContext<'_>,
) -> (Health, String) {
    let name = &service.name;
    let wanted = state.wanted;
    let running = state.running.len();
    let starting = |evidence| (Health::Starting, evidence);

    match (&state.phase, state.version) {
        (_, Version::Paused) => (
            Health::Broken,
            format!("swarm paused the update{}", last_error(service, ctx)),
        ),
        (Phase::Failed(failure), _) => {
            let reason = match failure {
                Failure::Exiting(_) => "its tasks keep failing",
                Failure::Stuck(_) => "the others do not start",
                Failure::NotReplaced => "swarm starts no other",
            };
            (
                Health::Broken,
                format!(
                    "{}, and {reason}{}",
                    describe_tasks(state),
                    last_error(service, ctx)
                ),
            )
        }
        (Phase::AfterCrash, _) => starting(format!("{name} has only just restarted after a crash")),
        _ if waits_for_room(service, ctx) => starting(format!(
            "{name} waits for other tasks to release a host port or resources"
        )),
        (Phase::Starting, _) if service.job => {
            starting(format!("the job {name} has not completed yet"))
        }
        (Phase::Starting, _) => starting(format!("{name} runs {running} of {wanted} tasks so far")),
        (Phase::Ended, _) => (
            Health::NotTried,
            "its program has ended, perhaps on purpose".to_owned(),
        ),
        (Phase::JustStarted, Version::Present | Version::RolledBack) => {
            starting(format!("{name} has only just started"))
        }
        (_, Version::Changing) if state.up_to_date == wanted => starting(format!(
            "{name} has only just changed, and its new tasks may still fail"
        )),
        (_, Version::Changing) => starting(format!(
            "{name} runs the new version in {} of {wanted} tasks",
            state.up_to_date
        )),
        (_, Version::RolledBack) if service.update_state().is_in_progress() => {
            starting(format!("{name} is being rolled back"))
        }
        (Phase::AtRest(reason), _) => (Health::Holds, reason.clone()),
        (Phase::Running, _) => (Health::Holds, describe_tasks(state)),
    }
}

/// `2 of 3 tasks, on node1 and node2`.
fn describe_tasks(state: &ServiceState) -> String {
    let nodes = Vec::from_iter(BTreeSet::from_iter(&state.nodes));
    let place = match nodes.len() {
        0 => String::new(),
        1..=3 => format!(", on {}", join_names(&nodes)),
        many => format!(", on {}", counted(many, "node")),
    };
    format!("{} of {} tasks{place}", state.running.len(), state.wanted)
}

/// Whether a missing task is on a node that has just come back.
fn waits_for_node(service: &Service, settling: &Settling, ctx: &CheckContext<'_>) -> bool {
    let slots = wanted_slots(service, ctx);
    let waiting = slots
        .iter()
        .filter(|slot| slot.running().is_none())
        .filter_map(|slot| slot.current());
    let nodes = nodes_of(waiting, ctx);
    settling
        .returns
        .iter()
        .any(|returned| nodes.contains(&returned.node))
}

/// Whether a task has waited a while for room. Another task may take that room first, so the wait may not end well.
fn waits_for_room(service: &Service, ctx: &CheckContext<'_>) -> bool {
    wanted_slots(service, ctx)
        .iter()
        .filter_map(|slot| slot.current())
        .any(|task| has_found_no_node(task, ctx) && awaits_room(task, ctx))
}
