//! Reports interrupted fixes, whose receipts are still open, without changing anything.

use crate::journal::{self, Record};
use crate::lock;
use crate::system::real::RealSystem;
use std::path::Path;
use swarm_checks::interrupted_fix::{InterruptedFixes, OpenReceipt};
use swarm_examine::fleet::Login;
use swarm_facts::Host;
use swarm_facts::artifact::OpenReceipts;
use swarm_facts::bundle::Bundle;
use swarm_model::Findings;
use swarm_options::{Receipts, Source};

/// Lets an examination report the interrupted fixes in this folder, and on the other hosts that it examines.
pub fn receipts_in(state_dir: &Path) -> swarm_examine::Receipts {
    swarm_examine::Receipts {
        state_dir: state_dir.to_owned(),
        find_interrupted,
    }
}

/// `None` if there are none, or a fix is still running.
fn find_interrupted(
    hosts: &[Host],
    source: &Source,
    state_dir: &Path,
) -> Option<Findings<'static>> {
    let local = InterruptedFixes {
        state_dir: state_dir.display().to_string(),
        receipts: open_receipts(source, state_dir),
    };
    let mut findings = local.findings(&RealSystem::of_files().hostname());

    for host in hosts {
        if let Some(ids) = host.open_receipts.peek() {
            let remote = remote_fixes(host, ids);
            findings.found.extend(remote.findings(&host.name).found);
        }
    }
    (!findings.found.is_empty()).then_some(findings)
}

/// Another host reports only the IDs of its open receipts, so their operations are not known.
fn remote_fixes(host: &Host, ids: &[String]) -> InterruptedFixes {
    let receipts = ids.iter().map(|id| OpenReceipt {
        id: id.clone(),
        is_undo: false,
        operations: vec![format!("its changes on {}", host.name)],
    });
    InterruptedFixes {
        state_dir: Receipts::default().state_dir.display().to_string(),
        receipts: receipts.collect(),
    }
}

/// Adds the IDs of the open receipts to the bundle that this node sends to another.
pub fn note_interrupted_fixes(bundle: &mut Bundle, source: &Source) {
    let open = open_receipts(source, &Receipts::from_environment().state_dir);
    // A receipt with no operation to roll back has left nothing behind, so it is not reported.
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
    // The receipts describe this host, so they do not apply under another root directory or to a login on another host.
    let is_this_host = source.root == Path::new("/") && matches!(Login::of(source), Ok(None));
    if !is_this_host {
        return Vec::new();
    }
    // A running fix has an open receipt too, but is not interrupted. It holds the lock, so taking the lock fails.
    let Some(_lock) = lock::for_reading(state_dir) else {
        return Vec::new();
    };

    let records =
        journal::records(&state_dir.join("receipts"), &RealSystem::of_files()).unwrap_or_default();
    let readable = records.into_iter().filter_map(|(_, record)| record.ok());
    readable
        .filter(|record| record.outcome.is_none())
        .map(describe_open_receipt)
        .collect()
}

fn describe_open_receipt(record: Record) -> OpenReceipt {
    let operations = record
        .unreverted_steps()
        .map(|step| step.operation.describe())
        .collect();
    OpenReceipt {
        id: record.id,
        is_undo: record.is_undo,
        operations,
    }
}
