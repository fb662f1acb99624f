//! What the log of a worker says about a service may be over. The worker cannot know, but a manager does.

use swarm_facts::{ServiceId, Snapshot, TaskState};
use swarm_model::Finding;

/// Drops such findings if their service was removed, or repaired by an update.
pub fn drop_outdated(found: &mut Vec<Finding>, snapshot: &Snapshot) {
    let Ok(services) = snapshot.services.get() else { return };
    let is_over = |id: &ServiceId| {
        let Some(service) = services.iter().find(|service| service.id == *id) else { return true };
        let mut current = snapshot
            .tasks
            .items()
            .iter()
            .filter(|task| task.service == *id && task.template == service.template);
        current.clone().any(|task| task.state == TaskState::Running)
            && current.all(|task| task.error.is_empty())
    };
    found.retain(|finding| !finding.logged_service.as_ref().is_some_and(is_over));
}
