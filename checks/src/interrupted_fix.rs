//! A fix or an undo that ended between two of its operations. Only a live run finds it.

use std::borrow::Cow;
use swarm_facts::{FactGroup, NodeName, Source};
use swarm_model::{CausalLinks, Evidence, Findings, Meta, Severity, Subject};

pub static META: Meta = Meta {
    id: Cow::Borrowed("change/fix-interrupted"),
    title: Cow::Borrowed("a fix was interrupted"),
    healthy: Cow::Borrowed("no fix was interrupted"),
    severity: Severity::Error,
    explain: Cow::Borrowed(
        "A fix, an undo or a restore was killed, or its host went down, before it closed its receipt. What it had taken \
         away for a moment, such as published ports, may still be missing, and no other check knows that it was there. \
         The next `swarm-doctor run --fix` completes the change or rolls it back.",
    ),
    needs: Cow::Borrowed(&[]),
    links: CausalLinks::NONE,
    caused_by: Cow::Borrowed(&[]),
    remaining: false,
};

/// The receipts on this node that are still open, although no process works on them.
pub struct InterruptedFixes {
    /// The directory that holds the receipts.
    pub state_dir: String,
    pub receipts: Vec<OpenReceipt>,
}

/// The receipt of a fix that never finished.
pub struct OpenReceipt {
    pub id: String,
    /// Whether an undo was interrupted, and not the fix itself.
    pub is_undo: bool,
    /// The operations that were begun and are not rolled back, in words.
    pub operations: Vec<String>,
}

impl InterruptedFixes {
    /// One finding for each receipt of this host that has an operation to roll back.
    pub fn findings(&self, host: &NodeName) -> Findings<'static> {
        let mut out = Findings::new(&META);
        for receipt in &self.receipts {
            let OpenReceipt {
                id,
                is_undo,
                operations,
            } = receipt;
            let source = Source {
                need: FactGroup::Info,
                artifact: String::new(),
                origin: format!("receipt {id}"),
            };
            let evidence = operations.iter().map(|operation| Evidence::Value {
                source: source.clone(),
                shown: format!("not rolled back: {operation}"),
            });
            let what = if *is_undo { "the undo of" } else { "the fix" };
            let summary = format!("{what} {id} was interrupted and may be only half done");

            // A receipt with no operation to roll back has left nothing behind, so it gets no finding.
            let Some(finding) = out.report_all(Subject::Node(host.clone()), summary, evidence)
            else {
                continue;
            };
            finding.remedy(remedy!(
                "shared/finish-interrupted-fix",
                host,
                state_dir = self.state_dir
            ));
        }
        out
    }
}
