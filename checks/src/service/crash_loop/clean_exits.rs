//! A service that runs now, but whose tasks keep being replaced without an error. `docker service ls` shows nothing of that.

use crate::service::cause::Failure;
use swarm_facts::service::{Service, Task};
use swarm_facts::{SignedDuration, TaskState};
use swarm_model::phrase::times;
use swarm_model::tasks::ending::{EndedBy, ended_by};
use swarm_model::tasks::task_slots::{nodes_of, wanted_slots};
use swarm_model::tasks::{Purpose, purpose};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Severity, Target};

const WINDOW: SignedDuration = SignedDuration::from_mins(15);
const MIN_EXITS: usize = 2;

pub(super) fn report<'a>(
    service: &'a Service,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let is_clean_exit = |task: &&Task| {
        task.state == TaskState::Complete
            && task.template == service.template
            && ctx.age_of(task.since) < WINDOW
            && ended_by(task, service, ctx) != EndedBy::Shutdown
            && !has_node_changed_since(task, ctx)
    };
    let slots = wanted_slots(service, ctx);
    let running = slots.iter().filter(|slot| slot.running().is_some());
    let by_slot = running.map(|slot| Vec::from_iter(slot.ended().take_while(is_clean_exit)));
    let exits = by_slot.max_by_key(Vec::len).unwrap_or_default();
    if exits.len() < MIN_EXITS || purpose(service, ctx) != Purpose::Run {
        return Ok(());
    }

    let name = &service.name;
    let advice = remedy!("service/read-output", Target::AnyManager, name);
    let Some(failure) = Failure::of_exits(service, &exits, advice, ctx) else {
        return Ok(());
    };
    let by = match failure.health {
        Some(_) => "its health check stopped it",
        None => "its program exited with code 0",
    };
    let count = times(exits.len());
    let summary = format!("{name} was replaced {count} in 15 minutes after {by}");
    let evidence = Evidence::value(
        ctx.snapshot.tasks.get()?,
        super::describe_exit(exits[0], ctx),
    );
    let finding = out
        .report(service, summary, evidence)
        .severity(Severity::Warning)
        .confidence(Confidence::Medium)
        .on_nodes(nodes_of(exits.iter().copied(), ctx));
    failure.explain(finding, ctx);
    Ok(())
}

/// For a node that was not examined, the managers keep only the time of its last session, so an earlier exit may have been a reboot too.
fn has_node_changed_since(task: &Task, ctx: &CheckContext<'_>) -> bool {
    let node = task.node.as_ref().and_then(|id| ctx.node(id).ok()?);
    node.is_none_or(|node| node.updated > task.created && !ctx.is_examined(&node.name))
}
