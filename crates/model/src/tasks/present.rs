//! Decides whether a task error in the engine's log has since been resolved.

use super::missing_image::is_missing_image;
use super::task_slots::wanted_slots;
use crate::CheckContext;
use swarm_facts::log::{Line, Log};
use swarm_facts::{Host, SignedDuration};

/// Swarm tries a rejected task again within seconds, and the node logs each attempt. After this time it has stopped trying.
const MAX_RETRY_INTERVAL: SignedDuration = SignedDuration::from_mins(1);

/// Whether the node has stopped rejecting tasks with this error: it has not come again, and the service lacks no task.
pub fn starts_tasks_again(host: &Host, error: &Line, ctx: &CheckContext<'_>) -> bool {
    let (Some(id), Some(at)) = (error.fields.get("service.id"), error.at) else {
        return false;
    };
    let Ok(log) = host.log.get() else {
        return false;
    };
    let is_old =
        log.now(ctx.snapshot.taken).duration_since(at).as_secs() > MAX_RETRY_INTERVAL.as_secs();

    // Without the service list, only the age of the error can tell.
    if ctx.snapshot.services.get().is_err() {
        // An engine that is down logs no new error either, so it has to answer.
        return is_old && host.info.get().is_ok();
    }
    let Some(service) = ctx.service(&id.as_str().into()) else {
        // The service has been removed.
        return true;
    };
    // Without the task list a service has no slots, and `all` would hold for lack of any.
    is_old
        && ctx.snapshot.tasks.get().is_ok()
        && wanted_slots(service, ctx)
            .iter()
            .all(|slot| slot.running().is_some())
}

/// Whether a later task of the same service failed for lack of its image. The engine checks mounts and creates networks before it
/// pulls, so an earlier error about those is then resolved.
pub fn got_to_its_image(log: &Log, error: &Line) -> bool {
    let Some(service) = error.fields.get("service.id") else {
        return false;
    };

    // A failed pull alone is not enough, because the task carries on if the node already has the image.
    log.lines
        .iter()
        .rev()
        .take_while(|line| *line != error)
        .filter(|line| line.fields.get("service.id") == Some(service))
        .any(|line| line.is_task_failure() && is_missing_image(line.error()))
}
