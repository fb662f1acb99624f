//! Offers `docker service rollback` for a service whose tasks fail after an update.

use crate::phrase::join_names;
use crate::tasks::last_update::MAX_FAILURE_DELAY;
use crate::tasks::task_slots::seconds_since;
use crate::{Change, CheckContext, Effect, Remedy, Step, Target};
use swarm_facts::TaskState;
use swarm_facts::service::{Changed, Service, SpecPart};

pub fn roll_back(service: &Service) -> Remedy {
    remedy!(
        "service/undo-update",
        Target::AnyManager,
        service = service.name,
        reverts = describe_rollback(service)
    )
}

/// Lists everything that a rollback reverts. That may be more than the user expects, because it restores the whole specification.
pub fn describe_rollback(service: &Service) -> String {
    let mut settings: Vec<String> = service.changed.iter().map(describe_change).collect();
    // Two redacted values look the same, so a changed password may be missing from that list.
    let is_login_listed = service
        .hidden
        .logins
        .iter()
        .any(|(name, _)| service.changed.contains(&Changed::Variable(name.clone())));
    if service.hidden.login_changed && !is_login_listed {
        settings.push("a password".to_owned());
    }
    settings.extend(service.changed_parts.iter().map(ToString::to_string));

    if service.job {
        format!(
            "The rollback reverts {}, and runs the job again",
            join_names(&settings)
        )
    } else {
        format!("The rollback reverts {}", join_names(&settings))
    }
}

fn describe_change(changed: &Changed) -> String {
    match changed {
        // Be specific, because a command to type follows this sentence.
        Changed::Command => "the service's command".to_owned(),
        _ => changed.to_string(),
    }
}

fn can_fail_tasks(part: &SpecPart) -> bool {
    use SpecPart::{EndpointMode, Logging, Networks, Placement, Ports, Resources};
    matches!(
        part,
        EndpointMode | Logging | Networks | Placement | Ports | Resources
    )
}

/// Whether a rollback may help: the previous specification differs in a way that matters to tasks, and did not fail too.
///
/// Swarm keeps only one previous specification. Every update overwrites it, even `--force`, scaling or a repeated deployment.
pub fn has_way_back(service: &Service, ctx: &CheckContext<'_>) -> bool {
    let differs = !service.changed.is_empty()
        || service.hidden.login_changed
        || service.changed_parts.iter().any(can_fail_tasks);
    differs && !previous_failed_too(service, ctx)
}

/// Whether the previous specification has no task that runs, and either none got a container, or one failed shortly before the
/// update or after it.
fn previous_failed_too(service: &Service, ctx: &CheckContext<'_>) -> bool {
    // After a change of ports or of a redacted value, old and new tasks look the same.
    if service.previous_template == service.template {
        return false;
    }

    let update_age = seconds_since(
        service.update.as_ref().and_then(|update| update.started),
        ctx,
    );
    let old_tasks = ctx
        .tasks_of(service)
        .filter(|task| task.template == service.previous_template);
    if old_tasks
        .clone()
        .any(|task| task.state == TaskState::Running)
    {
        return false;
    }

    // A task whose image cannot be pulled may stay `preparing` until the next update shuts it down.
    let has_tasks = old_tasks.clone().next().is_some();
    if has_tasks && old_tasks.clone().all(|task| task.container.is_none()) {
        return true;
    }

    old_tasks
        .filter(|task| matches!(task.state, TaskState::Failed | TaskState::Rejected))
        .any(|task| seconds_since(task.since, ctx) - update_age <= MAX_FAILURE_DELAY.as_secs())
}

/// Another remedy, with the rollback as its alternative.
pub fn or_roll_back(other: &Remedy, service: &Service) -> Remedy {
    let mut remedy = other.clone();
    if !other.steps.iter().any(|step| is_rollback(step, service)) {
        let step = step!(
            "paths/roll-back-if-it-worked",
            Target::AnyManager,
            name = service.name,
            reverts = describe_rollback(service)
        );
        remedy.steps.push(step.needs_consent());
    }
    remedy
}

/// The rollback, with the steps of another remedy as the alternative.
pub fn roll_back_or(other: &Remedy, service: &Service) -> Remedy {
    let mut remedy = Remedy {
        asked_way: other.asked_way.clone(),
        ..roll_back(service)
    };

    // The rollback is already the first step.
    for step in other
        .steps
        .iter()
        .filter(|step| !is_rollback(step, service))
    {
        remedy.steps.push(match step.clone().needs_consent() {
            alternative if alternative.is_alternative => alternative,
            // An earlier step has already opened the alternative, so this one continues it.
            next if remedy.steps.len() > 1 => Step {
                text: format!("in that case, also {}", next.text),
                is_alternative: true,
                ..next
            },
            first => first.instead(),
        });
    }

    // The rollback restarts tasks anyway, so only a more serious effect needs its own warning.
    if other.effect() > Effect::RestartsTasks {
        remedy.warn(&other.impact);
    }
    remedy
}

fn is_rollback(step: &Step, service: &Service) -> bool {
    let service = service.name.clone();
    step.change.parts().contains(&Change::RollBack { service })
}
