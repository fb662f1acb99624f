use swarm_facts::container::Container;
use swarm_facts::service::{Service, Task};
use swarm_facts::{Host, NodeName, SignedDuration, Sourced, TaskState};
use swarm_model::links::gossip::service_discovery::taken_at_once;
use swarm_model::placement::accepts_tasks;
use swarm_model::tasks::exit_output::failed_health_check;
use swarm_model::tasks::task_slots::{nodes_of, seconds_since};
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Headline, Severity, Subject,
};

check! {
    /// A container still runs for a task that the managers stopped, replaced or do not know.
    ///
    /// ## Why it matters
    /// An extra copy of the program runs, and swarm does not know it: two databases write to one volume, a scheduler runs
    /// each job twice, and the host port stays taken. It happens when an agent lost its task database or could not stop a
    /// container while its node was cut off, and after `docker restart` of a task's container, which swarm replaces meanwhile.
    ///
    /// ## How to fix it
    /// Check that the task is not in `docker service ps`, then remove the container on its node.
    ///
    /// ## When it is wrong
    /// The container is taking longer to stop than its grace period.
    ///
    /// Source: moby#35107, #42723, #31999; swarmkit `agent/worker.go`.
    "service/task-orphaned": Warning, "a container runs for a task that the managers do not want";
    healthy "every container of a task belongs to a task that is wanted";
    needs Services, Tasks, Nodes, Containers;
    shows Stopped;
    for each Cluster: run
}

/// The managers list a new task before its node starts it, so a container without a listed task is an orphan. It is
/// reported from this age on.
const MIN_CONTAINER_AGE: SignedDuration = SignedDuration::from_mins(2);
/// Tasks and containers are not read at the same moment, so a container counts only if its task ended longer ago than this.
const SHUTDOWN_GRACE: SignedDuration = SignedDuration::from_secs(20);
/// How long a task may run beside its replacement, on top of its grace period.
const MAX_OVERLAP: SignedDuration = SignedDuration::from_mins(10);
/// The length of a container ID as `docker ps` prints it.
const SHORT_ID_LENGTH: usize = 12;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    check_replaced_tasks(ctx, out)?;
    check_containers(ctx, out)
}

fn check_replaced_tasks(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let tasks = ctx.snapshot.tasks.get()?;
    let services = ctx.snapshot.services.get()?;
    let nodes = ctx.snapshot.nodes.get()?;

    // Only a replicated service has slots in which a new task replaces an old one.
    for service in services
        .iter()
        .filter(|service| service.replicas.is_some() && !service.job)
    {
        for old in ctx.tasks_of(service).filter(|task| is_unwanted(task)) {
            // Only nodes that accept tasks count. One that is down cannot report that its task has stopped.
            let is_on_active_node = nodes
                .iter()
                .any(|node| old.node.as_ref() == Some(&node.id) && accepts_tasks(node));
            let Some(new) = ctx
                .tasks_of(service)
                .find(|new| replaces(new, old, service, ctx))
            else {
                continue;
            };
            if is_on_active_node {
                report_replaced(service, old, new, tasks, ctx, out);
            }
        }
    }
    Ok(())
}

fn check_containers(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let tasks = ctx.snapshot.tasks.get()?;

    // Skip a node that was examined earlier or later than the manager, because it may have run other tasks then.
    for host in ctx
        .snapshot
        .hosts
        .iter()
        .filter(|host| taken_at_once(host, ctx))
    {
        let containers = match host.containers.get() {
            Ok(containers) => containers,
            Err(gap) => {
                out.inconclusive(Subject::Node(host.name.clone()), gap);
                continue;
            }
        };
        for container in containers
            .iter()
            .filter(|container| is_orphan(container, ctx))
        {
            report_orphan(
                host,
                container,
                ctx.task(&container.task),
                containers,
                tasks,
                out,
            );
        }
    }
    Ok(())
}

fn is_orphan(container: &Container, ctx: &CheckContext<'_>) -> bool {
    let is_running = container.pid != 0;
    let belongs_to_task = !container.task.as_str().is_empty();
    if !is_running || !belongs_to_task {
        return false;
    }
    match ctx.task(&container.task) {
        Some(task) => has_ended(task) && ctx.age_of(task.since) > SHUTDOWN_GRACE,
        None => ctx.age_of(container.created) > MIN_CONTAINER_AGE,
    }
}

/// Whether the node reported that the container exited. A task that failed its health check does not count,
/// because the node may report its end while the container is still stopping.
fn has_ended(task: &Task) -> bool {
    matches!(task.state, TaskState::Complete | TaskState::Failed)
        && task.exit_code.is_some()
        && !failed_health_check(task)
}

/// Whether a replica runs although the managers want it to stop. Replicas have slots from 1 up.
fn is_unwanted(task: &Task) -> bool {
    task.state == TaskState::Running && task.desired == TaskState::Shutdown && task.slot != 0
}

/// Whether `new` has replaced `old` for so long that `old` must have stopped.
fn replaces(new: &Task, old: &Task, service: &Service, ctx: &CheckContext<'_>) -> bool {
    let grace = i64::try_from(service.stop_seconds()).unwrap_or(MAX_OVERLAP.as_secs());
    (&new.service, new.slot) == (&old.service, old.slot)
        && new.id != old.id
        && new.state == TaskState::Running
        && new.desired == TaskState::Running
        && seconds_since(new.since, ctx) > MAX_OVERLAP.as_secs().saturating_add(grace)
}

fn report_replaced(
    service: &Service,
    old: &Task,
    new: &Task,
    tasks: &Sourced<Vec<Task>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let old_node = node_name(old, ctx);
    let new_node = node_name(new, ctx);
    let summary = format!(
        "slot {} of {} runs twice: its old task on {old_node} did not stop, and its new one runs on {new_node}",
        old.slot, service.name
    );
    let describe = |task: &Task| {
        format!(
            "task {} on {}: {}, desired {}",
            task.id,
            node_name(task, ctx),
            task.state,
            task.desired
        )
    };

    out.report(
        Subject::Service(service.name.clone()),
        summary,
        Evidence::value(tasks, describe(old)),
    )
    .with(Evidence::value(tasks, describe(new)))
    .confidence(Confidence::Medium)
    .on_nodes([old_node.clone()])
    .also_affects(Subject::Node(old_node.clone()))
    .remedy(remedy!(
        "service/stop-old-task",
        old_node,
        service = service.name,
        task = old.id
    ));
}

fn node_name(task: &Task, ctx: &CheckContext<'_>) -> NodeName {
    nodes_of([task], ctx)
        .pop()
        .unwrap_or_else(|| "a node".into())
}

fn report_orphan(
    host: &Host,
    container: &Container,
    task: Option<&Task>,
    containers: &Sourced<Vec<Container>>,
    tasks: &Sourced<Vec<Task>>,
    out: &mut Findings<'_>,
) {
    let name = &container.name;
    let service = &container.service_name;
    let node = &host.name;
    let (summary, task_evidence) = match task {
        Some(task) => (
            headline!(
                "{service} has an extra container on {} that swarm does not know about: it was restarted by hand after its task had ended",
                node
            ),
            Evidence::value(tasks, format!("task {}: {}", task.id, task.state)),
        ),
        None => (
            headline!(
                "container {} on {} runs for the {} of {service}, which the managers do not know",
                Headline::with_ids(name),
                node,
                Headline::with_ids(&format!("task {}", container.task))
            ),
            Evidence::absent(tasks, format!("task {}", container.task)),
        ),
    };

    let id: String = container
        .id
        .as_str()
        .chars()
        .take(SHORT_ID_LENGTH)
        .collect();
    let shown = format!("container {id}: task {}, running", container.task);
    out.report(
        Subject::Node(host.name.clone()),
        summary,
        Evidence::value(containers, shown),
    )
    .with(task_evidence)
    .also_affects(Subject::Service(container.service_name.clone()))
    .severity(Severity::Warning)
    .remedy(remedy!("service/remove-container", host, id, service));
}
