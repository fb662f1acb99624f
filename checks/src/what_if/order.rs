//! The safe order of the steps of a change.

use super::Change;
use super::data::ensure_tasks_seen;
use swarm_facts::service::Task;
use swarm_facts::swarm::Node;
use swarm_facts::{Availability, Gap, TaskState};
use swarm_model::phrase::join_names;
use swarm_model::remedies::BACKUP;
use swarm_model::{CheckContext, Effect, Step, Target, shell_quote};

pub(super) fn steps(change: &Change, ctx: &CheckContext<'_>) -> Result<Vec<Step>, Gap> {
    let mut nodes = change.nodes(ctx)?;
    nodes.sort_by_key(|node| (upgrade_rank(node), &node.name));
    // A drain or a reboot has only this node. An upgrade begins with it, and it is a manager, so it can save the state.
    let Some(node) = nodes.first() else {
        return Ok(Vec::new());
    };

    Ok(match change {
        Change::Drain(_) => vec![step_to_drain(change, node, ctx)?],
        Change::Reboot(_) => {
            let needs_unlock = node.manager.is_some() && ctx.snapshot.cluster.get()?.autolock;
            let mut steps = vec![
                step_to_drain(change, node, ctx)?,
                step!("what-if/reboot", &node.name),
            ];
            if needs_unlock {
                steps.push(Step::new(&node.name, swarm_model::Change::Unlock));
            }
            steps.extend(restore_availability(node));
            steps
        }
        Change::Upgrade(version) => {
            let names: Vec<_> = nodes.iter().map(|node| &node.name).collect();
            vec![
                step!("what-if/save-state", &node.name).with_commands([BACKUP.to_owned()]),
                step!(
                    "what-if/upgrade-in-order",
                    Target::AnyManager,
                    version,
                    names = join_names(&names),
                    node_name = node.name
                ),
            ]
        }
    })
}

/// Managers go before workers. The leader is the last manager, so that there is only one election.
fn upgrade_rank(node: &Node) -> u8 {
    match &node.manager {
        Some(manager) if !manager.leader => 0,
        Some(_) => 1,
        None => 2,
    }
}

/// The step that undoes the drain after a reboot. A node that was already drained stays so, and needs no step.
fn restore_availability(node: &Node) -> Option<Step> {
    let name = node.name.clone();
    let id = node.id.to_string();
    match node.availability {
        Availability::Active => Some(Step::new(
            Target::AnyManager,
            swarm_model::Change::SetAvailability {
                id,
                name: name.to_string(),
                to: "active".into(),
            },
        )),
        Availability::Pause => Some(step!("what-if/pause-again", Target::AnyManager, name, id)),
        _ => None,
    }
}

fn step_to_drain(change: &Change, node: &Node, ctx: &CheckContext<'_>) -> Result<Step, Gap> {
    ensure_tasks_seen(change, node, ctx)?;

    let runs_here =
        |task: &Task| task.state == TaskState::Running && task.node.as_ref() == Some(&node.id);
    let services = ctx.snapshot.services.get()?.iter();
    let jobs = services.filter(|service| service.job && ctx.tasks_of(service).any(runs_here));
    let jobs: Vec<_> = jobs.map(|job| &job.name).collect();

    let mut text = format!("drain {}, and wait until its tasks have stopped", node.name);
    if !jobs.is_empty() {
        text += &format!(
            ". A drain does not stop jobs, so this waits for the end of {}",
            join_names(&jobs)
        );
    }

    let drain = swarm_model::Change::SetAvailability {
        name: node.id.to_string(),
        id: node.id.to_string(),
        to: "drain".into(),
    };
    let id = shell_quote(node.id.as_str());
    let wait = format!(
        "while sleep 2; docker node ps {id} --format '{{{{.CurrentState}}}}' | grep -q Running; do :; done"
    );
    Ok(
        Step::manual(Target::AnyManager, Effect::EmptiesNode, text, None)
            .with_commands([drain, wait.into()]),
    )
}
