use super::{
    constraints_of, file_and_line, parsed_compose, quote_stack_line, subject_of, surroundings,
};
use swarm_facts::stack::{Stack, StackMount, StackService, WithLine};
use swarm_facts::swarm::Node;
use swarm_facts::{Host, Sourced};
use swarm_model::placement::{accepts_tasks, satisfies_constraints};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// A path that a service mounts does not exist on this node.
    ///
    /// ## Why it matters
    /// Swarm creates no directory for a bind mount. A task on a node without the path is rejected with "bind source path
    /// does not exist". A relative path starts in the folder of the stack file, on every node.
    ///
    /// ## How to fix it
    /// Create the path on every node on which the task may run, constrain the service to the nodes that have it, or use
    /// a config, a secret or a volume.
    ///
    /// ## When it is wrong
    /// Only this node can be examined. For other nodes the result is incomplete.
    ///
    /// Source: moby `volume/mounts/linux_parser.go`; docker/cli `cli/compose/loader/volume.go`.
    "stack/bind-source-missing": Error, "a path that a service mounts does not exist on the node";
    healthy "every mounted path exists on this node";
    needs Stack, Nodes, Info;
    it predicts;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;
    // The check is inconclusive if the stack's surroundings could not be read.
    surroundings(stack)?;
    let nodes = ctx.snapshot.nodes.get()?;
    let local_node = ctx.node_of(host)?;

    for service in &compose.services {
        let constraints = constraints_of(service);
        let may_run_on =
            |node: &Node| accepts_tasks(node) && satisfies_constraints(&constraints, node);
        let binds: Vec<_> = service
            .mounts
            .iter()
            .filter(|mount| mount.value.bind)
            .collect();
        if binds.is_empty() {
            continue;
        }

        if local_node.is_some_and(may_run_on) {
            for mount in &binds {
                check_mount(mount, service, stack, host, out)?;
            }
        }

        let unchecked_nodes: Vec<&str> = nodes
            .iter()
            .filter(|node| may_run_on(node) && local_node.is_none_or(|local| local.id != node.id))
            .map(|node| node.name.as_str())
            .collect();
        if !unchecked_nodes.is_empty() {
            let reason = format!(
                "the mounted paths were not checked on {}",
                unchecked_nodes.join(", ")
            );
            out.inconclusive(subject_of(service), stack.not_asked(reason));
        }
    }
    Ok(())
}

fn check_mount(
    mount: &WithLine<StackMount>,
    service: &StackService,
    stack: &Sourced<Stack>,
    host: &Host,
    out: &mut Findings<'_>,
) -> CheckResult {
    let known = stack.surroundings.get()?;
    let path = stack.path(&mount.value.source);
    // `paths` has only the paths that were looked up on this node.
    let Some(&exists) = known.paths.get(&path) else {
        let reason = format!("the mounted paths were not checked on {}", host.name);
        out.inconclusive(subject_of(service), stack.not_asked(reason));
        return Ok(());
    };
    if exists {
        return Ok(());
    }

    let name = &service.name.value;
    // Only the program that listens on a socket can create it.
    let remedy = if path.ends_with(".sock") {
        edit!(
            "stack/mount-socket",
            &file_and_line(stack, mount.line),
            here = host.name
        )
    } else {
        remedy!("stack/create-bind-source", host, path, name)
    };

    let summary = format!(
        "{name} mounts {path}, which does not exist on {}",
        host.name
    );
    out.report(
        subject_of(service),
        summary,
        quote_stack_line(stack, mount.line),
    )
    .with(Evidence::absent(
        known,
        format!("no {path} on {}", host.name),
    ))
    .on_nodes([host.name.clone()])
    .remedy(remedy);
    Ok(())
}
