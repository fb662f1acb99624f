//! Applying operations one after the other, and rolling them back. Nothing here asks a person or runs a check.
//!
//! A [`Receipt`] is the open journal of one fix, and a [`Record`] is its parsed content. `record.begun` is the journal's header.

use crate::after_restart;
use crate::context::FixContext;
use crate::decision::Approved;
use crate::error::{FixError, Result};
use crate::journal::{Event, Outcome, Receipt, Record, RecordedStep, StepState};
use crate::ops::{Operation, PlannedOperations, Reversal, settle_new_cluster, start_engine};
use crate::system::Identity;
use crate::waiting::SILENCE;
use crate::workload;
use std::path::Path;
use swarm_options::Level;
use swarm_terminal::{Console, MessageKind};

/// Applies all operations in order. Each is recorded before it begins, with the state that it replaces.
///
/// # Errors
/// If an operation fails or a signal arrives. The caller then rolls back.
pub(super) async fn apply_all(
    planned: &Approved<PlannedOperations>,
    receipt: &mut Receipt<'_>,
    context: &FixContext<'_>,
    console: &Console,
) -> Result<()> {
    for (index, mut operation) in planned.operations.iter().cloned().enumerate() {
        context.ensure_not_interrupted().await?;
        operation.save(&receipt.directory, context)?;
        receipt.note(&Event::Applying {
            operation: Box::new(operation.clone()),
        })?;

        announce(&operation, console);
        note_duty(&operation, context);
        let applying = operation.apply(&receipt.directory, context);
        if let Err(error) = explain_wait(applying, operation.awaited(), console).await {
            record_failure(receipt, index, &error);
            return Err(error);
        }
        receipt.note(&Event::Applied)?;
    }

    after_restart::unlock_and_start_containers(
        &receipt.record()?.begun.containers,
        context,
        console,
    )
    .await;
    Ok(())
}

fn note_duty(operation: &Operation, context: &FixContext<'_>) {
    let interrupts = &context.interrupts;
    match operation.reversal() {
        Reversal::Revert | Reversal::RevertLast => interrupts.add_duty(operation.describe_revert()),
        Reversal::Unneeded => {}
        // Nothing is rolled back after such an operation.
        Reversal::Impossible(_) => {
            interrupts.clear_duties();
            interrupts.add_duty(format!("finish this step: {}", operation.describe()));
        }
    }
}

/// Says what `work` waits for, if it takes long.
async fn explain_wait<T>(
    work: impl Future<Output = T>,
    awaited: Option<String>,
    console: &Console,
) -> T {
    let Some(awaited) = awaited else {
        return work.await;
    };
    let mut work = Box::pin(work);
    if let Ok(result) = tokio::time::timeout(SILENCE, &mut work).await {
        return result;
    }
    console.say(MessageKind::Plain, &format!("Waiting for {awaited}..."));
    work.await
}

/// Errors of the journal are ignored here, so that they do not hide the operation's own error.
fn record_failure(receipt: &mut Receipt<'_>, index: usize, error: &FixError) {
    let _ = receipt.note(&Event::Failed {
        why: error.to_string(),
    });

    // A refused operation has changed nothing, so it needs no rollback.
    if matches!(error, FixError::Refused(_) | FixError::Changed { .. }) {
        let _ = receipt.note(&Event::Reverted { index });
    }
}

/// Rolls back everything that was applied, the last operation first, and leaves dockerd running. It goes on even if the
/// journal cannot be written or an operation cannot be reverted.
pub(super) async fn roll_back(
    receipt: &mut Receipt<'_>,
    context: &FixContext<'_>,
    console: &Console,
) -> Result<Outcome> {
    let containers = receipt.record()?.begun.containers;
    revert_all(receipt, &containers, context, console).await
}

/// Reverts the operations of a receipt, and starts these plain containers again if that has stopped them.
pub(super) async fn revert_all(
    receipt: &mut Receipt<'_>,
    containers: &[String],
    context: &FixContext<'_>,
    console: &Console,
) -> Result<Outcome> {
    let record = receipt.record()?;
    let mut outcome = Outcome::RolledBack;
    // The first error of the journal. It is reported at the end, because the rollback has to go on.
    let mut journal_result = Ok(());
    let mut engine_started = false;

    for (index, step) in revert_order(&record) {
        let reversal = step.operation.reversal();
        let result = match reversal {
            Reversal::Unneeded => Ok(()),
            // One start of dockerd is enough, however often it was stopped.
            Reversal::RevertLast if engine_started => Ok(()),
            Reversal::Impossible(why) if took_effect(step, context).await => {
                Err(FixError::Refused(why.to_owned()))
            }
            // An irreversible operation that has not taken effect may have left a part of its work, which is reverted too.
            Reversal::Revert | Reversal::RevertLast | Reversal::Impossible(_) => {
                let reverting = step.operation.revert(&receipt.directory, context);
                explain_wait(reverting, step.operation.awaited(), console).await
            }
        };
        engine_started |= reversal == Reversal::RevertLast;

        match result {
            Ok(()) => journal_result = journal_result.and(receipt.note(&Event::Reverted { index })),
            Err(error) => {
                console.say(
                    MessageKind::Bad,
                    &format!("Not rolled back: {}: {error}", step.operation.describe()),
                );
                outcome = Outcome::PartlyRolledBack;
            }
        }
    }

    after_restart::unlock_and_start_containers(containers, context, console).await;
    if outcome == Outcome::RolledBack {
        for remains in find_remains(&record, context).await {
            console.say(MessageKind::Bad, &format!("Not rolled back: {remains}."));
            outcome = Outcome::PartlyRolledBack;
        }
    }
    if let Err(error) = journal_result.and(receipt.close(outcome).await) {
        console.say(
            MessageKind::Bad,
            &format!("The journal of {} is incomplete: {error}", receipt.id),
        );
    }
    report_outage(&record, context, console).await;
    Ok(outcome)
}

/// What is not as before the fix, although each operation is reverted.
async fn find_remains(record: &Record, context: &FixContext<'_>) -> Vec<String> {
    let mut all = Vec::new();
    for step in record.unreverted_steps() {
        let operation = &step.operation;
        match operation
            .remains_after_revert(record.is_undo, context)
            .await
        {
            Ok(remains) => all.extend(remains),
            Err(error) => all.push(format!(
                "{}: the result could not be checked: {error}",
                operation.describe()
            )),
        }
    }
    all
}

/// The steps to revert with their indexes, the newest first. Those that start dockerd come at the end.
fn revert_order(record: &Record) -> Vec<(usize, &RecordedStep)> {
    let mut steps: Vec<_> = record.steps.iter().enumerate().rev().collect();
    steps.retain(|(_, step)| step.state != StepState::Reverted);
    steps.sort_by_key(|(_, step)| step.operation.reversal() == Reversal::RevertLast);
    steps
}

/// Says what is still down. A rollback restores files and settings, but not the tasks that were stopped.
async fn report_outage(record: &Record, context: &FixContext<'_>, console: &Console) {
    let operations = || record.unreverted_steps().map(|step| &step.operation);
    // After a restart of the engine, the tasks need time to start again. Safe operations stop no task.
    let outage = if operations().any(Operation::cycles_engine) {
        console.say(MessageKind::Plain, "... wait for the tasks");
        workload::wait(context).await
    } else if operations().any(|operation| operation.level() > Level::Safe) {
        workload::outage(context).await
    } else {
        None
    };
    if let Some(outage) = outage {
        console.say(MessageKind::Bad, &format!("After the rollback, {outage}."));
    }
}

/// Whether an operation took effect. If that cannot be seen, it is assumed.
async fn took_effect(step: &RecordedStep, context: &FixContext<'_>) -> bool {
    step.state == StepState::Applied || step.operation.is_applied(context).await.unwrap_or(true)
}

impl Record {
    /// The operation that cannot be reverted and took effect, with the reason.
    pub(super) async fn find_irreversible(
        &self,
        context: &FixContext<'_>,
    ) -> Option<(&Operation, &'static str)> {
        for step in self.unreverted_steps() {
            if let Reversal::Impossible(why) = step.operation.reversal()
                && took_effect(step, context).await
            {
                return Some((&step.operation, why));
            }
        }
        None
    }

    /// Whether an operation was begun that cannot be reverted once it took effect.
    pub(super) fn may_be_irreversible(&self) -> bool {
        self.unreverted_steps()
            .any(|step| matches!(step.operation.reversal(), Reversal::Impossible(_)))
    }

    /// Whether nothing is left to roll back.
    pub(super) fn needs_no_undo(&self) -> bool {
        let leaves_nothing =
            |reversal| matches!(reversal, Reversal::Unneeded | Reversal::RevertLast);
        self.unreverted_steps()
            .all(|step| leaves_nothing(step.operation.reversal()))
    }

    /// Whether all planned operations took effect, although the fix was interrupted.
    pub async fn is_complete(&self, context: &FixContext<'_>) -> bool {
        // An unversioned journal does not record how many operations were planned, so it never counts as complete.
        let were_all_begun = self
            .begun
            .operations
            .is_some_and(|planned| self.steps.len() >= planned);
        let was_undo_begun = self.is_undo;
        if was_undo_begun || !were_all_begun {
            return false;
        }

        for step in &self.steps {
            let effective = match step.state {
                StepState::Applied => true,
                StepState::Begun => step.operation.is_applied(context).await.unwrap_or(false),
                StepState::Failed | StepState::Reverted => false,
            };
            if !effective {
                return false;
            }
        }
        true
    }
}

/// The state of an interrupted fix after [`recover`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Interrupted {
    /// The fix was incomplete and has been rolled back.
    RolledBack(Outcome),
    /// All operations took effect, or one that cannot be reverted was begun: the check has to run again.
    ToVerify,
}

/// Finishes an interrupted fix if it is complete or irreversible, and rolls it back otherwise.
pub(super) async fn recover(
    receipts: &Path,
    record: &Record,
    context: &FixContext<'_>,
    console: &Console,
) -> Result<Interrupted> {
    let is_unfinished_new_cluster = |step: &RecordedStep| {
        step.state == StepState::Begun && matches!(step.operation, Operation::NewCluster(_))
    };
    let was_creating_cluster = record.steps.iter().any(is_unfinished_new_cluster);
    // Creating a cluster may restart dockerd, and `RevertLast` marks the operations that stop or restart it.
    let may_have_stopped_engine = was_creating_cluster
        || record
            .steps
            .iter()
            .any(|step| step.operation.reversal() == Reversal::RevertLast);

    if may_have_stopped_engine && record.may_be_irreversible() {
        // Only a running engine shows whether the irreversible operation took effect. If the engine does not start, we assume
        // that it did.
        let _ = start_engine(context).await;
    }

    if record.is_complete(context).await || record.find_irreversible(context).await.is_some() {
        if may_have_stopped_engine {
            start_engine(context).await?;
        }
        if was_creating_cluster && let Err(error) = settle_new_cluster(context).await {
            console.say(MessageKind::Bad, &error.to_string());
        }
        after_restart::unlock_and_start_containers(&record.begun.containers, context, console)
            .await;
        return Ok(Interrupted::ToVerify);
    }

    let mut receipt = Receipt::resume(receipts, &record.id, context.system)?;
    let outcome = roll_back(&mut receipt, context, console).await?;
    Ok(Interrupted::RolledBack(outcome))
}

pub(super) async fn close(
    receipts: &Path,
    record: &Record,
    outcome: Outcome,
    context: &FixContext<'_>,
) -> Result<()> {
    Receipt::resume(receipts, &record.id, context.system)?
        .close(outcome)
        .await
}

/// Refuses to go on with a fix of another host. An unversioned journal records no host, so it is accepted.
pub(super) async fn ensure_same_host(record: &Record, context: &FixContext<'_>) -> Result<()> {
    let now = context.system.identity().await;
    if record
        .identity
        .as_ref()
        .is_none_or(|recorded| recorded.machine_id == now.machine_id)
    {
        return Ok(());
    }
    Err(FixError::Refused(format!(
        "the receipt {} was made on another host",
        record.id
    )))
}

/// Refuses to revert on another host or engine, or if the node has changed its swarm since the fix.
pub(super) async fn ensure_same_engine(record: &Record, context: &FixContext<'_>) -> Result<()> {
    // An unversioned journal records no identity to compare with.
    let Some(recorded) = &record.identity else {
        return Ok(());
    };
    let now = context.system.identity().await;
    match find_mismatch(record, recorded, &now) {
        Some(what) => Err(FixError::Refused(format!(
            "{} cannot be undone: {what}",
            record.id
        ))),
        None => Ok(()),
    }
}

fn find_mismatch(record: &Record, recorded: &Identity, now: &Identity) -> Option<&'static str> {
    if now.machine_id != recorded.machine_id {
        return Some("it was made on another host");
    }

    // The swarm membership matters only to operations that go through the engine.
    if !record
        .steps
        .iter()
        .any(|step| step.operation.needs_engine())
    {
        return None;
    }

    // The undo may replace the swarm state, so it needs to know which swarm the node is in now.
    if now.node_id.is_none() {
        return Some("the engine does not answer, so its swarm membership is unknown");
    }
    let was_membership_recorded = recorded.node_id.is_some();
    if was_membership_recorded && recorded.node_id != now.node_id {
        return Some("this node left or joined a swarm since; its present state would be lost");
    }
    if let (Some(old), Some(new)) = (recorded.known_cluster(), now.known_cluster())
        && old != new
    {
        return Some("this node belongs to another swarm since; its present state would be lost");
    }
    None
}

/// Says which operation comes next.
pub(crate) fn announce(operation: &Operation, console: &Console) {
    console.say(MessageKind::Plain, &format!("... {}", operation.describe()));
}
