//! A task that a node accepted while its disk was full stays stuck, even when there is room again.

use crate::host::disk_full::free_space;
use swarm_facts::service::{Service, Task};
use swarm_facts::{SignedDuration, Sourced, TaskState};
use swarm_model::tasks::task_slots::wanted_slots;
use swarm_model::{CheckContext, Condition, Evidence, Finding, Target};

/// Shorter than the general limit for a stuck task, because this node has just refused other tasks of the service.
const ACCEPT_TIMEOUT: SignedDuration = SignedDuration::from_secs(15);

/// Adds the stuck task to a finding about a full disk. If the disk has room again, that task is all that is left of the problem.
/// `refused` are the tasks that the finding reports as not started.
pub(in crate::service) fn add_stuck_task(
    finding: &mut Finding,
    service: &Service,
    refused: &[&Task],
    tasks: &Sourced<Vec<Task>>,
    ctx: &CheckContext<'_>,
) {
    let is_about_full_disk = finding.rests_on.contains(&Condition::DiskSpace);
    if !is_about_full_disk {
        return;
    }

    // The disk of a node that was not examined is unknown, so add a step to look at it, as the remedy's second step.
    if finding.on_nodes.iter().any(|node| !ctx.is_examined(node))
        && let Some(remedy) = &mut finding.remedy
    {
        remedy
            .steps
            .insert(1, step!("service/see-full-disk", Target::AnyManager));
    }

    let Some(stuck) = find_stuck_task(service, refused, ctx) else {
        return;
    };
    let name = &service.name;
    let seconds = ctx.age_of(stuck.since).as_secs();
    finding.with(Evidence::value(
        tasks,
        format!("the next task has stayed {} for {seconds} s", stuck.state),
    ));

    // Free space on the stuck task's node shows that the problem is over only if no other node refused a task.
    let is_only_refusing_node = refused.iter().all(|task| task.node == stuck.node);
    let mut hosts = ctx.snapshot.hosts.iter();
    let host =
        hosts.find(|host| host.info.peek().map(|info| &info.swarm.node_id) == stuck.node.as_ref());
    if is_only_refusing_node
        && let Some(host) = host
        && let Some(free_space_evidence) = free_space(host, ctx)
    {
        // The disk is no longer the cause, so replace everything that the finding says about it.
        finding.restate(headline!(
            "{} has free disk space again, but a task of {name} is still stuck there",
            host.name
        ));
        finding.known_error = None;
        finding.rests_on.clear();
        finding.with(free_space_evidence).remedy(remedy!(
            "service/let-start",
            Target::AnyManager,
            service = name
        ));
    }

    if let Some(remedy) = &mut finding.remedy {
        let before_alternatives = remedy
            .steps
            .iter()
            .take_while(|step| !step.is_alternative)
            .count();
        let replace = step!("service/replace-stuck-task", Target::AnyManager, name);
        remedy.steps.insert(before_alternatives, replace);
    }
}

/// Finds a task that has not begun to start, on a node that refused other tasks of the service.
fn find_stuck_task<'a>(
    service: &'a Service,
    refused: &[&Task],
    ctx: &CheckContext<'a>,
) -> Option<&'a Task> {
    wanted_slots(service, ctx)
        .iter()
        .filter_map(|slot| slot.current())
        .filter(|task| matches!(task.state, TaskState::Assigned | TaskState::Accepted))
        .filter(|task| ctx.age_of(task.since) > ACCEPT_TIMEOUT)
        .find(|task| refused.iter().any(|other| other.node == task.node))
}
