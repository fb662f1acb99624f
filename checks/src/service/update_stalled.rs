use swarm_facts::service::{Service, Task};
use swarm_facts::{SignedDuration, TaskState, Timestamp};
use swarm_model::phrase::join_names;
use swarm_model::tasks::task_slots::{is_on_down_node, nodes_of, seconds_since, wanted_slots};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Severity, Subject, Target};

check! {
    /// An update of a service makes no progress.
    ///
    /// ## Why it matters
    /// The update state stays `updating`, and tasks of the old version keep running. A task on a node that is down cannot
    /// confirm that it stopped, and older managers wait for it.
    ///
    /// ## How to fix it
    /// Bring the node back, or remove its entry if it is lost. Then update again with `--force`.
    ///
    /// ## When it is wrong
    /// The pause between two rounds (`--update-delay`) or the pull of an image takes longer than ten minutes.
    ///
    /// Source: swarmkit `manager/orchestrator/update/updater.go`; moby#37493.
    "service/update-stalled": Warning, "an update of the service makes no progress";
    healthy "every update makes progress";
    needs Services, Tasks, Nodes;
    shows Progress;
    for each Cluster: run
}

/// An update counts as stalled if no task has changed for this long.
const MAX_STANDSTILL: SignedDuration = SignedDuration::from_mins(10);
const MAX_LISTED_TASKS: usize = 3;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    // Without the tasks and the nodes, the result is unknown rather than healthy.
    ctx.snapshot.tasks.get()?;
    ctx.snapshot.nodes.get()?;

    for service in services.iter() {
        let Some(update) = &service.update else {
            continue;
        };
        if service.update_state().is_in_progress()
            && let Some(stall) = find_stall(service, update.started, ctx)
        {
            let status = format!(
                "{}: UpdateStatus: {}: {}",
                service.name, update.state, update.message
            );
            report(service, &stall, Evidence::value(services, status), ctx, out)?;
        }
    }
    Ok(())
}

struct Stall {
    secs_without_change: i64,
    old_tasks: usize,
}

fn find_stall<'a>(
    service: &'a Service,
    started: Option<Timestamp>,
    ctx: &CheckContext<'a>,
) -> Option<Stall> {
    // Swarm pauses for `--update-delay` seconds between two rounds, and that pause is no stall.
    let delay = i64::try_from(service.update_config.delay).unwrap_or(MAX_STANDSTILL.as_secs());
    let limit = MAX_STANDSTILL.as_secs() + delay;
    let secs_without_change = ctx
        .tasks_of(service)
        .map(|task| seconds_since(task.since, ctx))
        .min()
        .unwrap_or(0);
    let old_tasks = wanted_slots(service, ctx)
        .iter()
        .filter_map(|slot| slot.running())
        .filter(|task| is_old(service, task))
        .count();

    let is_stalled =
        secs_without_change >= limit && seconds_since(started, ctx) >= limit && old_tasks > 0;
    is_stalled.then_some(Stall {
        secs_without_change,
        old_tasks,
    })
}

fn report(
    service: &Service,
    stall: &Stall,
    status: Evidence,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let tasks = ctx.snapshot.tasks.get()?;
    let nodes = ctx.snapshot.nodes.get()?;
    let stuck: Vec<&Task> = ctx
        .tasks_of(service)
        .filter(|task| {
            task.desired == TaskState::Shutdown
                && task.state == TaskState::Running
                && is_on_down_node(task, nodes)
        })
        .collect();
    let down = nodes_of(stuck.iter().copied(), ctx);

    let why = match down.as_slice() {
        [] => String::new(),
        down => format!(
            "; tasks on {} cannot confirm that they stopped",
            join_names(down)
        ),
    };
    let summary = format!(
        "the update of {} has made no progress for {} min, with {} of its tasks still on the old version{why}",
        service.name,
        stall.secs_without_change / 60,
        stall.old_tasks
    );

    let finding = out.report(Subject::Service(service.name.clone()), summary, status);
    for task in stuck.iter().take(MAX_LISTED_TASKS) {
        let shown = format!(
            "task {}: running, desired state shutdown, on a down node",
            task.id
        );
        finding.with(Evidence::value(tasks, shown));
    }
    finding
        .on_nodes(down.iter().cloned())
        .severity(Severity::Warning);
    finding.remedy(remedy!(
        "service/continue-update",
        Target::AnyManager,
        service = service.name
    ));
    Ok(())
}

/// Whether the task is known to be of an older version. `template` identifies the version, and is `None` if it is unknown.
fn is_old(service: &Service, task: &Task) -> bool {
    task.template.is_some() && service.template.is_some() && task.template != service.template
}
