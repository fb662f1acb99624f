mod moves;
mod volumes;

use super::{parsed_compose, plan_of, updated_services};
use swarm_facts::stack::StackService;
use swarm_model::tasks::disposable::DISPOSABLE_LABEL;
use swarm_model::{CheckContext, CheckResult, Findings, Step, Target};

check! {
    /// The deployment would separate a service from its data.
    ///
    /// ## Why it matters
    /// Swarm creates a missing volume empty, and the service starts as if nothing had happened. That follows from a volume that
    /// is renamed, removed or mounted at another path, from a new task on another node than the one with its local volume, and from any new task of a
    /// service that has written into an anonymous volume.
    ///
    /// A mounted folder, the return to the volume from before the last update, and an anonymous volume that could not be seen give a warning.
    ///
    /// ## How to fix it
    /// Keep the name of the volume, pin the service to the node with its data, or copy the data. If the data is only a cache, add
    /// `swarm-doctor.disposable=true` to `deploy.labels` of the service. In place of `true`, the label can list paths in the container.
    ///
    /// ## When it is wrong
    /// The data was copied already, or the program gets it from its other replicas.
    ///
    /// Source: Docker docs, "Volumes"; moby `daemon/cluster/executor/container/adapter.go`, `createVolumes`.
    "stack/data-left-behind": Error, "the deployment would separate a service from its data";
    healthy "each service keeps its data";
    needs Stack, Services, Tasks, Nodes;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;
    let updated = updated_services(ctx)?;
    let plan = plan_of(stack)?;
    ctx.snapshot.tasks.get()?;
    ctx.snapshot.nodes.get()?;

    volumes::report_dropped(stack, compose, plan, &updated, ctx, out);
    moves::report_moves(stack, &updated, ctx, out);
    Ok(())
}

/// The label as the file has it, so that it counts in the release that adds it.
fn disposable_label(service: &StackService) -> Option<&str> {
    Some(&service.labels.get(DISPOSABLE_LABEL)?.value)
}

fn mark_as_disposable(service: &StackService, path: &str) -> Step {
    step!(
        "stack/mark-disposable",
        Target::AnyManager,
        name = service.name.value,
        path
    )
}
