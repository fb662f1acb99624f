use super::{constraints_of, file_and_line, parsed_compose, quote_stack_line, subject_of};
use std::collections::BTreeSet;
use swarm_facts::plan::{Action, Tasks};
use swarm_facts::stack::{Compose, Stack, StackService, WithLine};
use swarm_facts::swarm::{Node, NodeState};
use swarm_facts::workload::Part;
use swarm_facts::{Availability, Sourced};
use swarm_model::phrase::joined;
use swarm_model::placement::{Constraint, accepts_tasks, closed_because, satisfies_constraints};
use swarm_model::{CheckContext, CheckResult, Evidence, Finding, Findings};

check! {
    /// No node of this swarm can run the tasks of a service.
    ///
    /// ## Why it matters
    /// The deployment succeeds, but the tasks stay `pending`. This happens if a constraint names a node or label that does
    /// not exist, or the matching nodes are drained or down. It also happens if the service reserves more than any node
    /// has, or asks for more tasks than the nodes are allowed to run.
    ///
    /// ## How to fix it
    /// Correct the constraint, add the label to a node, or require less.
    ///
    /// ## When it is wrong
    /// The node joins before the deployment, or the stack is for another swarm.
    ///
    /// Source: swarmkit `manager/constraint/constraint.go`, `manager/scheduler/filter.go`.
    "stack/unplaceable": Error, "no node can run the tasks of a service";
    healthy "the swarm has a node for every task of the stack";
    needs Stack, Nodes, Services, Networks;
    it predicts;
    for each Cluster: run
}

const MAX_NODES_IN_EVIDENCE: usize = 8;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;

    // A constraint with an unknown key matches no node, so this needs no node list.
    for service in &compose.services {
        check_constraint_keys(service, stack, out);
    }

    let nodes = ctx.snapshot.nodes.get()?;
    // A paused node is an obstacle only for new tasks, which the plan finds by these lists.
    if nodes.iter().any(is_paused) {
        ctx.snapshot.services.get()?;
        for host in &ctx.snapshot.hosts {
            host.networks.get()?;
        }
    }
    let untouched = services_without_new_tasks(stack);
    for service in &compose.services {
        let is_reported = service
            .constraints
            .iter()
            .any(|text| has_unknown_key(text) || is_refused(text, compose));
        if !is_reported {
            let keeps_tasks = untouched.contains(service.name.value.as_str());
            check_placement(service, keeps_tasks, nodes, stack, out);
        }
    }
    Ok(())
}

/// The keys of the deployed services for which the release starts no task.
fn services_without_new_tasks(stack: &Stack) -> BTreeSet<&str> {
    let Some(plan) = &stack.plan else {
        return BTreeSet::new();
    };
    plan.services
        .iter()
        .filter(|it| it.action != Action::Create && it.tasks == Tasks::Stay)
        .filter(|it| {
            it.changes
                .iter()
                .all(|change| change.part != Part::Replicas)
        })
        .map(|it| plan.key_of(&it.name))
        .collect()
}

/// Whether the node takes no new tasks, but goes on running those that it has.
fn is_paused(node: &Node) -> bool {
    node.availability == Availability::Pause && node.state == NodeState::Ready
}

fn has_unknown_key(constraint: &WithLine<String>) -> bool {
    Constraint::parse(&constraint.value).is_some_and(|constraint| !constraint.is_known())
}

/// Whether swarm refuses the constraint, which `stack/malformed` reports.
fn is_refused(constraint: &WithLine<String>, compose: &Compose) -> bool {
    compose
        .faults
        .iter()
        .any(|fault| fault.line == constraint.line)
}

fn check_constraint_keys(service: &StackService, stack: &Sourced<Stack>, out: &mut Findings<'_>) {
    let Some(text) = service
        .constraints
        .iter()
        .find(|text| has_unknown_key(text))
    else {
        return;
    };

    let name = &service.name.value;
    let summary = format!(
        "{name} cannot be scheduled because the constraint {} has an unknown key",
        text.value
    );
    out.report(
        subject_of(service),
        summary,
        quote_stack_line(stack, text.line),
    )
    .remedy(edit!(
        "stack/correct-constraint",
        &file_and_line(stack, text.line),
        name
    ));
}

fn check_placement(
    service: &StackService,
    keeps_tasks: bool,
    nodes: &Sourced<Vec<Node>>,
    stack: &Sourced<Stack>,
    out: &mut Findings<'_>,
) {
    let constraints = constraints_of(service);
    let matching: Vec<&Node> = nodes
        .iter()
        .filter(|node| satisfies_constraints(&constraints, node))
        .collect();
    let available: Vec<&Node> = matching
        .iter()
        .copied()
        .filter(|node| accepts_tasks(node) || (keeps_tasks && is_paused(node)))
        .collect();
    let name = &service.name.value;
    let obstacle = find_unmet_constraint(service, nodes, &matching, &available)
        .or_else(|| find_lack_of_capacity(service, &available));
    let Some((line_number, reason)) = obstacle else {
        return;
    };

    let finding = out.report(
        subject_of(service),
        format!("{name} cannot be scheduled because {reason}"),
        quote_stack_line(stack, line_number),
    );
    add_node_evidence(finding, service, nodes);
    finding.on_nodes(
        matching
            .iter()
            .filter(|node| !accepts_tasks(node))
            .map(|node| node.name.clone()),
    );
    finding.remedy(edit!(
        "stack/relax-requirement",
        &file_and_line(stack, line_number),
        name
    ));
}

/// Returns the line and the reason, if no available node satisfies the constraints.
fn find_unmet_constraint(
    service: &StackService,
    nodes: &[Node],
    matching: &[&Node],
    available: &[&Node],
) -> Option<(u32, String)> {
    for text in &service.constraints {
        if let Some(constraint) = Constraint::parse(&text.value)
            && !nodes.iter().any(|node| constraint.holds(node))
        {
            return Some((text.line, format!("no node matches {}", text.value)));
        }
    }

    let first_line = service
        .constraints
        .first()
        .map_or(service.name.line, |text| text.line);
    if matching.is_empty() {
        return Some((first_line, "no node satisfies all its constraints".into()));
    }
    if available.is_empty() {
        let node_states = joined(
            matching
                .iter()
                .filter_map(|node| Some(format!("{} is {}", node.name, closed_because(node)?))),
        );
        return Some((
            first_line,
            format!("the matching nodes accept no tasks ({node_states})"),
        ));
    }
    None
}

/// Returns the line and the reason, if the available nodes are too small or too few.
fn find_lack_of_capacity(service: &StackService, available: &[&Node]) -> Option<(u32, String)> {
    let largest_memory = available
        .iter()
        .map(|node| node.resources.memory_bytes)
        .max()
        .unwrap_or(0);
    let most_cpus = available
        .iter()
        .map(|node| node.resources.nano_cpus)
        .max()
        .unwrap_or(0);
    let asked = service.reserved.value;

    if asked.memory_bytes > largest_memory {
        let mib = |bytes: i64| bytes / (1 << 20);
        let reason = format!(
            "each task reserves {} MiB, but no matching node has more than {} MiB",
            mib(asked.memory_bytes),
            mib(largest_memory)
        );
        return Some((service.reserved.line, reason));
    }
    if asked.nano_cpus > most_cpus {
        let cpus = |nano: i64| nano as f64 / 1e9;
        let reason = format!(
            "each task reserves {} CPUs, but no matching node has more than {}",
            cpus(asked.nano_cpus),
            cpus(most_cpus)
        );
        return Some((service.reserved.line, reason));
    }

    let max_per_node = service.max_replicas.value;
    let wanted = service.replicas.value;
    let is_limited = max_per_node > 0;
    let places = max_per_node.saturating_mul(available.len() as u64);
    let exceeds_max_replicas = !service.global && is_limited && wanted > places;
    exceeds_max_replicas.then(|| {
        let reason = format!(
            "it needs {wanted} replicas, but {} nodes may run only {max_per_node} each",
            available.len()
        );
        (service.max_replicas.line, reason)
    })
}

/// For each constraint, shows the value that each node which fails it has for its key.
fn add_node_evidence(finding: &mut Finding, service: &StackService, nodes: &Sourced<Vec<Node>>) {
    for constraint in service
        .constraints
        .iter()
        .filter_map(|text| Constraint::parse(&text.value))
    {
        for node in nodes
            .iter()
            .take(MAX_NODES_IN_EVIDENCE)
            .filter(|node| !constraint.holds(node))
        {
            if let Some(found) = constraint.found_on(node) {
                let found = if found.is_empty() { "not set" } else { found };
                finding.with(Evidence::value(
                    nodes,
                    format!("{}: {}: {found}", node.name, constraint.key),
                ));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fraction_of_a_cpu_is_shown() {
        let mut service = StackService::default();
        service.reserved.value.nano_cpus = 2_500_000_000;
        let (_, reason) = find_lack_of_capacity(&service, &[]).unwrap();
        assert_eq!(
            reason,
            "each task reserves 2.5 CPUs, but no matching node has more than 0"
        );
    }
}
