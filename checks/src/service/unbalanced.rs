use swarm_facts::service::{Service, Task};
use swarm_facts::swarm::Node;
use swarm_facts::{SignedDuration, TaskState};
use swarm_model::placement::{is_open, satisfies};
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
    /// If the other nodes lack something that swarm does not know, such as the data of a local volume.
    ///
    /// Source: moby#24103; Docker docs "Administer and maintain a swarm", section "Force the swarm to rebalance".
    "service/unbalanced": Info, "all tasks of a service run on one node";
    healthy "no service that could spread has stayed on one node";
    needs Services, Tasks, Nodes;
    shows Placement;
    for each Cluster: run
}

/// How long the tasks run where they are before it counts.
const MIN_TASK_AGE: SignedDuration = SignedDuration::from_mins(15);

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;
    let nodes = ctx.snapshot.nodes.get()?;
    for service in services.iter().filter(|service| may_spread(service)) {
        let own = || ctx.tasks_of(service);
        let running: Vec<&Task> = own()
            .filter(|task| task.state == TaskState::Running && task.desired == TaskState::Running)
            .collect();
        let Some(first) = running.first() else {
            continue;
        };
        if running.len() <= 1 {
            continue;
        }
        let together = running.iter().all(|task| task.node == first.node);
        let settled = running
            .iter()
            .all(|task| ctx.age_of(task.since) > MIN_TASK_AGE)
            && ctx.age_of(service.updated) > MIN_TASK_AGE;
        if !together || !settled {
            continue;
        }
        let Some(node) = nodes
            .iter()
            .find(|node| first.node.as_ref() == Some(&node.id))
        else {
            continue;
        };
        let free: Vec<&Node> = nodes
            .iter()
            .filter(|other| {
                other.id != node.id
                    && is_open(other)
                    && satisfies(&service.placement.constraints, other)
            })
            .filter(|other| other.platform == node.platform)
            .collect();
        if free.is_empty() {
            continue;
        }
        let names: Vec<&str> = free.iter().take(8).map(|node| node.name.as_str()).collect();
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

/// Whether swarm would spread the tasks of the service: nothing ties them to a node but its constraints.
fn may_spread(service: &Service) -> bool {
    let reserves = service.reserved.memory_bytes > 0
        || service.reserved.nano_cpus > 0
        || !service.reserved_kinds.is_empty();
    service.replicas.is_some_and(|replicas| replicas > 1)
        && !service.job
        && !reserves
        && service.mounts.is_empty()
        && service.ports.iter().all(|port| port.ingress)
}
