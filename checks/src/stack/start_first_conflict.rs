use super::{file_and_line, image_of, parsed_compose, quote_stack_line, subject_of};
use swarm_facts::stack::StackService;
use swarm_model::apps::workload::is_stateful;
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// An update starts the new task first, and both tasks need the same port or data.
    ///
    /// ## Why it matters
    /// With `order: start-first` the old and the new task run together. A host port can only be held by one of them on a
    /// node, so the update waits. Two tasks of a database that write to one volume damage the data, or the second does not
    /// start.
    ///
    /// ## How to fix it
    /// Use `order: stop-first`, which is the default.
    ///
    /// ## When it is wrong
    /// If there are more nodes than tasks and only the port conflicts, the new task can run on another node.
    ///
    /// Source: swarmkit `manager/orchestrator/update/updater.go`, `manager/scheduler/filter.go` (`HostPortFilter`).
    "stack/start-first-conflict": Warning, "an update starts a second task that needs the same port or data";
    healthy "no update of the stack starts two tasks that need the same port or data";
    needs Stack;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for service in &parsed_compose(stack)?.services {
        let Some(order) = &service.start_first else {
            continue;
        };
        let Some((line_number, resource)) = find_exclusive_resource(service) else {
            continue;
        };

        let name = &service.name.value;
        // With one replica per node, the two tasks never share a node, and so neither a port nor a local volume.
        let summary = if service.max_replicas.value == 1 {
            format!(
                "an update of {name} stalls unless another node is free, because of start-first with max_replicas_per_node: 1"
            )
        } else {
            format!(
                "an update of {name} starts the new task before the old one stops (order: start-first), but both need {resource}"
            )
        };
        out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, order.line),
        )
        .with(quote_stack_line(stack, line_number))
        .remedy(edit!(
            "stack/stop-first",
            &file_and_line(stack, order.line),
            name
        ));
    }
    Ok(())
}

/// Returns the line and a description of a host port or a database's mount, which only one task can use at a time.
fn find_exclusive_resource(service: &StackService) -> Option<(u32, String)> {
    for port in &service.ports {
        if !port.value.ingress
            && let Some(published) = port.value.published
        {
            return Some((port.line, format!("host port {published}")));
        }
    }

    if !is_stateful(image_of(service)) {
        return None;
    }
    // An anonymous volume has no source, and each task gets its own.
    let mount = service
        .mounts
        .iter()
        .find(|mount| !mount.value.source.is_empty())?;
    Some((
        mount.line,
        format!("the data stored in {}", mount.value.source),
    ))
}
