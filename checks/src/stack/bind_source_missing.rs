use super::{compose, file_and_line, line, subject, surroundings};
use swarm_facts::Host;
use swarm_model::placement::{is_open, satisfies};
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
    let compose = compose(stack)?;
    let known = surroundings(stack)?;
    let nodes = ctx.snapshot.nodes.get()?;
    let here = ctx.node_of(host)?;
    for service in &compose.services {
        let constraints: Vec<String> = service
            .constraints
            .iter()
            .map(|c| c.value.clone())
            .collect();
        let may = |node: &swarm_facts::swarm::Node| is_open(node) && satisfies(&constraints, node);
        let binds: Vec<_> = service
            .mounts
            .iter()
            .filter(|mount| mount.value.bind)
            .collect();
        if binds.is_empty() {
            continue;
        }
        if here.is_some_and(may) {
            for mount in &binds {
                let path = stack.path(&mount.value.source);
                let Some(exists) = known.paths.get(&path) else {
                    let reason = format!("the mounted paths were not checked on {}", host.name);
                    out.inconclusive(subject(service), stack.not_asked(reason));
                    continue;
                };
                if *exists {
                    continue;
                }
                let name = &service.name.value;
                let summary = format!(
                    "{name} mounts {path}, which does not exist on {}",
                    host.name
                );
                let what = format!("no {path} on {}", host.name);
                let finding = out.report(subject(service), summary, line(stack, mount.line));
                finding.with(Evidence::absent(stack.surroundings.get()?, what));
                finding.on_nodes([host.name.clone()]);
                // Only the program that listens at a socket creates it.
                if path.ends_with(".sock") {
                    finding.remedy(edit!(
                        "stack/mount-socket",
                        &file_and_line(stack, mount.line),
                        here = host.name
                    ));
                    continue;
                }
                finding.remedy(remedy!("stack/create-bind-source", host, path, name));
            }
        }
        let elsewhere: Vec<&str> = nodes
            .iter()
            .filter(|node| may(node) && here.is_none_or(|h| h.id != node.id))
            .map(|node| node.name.as_str())
            .collect();
        if !elsewhere.is_empty() {
            let reason = format!(
                "the mounted paths were not checked on {}",
                elsewhere.join(", ")
            );
            out.inconclusive(subject(service), stack.not_asked(reason));
        }
    }
    Ok(())
}
