use super::{
    constraints_of, image_of, parsed_compose, quote_stack_line, stack_file_names, subject_of,
};
use std::collections::BTreeMap;
use swarm_facts::Sourced;
use swarm_facts::stack::{Compose, Kind, Stack, StackMount, StackResource, StackService};
use swarm_facts::swarm::Node;
use swarm_model::apps::workload::is_stateful;
use swarm_model::phrase::joined;
use swarm_model::placement::{accepts_tasks, satisfies_constraints};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Severity};

check! {
    /// A service has its data in a volume of one node, and its tasks may run on other nodes.
    ///
    /// ## Why it matters
    /// A volume of the local driver is on one node. When the task moves, swarm creates an empty volume of the same name on
    /// the other node: the service starts without its data. The same holds for an `external` volume, also one on NFS:
    /// `docker volume create` defines it on one node only, and the deployment does not check that it exists. The finding is
    /// a warning if two services mount the same local volume but their constraints keep them on different nodes.
    ///
    /// ## How to fix it
    /// Constrain the service to one node, for example by a node label, or use a volume on shared storage.
    ///
    /// ## When it is wrong
    /// The program replicates its data itself, or the data may be lost. An external volume exists on each node, or its volume
    /// plugin serves all nodes.
    ///
    /// Source: Docker docs, "Volumes": a local volume is not shared between the tasks of a service; moby#25202.
    "stack/local-volume": Info, "data in a local volume does not follow a task that moves";
    healthy "no service of the stack may move away from its data";
    needs Stack, Nodes;
    shows Data;
    for each Cluster: run
}

const MAX_NODES_IN_EVIDENCE: usize = 8;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;
    check_shared_volumes(stack, compose, out);

    let nodes = ctx.snapshot.nodes.get()?;
    for service in &compose.services {
        check_movable_service(service, nodes, stack, compose, out);
    }
    Ok(())
}

/// If the service may run on several nodes, reports its first external volume, and its first local volume with data.
fn check_movable_service(
    service: &StackService,
    nodes: &Sourced<Vec<Node>>,
    stack: &Sourced<Stack>,
    compose: &Compose,
    out: &mut Findings<'_>,
) {
    let constraints = constraints_of(service);
    let eligible: Vec<&Node> = nodes
        .iter()
        .filter(|node| accepts_tasks(node) && satisfies_constraints(&constraints, node))
        .collect();
    if eligible.len() < 2 {
        return;
    }

    let name = &service.name.value;
    let names = joined(
        eligible
            .iter()
            .take(MAX_NODES_IN_EVIDENCE)
            .map(|node| &node.name),
    );
    let candidates = Evidence::value(
        nodes,
        format!("nodes that satisfy its constraints: {names}"),
    );

    let external = service
        .mounts
        .iter()
        .find_map(|mount| Some((mount.line, external_name(&mount.value, compose)?)));
    if let Some((line_number, volume)) = external {
        let summary = format!(
            "{name} may run on {} nodes, and a node without the external volume {volume} creates an empty local one",
            eligible.len()
        );
        out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, line_number),
        )
        .with(candidates.clone())
        .confidence(Confidence::Medium)
        .remedy(edit!(
            "stack/provide-volume",
            &stack_file_names(stack),
            volume,
            name
        ));
    }

    // The tasks of a global service never move, and only a program that is known to store data has any to lose.
    if service.global || !is_stateful(image_of(service)) {
        return;
    }
    let Some(mount) = service
        .mounts
        .iter()
        .find(|mount| is_local(&mount.value, compose))
    else {
        return;
    };
    let volume = &mount.value.source;
    let summary = format!(
        "{name} keeps its data in the local volume {volume}, but may be scheduled on {} nodes",
        eligible.len()
    );
    out.report(
        subject_of(service),
        summary,
        quote_stack_line(stack, mount.line),
    )
    .with(candidates)
    .remedy(edit!(
        "stack/constrain-to-data",
        &stack_file_names(stack),
        name
    ));
}

/// Reports two programs that mount the same local volume and can never run on the same node.
fn check_shared_volumes(stack: &Sourced<Stack>, compose: &Compose, out: &mut Findings<'_>) {
    let mut first_users: BTreeMap<&str, &StackService> = BTreeMap::new();
    for service in &compose.services {
        for mount in service
            .mounts
            .iter()
            .filter(|mount| is_local(&mount.value, compose))
        {
            let volume = &mount.value.source;
            let first = *first_users.entry(volume).or_insert(service);
            // The members of a cluster often have one volume each, under the same name.
            let is_same_program = first.image.as_ref().map(|image| &image.value)
                == service.image.as_ref().map(|image| &image.value);
            if !is_same_program && cannot_share_node(first, service) {
                let name = &service.name.value;
                let other = &first.name.value;
                let summary = format!(
                    "{name} and {other} cannot share the local volume {volume} because they run on different nodes"
                );
                out.report(
                    subject_of(service),
                    summary,
                    quote_stack_line(stack, mount.line),
                )
                .severity(Severity::Warning)
                .remedy(edit!(
                    "stack/share-volume",
                    &stack_file_names(stack),
                    name,
                    other,
                    volume
                ));
            }
        }
    }
}

/// Whether the constraints contradict each other: `key==a` with `key==b`, or `key==a` with `key!=a`.
fn cannot_share_node(left: &StackService, right: &StackService) -> bool {
    let constraints: Vec<String> = left
        .constraints
        .iter()
        .chain(&right.constraints)
        .map(|text| text.value.replace(' ', "").to_lowercase())
        .collect();

    let mut required = BTreeMap::new();
    for (key, value) in constraints.iter().filter_map(|text| text.split_once("==")) {
        if required
            .insert(key, value)
            .is_some_and(|earlier| earlier != value)
        {
            return true;
        }
    }

    let mut excluded = constraints.iter().filter_map(|text| text.split_once("!="));
    excluded.any(|(key, value)| required.get(key) == Some(&value))
}

/// The definition of the named volume of a mount.
fn volume_of<'a>(mount: &StackMount, compose: &'a Compose) -> Option<&'a StackResource> {
    compose.resources.iter().find(|resource| {
        !mount.bind && resource.kind == Kind::Volume && resource.key.value == mount.source
    })
}

/// The name that the volume of a mount has on the nodes, if it is external.
fn external_name<'a>(mount: &StackMount, compose: &'a Compose) -> Option<&'a str> {
    let volume = volume_of(mount, compose).filter(|volume| volume.external)?;
    Some(volume.name.as_deref().unwrap_or(&volume.key.value))
}

/// Whether the mount is a named volume that the stack creates on the disk of a node. A volume with `driver_opts` does not
/// count, because they may name a server, such as one for NFS.
fn is_local(mount: &StackMount, compose: &Compose) -> bool {
    volume_of(mount, compose).is_some_and(|volume| {
        !volume.external
            && volume
                .driver
                .as_deref()
                .is_none_or(|driver| driver == "local")
            && volume.driver_opts.is_empty()
    })
}
