use super::start_error::start_step;
use swarm_catalogue::claim::Writer;
use swarm_catalogue::{ErrorSource, Kind, shows};
use swarm_facts::TaskState;
use swarm_facts::UpdateState;
use swarm_facts::service::{Changed, Service, Task};
use swarm_model::freshness;
use swarm_model::remedies::roll_back::{has_way_back, reverts};
use swarm_model::tasks::exit_output::{exited, explained, is_killed, last_lines};
use swarm_model::tasks::state::Version;
use swarm_model::tasks::task_slots::{lacks_image, never_started, nodes_of};
use swarm_model::{
    CheckContext, CheckResult, Evidence, Findings, ServiceChange, Severity, Step, Subject, Target,
};

check! {
    /// An update of the service is paused or was rolled back.
    ///
    /// ## Why it matters
    /// Swarm pauses an update when a new task fails. Tasks of the old and the new version then run side by side, and
    /// swarm does not continue until an operator decides. After a rollback the old version runs, although the update
    /// was ordered.
    ///
    /// ## How to fix it
    /// Fix the reason why the new task failed and update again, or roll back. A rollback reverts only the last update:
    /// after a second one, even with only `--force`, it returns to the settings that failed.
    ///
    /// ## When it is wrong
    /// A rollback is reported for one day, and only where tasks of the update failed. A paused update is not reported
    /// once every task runs the current version.
    ///
    /// Source: swarmkit `manager/orchestrator/update/updater.go`; moby#34245, #37493.
    "service/update-paused": Error, "an update of the service is paused or was rolled back";
    healthy "no update is paused or was rolled back";
    needs Services, Tasks, Nodes, Apps, EngineLog;
    shows Update;
    it measures;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;
    ctx.snapshot.nodes.get()?;
    for service in services.iter() {
        let Some(update) = &service.update else {
            continue;
        };
        let update_state = service.update_state();
        let paused = ctx.state_of(service).version == Version::Paused;
        let rolled_back = update_state.is_rollback() && !update_state.is_paused();
        let failed = failed_since(service, tasks, update.started);
        // A restart of dockerd gives old failures a new time, so it is the creation that ties a task to this update.
        let lately = failed.is_some_and(|task| task.created >= update.started)
            && ctx.age_of(update.started) < freshness::DAMAGE;
        if !(paused || rolled_back && lately) {
            continue;
        }
        let what = match update_state {
            UpdateState::Paused
                if ctx.tasks_of(service).any(|task| {
                    task.state == TaskState::Running && task.template != service.template
                }) =>
            {
                "is paused, so old and new tasks run side by side"
            }
            UpdateState::Paused => "is paused",
            UpdateState::RollbackPaused => "failed, and its rollback is paused",
            _ => "failed and was rolled back",
        };
        // Without the containers of its node the task alone is the proof.
        let container = failed
            .filter(|task| !is_killed(task))
            .and_then(|task| exited(ctx, |exited| exited.task == task.id));
        let cause =
            container.and_then(|(_, exited)| explained(&exited.lines, Writer::Exited, ctx.errors));
        let state = cause
            .as_ref()
            .map(|cause| format!(": {}", cause.error.cause()))
            .unwrap_or_default();
        let why = failed
            .map(|task| format!(" ({}{state})", task.error))
            .unwrap_or_default();
        let summary = if failed.is_none() && is_stopped_by_new_check(service, ctx) {
            format!(
                "the last update changed the health check of {}, which now stops its tasks",
                service.name
            )
        } else {
            format!("the update of {} {what}{why}", service.name)
        };
        let shown = format!(
            "{}: UpdateStatus: {}: {}",
            service.name, update.state, update.message
        );
        let subject = Subject::Service(service.name.clone());
        let finding = out.report(subject, summary, Evidence::value(services, shown));
        if !paused {
            finding.severity(Severity::Warning);
        }
        if let Some(task) = failed {
            finding.with(Evidence::value(
                tasks,
                format!("task {}: {}: {}", task.id, task.state, task.error),
            ));
        }
        finding.known_error(cause.as_ref().map(|cause| &cause.error));
        for line in last_lines(container, cause.as_ref()) {
            finding.with(line);
        }
        let name = &service.name;
        let first = cause
            .as_ref()
            .map(|cause| cause.error.clone().with("service", name).remedy());
        let first = first
            .filter(|advice| !advice.is_empty())
            .unwrap_or_else(|| "make sure that the reason for the failure is gone".to_owned());
        let general = match update_state {
            UpdateState::Paused if has_way_back(service, ctx) => {
                step!(
                    "service/roll-back",
                    Target::AnyManager,
                    first,
                    name,
                    reverts = reverts(service)
                )
            }
            UpdateState::Paused => step!(
                "service/deploy-what-worked",
                Target::AnyManager,
                first,
                name
            ),
            UpdateState::RollbackPaused => {
                step!("service/update-again", Target::AnyManager, first, name)
            }
            _ => step!("service/deploy-again", Target::AnyManager, first, name),
        };
        // After a rollback no other check sees the failure.
        let rejection = failed
            .filter(|task| never_started(task) && !lacks_image(task))
            .and_then(|task| {
                let node = Target::manager(nodes_of([task], ctx).pop());
                Some(start_step(
                    &ctx.errors.find(ErrorSource::TaskStart, &task.error)?,
                    service,
                    node,
                ))
            });
        let steps = match (
            &cause,
            failed.and_then(|task| stop_first(service, task, tasks)),
        ) {
            _ if rejection.is_some() && !paused => rejection.into_iter().chain([general]).collect(),
            (Some(cause), Some(order)) if cause.error.is(Kind::DataInUse) => vec![order],
            (None, Some(order)) => vec![general, order],
            _ => vec![general],
        };
        finding.remedy(remedy!("service/finish-update", Target::AnyManager, name).then(steps));
    }
    Ok(())
}

/// A program that obeys SIGTERM leaves a task without an error when its health check ends it.
fn is_stopped_by_new_check(service: &Service, ctx: &CheckContext<'_>) -> bool {
    let is_stopped =
        |task: &Task| task.template == service.template && task.state == TaskState::Complete;
    service.changed == [Changed::HealthCheck]
        && service.health_test != ["NONE"]
        && ctx.tasks_of(service).any(is_stopped)
}

/// The step that changes the update order, where the new task exited beside an old one with the same volume.
fn stop_first(service: &Service, failed: &Task, tasks: &[Task]) -> Option<Step> {
    // Anonymous volumes and those with a template in their name may differ between tasks.
    let volume = service.mounts.iter().find(|mount| {
        mount.kind == "volume" && !mount.source.is_empty() && !mount.source.contains("{{")
    })?;
    let is_old = |task: &Task| {
        task.service == service.id
            && task.node == failed.node
            && task.state == TaskState::Running
            && task.created < failed.created
    };
    let overlaps = service.update_config.start_first
        && shows(Kind::ProgramEnded, &failed.error)
        && tasks.iter().any(is_old);
    let text = format!(
        "with the order start-first, the old and the new task both use the volume {}. \
         If the program locks its data, stop the old task first, and repeat the update",
        volume.source
    );
    overlaps.then(|| Step::update(&service.name, text, [ServiceChange::StopFirst]))
}

/// The newest task of the service that failed after the update began. One that the update created comes first.
fn failed_since<'a>(
    service: &Service,
    tasks: &'a [Task],
    began: Option<swarm_facts::Timestamp>,
) -> Option<&'a Task> {
    let failed = tasks.iter().filter(|task| {
        task.service == service.id
            && matches!(task.state, TaskState::Failed | TaskState::Rejected)
            && task.since >= began
    });
    failed.max_by_key(|task| (task.created >= began, task.since, &task.id))
}

#[cfg(test)]
mod tests {
    use super::*;
    use swarm_facts::service::Mount;

    #[test]
    fn the_order_matters_only_where_two_tasks_share_a_volume() {
        let task = |state: &str, error: &str, second: i64| Task {
            state: state.to_owned().into(),
            error: error.into(),
            created: swarm_facts::Timestamp::from_second(second).ok(),
            ..Task::default()
        };
        let failed = task("failed", "task: non-zero exit (1)", 2);
        for (start_first, source, old, expected) in [
            (true, "data", "running", true),
            (false, "data", "running", false),
            (true, "", "running", false),
            (true, "data", "shutdown", false),
        ] {
            let mount = Mount {
                kind: "volume".into(),
                source: source.into(),
                ..Mount::default()
            };
            let mut service = Service {
                mounts: vec![mount],
                ..Service::default()
            };
            service.update_config.start_first = start_first;
            assert_eq!(
                stop_first(&service, &failed, &[task(old, "", 1)]).is_some(),
                expected
            );
        }
    }
}
