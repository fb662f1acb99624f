//! Remembers which fixes have failed, so that a run from cron does not repeat them.

use super::{Receipt, Record, records};
use crate::context::FixContext;
use crate::error::Result;
use crate::ops::{Operation, PlannedOperations};
use std::path::Path;
use swarm_facts::SignedDuration;

/// An empty file beside the journal. The outcome alone does not tell a failure from Ctrl-C or an undo.
const MARKER: &str = "failed";

const REMEMBERED_FOR: SignedDuration = SignedDuration::from_hours(24);

impl Receipt<'_> {
    /// Notes that the change did not help, or did harm. Errors are ignored, so that a full disk does not prevent the rollback.
    pub(crate) fn mark_as_failed(&self) {
        let _ = self.system.create(&self.directory.join(MARKER), b"");
    }
}

/// The ID of a recent receipt in which the same change has failed, unless it has worked since.
pub(crate) fn recent_failure_of(
    planned: &PlannedOperations,
    receipts: &Path,
    context: &FixContext<'_>,
) -> Result<Option<String>> {
    for (id, record) in records(receipts, context.system)?.into_iter().rev() {
        let record = record?;
        let is_recent = context.system.now().duration_since(record.begun.at) < REMEMBERED_FOR;
        if is_recent && is_same_change(planned, &record) {
            // The newest attempt alone decides. It has failed if it has the marker.
            let marker = context.system.read(&receipts.join(&id).join(MARKER))?;
            return Ok(marker.map(|_| id));
        }
    }
    Ok(None)
}

fn is_same_change(planned: &PlannedOperations, record: &Record) -> bool {
    record.begun.digest == planned.digest()
        || planned
            .operations
            .iter()
            .any(|operation| repeats_service_spec(operation, record))
}

/// Rolling a service back can lead to the same specification that has already failed as an update.
fn repeats_service_spec(operation: &Operation, record: &Record) -> bool {
    let Operation::Service(new) = operation else {
        return false;
    };
    record.steps.iter().any(|step| match &step.operation {
        Operation::Service(old) => new.has_result_of(old),
        _ => false,
    })
}
