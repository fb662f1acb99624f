use swarm_facts::service::{Mount, Service, Task};
use swarm_facts::{NodeName, SignedDuration};
use swarm_model::apps::workload::is_stateful;
use swarm_model::placement::constrain;
use swarm_model::tasks::history::{SlotHistory, TaskRun, slot_histories};
use swarm_model::tasks::task_slots::nodes_of;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Step, Subject};

check! {
    /// A database runs on another node than before, and its data stayed in a local volume.
    ///
    /// ## Why it matters
    /// A volume of the local driver is on one node. After the task moved, swarm created an empty volume of the same name
    /// on the new node: the service runs without its data, which is still on the old node.
    ///
    /// ## How to fix it
    /// Constrain the service to the node with the data, or copy the data to shared storage first.
    ///
    /// ## When it is wrong
    /// The program replicates its data itself, or the data was copied. A task that crashed at its start does not count as the
    /// earlier one. Swarm lists only the last five tasks of a replica, so an older move is not seen.
    ///
    /// Source: Docker docs, "Volumes": a local volume is not shared between the tasks of a service.
    "service/volume-left-behind": Warning, "a task moved away from its local volume";
    healthy "no database moved away from its local volume";
    needs Services, Tasks, Nodes, EngineLog;
    shows Placement;
    for each Cluster: run
}

/// A task on an empty volume is noticed sooner than this.
const MAX_STAND_IN_TIME: SignedDuration = SignedDuration::from_hours(24);

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    // Without the tasks and the nodes, the result is unknown rather than healthy.
    ctx.snapshot.tasks.get()?;
    ctx.snapshot.nodes.get()?;

    // A global service has no `replicas`, and its tasks never move.
    for service in services
        .iter()
        .filter(|service| service.replicas.is_some() && is_stateful(&service.image))
    {
        let Some(volume) = service.mounts.iter().find(|mount| mount.is_local_volume()) else {
            continue;
        };
        let state = ctx.state_of(service);
        let slots = slot_histories(service, ctx);
        let moved = slots.iter().find_map(|slot| {
            let mut runs = slot.runs.iter();
            find_move(
                slot,
                runs.position(|run| state.running.contains(&run.task.id))?,
            )
        });
        if let Some((earlier, current)) = moved {
            report(service, volume, earlier, current, ctx, out);
        }
    }
    Ok(())
}

/// Returns the last task that worked on another node, and the task that runs now, whose place in the history is `position`.
fn find_move<'a>(slot: &SlotHistory<'a>, position: usize) -> Option<(&'a Task, &'a Task)> {
    let (current, older) = slot.runs[position..].split_first()?;
    let is_here = |run: &TaskRun<'_>| run.task.node == current.task.node;
    let index = older
        .iter()
        .position(|run| run.has_worked && !is_here(run))?;
    let (since_earlier, [earlier, before_earlier @ ..]) = older.split_at(index) else {
        return None;
    };

    // A task that has returned to an earlier node finds its volume there.
    let has_returned = before_earlier
        .iter()
        .any(|run| run.has_worked && is_here(run));
    // Swarm may no longer list the task that shows the return. That is likely if somebody has moved the service on purpose,
    // by an update soon after it came to the other node.
    let may_have_returned = slot.may_be_cut
        && earlier.task.template != current.task.template
        && before_earlier
            .last()
            .is_none_or(|oldest| !oldest.has_worked)
        && earlier.run_time < MAX_STAND_IN_TIME
        && !earlier.has_crashed
        && !since_earlier.iter().any(|run| run.has_crashed);
    (!has_returned && !may_have_returned).then_some((earlier.task, current.task))
}

fn node_name(task: &Task, ctx: &CheckContext<'_>) -> NodeName {
    nodes_of([task], ctx)
        .pop()
        .unwrap_or_else(|| "another node".into())
}

fn report(
    service: &Service,
    volume: &Mount,
    earlier: &Task,
    current: &Task,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let Ok(tasks) = ctx.snapshot.tasks.get() else {
        return;
    };

    let old = node_name(earlier, ctx);
    let new = node_name(current, ctx);
    let source = &volume.source;
    let old_node = earlier
        .node
        .as_ref()
        .and_then(|id| ctx.node(id).ok().flatten());

    let summary = format!(
        "{} moved from {old} to {new}, but its local volume {source} stayed on {old}",
        service.name
    );
    let describe = |task: &Task| {
        format!(
            "task {}: {} on {}",
            task.id,
            task.state,
            node_name(task, ctx)
        )
    };
    let finding = out.report(
        Subject::Service(service.name.clone()),
        summary,
        Evidence::value(tasks, describe(current)),
    );
    finding
        .with(Evidence::value(tasks, describe(earlier)))
        .confidence(Confidence::Medium)
        .on_nodes([old.clone()]);

    let changes = constrain(
        service,
        format!("node.hostname=={old}"),
        old_node.as_slice(),
    );
    let step = Step::update(
        &service.name,
        "run the service on the node with the data, or copy the data to shared storage",
        changes,
    );
    finding.remedy(
        remedy!(
            "service/return-to-data",
            &old,
            service = service.name,
            source
        )
        .then([step]),
    );
}
