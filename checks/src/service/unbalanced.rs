use swarm_facts::service::{Service, Task};
use swarm_facts::swarm::Node;
use swarm_facts::{SignedDuration, TaskState};
use swarm_model::placement::{accepts_tasks, satisfies_constraints};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target};

check! {
    /// All tasks of a service run on one node, while another node that could run them has none.
    ///
    /// ## Why it matters
    /// Swarm never moves a running task. After a node was down and came back, its former tasks stay where they were restarted:
    /// the service has no redundancy, and one node has all the load.
    ///
    /// ## How to fix it
    /// `docker service update --force` starts the tasks again, one after the other, and spreads them.
    ///
    /// ## When it is wrong
    /// The other nodes lack something that swarm does not know about, such as the data of a local volume.
    ///
    /// Source: moby#24103; Docker docs "Administer and maintain a swarm", section "Force the swarm to rebalance".
    "service/unbalanced": Info, "all tasks of a service run on one node";
    healthy "no service that could spread has stayed on one node";
    needs Services, Tasks, Nodes;
    shows Placement;
    for each Cluster: run
}

/// The tasks must have run for this long before they are reported.
const MIN_TASK_AGE: SignedDuration = SignedDuration::from_mins(15);
const MAX_LISTED_NODES: usize = 8;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;
    let nodes = ctx.snapshot.nodes.get()?;

    for service in services.iter().filter(|service| may_spread(service)) {
        let running: Vec<&Task> = ctx
            .tasks_of(service)
            .filter(|task| task.state == TaskState::Running && task.desired == TaskState::Running)
            .collect();
        let Some(node) = common_node(&running, nodes) else {
            continue;
        };
        let spare_nodes: Vec<&Node> = nodes
            .iter()
            .filter(|other| could_take_over(other, node, service))
            .collect();
        if spare_nodes.is_empty() || !has_settled(service, &running, ctx) {
            continue;
        }

        let names: Vec<&str> = spare_nodes
            .iter()
            .take(MAX_LISTED_NODES)
            .map(|node| node.name.as_str())
            .collect();
        let all = if running.len() == 2 {
            "both".to_owned()
        } else {
            format!("all {}", running.len())
        };
        let summary = format!("{all} tasks of {} run on {}", service.name, node.name);
        let shown = format!("{} running tasks on {}", running.len(), node.name);
        out.report(
            Subject::Service(service.name.clone()),
            summary,
            Evidence::value(tasks, shown),
        )
        .with(Evidence::value(
            nodes,
            format!("nodes that could run a task: {}", names.join(", ")),
        ))
        .remedy(remedy!(
            "service/spread-tasks",
            Target::AnyManager,
            service = service.name
        ));
    }
    Ok(())
}

/// If there are several tasks and all run on one node, returns that node.
fn common_node<'a>(tasks: &[&Task], nodes: &'a [Node]) -> Option<&'a Node> {
    let [first, _, ..] = tasks else {
        return None;
    };
    if tasks.iter().any(|task| task.node != first.node) {
        return None;
    }
    nodes
        .iter()
        .find(|node| first.node.as_ref() == Some(&node.id))
}

fn has_settled(service: &Service, tasks: &[&Task], ctx: &CheckContext<'_>) -> bool {
    ctx.age_of(service.updated) > MIN_TASK_AGE
        && tasks
            .iter()
            .all(|task| ctx.age_of(task.since) > MIN_TASK_AGE)
}

/// The same platform is required because the image is only known to run on that of the current node.
fn could_take_over(other: &Node, current: &Node, service: &Service) -> bool {
    other.id != current.id
        && accepts_tasks(other)
        && satisfies_constraints(&service.placement.constraints, other)
        && other.platform == current.platform
}

/// Whether swarm would spread the tasks of the service: nothing ties them to a node but its constraints.
fn may_spread(service: &Service) -> bool {
    let has_reservations = service.reserved.memory_bytes > 0
        || service.reserved.nano_cpus > 0
        || !service.reserved_kinds.is_empty();
    service.replicas.is_some_and(|replicas| replicas > 1)
        && !service.job
        && !has_reservations
        && service.mounts.is_empty()
        && service.ports.iter().all(|port| port.ingress)
}
