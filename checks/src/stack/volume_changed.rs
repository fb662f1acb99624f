use super::{file_and_line, parsed_compose, plan_of, quote_stack_line, updated_services};
use swarm_facts::plan::{PlannedChange, ServicePlan};
use swarm_facts::service::Mount;
use swarm_facts::stack::{Kind, StackResource};
use swarm_facts::workload::Part;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject};

check! {
    /// The options of a volume differ from those that it was created with.
    ///
    /// ## Why it matters
    /// A volume keeps the options that it was created with, such as the NFS server and path. The deployment succeeds, but
    /// tasks keep using the old server on nodes that already have the volume. On other nodes, they use the new server.
    ///
    /// ## How to fix it
    /// Give the volume a new name. Or remove its services, then the volume on each node that has it, and deploy again.
    ///
    /// ## When it is wrong
    /// The volume was removed on every node since.
    ///
    /// Source: moby `daemon/volume/local/local.go`, `Create`, which returns an existing volume as it is; docker/cli#1279,
    /// moby#36167.
    "stack/volume-changed": Error, "a volume exists with other options than in the stack file";
    healthy "no deployed volume has other options than in the stack file";
    needs Stack, Services;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;
    let services = ctx.snapshot.services.get()?;
    let updated = updated_services(ctx)?;
    let plan = plan_of(stack)?;
    // The mount of a deployed service is the only record of the old options.
    let changed = Vec::from_iter(updated.iter().flat_map(|it| {
        let mounts = it.running.mounts.iter();
        mounts.filter_map(|mount| Some((it.running, mount, changed_option(it.plan, mount)?)))
    }));

    for volume in compose
        .resources
        .iter()
        .filter(|resource| is_local_volume(resource))
    {
        let name = volume.full_name(plan.stack.as_deref().unwrap_or_default());
        let Some((service, _, change)) = changed.iter().find(|(_, mount, _)| mount.source == name)
        else {
            continue;
        };

        let key = change.path.last().map_or("", String::as_str);
        let [old, new] = [&change.old, &change.new].map(|it| it.as_deref().unwrap_or("not set"));
        let line_number = volume
            .driver_opts
            .get(key)
            .map_or(volume.key.line, |it| it.line);
        let summary = format!(
            "volume {name} keeps its old options on the nodes that have it: {key} is {old}, not {new}"
        );
        let next = format!("{}_v2", volume.key.value);
        out.report(
            Subject::Cluster,
            summary,
            quote_stack_line(stack, line_number),
        )
        .with(Evidence::value(
            services,
            format!("{} mounts {name} with {key}: {old}", service.name),
        ))
        .remedy(edit!(
            "stack/rename-volume",
            &file_and_line(stack, volume.key.line),
            key = volume.key.value,
            next
        ));
    }
    Ok(())
}

/// A volume without a driver name uses the local driver.
fn is_local(driver: &str) -> bool {
    matches!(driver, "" | "local")
}

fn is_local_volume(resource: &StackResource) -> bool {
    resource.kind == Kind::Volume
        && !resource.external
        && is_local(resource.driver.as_deref().unwrap_or_default())
}

/// An option that the release changes, adds or removes, of a local volume that stays at its path.
fn changed_option<'a>(plan: &'a ServicePlan, mount: &Mount) -> Option<&'a PlannedChange> {
    let is_of_mount =
        |it: &&PlannedChange| it.part == Part::Mount && it.path.get(1) == Some(&mount.target);
    let mut changes = plan.changes.iter().filter(is_of_mount);
    let is_replaced = changes.clone().any(|it| it.path.len() == 2);
    let option = changes.find(|it| it.path.get(2).is_some_and(|key| key == "driver_opts"));
    option.filter(|_| !is_replaced && is_local(&mount.driver))
}
