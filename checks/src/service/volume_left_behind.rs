use swarm_facts::service::{Mount, Service, Task};
use swarm_model::apps::workload::is_stateful;
use swarm_model::placement::constrain;
use swarm_model::tasks::task_slots::{nodes_of, slots};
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
    /// The program replicates its data itself, or the data was copied.
    ///
    /// Source: Docker docs, "Volumes": a local volume is not shared between the tasks of a service.
    "service/volume-left-behind": Warning, "a task moved away from its local volume";
    healthy "no database moved away from its local volume";
    needs Services, Tasks, Nodes;
    shows Placement;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    ctx.snapshot.tasks.get()?;
    ctx.snapshot.nodes.get()?;
    for service in services
        .iter()
        .filter(|service| service.replicas.is_some() && is_stateful(&service.image))
    {
        let Some(volume) = service.mounts.iter().find(|mount| mount.is_local_volume()) else {
            continue;
        };
        for slot in slots(service, ctx) {
            let Some(now) = slot.running() else { continue };
            let before = slot
                .before(now)
                .find(|task| task.exit_code.is_some() && task.node != now.node);
            let Some(before) = before
                .filter(|before| !ran_there_before(&slot.before(before).collect::<Vec<_>>(), now))
            else {
                continue;
            };
            report(service, volume, before, now, ctx, out);
            break;
        }
    }
    Ok(())
}

/// Whether the volume on the node of the task is from an earlier task of the slot.
fn ran_there_before(older: &[&Task], now: &Task) -> bool {
    older
        .iter()
        .any(|task| task.exit_code.is_some() && task.node == now.node)
}

fn report(
    service: &Service,
    volume: &Mount,
    before: &Task,
    now: &Task,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let Ok(tasks) = ctx.snapshot.tasks.get() else {
        return;
    };
    let node = |task: &Task| {
        nodes_of([task], ctx)
            .into_iter()
            .next()
            .unwrap_or_else(|| "another node".into())
    };
    let (old, new) = (node(before), node(now));
    let source = &volume.source;
    let holder = before
        .node
        .as_ref()
        .and_then(|id| ctx.node(id).ok().flatten());
    let summary = format!(
        "{} moved from {old} to {new}, but its local volume {source} stayed on {old}",
        service.name
    );
    let shown = |task: &Task| format!("task {}: {} on {}", task.id, task.state, node(task));
    let finding = out.report(
        Subject::Service(service.name.clone()),
        summary,
        Evidence::value(tasks, shown(now)),
    );
    finding
        .with(Evidence::value(tasks, shown(before)))
        .confidence(Confidence::Medium)
        .on_nodes([old.clone()]);
    let changes = constrain(service, format!("node.hostname=={old}"), holder.as_slice());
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
