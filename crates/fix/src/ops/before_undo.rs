//! What has to be compared and said before an undo changes anything.

use super::{Operation, ingress, service};
use crate::FixContext;
use crate::error::Result;
use std::collections::BTreeSet;

/// Fails if a service or a file has changed in a way that would stop the undo halfway.
///
/// The operations are in the order of the undo. Only the first on each object is compared: it prepares the object for the next.
pub(crate) async fn check_undo(operations: &[&Operation], context: &FixContext<'_>) -> Result<()> {
    let (mut services, mut files) = (BTreeSet::new(), BTreeSet::new());
    let mut swapped = Vec::new();
    for operation in operations {
        match operation {
            Operation::File(edit) if files.insert(&edit.path) => edit.ensure_unchanged(context)?,
            // The pin before it is compared once the old config is back.
            Operation::Config(swap) => swapped.push(swap.service.as_str()),
            Operation::Service(edit)
                if !swapped.contains(&edit.name.as_str()) && services.insert(edit.id.as_str()) =>
            {
                edit.ensure_unchanged(context).await?
            }
            Operation::MeshPorts(ports) if services.insert(ports.id.as_str()) => {
                ports.ensure_unchanged(context).await?
            }
            Operation::IngressCreate(_) => ingress::ensure_unused(&services, context).await?,
            _ => {}
        }
    }
    Ok(())
}

/// What undoing these operations does to services besides.
pub(crate) fn undo_notes(operations: &[&Operation]) -> Vec<String> {
    let mut notes = Vec::new();
    for operation in operations {
        let note = match operation {
            Operation::Service(edit) => {
                service::side_effects(&edit.name, edit.job, "revert this undo")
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
