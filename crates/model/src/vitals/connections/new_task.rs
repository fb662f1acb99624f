//! A connection may fail only because its server has just started.

use crate::paths::startup::{SET_UP_TIME, time_to_open};
use crate::paths::{PathFailure, Trace};

/// Whether the task at which the connection fails has not had the time to accept it.
pub(super) fn is_too_new(trace: &Trace<'_, '_>, fault: &PathFailure<'_>) -> bool {
    let (task, grace_period) = match fault {
        PathFailure::Refused(task, mismatch) => {
            let image = trace.server_service().map_or("", |service| &service.image);
            let port = trace.dependency.port.unwrap_or_default();
            (task, time_to_open(image, port, mismatch.as_ref()))
        }
        PathFailure::Unanswered(task) => (task, SET_UP_TIME),
        _ => return false,
    };
    task.age.is_some_and(|age| age < grace_period.as_secs())
}
