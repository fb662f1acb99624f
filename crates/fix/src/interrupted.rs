//! The receipts that an interruption left open, for a run that changes nothing.

use super::journal::{self, Record, StepState};
use super::lock;
use super::system::real::RealSystem;
use std::path::Path;
use swarm_checks::interrupted_fix::{InterruptedFixes, OpenReceipt};
use swarm_examine::fleet::Login;
use swarm_model::Findings;
use swarm_options::Source;

/// The findings about them; `None` if there are none, if a fix is still at work, or if another host is examined.
pub fn interrupted_fixes(source: &Source, state_dir: &Path) -> Option<Findings<'static>> {
    if source.root != Path::new("/") || !matches!(Login::of(source), Ok(None)) {
        return None;
    }
    let system = RealSystem::of_files();
    let _no_fix_runs = lock::for_reading(state_dir)?;
    let records = journal::records(&state_dir.join("receipts"), &system).ok()?;
    let readable = records.into_iter().filter_map(|(_, record)| record.ok());
    let receipts: Vec<_> = readable.filter(|record| record.outcome.is_none()).map(open_receipt).collect();
    let open = InterruptedFixes { state_dir: state_dir.display().to_string(), receipts };
    Some(open.findings(&system.hostname())).filter(|findings| !findings.found.is_empty())
}

fn open_receipt(record: Record) -> OpenReceipt {
    let in_effect = record.steps.iter().filter(|step| step.state != StepState::Reverted);
    let operations = in_effect.map(|step| step.operation.describe()).collect();
    OpenReceipt { id: record.id, is_undo: record.is_undo, operations }
}
