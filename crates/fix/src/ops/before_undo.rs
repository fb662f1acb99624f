//! The checks and notes that come before an undo changes anything.

use super::{Operation, ingress, service};
use crate::context::FixContext;
use crate::error::Result;
use std::collections::BTreeSet;
use swarm_forecast::{Loss, LossKind};

/// Fails if a service or a file has changed in a way that would stop the undo halfway.
///
/// The operations are in the order of the undo. Only the first operation on each object is compared, because the next one
/// expects the state that the first leaves behind.
pub(crate) async fn check_undo(operations: &[&Operation], context: &FixContext<'_>) -> Result<()> {
    let mut checked_services = BTreeSet::new();
    let mut checked_files = BTreeSet::new();
    let mut with_swapped_config = BTreeSet::new();

    for operation in operations {
        match operation {
            Operation::File(edit) => {
                let is_first = checked_files.insert(&edit.path);
                if is_first {
                    edit.ensure_unchanged(context)?;
                }
            }
            Operation::Config(swap) => {
                with_swapped_config.insert(&swap.service);
            }
            // This edit can be compared only once the service has its old config back.
            Operation::Service(edit) if with_swapped_config.contains(&edit.name) => {}
            Operation::Service(edit) => {
                let is_first = checked_services.insert(edit.id.as_str());
                if is_first {
                    edit.ensure_unchanged(context).await?;
                }
            }
            Operation::MeshPorts(ports) => {
                let is_first = checked_services.insert(ports.id.as_str());
                if is_first {
                    ports.ensure_unchanged(context).await?;
                }
            }
            Operation::IngressCreate(_) => {
                // The undo removes this network. It has taken the ports from the services above by then, so only others block it.
                ingress::ensure_unused(&checked_services, context).await?
            }
            _ => {}
        }
    }
    Ok(())
}

impl Operation {
    /// Swarm runs a job again at each update, and an undo is one.
    pub(crate) fn rerun_by_undo(&self) -> Option<Loss> {
        let Self::Service(edit) = self else {
            return None;
        };
        let summary = format!("{} is a job, and does its work again", edit.name);
        edit.job
            .then(|| Loss::new(LossKind::Rerun, &edit.name, summary))
    }
}

/// Describes the side effects that undoing these operations has on services.
pub(crate) fn undo_notes(operations: &[&Operation]) -> Vec<String> {
    let mut notes = Vec::new();
    for operation in operations {
        let note = match operation {
            Operation::Service(edit) => {
                service::side_effects(&edit.name, edit.job, service::UpdatePurpose::Undo)
            }
            Operation::MeshPorts(ports) => ports.side_effects(),
            _ => continue,
        };
        if !notes.contains(&note) {
            notes.push(note);
        }
    }
    notes
}
