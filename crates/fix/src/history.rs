//! `history`: lists the receipts of earlier fixes.

use crate::error::{Expected, Result};
use crate::journal::{self, Outcome, Record};
use crate::lasting;
use crate::system::real::RealSystem;
use swarm_options::Receipts;

/// Returns one line for each receipt, and whether all of them could be read.
///
/// # Errors
/// If the directory cannot be read.
pub fn history(receipts: &Receipts) -> Expected<(Vec<String>, bool)> {
    let mut lines = Vec::new();
    let mut are_all_readable = true;
    for (id, record) in read_records(receipts)? {
        match record {
            Ok(record) => lines.push(describe_receipt(&record)),
            Err(error) => {
                lines.push(format!("{id}  damaged  {error}"));
                are_all_readable = false;
            }
        }
    }

    if lines.is_empty() {
        lines.push(format!(
            "No fixes are recorded in {}.",
            receipts.state_dir.display()
        ));
    }
    Ok((lines, are_all_readable))
}

/// The ID of the newest receipt whose changes are still in place.
pub(crate) fn last_fix(receipts: &Receipts) -> Result<Option<String>> {
    Ok(read_records(receipts)?
        .into_iter()
        .filter_map(|(_, record)| record.ok())
        .filter(|record| record.outcome != Some(Outcome::RolledBack) && !record.needs_no_undo())
        .map(|record| record.id)
        .max())
}

fn read_records(receipts: &Receipts) -> Result<Vec<(String, Result<Record>)>> {
    let directory = receipts.state_dir.join("receipts");
    journal::records(&directory, &RealSystem::of_files())
}

fn describe_receipt(record: &Record) -> String {
    let Record { id, begun, .. } = record;
    let outcome = record.outcome.map_or("interrupted", Outcome::as_str);
    let undo = undo_remark(record);

    let mut details = begun.shown.changes.clone();
    details.extend(lasting::describe_duration(&begun.shown.expiries).map(str::to_owned));
    let shown = if details.is_empty() {
        String::new()
    } else {
        format!(" ({})", details.join("; "))
    };

    format!(
        "{id}  {outcome}{undo}  {} on {}: {}{shown}",
        begun.check, begun.subject, begun.title
    )
}

fn undo_remark(record: &Record) -> &'static str {
    match record.outcome {
        None | Some(Outcome::RolledBack | Outcome::PartlyRolledBack) => "",
        Some(_) if record.may_be_irreversible() => ", cannot be undone",
        Some(_) if record.needs_no_undo() => ", nothing to undo",
        Some(_) => "",
    }
}
