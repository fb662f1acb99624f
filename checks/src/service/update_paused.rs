use super::cause::Failure;
use super::tasks::start_error::start_step;
use swarm_catalogue::ErrorSource;
use swarm_facts::UpdateState;
use swarm_facts::service::{Changed, Service, Task};
use swarm_facts::{TaskState, Timestamp};
use swarm_model::freshness;
use swarm_model::remedies::roll_back::{describe_rollback, has_way_back};
use swarm_model::tasks::exit_output::Explained;
use swarm_model::tasks::last_update::main_edits;
use swarm_model::tasks::state::Version;
use swarm_model::tasks::task_slots::{lacks_image, never_started, nodes_of};
use swarm_model::{
    CheckContext, CheckResult, Clause, Evidence, Findings, Severity, Step, Subject, Target,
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
    /// Fix the reason why the new task failed and update again, or roll back. A rollback reverts only the last update. If
    /// you have updated a second time, even with only `--force`, it returns to the settings that failed.
    ///
    /// ## When it is wrong
    /// A rollback is reported for one day, and only if tasks of the update failed. A paused update is not reported
    /// once every task runs the current version.
    ///
    /// Source: swarmkit `manager/orchestrator/update/updater.go`; moby#34245, #37493.
    "service/update-paused": Error, "an update of the service is paused or was rolled back";
    healthy "no update is paused or was rolled back";
    needs Services, Tasks, Nodes, Apps, EngineLog, Connections;
    shows Update;
    it measures;
    for each Cluster: run
}

struct FailedUpdate<'a> {
    service: &'a Service,
    /// True if the update is paused, and false if it was rolled back.
    is_paused: bool,
    failed_task: Option<&'a Task>,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;
    // Without the list of nodes, the result is unknown rather than healthy.
    ctx.snapshot.nodes.get()?;

    for service in services.iter() {
        let Some(update) = &service.update else {
            continue;
        };
        if let Some(failed) = FailedUpdate::find(service, update.started, tasks, ctx) {
            let status = format!(
                "{}: UpdateStatus: {}: {}",
                service.name, update.state, update.message
            );
            failed.report(Evidence::value(services, status), ctx, out)?;
        }
    }
    Ok(())
}

impl<'a> FailedUpdate<'a> {
    fn find(
        service: &'a Service,
        started: Option<Timestamp>,
        tasks: &'a [Task],
        ctx: &CheckContext<'a>,
    ) -> Option<Self> {
        let state = service.update_state();
        // Unlike `state`, this is not paused any more once every task runs the current version.
        let is_paused = ctx.state_of(service).version == Version::Paused;
        let is_rolled_back = state.is_rollback() && !state.is_paused();

        let failed_task = find_task_failed_since(service, tasks, started, is_rolled_back)
            .or_else(|| find_withdrawn_exit(service, started, ctx));
        // A restart of dockerd gives old failures a new time, so only its creation time ties a task to this update.
        let has_failed_recently = failed_task.is_some_and(|task| task.created >= started)
            && ctx.age_of(started) < freshness::DAMAGE;

        let needs_finding = is_paused || (is_rolled_back && has_failed_recently);
        needs_finding.then_some(Self {
            service,
            is_paused,
            failed_task,
        })
    }

    fn report(
        &self,
        status: Evidence,
        ctx: &CheckContext<'a>,
        out: &mut Findings<'_>,
    ) -> CheckResult {
        let tasks = ctx.snapshot.tasks.get()?;
        let name = &self.service.name;
        let finding = out.report(Subject::Service(name.clone()), self.headline(ctx), status);
        if !self.is_paused {
            finding.severity(Severity::Warning);
        }
        if let Some(task) = self.failed_task {
            finding.with(Evidence::value(
                tasks,
                format!("task {}: {}: {}", task.id, task.state, task.error),
            ));
        }

        let title = remedy!("service/finish-update", Target::AnyManager, name);
        let failure = self
            .failed_task
            .and_then(|task| Failure::of_withdrawn_task(self.service, task, title.clone(), ctx));
        if let Some((failure, task)) = failure.as_ref().zip(self.failed_task) {
            // The evidence has the task's error. It belongs in the summary only if the program's own is not known.
            if failure.known.is_none() && !task.error.is_empty() {
                finding.add_clauses([Clause::Tally(task.error.clone())]);
            }
            if failure.known.is_none() && task.state == TaskState::Complete {
                let how = if self.service.health_test.len() > 1 && failure.health.is_none() {
                    "its new task exited with code 0, perhaps stopped by its health check"
                } else {
                    "its new task exited with code 0"
                };
                finding.add_clauses([Clause::Tally(how.to_owned())]);
            }
            failure.explain(finding, ctx);
        }
        if finding.twin.is_none() {
            let edits = main_edits(self.service, ctx).filter(|_| {
                self.service.update_state() == UpdateState::Paused && self.failed_task.is_none()
            });
            finding.add_clauses(edits.map(|edits| Clause::Change {
                of: name.clone(),
                text: format!("that update {edits}"),
            }));
            let known = failure.as_ref().and_then(|failure| failure.known.as_ref());
            // A volume that the old task holds is worth a try if the cause is unknown.
            let sharing = failure
                .as_ref()
                .and_then(|failure| failure.remedy_for_sharing(ctx));
            let alternatives = sharing
                .into_iter()
                .flat_map(|remedy| remedy.steps)
                .map(Step::instead);
            finding.remedy(title.then(self.steps(known, ctx)).then(alternatives));
        }
        Ok(())
    }

    fn headline(&self, ctx: &CheckContext<'_>) -> String {
        let service = self.service;
        // A task that its health check stops may end without an error, and then there is no failed task to quote.
        if self.failed_task.is_none() && is_stopped_by_new_health_check(service, ctx) {
            return format!(
                "the last update changed the health check of {}, which now stops its tasks",
                service.name
            );
        }

        let old_tasks_run = ctx
            .tasks_of(service)
            .any(|task| task.state == TaskState::Running && task.template != service.template);
        let outcome = match service.update_state() {
            UpdateState::Paused if old_tasks_run => {
                "is paused, so old and new tasks run side by side"
            }
            UpdateState::Paused => "is paused",
            UpdateState::RollbackPaused => "failed, and its rollback is paused",
            _ => "failed and was rolled back",
        };
        format!("the update of {} {outcome}", service.name)
    }

    fn steps(&self, cause: Option<&Explained<'_>>, ctx: &CheckContext<'_>) -> Vec<Step> {
        let finish = self.step_to_finish(cause, ctx);
        // After a rollback, no other check reports why the new task did not start.
        if !self.is_paused
            && let Some(start_repair) = self.step_for_start_error(ctx)
        {
            return vec![start_repair, finish];
        }

        vec![finish]
    }

    fn step_to_finish(&self, cause: Option<&Explained<'_>>, ctx: &CheckContext<'_>) -> Step {
        let service = self.service;
        let name = &service.name;
        // Each of the steps below begins with this advice.
        let first = cause
            .map(|cause| cause.error.clone().with("service", name).remedy())
            .filter(|advice| !advice.is_empty())
            .unwrap_or_else(|| "make sure that the reason for the failure is gone".to_owned());

        match service.update_state() {
            UpdateState::Paused if has_way_back(service, ctx) => step!(
                "service/roll-back",
                Target::AnyManager,
                first,
                name,
                reverts = describe_rollback(service)
            ),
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
        }
    }

    fn step_for_start_error(&self, ctx: &CheckContext<'_>) -> Option<Step> {
        let task = self
            .failed_task
            .filter(|task| never_started(task) && !lacks_image(task))?;
        let error = ctx.errors.find(ErrorSource::TaskStart, &task.error)?;
        let node = Target::manager(nodes_of([task], ctx).pop());
        Some(start_step(&error, self.service, node))
    }
}

/// Whether the last update changed only the health check, and a new task has ended without an error. That is how a failed
/// health check looks if the program obeys SIGTERM.
fn is_stopped_by_new_health_check(service: &Service, ctx: &CheckContext<'_>) -> bool {
    let is_stopped =
        |task: &Task| task.template == service.template && task.state == TaskState::Complete;
    let is_health_check_disabled = service.health_test == ["NONE"];
    service.changed == [Changed::HealthCheck]
        && !is_health_check_disabled
        && ctx.tasks_of(service).any(is_stopped)
}

/// The newest task of the service that failed after the update began. Prefers the tasks that the update created.
fn find_task_failed_since<'a>(
    service: &Service,
    tasks: &'a [Task],
    began: Option<Timestamp>,
    is_rolled_back: bool,
) -> Option<&'a Task> {
    let failed = tasks.iter().filter(|task| {
        task.service == service.id
            && matches!(task.state, TaskState::Failed | TaskState::Rejected)
            && task.since >= began
            // A task of the version that is back is not why the other one was withdrawn.
            && !(is_rolled_back && task.template == service.template)
    });
    failed.max_by_key(|task| (task.created >= began, task.since, &task.id))
}

/// The new task whose exit with 0 made swarm roll back. A program that obeys SIGTERM ends so when its health check fails.
fn find_withdrawn_exit<'a>(
    service: &'a Service,
    began: Option<Timestamp>,
    ctx: &CheckContext<'a>,
) -> Option<&'a Task> {
    let is_rolled_back = ctx.state_of(service).version == Version::RolledBack;
    let exits = ctx.tasks_of(service).filter(|task| {
        task.state == TaskState::Complete
            && task.created >= began
            && task.template != service.template
    });
    exits
        .max_by_key(|task| task.since)
        .filter(|_| is_rolled_back)
}
