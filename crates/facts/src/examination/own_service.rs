//! The service through which `--via swarm` examines the nodes.

use crate::{Fact, Snapshot};

/// The label on everything that a run creates. Its value is the id of the run.
pub const RUN_LABEL: &str = "swarm-doctor.run";

/// Removes our own service and its tasks from a snapshot. If such a task fails, its node is already reported as not examined,
/// and the service is gone before anyone could apply a remedy.
pub(crate) fn leave_out(snapshot: &mut Snapshot) {
    let Fact::Seen(services) = &mut snapshot.services else {
        return;
    };
    for own_service in services
        .value
        .extract_if(.., |service| service.labels.contains_key(RUN_LABEL))
    {
        if let Fact::Seen(tasks) = &mut snapshot.tasks {
            tasks.value.retain(|task| task.service != own_service.id);
        }
    }
}
