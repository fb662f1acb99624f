mod diagnosis;

use diagnosis::Scheduling;
use swarm_facts::Availability;
use swarm_facts::only;
use swarm_facts::service::{Service, Task};
use swarm_facts::swarm::{Node, NodeState};
use swarm_model::placement::{accepts_tasks, satisfies_constraints};
use swarm_model::tasks::local_data::{data_holders, has_only_crashed_on};
use swarm_model::tasks::pending::{awaits_room, has_found_no_node};
use swarm_model::tasks::task_slots::{seconds_since, wanted_slots};
use swarm_model::{
    CheckContext, CheckResult, Condition, Evidence, Findings, Severity, Subject, Target,
};

check! {
    /// No node can run a task of the service.
    ///
    /// ## Why it matters
    /// The task stays `pending` until something changes. This happens if no node satisfies a constraint, or the matching
    /// nodes are down, drained or paused. It also happens if no node has the reserved memory or CPUs, another service holds
    /// the host port, or a plugin is missing on all nodes. A task that will fit once others have stopped counts as starting.
    ///
    /// ## How to fix it
    /// Give a node what the service requires (a label, availability or more resources), or relax the requirements.
    ///
    /// ## When it is wrong
    /// The service may be meant to wait until its node joins. Scale it to 0 until then.
    ///
    /// Source: swarmkit `manager/scheduler/filter.go`, `manager/constraint/constraint.go`.
    "service/unschedulable": Error, "no node can run a task of the service";
    healthy "the scheduler finds a node for every task";
    needs Services, Tasks, Nodes, Info;
    shows Scheduled;
    may rest on GossipKeys;
    it measures;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    // Without the tasks and the nodes, the result is unknown rather than healthy.
    ctx.snapshot.tasks.get()?;
    ctx.snapshot.nodes.get()?;

    for service in services.iter() {
        let is_global = service.replicas.is_none() && !service.job;
        if is_global {
            check_global_service(service, ctx, out)?;
        }
        check_pending_tasks(service, ctx, out)?;
    }
    Ok(())
}

fn check_pending_tasks<'a>(
    service: &'a Service,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let slots = wanted_slots(service, ctx);
    let waiting: Vec<&Task> = slots
        .iter()
        .filter_map(|slot| slot.current())
        .filter(|task| has_found_no_node(task, ctx) && !awaits_room(task, ctx))
        .collect();
    let Some(first) = waiting.first() else {
        return Ok(());
    };

    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;
    let nodes = ctx.snapshot.nodes.get()?;
    let mut diagnosis = scheduling_of(service, ctx).diagnose(first);

    let affected = if waiting.len() == slots.len() {
        service.name.clone()
    } else {
        format!(
            "{} of {} tasks of {}",
            waiting.len(),
            slots.len(),
            service.name
        )
    };
    let summary = format!(
        "{affected} cannot be scheduled because {}",
        diagnosis.reason
    );
    let shown = format!(
        "task {}: pending for {} s: {}",
        first.id,
        seconds_since(first.created, ctx),
        first.error
    );
    let finding = out.report(
        Subject::Service(service.name.clone()),
        summary,
        Evidence::value(tasks, shown),
    );

    if !service.placement.constraints.is_empty() {
        let shown = format!(
            "{}: constraints {}",
            service.name,
            service.placement.constraints.join(", ")
        );
        finding.with(Evidence::value(services, shown));
    }
    for shown in std::mem::take(&mut diagnosis.node_evidence) {
        finding.with(Evidence::value(nodes, shown));
    }
    let unavailable = nodes.iter().filter(|node| {
        satisfies_constraints(&service.placement.constraints, node) && !accepts_tasks(node)
    });
    finding.on_nodes(unavailable.map(|node| node.name.clone()));
    // The nodes of an earlier swarm on this manager are in no list. Only their gossip shows that they exist.
    if names_unknown_host(service, nodes) {
        finding.may_be_caused_by(Condition::GossipKeys);
    }

    finding.remedy(diagnosis.remedy(service));
    Ok(())
}

/// Whether a constraint asks for a hostname, a label or a role that no node of this swarm has.
fn names_unknown_host(service: &Service, nodes: &[Node]) -> bool {
    service.placement.constraints.iter().any(|constraint| {
        let is_about_membership = ["node.hostname", "node.labels.", "node.role"]
            .iter()
            .any(|key| constraint.trim_start().starts_with(key));
        let alone = std::slice::from_ref(constraint);
        is_about_membership && !nodes.iter().any(|node| satisfies_constraints(alone, node))
    })
}

fn scheduling_of<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> Scheduling<'a> {
    let nodes = ctx.snapshot.nodes.items();
    Scheduling {
        service,
        nodes,
        tasks: ctx.snapshot.tasks.items(),
        own_tasks: ctx.tasks_of(service).collect(),
        all_services: ctx.snapshot.services.items(),
        manager: Target::manager(ctx.manager()),
        data_node: find_data_node(service, nodes, ctx),
    }
}

/// If no available node fits a global service, swarm creates no task at all and shows 0/0.
fn check_global_service<'a>(
    service: &'a Service,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let nodes = ctx.snapshot.nodes.get()?;

    let constraints = &service.placement.constraints;
    let matching: Vec<&Node> = nodes
        .iter()
        .filter(|node| satisfies_constraints(constraints, node))
        .collect();
    let is_drained = |node: &Node| node.availability == Availability::Drain;
    let is_swarm_drained = nodes.iter().any(is_drained)
        && nodes
            .iter()
            .all(|node| is_drained(node) || node.state == NodeState::Down);
    // Without constraints every node matches, so the service is reported only if the whole swarm is drained.
    let is_restricted = !constraints.is_empty() || is_swarm_drained;
    if !is_restricted || matching.iter().any(|node| accepts_tasks(node)) {
        return Ok(());
    }

    let scheduling = scheduling_of(service, ctx);
    let mut diagnosis = if matching.is_empty() {
        scheduling.explain_constraints()
    } else {
        scheduling.explain_unavailable_nodes(&matching)
    };
    let summary = format!(
        "the global service {} cannot be scheduled because {}",
        service.name, diagnosis.reason
    );
    let shown = match &constraints[..] {
        [] => format!("{}: global", service.name),
        all => format!("{}: global, constraints {}", service.name, all.join(", ")),
    };

    let finding = out.report(
        Subject::Service(service.name.clone()),
        summary,
        Evidence::value(services, shown),
    );
    // An error if a drain of the whole swarm has stopped the service. Otherwise it may just be waiting for its node.
    let is_stopped_by_drain = is_swarm_drained && !matching.is_empty();
    if !is_stopped_by_drain {
        finding.severity(Severity::Warning);
    }
    for shown in std::mem::take(&mut diagnosis.node_evidence) {
        finding.with(Evidence::value(nodes, shown));
    }
    finding.on_nodes(matching.iter().map(|node| node.name.clone()));
    finding.remedy(diagnosis.remedy(service));
    Ok(())
}

/// The node that has the local volume of a service: the one on which the service has worked, or else the only one on which the
/// volume was seen, or the only node of the swarm.
fn find_data_node<'a>(
    service: &'a Service,
    nodes: &'a [Node],
    ctx: &CheckContext<'a>,
) -> Option<&'a Node> {
    let mount = service
        .mounts
        .iter()
        .find(|mount| mount.is_local_volume())?;

    let mut holders = data_holders(service, ctx);
    if !holders.is_empty() {
        return only(holders).filter(|holder| accepts_tasks(holder));
    }

    for host in &ctx.snapshot.hosts {
        let has_volume = match host.volumes.peek() {
            Some(volumes) => volumes.iter().any(|volume| volume.name == mount.source),
            // The node's volumes were not listed.
            None => nodes.len() == 1,
        };
        if has_volume {
            holders.extend(
                nodes
                    .iter()
                    .find(|node| node.name == host.name && accepts_tasks(node)),
            );
        }
    }
    only(holders).filter(|holder| nodes.len() == 1 || !has_only_crashed_on(holder, service, ctx))
}
