//! Undoing a fix: with the same levels, the same confirmation and the same refusals as the fix.

use super::consent::Permission;
use super::error::{FixError, Result};
use super::journal::{self, Event, Outcome, Receipt, Record, StepState};
use super::ops::{Reversal, check_undo, undo_notes};
use super::run;
use super::{FixContext, Level};
use crate::comeback;
use crate::consent::ask_at_terminal;
use crate::decision::{Assessment, Cleared, Terms};
use crate::preview::Preview;
use crate::problem::Problem;
use std::io::IsTerminal as _;
use std::path::Path;
use swarm_checks::forecast::Impact;
use swarm_model::Subject;
use swarm_options::Confirmation;
use swarm_terminal::Console;

/// What was decided about an undo.
pub(super) enum Decision {
    /// There is nothing to do, and why.
    Nothing(String),
    /// It may go on after this consent; what it would do, the last operation first, and its side effects.
    Ready {
        record: Box<Record>,
        level: Level,
        lines: Vec<String>,
        notes: Vec<String>,
    },
}

/// What undoing a receipt would do here.
///
/// # Errors
/// Where it is refused.
pub(super) async fn plan(receipts: &Path, id: &str, context: &FixContext<'_>) -> Result<Decision> {
    let record = find(receipts, id, context)?;
    if record.outcome == Some(Outcome::RolledBack) {
        return Ok(Decision::Nothing(format!("{id} is rolled back already.")));
    }
    if let Some((operation, why)) = record.irreversible(context).await {
        return Err(FixError::Refused(format!(
            "{id} cannot be undone: {}: {why}",
            operation.describe()
        )));
    }
    if record.needs_no_undo() && record.outcome.is_some() {
        return Ok(Decision::Nothing(format!("{id} has nothing to undo.")));
    }
    run::ensure_same_engine(&record, context).await?;
    let pending: Vec<_> = record
        .steps
        .iter()
        .rev()
        .filter(|step| step.state != StepState::Reverted)
        .collect();
    let reverted = |reversal| matches!(reversal, Reversal::Revert | Reversal::RevertLast);
    let operations: Vec<_> = pending
        .iter()
        .map(|step| &step.operation)
        .filter(|operation| reverted(operation.reversal()))
        .collect();
    // Of a change that is half done, as much as possible is rolled back.
    if !matches!(record.outcome, None | Some(Outcome::PartlyRolledBack)) {
        let refused =
            |why| FixError::Refused(format!("{id} cannot be undone: {why}. Nothing was changed"));
        check_undo(&operations, context).await.map_err(refused)?;
    }
    let notes = undo_notes(&operations);
    let level = operations
        .iter()
        .map(|operation| operation.level())
        .max()
        .unwrap_or(Level::Safe);
    let lines = operations
        .iter()
        .map(|operation| operation.describe_revert())
        .collect();
    Ok(Decision::Ready {
        record: Box::new(record),
        level,
        lines,
        notes,
    })
}

/// The receipt with this id.
fn find(receipts: &Path, id: &str, context: &FixContext<'_>) -> Result<Record> {
    let all = journal::records(receipts, context.system)?;
    let found = all
        .into_iter()
        .find(|(name, _)| name == id)
        .map(|(_, record)| record);
    found.unwrap_or_else(|| {
        Err(FixError::Refused(format!(
            "there is no receipt {id:?}; list them with: swarm-doctor history"
        )))
    })
}

/// Forecasts the undo of a receipt.
pub(super) async fn assess(
    receipts: &Path,
    record: &Record,
    context: &FixContext<'_>,
) -> Result<Assessment> {
    let preview = Preview::of_undo(record, receipts, context).await?;
    let subject = Problem::of_receipt(record).subject;
    let is_its_object = |name: &str| {
        subject == Subject::workload(name)
            || preview.updated_services().any(|service| service == name)
            || preview
                .impacts
                .contains(&Impact::StopContainer(name.to_owned()))
    };
    Ok(Assessment::of_this_host(&preview, context)
        .await?
        .expecting_the_old_problem(is_its_object))
}

/// Gets the consent to an undo. `None` if the user declines.
pub(super) async fn decide(
    assessment: Assessment,
    record: Record,
    level: Level,
    confirmation: &Confirmation,
    context: &FixContext<'_>,
    console: &Console,
) -> Result<Option<Cleared<Record>>> {
    let has_terminal = std::io::stdin().is_terminal();
    // A script that names the receipt has confirmed an undo that restarts nothing.
    let yes = confirmation.yes || level == Level::Safe && !has_terminal;
    let permission = Permission {
        yes,
        level: confirmation.level,
        confirm: &confirmation.confirm,
    };
    let terms = Terms {
        level_option: "--level ",
        ..Terms::new(permission, level, &record.id, context)
    };

    let hint = format!("--yes --level {} confirms it", level.as_str());
    let ask = async |name: Option<&str>| {
        ask_at_terminal("Undo this", name, &hint, context, console).await
    };
    match assessment.decide(&terms, ask).await {
        Ok(clearance) => clearance.admit_undo(record).map(Some),
        Err(FixError::Declined) => Ok(None),
        Err(FixError::Refused(why) | FixError::AboveLevel(why)) => {
            Err(FixError::Refused(format!("not undone: {why}")))
        }
        Err(error) => Err(error),
    }
}

/// Undoes it.
///
/// # Errors
/// Where the journal cannot be read.
pub(super) async fn apply(
    receipts: &Path,
    record: &Cleared<Record>,
    context: &FixContext<'_>,
    console: &Console,
) -> Result<Outcome> {
    let containers =
        comeback::plain_containers(record.steps.iter().map(|step| &step.operation), context).await;
    let mut receipt = Receipt::resume(receipts, &record.id, context.system)?;
    // Neither a full disk nor an unversioned journal, which has no such record, prevents an undo.
    drop(receipt.note(&Event::Undoing));
    run::revert_all(&mut receipt, &containers, context, console).await
}
