use super::{deployed_services, file_and_line, parsed_compose, quote_stack_line};
use swarm_facts::service::{Mount, Service};
use swarm_facts::stack::{Kind, StackResource};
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
    let running: Vec<_> = deployed_services(stack, compose, services)
        .map(|(_, service)| service)
        .collect();

    for volume in compose
        .resources
        .iter()
        .filter(|resource| resource.kind == Kind::Volume && !resource.external)
    {
        // In the swarm the volume is called `STACK_KEY`, unless the file sets its name. The stack's name is known only
        // from a deployed service.
        let stack_name = running.first().and_then(|service| service.stack());
        let Some(name) = volume.name_in(stack_name) else {
            continue;
        };
        // The mount of a deployed service is the only record of the old options.
        let Some((service, mount)) = find_mount(&name, &running) else {
            continue;
        };
        let Some((key, line_number)) = find_changed_option(volume, mount) else {
            continue;
        };

        let old = mount.options.get(key).map_or("not set", String::as_str);
        let new = volume
            .driver_opts
            .get(key)
            .map_or("not set", |value| value.value.as_str());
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

fn find_mount<'a>(volume: &str, services: &[&'a Service]) -> Option<(&'a Service, &'a Mount)> {
    for service in services {
        for mount in &service.mounts {
            if mount.kind == "volume" && mount.source == volume {
                return Some((service, mount));
            }
        }
    }
    None
}

/// Returns the key and the line of an option of a local volume that the file changes, adds or removes.
fn find_changed_option<'a>(volume: &'a StackResource, mount: &'a Mount) -> Option<(&'a str, u32)> {
    // A volume without a driver name uses the local driver.
    let is_local = |driver: &str| matches!(driver, "" | "local");
    if !is_local(&mount.driver) || !is_local(volume.driver.as_deref().unwrap_or_default()) {
        return None;
    }

    for (key, value) in &volume.driver_opts {
        if mount.options.get(key) != Some(&value.value) {
            return Some((key, value.line));
        }
    }
    let removed = mount
        .options
        .keys()
        .find(|key| !volume.driver_opts.contains_key(*key))?;
    Some((removed, volume.key.line))
}
