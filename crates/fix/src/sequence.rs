//! The sequence of one fix: record it, apply it, verify it, and roll it back if it did not help.
//!
//! The caller has the user's consent, and supplies the verification.

use crate::error::{FixError, Result};
use crate::journal::{self, Receipt, ReceiptHeader, Shown};
use crate::ops::{Operation, show_aftermath};
use crate::run::{self, Interrupted};
use crate::{FixContext, workload};
use std::ops::ControlFlow;
use std::path::Path;
use std::time::Duration;
use swarm_model::Step;
use swarm_terminal::{Console, MessageKind};

pub use crate::journal::{Outcome, Record};
pub use crate::ops::Planned;
pub use crate::plan::Verification;

/// Carries out fixes on one host.
pub struct Sequence<'a> {
    context: &'a FixContext<'a>,
    receipts: &'a Path,
    console: &'a Console,
    /// The uptime at which the wait for the tasks ended, if dockerd was stopped or started.
    pub(crate) engine_cycled: Option<Duration>,
}

/// What a fix is for, as its receipt records it.
pub struct Purpose<'a> {
    /// The id of the check.
    pub check: &'a str,
    /// The subject of the finding.
    pub subject: &'a str,
    /// The title of the remedy.
    pub title: &'a str,
    /// Other nodes have steps to do as well, so this part alone cannot be verified.
    pub is_shared: bool,
}

/// A fix that was begun.
pub struct Attempt {
    /// How it ended. `None` if a signal came after an irreversible operation: the next run verifies it.
    pub outcome: Option<Outcome>,
    pub(crate) record: Record,
    pub(crate) error: Option<FixError>,
}

/// Works out the operations for these steps, and makes sure that their backups fit into a folder.
///
/// # Errors
/// Where a precondition does not hold. Nothing has been changed then.
pub async fn prepare(steps: &[Step], backups: &Path, context: &FixContext<'_>) -> Result<Planned> {
    let planned = Planned::new(steps, context).await?;
    planned.ensure_room(backups, context)?;
    Ok(planned)
}

impl<'a> Sequence<'a> {
    /// The caller has to hold the lock on the folder of the receipts.
    pub fn new(context: &'a FixContext<'a>, receipts: &'a Path, console: &'a Console) -> Self {
        Self { context, receipts, console, engine_cycled: None }
    }

    /// Applies the operations, and rolls them back unless `verify` finds the problem fixed.
    ///
    /// # Errors
    /// Where the engine is another one by now, or the journal cannot be written.
    pub async fn apply(
        &mut self,
        purpose: &Purpose<'_>,
        mut planned: Planned,
        verify: impl AsyncFnOnce(&Planned) -> Result<Verification>,
    ) -> Result<Attempt> {
        let shown = Shown { changes: planned.changes(), expiries: planned.all_expiries() };
        let mut receipt = match self.begin(purpose, &mut planned, shown).await? {
            ControlFlow::Continue(receipt) => receipt,
            ControlFlow::Break(failed) => return Ok(failed),
        };
        if planned.operations.iter().any(Operation::cycles_engine) {
            self.wait_for_tasks().await;
        }
        let outcome = if purpose.is_shared {
            Outcome::DoneHere
        } else {
            match verify(&planned).await {
                Ok(Verification::Fixed) => Outcome::Fixed,
                Ok(Verification::StillFound(why) | Verification::Unknown(why)) => {
                    return self.fail(receipt, FixError::Failed(why)).await;
                }
                Err(error) => return self.fail(receipt, error).await,
            }
        };
        receipt.close(outcome).await?;
        Ok(Attempt { outcome: Some(outcome), record: receipt.record()?, error: None })
    }

    /// Applies the operations, and leaves the receipt open for the verification. If one fails, all are rolled back.
    pub(crate) async fn begin(
        &self,
        purpose: &Purpose<'_>,
        planned: &mut Planned,
        shown: Shown,
    ) -> Result<ControlFlow<Attempt, Receipt<'a>>> {
        let Self { context, console, .. } = *self;
        let Purpose { check, subject, title, is_shared } = *purpose;
        let identity = context.ensure_same_engine().await?;
        let header =
            ReceiptHeader::new(check, subject, title, planned.operations.len(), is_shared, identity, context);
        let mut receipt = Receipt::begin(self.receipts, ReceiptHeader { shown, ..header }, context.system)?;
        Ok(match run::apply_all(&mut planned.operations, &mut receipt, context, console).await {
            Ok(()) => ControlFlow::Continue(receipt),
            Err(error) => ControlFlow::Break(self.fail(receipt, error).await?),
        })
    }

    async fn fail(&self, mut receipt: Receipt<'_>, error: FixError) -> Result<Attempt> {
        self.console.say(MessageKind::Bad, &format!("Failed: {error}"));
        let record = receipt.record()?;
        if record.irreversible(self.context).await.is_some() {
            show_aftermath(&record, self.receipts, self.context, self.console).await;
            if matches!(error, FixError::Interrupted(_)) {
                return Ok(Attempt { outcome: None, record, error: Some(error) });
            }
        }
        self.console.say(MessageKind::Plain, "Rolling back.");
        let outcome = run::roll_back(&mut receipt, self.context, self.console).await?;
        self.announce(&record, outcome);
        Ok(Attempt { outcome: Some(outcome), record, error: Some(error) })
    }

    /// Finishes or rolls back each fix that an earlier process left open, and returns their outcomes.
    ///
    /// # Errors
    /// Where a receipt is damaged, or comes from another host.
    pub async fn resume(
        &mut self,
        verify: impl AsyncFn(&Record) -> Result<Verification>,
    ) -> Result<Vec<Outcome>> {
        let mut open = Vec::new();
        for (_, record) in journal::records(self.receipts, self.context.system)? {
            let record = record?;
            if record.outcome.is_none() {
                open.push(record);
            }
        }
        let mut outcomes = Vec::new();
        for record in &open {
            self.console.say(MessageKind::Bad, &format!("An earlier fix was interrupted: {}", record.id));
            let outcome = self.resume_one(record, &verify).await?;
            self.announce(record, outcome);
            if !matches!(outcome, Outcome::RolledBack | Outcome::PartlyRolledBack) {
                show_aftermath(record, self.receipts, self.context, self.console).await;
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
        let Self { context, receipts, console, .. } = *self;
        run::ensure_same_host(record, context).await?;
        let cycles_engine = record.steps.iter().any(|step| step.operation.cycles_engine());
        if let Interrupted::RolledBack(outcome) = run::recover(receipts, record, context, console).await? {
            if cycles_engine {
                self.engine_cycled = Some(context.system.uptime());
            }
            return Ok(outcome);
        }
        if cycles_engine {
            self.wait_for_tasks().await;
        }
        let is_irreversible = record.irreversible(context).await.is_some();
        let outcome = if record.begun.shared {
            Outcome::DoneHere
        } else {
            match verify(record).await? {
                Verification::Fixed => Outcome::Fixed,
                Verification::Unknown(_) => Outcome::Unverified,
                Verification::StillFound(_) if is_irreversible => Outcome::NotFixed,
                Verification::StillFound(_) => {
                    let mut receipt = Receipt::resume(receipts, &record.id, context.system)?;
                    return run::roll_back(&mut receipt, context, console).await;
                }
            }
        };
        run::close(receipts, record, outcome, context).await?;
        Ok(outcome)
    }

    async fn wait_for_tasks(&mut self) {
        self.console.say(MessageKind::Plain, "Waiting for the tasks...");
        if let Some(outage) = workload::wait(self.context).await {
            self.console.say(MessageKind::Bad, &format!("So far, {outage}."));
        }
        self.engine_cycled = Some(self.context.system.uptime());
    }

    fn announce(&self, record: &Record, outcome: Outcome) {
        self.console.say(MessageKind::Plain, &format!("{}: {}", record.id, outcome.as_str()));
    }
}
