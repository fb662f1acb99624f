//! The remedy for a service that its restart policy has given up.

use crate::{Remedy, ServiceChange, Step, Target};
use swarm_facts::service::Service;

/// Starts the service again, and lets swarm replace each of its tasks from now on.
pub fn without_limit(service: &Service) -> Remedy {
    let attempts = (service.restart_attempts > 0).then_some(ServiceChange::AttemptsUnlimited);
    let changes = [
        Some(ServiceChange::RestartAny),
        attempts,
        Some(ServiceChange::Force),
    ]
    .into_iter()
    .flatten();
    let text = "let swarm replace each task that ends (restart_policy); a program that is meant to exit belongs into a job";
    let step = Step::update(&service.name, text, Vec::from_iter(changes));
    remedy!(
        "shared/restart-without-limit",
        Target::AnyManager,
        service = service.name
    )
    .then([step])
}
