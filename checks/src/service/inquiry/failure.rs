//! The errors of a failing service, whether its tasks do not start, exit, or keep running.

use swarm_facts::connection::Client;
use swarm_facts::service::{Service, Task};
use swarm_facts::{NodeName, TaskState};
use swarm_model::paths::ClientService;
use swarm_model::remedies::roll_back::{roll_back_or, rollback_in};
use swarm_model::tasks::exit_output::{find_exited_container, is_error, is_killed};
use swarm_model::tasks::task_slots::{never_started, nodes_of};
use swarm_model::vitals::Health;
use swarm_model::{CheckContext, Depth, Effect, Finding, Remedy};

/// How many of the last errors count.
const MAX_ERRORS: usize = 3;

pub(super) struct Failure<'a> {
    pub(super) service: &'a Service,
    /// The service's connections, and the container whose output was read.
    pub(super) client_service: ClientService<'a>,
    /// The last task that ended, unless the program keeps running.
    pub(super) ended: Option<&'a Task>,
    /// The newest first.
    pub(super) errors: Vec<&'a str>,
    pub(super) node: Option<NodeName>,
}

impl<'a> Failure<'a> {
    pub(super) fn find(name: &str, ctx: &CheckContext<'a>) -> Option<Self> {
        let (service, availability) = ctx
            .known_services()
            .iter()
            .zip(ctx.service_vitals())
            .find(|(service, _)| service.name == name)?;
        let is_available = availability.health == Health::Holds;
        let ended = if is_available {
            None
        } else {
            ended_tasks(service, ctx).max_by_key(|task| task.since)
        };

        let client_service = match ended {
            // An ended task has no running container, so use the output that the manager has fetched.
            Some(_) => ClientService::find(
                |client| client.service == name && is_read_through_manager(client),
                ctx,
            ),
            None => ClientService::failing_replica(name, ctx),
        };
        let client_service = client_service.or_else(|| ClientService::of_service(service, ctx))?;

        let (mut errors, node) = match (ended, client_service.log_source) {
            (Some(task), _) => (errors_of_ended_task(task, ctx), nodes_of([task], ctx).pop()),
            (None, Some((client, node))) => (errors_of_running_task(client), Some(node.clone())),
            (None, None) => (Vec::new(), None),
        };
        errors.truncate(MAX_ERRORS);

        Some(Self {
            service,
            client_service,
            ended,
            errors,
            node,
        })
    }

    /// Replaces the remedy. A rollback stays, and comes first, because any other update would overwrite the previous
    /// specification that the rollback returns to.
    pub(super) fn replace_remedy(&self, finding: &mut Finding, remedy: Remedy) {
        let offers_rollback = finding
            .remedy
            .as_mut()
            .is_some_and(|old| rollback_in(old, self.service).is_some());
        finding.remedy(if offers_rollback {
            roll_back_or(&remedy, self.service)
        } else {
            remedy
        });
    }
}

/// Whether the remedy has a command that changes something, and is not just advice.
pub(super) fn has_repair(finding: &Finding) -> bool {
    let has_known_cause = finding.depth > Depth::Symptom;
    let mut steps = finding.remedy.iter().flat_map(|remedy| &remedy.steps);
    has_known_cause
        && steps.any(|step| {
            let changes_something = !matches!(step.effect(), Effect::Reads | Effect::Varies);
            !step.is_alternative() && changes_something && !step.commands().is_empty()
        })
}

/// The tasks of the present version that have ended without an order from swarm.
pub(super) fn ended_tasks<'a>(
    service: &'a Service,
    ctx: &CheckContext<'a>,
) -> impl Iterator<Item = &'a Task> {
    ctx.tasks_of(service).filter(|task| {
        task.template == service.template
            && matches!(
                task.state,
                TaskState::Failed | TaskState::Rejected | TaskState::Complete
            )
    })
}

/// Whether the container is on another node, so that its output was fetched through the swarm API.
fn is_read_through_manager(client: &Client) -> bool {
    client.elsewhere.is_some()
}

fn errors_of_running_task(client: &Client) -> Vec<&str> {
    let mut errors: Vec<&str> = client.present_errors().map(String::as_str).collect();
    // If the program has fallen silent, its earlier errors count too.
    if client.silent_since.is_some() {
        errors.extend(client.errors.iter().rev().map(String::as_str));
    }
    errors
}

/// Falls back on all of the last lines if the program failed and none of them looks like an error.
fn errors_of_ended_task<'a>(task: &'a Task, ctx: &CheckContext<'a>) -> Vec<&'a str> {
    // A program that never started or was killed writes nothing about its end, so only the engine's error is of use.
    if never_started(task) || is_killed(task) {
        return vec![&task.error];
    }
    let Some((_, container)) =
        find_exited_container(ctx, |container| container.service == task.service)
    else {
        return Vec::new();
    };

    let newest_first = container
        .lines
        .iter()
        .rev()
        .map(|line| line.trim())
        .filter(|line| !line.is_empty());
    let errors: Vec<&str> = newest_first.clone().filter(|line| is_error(line)).collect();
    if errors.is_empty() && container.exit_code != 0 {
        newest_first.collect()
    } else {
        errors
    }
}
