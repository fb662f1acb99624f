use super::{constraints_of, parsed_compose, quote_stack_line, stack_file_names, subject_of};
use swarm_facts::Sourced;
use swarm_facts::stack::{Stack, StackService};
use swarm_facts::swarm::Node;
use swarm_model::placement::{accepts_tasks, satisfies_constraints};
use swarm_model::workloads::Workload;
use swarm_model::workloads::engine_access::{flaws, needed_engine_access};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Severity};

check! {
    /// A service that reads or manages the swarm cannot reach the engine API that it needs.
    ///
    /// ## Why it matters
    /// Traefik's swarm provider and Portainer's agent talk to the engine through `/var/run/docker.sock`. Without the bind
    /// mount they find no service. Only managers list services: on a worker the swarm provider finds none. An agent
    /// whose cluster address is not `tasks.NAME` of its own service does not find the other agents.
    ///
    /// ## How to fix it
    /// Mount the socket, and constrain Traefik to managers with `node.role == manager`.
    ///
    /// ## When it is wrong
    /// A mounted configuration file names another endpoint. A service with a TCP endpoint is not judged.
    ///
    /// Source: Traefik docs, "Docker Swarm provider"; traefik/traefik#1545, #1361; Portainer docs, agent on swarm.
    "stack/engine-access": Error, "a service that manages the swarm cannot reach the engine API";
    healthy "every service that manages the swarm can reach the engine API";
    needs Stack, Nodes;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // First report what is wrong on any node, such as a missing socket mount. The rest is about running on a worker.
    super::report_flaws(flaws, ctx, out)?;

    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;
    let nodes = ctx.snapshot.nodes.get();

    for service in &compose.services {
        if let Some(access) = needed_engine_access(&Workload::planned(service))
            // The program needs the API of a manager, because it lists services.
            && access.manager
        {
            match nodes {
                Ok(nodes) => check_against_nodes(service, access.title, nodes, stack, out),
                Err(_) => check_constraints_alone(service, access.title, stack, out),
            }
        }
    }

    // Without the node list, the findings above stand, but the check is incomplete.
    nodes?;
    Ok(())
}

fn check_against_nodes(
    service: &StackService,
    program: &str,
    nodes: &Sourced<Vec<Node>>,
    stack: &Sourced<Stack>,
    out: &mut Findings<'_>,
) {
    let constraints = constraints_of(service);
    let worker = nodes.iter().find(|node| {
        !node.wants_manager && accepts_tasks(node) && satisfies_constraints(&constraints, node)
    });
    let Some(worker) = worker else { return };

    let name = &service.name.value;
    let summary = format!(
        "{name} runs {program}, but may be scheduled on worker {}",
        worker.name
    );
    out.report(
        subject_of(service),
        summary,
        quote_stack_line(stack, service.name.line),
    )
    .with(Evidence::value(
        nodes,
        format!("{}: role worker", worker.name),
    ))
    .remedy(constrain_to_managers(stack, name));
}

/// Without the node list it is unknown whether the swarm has workers, so these findings are not errors.
fn check_constraints_alone(
    service: &StackService,
    program: &str,
    stack: &Sourced<Stack>,
    out: &mut Findings<'_>,
) {
    let name = &service.name.value;
    let constraints = constraints_of(service);
    let evidence = quote_stack_line(stack, service.name.line);

    if !constraints.iter().any(|text| may_select_managers(text)) {
        let summary = format!("{name} runs {program}, but no constraint keeps it on managers");
        out.report(subject_of(service), summary, evidence)
            .severity(Severity::Warning)
            .confidence(Confidence::Medium)
            .remedy(constrain_to_managers(stack, name));
    } else if constraints
        .iter()
        .all(|text| text.starts_with("node.labels."))
    {
        let summary = format!(
            "{name} runs {program}, which works only if every node with its label is a manager"
        );
        out.report(subject_of(service), summary, evidence)
            .severity(Severity::Info)
            .remedy(constrain_to_managers(stack, name));
    }
}

fn may_select_managers(constraint: &str) -> bool {
    let constraint = constraint.replace(' ', "");
    match constraint.strip_prefix("node.role") {
        Some(role) => matches!(role, "==manager" | "!=worker"),
        // A node's name or label may be that of a manager.
        None => constraint.contains("==") && !constraint.starts_with("node.platform"),
    }
}

fn constrain_to_managers(stack: &Sourced<Stack>, name: &str) -> Remedy {
    edit!(
        "stack/constrain-to-managers",
        &stack_file_names(stack),
        name
    )
}
