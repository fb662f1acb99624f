use swarm_facts::TaskState;
use swarm_facts::service::Service;
use swarm_model::placement::has_to_run;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target, shell_quote};

check! {
    /// Managers run tasks of replicated services although there are workers.
    ///
    /// ## Why it matters
    /// A task that uses all CPU, memory or disk of a manager delays raft: the leader changes, or the swarm loses its quorum.
    /// A program that is reached from the Internet runs on a host with the keys of the swarm.
    ///
    /// ## How to fix it
    /// Drain the managers, or constrain the services to workers.
    ///
    /// ## When it is wrong
    /// In a small swarm whose managers have room.
    ///
    /// Source: Docker docs "Administer and maintain a swarm of Docker Engines", section "Run manager-only nodes".
    "posture/managers-run-tasks": Info, "managers run tasks of services";
    healthy "the managers run no tasks of replicated services";
    needs Nodes, Services, Tasks;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let nodes = ctx.snapshot.nodes.get()?;
    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;
    let workers = nodes.iter().filter(|node| node.manager.is_none()).count();
    for node in nodes
        .iter()
        .filter(|node| node.manager.is_some() && workers > 0)
    {
        let here = |service| {
            let mut own = ctx
                .tasks_of(service)
                .filter(|task| task.state == TaskState::Running);
            own.any(|task| task.node.as_ref() == Some(&node.id))
        };
        let run: Vec<_> = services
            .iter()
            .filter(|service| service.replicas.is_some() && here(*service))
            .collect();
        if run.is_empty() {
            continue;
        }
        // Draining the manager would stop what has to run there.
        let fits_worker = |service: &&&Service| {
            nodes
                .iter()
                .any(|node| node.manager.is_none() && has_to_run(service, node))
                && service.mounts.iter().all(|mount| mount.kind == "tmpfs")
        };
        let constrain = |service: &&Service| {
            format!(
                "docker service update -d --constraint-add node.role==worker {}",
                shell_quote(&service.name)
            )
        };
        let public = run.iter().any(|service| !service.ports.is_empty());
        let names: Vec<&str> = run
            .iter()
            .take(8)
            .map(|service| service.name.as_str())
            .collect();
        let what = if public {
            ", one of which publishes a port"
        } else {
            ""
        };
        let summary = format!(
            "manager {} runs tasks of {}{what}",
            node.name,
            swarm_model::phrase::counted(run.len(), "service")
        );
        out.report(node, summary, Evidence::value(tasks, names.join(", ")))
            .remedy(
                remedy!("posture/move-tasks-to-workers", Target::AnyManager)
                    .running(run.iter().filter(fits_worker).take(8).map(constrain)),
            );
    }
    Ok(())
}
