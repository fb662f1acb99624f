//! The receipts that an interruption left open, for a run that changes nothing.

use super::journal::{self, Record, StepState};
use super::lock;
use super::system::real::RealSystem;
use checks::interrupted_fix::{InterruptedFixes, OpenReceipt};
use std::path::Path;

/// The check that reports them; `None` if there are none, or if a fix is still at work.
pub fn interrupted_fixes(state_dir: &Path) -> Option<InterruptedFixes> {
    let _no_fix_runs = lock::for_reading(state_dir)?;
    let records = journal::records(&state_dir.join("receipts"), &RealSystem::of_files()).ok()?;
    let readable = records.into_iter().filter_map(|(_, record)| record.ok());
    let receipts: Vec<_> = readable.filter(|record| record.outcome.is_none()).map(open_receipt).collect();
    (!receipts.is_empty()).then(|| InterruptedFixes { state_dir: state_dir.display().to_string(), receipts })
}

fn open_receipt(record: Record) -> OpenReceipt {
    let in_effect = record.steps.iter().filter(|step| step.state != StepState::Reverted);
    let operations = in_effect.map(|step| step.operation.describe()).collect();
    OpenReceipt { id: record.id, is_undo: record.is_undo, operations }
}
