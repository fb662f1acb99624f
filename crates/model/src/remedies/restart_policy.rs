//! The remedy for a service that its restart policy has given up.

use crate::{Remedy, ServiceChange, Step, Target};
use swarm_facts::service::Service;

/// Starts the service again, and lets swarm replace each of its tasks from now on.
pub fn without_limit(service: &Service) -> Remedy {
    let mut changes = vec![ServiceChange::RestartAny];
    if service.restart_attempts > 0 {
        changes.push(ServiceChange::AttemptsUnlimited);
    }
    changes.push(ServiceChange::Force);

    let text = "let swarm replace each task that ends (restart_policy); a program that is meant to exit belongs into a job";
    let step = Step::update(&service.name, text, changes);
    remedy!(
        "shared/restart-without-limit",
        Target::AnyManager,
        service = service.name
    )
    .then([step])
}
