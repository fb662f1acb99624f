use swarm_facts::TaskState;
use swarm_facts::service::Service;
use swarm_facts::swarm::Node;
use swarm_model::Change;
use swarm_model::ServiceChange;
use swarm_model::UpdateOption;
use swarm_model::placement::has_to_run;
use swarm_model::service_change::update_command;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target};

check! {
    /// Managers run tasks of replicated services although there are workers.
    ///
    /// ## Why it matters
    /// A task that uses up a manager's CPU, memory or disk delays raft, so the leader changes or the swarm loses its
    /// quorum. Also, a program that is exposed to the Internet then runs on a host that holds the swarm's keys.
    ///
    /// ## How to fix it
    /// Drain the managers, or constrain the services to workers.
    ///
    /// ## When it is wrong
    /// You can ignore this finding in a small swarm whose managers have room.
    ///
    /// Source: Docker docs "Administer and maintain a swarm of Docker Engines", section "Run manager-only nodes".
    "posture/managers-run-tasks": Info, "managers run tasks of services";
    healthy "the managers run no tasks of replicated services";
    needs Nodes, Services, Tasks;
    for each Cluster: run
}

const MAX_SERVICES_LISTED: usize = 8;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let nodes = ctx.snapshot.nodes.get()?;
    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;
    let has_workers = nodes.iter().any(|node| node.manager.is_none());
    if !has_workers {
        return Ok(());
    }

    for manager in nodes.iter().filter(|node| node.manager.is_some()) {
        let hosted: Vec<_> = services
            .iter()
            .filter(|service| is_replicated(service) && runs_on(service, manager, ctx))
            .collect();
        if hosted.is_empty() {
            continue;
        }

        let publishes_port = hosted.iter().any(|service| !service.ports.is_empty());
        let note = if publishes_port {
            ", one of which publishes a port"
        } else {
            ""
        };
        let summary = headline!(
            "manager {} runs tasks of {}{note}",
            manager.name,
            swarm_model::phrase::counted(hosted.len(), "service")
        );
        let names: Vec<&str> = hosted
            .iter()
            .take(MAX_SERVICES_LISTED)
            .map(|service| service.name.as_str())
            .collect();

        // Draining the manager would stop services that must run there, so move only those that can move.
        let commands = hosted
            .into_iter()
            .filter(|service| can_move_to_worker(service, nodes))
            .take(MAX_SERVICES_LISTED)
            .map(constrain_to_workers);
        out.report(manager, summary, Evidence::value(tasks, names.join(", ")))
            .remedy(
                remedy!("posture/move-tasks-to-workers", Target::AnyManager)
                    .with_commands(commands),
            );
    }
    Ok(())
}

fn is_replicated(service: &Service) -> bool {
    service.replicas.is_some()
}

fn runs_on(service: &Service, node: &Node, ctx: &CheckContext<'_>) -> bool {
    ctx.tasks_of(service)
        .any(|task| task.state == TaskState::Running && task.node.as_ref() == Some(&node.id))
}

fn can_move_to_worker(service: &Service, nodes: &[Node]) -> bool {
    let fits_worker = nodes
        .iter()
        .any(|node| node.manager.is_none() && has_to_run(service, node));
    // The data of a volume or a bind mount would stay behind on the manager.
    let has_no_stored_data = service.mounts.iter().all(|mount| mount.kind == "tmpfs");
    fits_worker && has_no_stored_data
}

fn constrain_to_workers(service: &Service) -> Change {
    let to_workers = ServiceChange::Constraint("node.role==worker".into());
    update_command([UpdateOption::Detach.on(), to_workers], &service.name)
}
