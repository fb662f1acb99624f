//! The sequence of one fix: record it, apply it, verify it, and roll it back if it did not help.
//!
//! The caller supplies a plan that the user has agreed to ([`Approved`]), and the verification. Each fix has a receipt: its
//! journal and its backups. The receipt stays open until the fix is verified or rolled back.

use crate::after_new_cluster::{Advice, collect_advice, show_way_back};
use crate::after_restart;
use crate::api::path_segment;
use crate::context::FixContext;
use crate::decision::Approved;
use crate::error::{FixError, Result};
use crate::journal::{self, Event, Receipt, ReceiptHeader};
use crate::lasting::RevertReason;
use crate::ops::Operation;
use crate::run::{self, Interrupted};
use crate::show;
use crate::workload;
use serde::{Deserialize, Serialize};
use std::ops::ControlFlow;
use std::path::Path;
use std::time::Duration;
use swarm_model::Step;
use swarm_terminal::{Console, MessageKind};

pub use crate::journal::{Outcome, Record, ShownChanges};
pub use crate::ops::PlannedOperations;
pub use crate::success_criteria::Verification;

/// Carries out fixes on one host.
pub struct FixRunner<'a> {
    context: &'a FixContext<'a>,
    receipts: &'a Path,
    console: &'a Console,
    /// The uptime at which the wait for the tasks ended, if dockerd was stopped or started.
    pub(crate) engine_restarted_at: Option<Duration>,
    /// A fix that was interrupted before it edited its stack file does not last. These events, such as the next deploy, would revert it.
    pub(crate) reverts_of_interrupted: Vec<RevertReason>,
}

/// The description of a fix that its receipt records beside the operations.
#[derive(Serialize, Deserialize)]
pub struct FixDescription {
    /// The id of the check.
    pub check: String,
    /// The subject of the finding.
    pub subject: String,
    /// The title of the remedy.
    pub title: String,
    /// Other nodes have steps to do as well, so this part alone cannot be verified.
    #[serde(default)]
    pub is_shared: bool,
    /// The changes that the user has agreed to.
    pub shown: ShownChanges,
}

/// A fix that has failed.
pub struct FailedFix {
    /// `None` if a signal came after an irreversible operation. The next run then verifies the fix.
    pub outcome: Option<Outcome>,
    pub(crate) id: String,
    pub(crate) error: FixError,
}

/// Works out the operations for these steps, and makes sure that their backups fit into a folder.
///
/// # Errors
/// If a precondition does not hold. Nothing has been changed then.
pub async fn prepare(
    steps: &[Step],
    backups: &Path,
    context: &FixContext<'_>,
) -> Result<PlannedOperations> {
    let planned = PlannedOperations::new(steps, context).await?;
    planned.ensure_room(backups, context)?;
    Ok(planned)
}

impl<'a> FixRunner<'a> {
    /// The caller has to hold the lock on the folder of the receipts.
    pub fn new(context: &'a FixContext<'a>, receipts: &'a Path, console: &'a Console) -> Self {
        Self {
            context,
            receipts,
            console,
            engine_restarted_at: None,
            reverts_of_interrupted: Vec::new(),
        }
    }

    /// Applies the operations. `Continue` has the ID of a receipt that stays open for the verification. `Break` means that an
    /// operation has failed, and says how the rollback went.
    ///
    /// # Errors
    /// If the engine is another one by now, or the journal cannot be written.
    pub async fn begin(
        &mut self,
        heading: FixDescription,
        planned: &Approved<PlannedOperations>,
    ) -> Result<ControlFlow<FailedFix, String>> {
        let mut receipt = self.open_receipt(heading, planned).await?;
        if let Err(error) = run::apply_all(planned, &mut receipt, self.context, self.console).await
        {
            return self
                .roll_back_failed(receipt, error)
                .await
                .map(ControlFlow::Break);
        }

        if planned.operations.iter().any(Operation::cycles_engine) {
            self.wait_for_tasks().await;
        }
        Ok(ControlFlow::Continue(receipt.id))
    }

    async fn open_receipt(
        &self,
        heading: FixDescription,
        planned: &PlannedOperations,
    ) -> Result<Receipt<'a>> {
        let context = self.context;
        let identity = context.ensure_same_engine().await?;

        let mut header = ReceiptHeader::new(
            &heading.check,
            &heading.subject,
            &heading.title,
            planned.operations.len(),
            identity,
            context,
        );
        header.shared = heading.is_shared;
        header.shown = heading.shown;
        header.digest = planned.digest();
        header.containers = after_restart::plain_containers(&planned.operations, context).await;
        Receipt::begin(self.receipts, header, context.system)
    }

    /// Closes an open receipt with an outcome, or rolls it back because of an error. `None` if it has to stay open.
    ///
    /// # Errors
    /// If the journal cannot be read or written.
    pub async fn close(&self, id: &str, verified: Result<Outcome>) -> Result<Option<Outcome>> {
        let mut receipt = Receipt::resume(self.receipts, path_segment(id)?, self.context.system)?;
        let record = receipt.record()?;
        let is_already_closed = record.outcome.is_some();
        if is_already_closed {
            return Ok(record.outcome);
        }

        match verified {
            Ok(outcome) => {
                if outcome == Outcome::NotFixed {
                    receipt.mark_as_failed();
                }
                receipt.close(outcome).await?;
                show_way_back(&record, self.receipts, self.context, self.console).await;
                Ok(Some(outcome))
            }
            Err(error) => Ok(self.roll_back_failed(receipt, error).await?.outcome),
        }
    }

    /// How the other nodes come back, if this receipt has made a new cluster.
    pub(crate) async fn way_back(&self, id: &str) -> Result<Vec<Advice>> {
        let record =
            Receipt::resume(self.receipts, path_segment(id)?, self.context.system)?.record()?;
        collect_advice(&record, &self.receipts.join(id), self.context).await
    }

    async fn roll_back_failed(
        &self,
        mut receipt: Receipt<'_>,
        error: FixError,
    ) -> Result<FailedFix> {
        let record = receipt.record()?;
        if !is_safe_to_retry(&error) {
            receipt.mark_as_failed();
        }

        let is_irreversible = record.find_irreversible(self.context).await.is_some();
        if is_irreversible {
            show_way_back(&record, self.receipts, self.context, self.console).await;
            // A signal does not show that the fix has failed. The receipt stays open, so that the next run verifies it.
            if matches!(error, FixError::Interrupted(_)) {
                return Ok(FailedFix {
                    outcome: None,
                    id: record.id,
                    error,
                });
            }
        }

        self.console
            .say(MessageKind::Bad, &format!("Rolling back: {error}"));
        let outcome = run::roll_back(&mut receipt, self.context, self.console).await?;
        Ok(FailedFix {
            outcome: Some(outcome),
            id: record.id,
            error,
        })
    }

    /// Finishes or rolls back each fix that an earlier process left open, and returns their outcomes.
    ///
    /// # Errors
    /// If a receipt is damaged, or comes from another host.
    pub async fn resume(
        &mut self,
        verify: impl AsyncFn(&Record) -> Result<Verification>,
    ) -> Result<Vec<Outcome>> {
        let mut open = Vec::new();
        for (_, record) in journal::records(self.receipts, self.context.system)? {
            let record = record?;
            let is_open = record.outcome.is_none();
            if is_open {
                open.push(record);
            }
        }

        let mut outcomes = Vec::new();
        for record in &open {
            self.console.say(
                MessageKind::Bad,
                &format!("An earlier fix was interrupted: {}", record.id),
            );
            let outcome = self.resume_one(record, &verify).await?;
            self.announce(record, outcome);
            let is_rolled_back = matches!(outcome, Outcome::RolledBack | Outcome::PartlyRolledBack);
            if !is_rolled_back {
                show_way_back(record, self.receipts, self.context, self.console).await;
            }
            outcomes.push(outcome);
        }
        Ok(outcomes)
    }

    async fn resume_one(
        &mut self,
        record: &Record,
        verify: impl AsyncFn(&Record) -> Result<Verification>,
    ) -> Result<Outcome> {
        let Self {
            context,
            receipts,
            console,
            ..
        } = *self;
        run::ensure_same_host(record, context).await?;

        let cycles_engine = record
            .steps
            .iter()
            .any(|step| step.operation.cycles_engine());
        if let Interrupted::RolledBack(outcome) =
            run::recover(receipts, record, context, console).await?
        {
            if cycles_engine {
                self.engine_restarted_at = Some(context.system.uptime());
            }
            return Ok(outcome);
        }
        if cycles_engine {
            self.wait_for_tasks().await;
        }

        let is_irreversible = record.find_irreversible(context).await.is_some();
        let outcome = if record.begun.shared {
            // Other nodes still have steps to do, so this part alone cannot be verified.
            Outcome::DoneHere
        } else {
            match verify(record).await?.outcome() {
                Ok(outcome) => outcome,
                // An error means that the fix did not help. It is then rolled back, if that is possible.
                Err(_) if is_irreversible => Outcome::NotFixed,
                Err(_) => {
                    let mut receipt = Receipt::resume(receipts, &record.id, context.system)?;
                    return run::roll_back(&mut receipt, context, console).await;
                }
            }
        };

        self.note_missing_stack_edit(record)?;
        run::close(receipts, record, outcome, context).await?;
        Ok(outcome)
    }

    /// A fix edits the stack file in a later receipt of its own. This warns that the interruption may have prevented that edit.
    fn note_missing_stack_edit(&mut self, record: &Record) -> Result<()> {
        let expiries = &record.begun.shown.reverts_if_interrupted;
        if expiries.is_empty() {
            return Ok(());
        }

        Receipt::resume(self.receipts, &record.id, self.context.system)?.note(&Event::CutOff)?;
        self.console.say(
            MessageKind::Bad,
            "Its stack file may lack the change, so the next deploy may undo it.",
        );
        show::to_make_it_last(self.console, expiries);
        self.reverts_of_interrupted.extend_from_slice(expiries);
        Ok(())
    }

    async fn wait_for_tasks(&mut self) {
        self.console
            .say(MessageKind::Plain, "Waiting for the tasks...");
        if let Some(outage) = workload::wait(self.context).await {
            self.console
                .say(MessageKind::Bad, &format!("So far, {outage}."));
        }
        self.engine_restarted_at = Some(self.context.system.uptime());
    }

    fn announce(&self, record: &Record, outcome: Outcome) {
        self.console.say(
            MessageKind::Plain,
            &format!("{}: {}", record.id, outcome.as_str()),
        );
    }
}

/// These errors do not show that the change itself is bad, so a later run may try it again.
fn is_safe_to_retry(error: &FixError) -> bool {
    matches!(
        error,
        FixError::Io { .. }
            | FixError::NoEngine(_)
            | FixError::Protected { .. }
            | FixError::Interrupted(_)
            | FixError::Declined
            | FixError::Refused(_)
            | FixError::Changed { .. }
    )
}
