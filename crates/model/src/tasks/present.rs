//! What is seen to hold now. A log line that says otherwise is history.

use super::missing_image::is_missing_image;
use crate::CheckContext;
use swarm_facts::log::{Line, Log};
use swarm_facts::{Host, SignedDuration};

/// Swarm tries a rejected task again within seconds, and the node logs each attempt. After this time it has stopped trying.
const MAX_RETRY_INTERVAL: SignedDuration = SignedDuration::from_mins(1);

/// Whether an error with which the node rejected a task is over: it has not come again, and no task of its service waits there.
pub fn starts_tasks_again(host: &Host, error: &Line, ctx: &CheckContext<'_>) -> bool {
    let (Some(id), Some(at)) = (error.fields.get("service.id"), error.at) else {
        return false;
    };
    let Ok(log) = host.log.get() else {
        return false;
    };
    let is_old =
        log.now(ctx.snapshot.taken).duration_since(at).as_secs() > MAX_RETRY_INTERVAL.as_secs();
    if ctx.snapshot.services.get().is_err() {
        return is_old && host.info.get().is_ok();
    }
    let Some(service) = ctx.service(&id.as_str().into()) else {
        return true;
    };
    let is_empty = |slot: &super::task_slots::Slot<'_>| slot.running().is_none();
    is_old
        && ctx.snapshot.tasks.get().is_ok()
        && !super::task_slots::slots(service, ctx).iter().any(is_empty)
}

/// Whether a later task of the same service failed for its image. The engine checks the mounts of a task and creates its networks
/// before it pulls, so such an error is over.
pub fn got_to_its_image(log: &Log, error: &Line) -> bool {
    let Some(service) = error.fields.get("service.id") else {
        return false;
    };
    let mut later = log.lines.iter().rev().take_while(|line| *line != error);
    // A pull also fails for an image that the node has, and the task goes on.
    let lacks_image = |line: &Line| line.is_task_failure() && is_missing_image(line.error());
    later.any(|line| line.fields.get("service.id") == Some(service) && lacks_image(line))
}
