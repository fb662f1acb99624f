//! The receipts that an interruption left open, for a run that changes nothing.

use super::journal::{self, Record, StepState};
use super::lock;
use super::system::real::RealSystem;
use std::path::Path;
use swarm_checks::interrupted_fix::{InterruptedFixes, OpenReceipt};
use swarm_examine::fleet::Login;
use swarm_facts::Host;
use swarm_facts::artifact::OpenReceipts;
use swarm_facts::bundle::Bundle;
use swarm_model::Findings;
use swarm_options::{Receipts, Source};

/// The findings about them; `None` if there are none, if a fix is still at work, or if another host is examined.
pub fn interrupted_fixes(source: &Source, state_dir: &Path) -> Option<Findings<'static>> {
    interrupted_fixes_on(&[], source, state_dir)
}

/// The same, with those that other hosts have reported.
pub fn interrupted_fixes_on(
    hosts: &[Host],
    source: &Source,
    state_dir: &Path,
) -> Option<Findings<'static>> {
    let own = InterruptedFixes {
        state_dir: state_dir.display().to_string(),
        receipts: open_receipts(source, state_dir),
    };
    let mut findings = own.findings(&RealSystem::of_files().hostname());
    for host in hosts {
        let Some(ids) = host.open_receipts.peek() else {
            continue;
        };
        let receipt = |id: &String| OpenReceipt {
            id: id.clone(),
            is_undo: false,
            operations: vec![format!("its changes on {}", host.name)],
        };
        let state_dir = Receipts::default().state_dir.display().to_string();
        findings.found.extend(
            InterruptedFixes {
                state_dir,
                receipts: ids.iter().map(receipt).collect(),
            }
            .findings(&host.name)
            .found,
        );
    }
    (!findings.found.is_empty()).then_some(findings)
}

/// Lists them in the bundle that this node sends to another.
pub fn note_interrupted_fixes(bundle: &mut Bundle, source: &Source) {
    let open = open_receipts(source, &Receipts::from_environment().state_dir);
    let ids = Vec::from_iter(
        open.iter()
            .filter(|receipt| !receipt.operations.is_empty())
            .map(|receipt| &receipt.id),
    );
    if !ids.is_empty() {
        bundle.put_answer::<OpenReceipts>(
            "the receipts of fixes",
            serde_json::json!(ids).to_string().into_bytes(),
        );
    }
}

fn open_receipts(source: &Source, state_dir: &Path) -> Vec<OpenReceipt> {
    if source.root != Path::new("/") || !matches!(Login::of(source), Ok(None)) {
        return Vec::new();
    }
    let Some(_no_fix_runs) = lock::for_reading(state_dir) else {
        return Vec::new();
    };
    let records =
        journal::records(&state_dir.join("receipts"), &RealSystem::of_files()).unwrap_or_default();
    let readable = records.into_iter().filter_map(|(_, record)| record.ok());
    readable
        .filter(|record| record.outcome.is_none())
        .map(open_receipt)
        .collect()
}

fn open_receipt(record: Record) -> OpenReceipt {
    let in_effect = record
        .steps
        .iter()
        .filter(|step| step.state != StepState::Reverted);
    let operations = in_effect.map(|step| step.operation.describe()).collect();
    OpenReceipt {
        id: record.id,
        is_undo: record.is_undo,
        operations,
    }
}
