//! Whether swarm replaces a task that a drain stops. A drain counts as a restart.
//!
//! Source: swarmkit `manager/orchestrator/restart/restart.go` (`shouldRestart`, `RecordRestartHistory`).

use swarm_facts::service::{Service, Task};
use swarm_model::tasks::task_slots::Slot;

/// Whether the slot of a task has no restart attempt left.
///
/// The API does not show the count. The count follows from the older tasks of the slot, of which swarm keeps one for each attempt.
pub(crate) fn are_used_up(service: &Service, slot: &Slot<'_>, current: &Task) -> bool {
    let has_unlimited_attempts = service.restart_attempts == 0;
    if has_unlimited_attempts {
        return false;
    }

    // The first restart after any change of the service, such as scaling it, begins a new count.
    let changed_at = service
        .update
        .as_ref()
        .map_or(service.updated, |update| update.started);
    // `None` means that no restart has followed the change, so the old count still applies.
    let count_began = if changed_at < current.created {
        changed_at
    } else {
        None
    };

    let mut restarts = 0;
    let mut task = current;
    for replaced in slot.before(current) {
        // A change without an update status replaced no task, so every task after it comes from a restart.
        let is_restart = replaced.template == task.template
            || (service.update.is_none() && count_began.is_some());
        let is_before_count = task.created < count_began;
        if !is_restart || is_before_count || is_before_window(service, task, current) {
            break;
        }
        restarts += 1;
        task = replaced;
    }
    restarts >= service.restart_attempts
}

/// Swarm measures the restart window back from the last status of the current task, which is its start, and not from the drain.
fn is_before_window(service: &Service, restarted: &Task, current: &Task) -> bool {
    let (Some(window), Some(restart), Some(end)) =
        (service.restart_window, restarted.created, current.since)
    else {
        return false;
    };
    u64::try_from(end.duration_since(restart).as_secs()).is_ok_and(|age| age >= window)
}
