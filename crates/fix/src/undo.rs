//! `undo`: reverts a fix, with the same levels, confirmations and refusals as the fix itself.

use crate::after_restart;
use crate::context::FixContext;
use crate::decision::{Approved, Assessment, ConsentTerms, PlanForecast, Purpose};
use crate::error::{Expected, FixError, Result};
use crate::fix_result::FixResult;
use crate::history::{history, last_fix};
use crate::journal::{self, Event, Outcome, Receipt, Record};
use crate::lock::StateLock;
use crate::ops::{Operation, Reversal, check_undo, undo_notes};
use crate::permission::{Permission, ask_at_terminal};
use crate::preview::Preview;
use crate::problem::Problem;
use crate::run;
use crate::show;
use crate::signals::Interrupts;
use crate::system::real::RealSystem;
use futures_util::future::LocalBoxFuture;
use std::io::IsTerminal as _;
use std::path::Path;
use swarm_examine::request::{ExtraFacts, options};
use swarm_forecast::Impact;
use swarm_model::Subject;
use swarm_options::{Confirmation, Level, Receipts, Source};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, MessageKind};

/// The receipt to undo, and the consent that the command line gives.
pub struct UndoRequest<'a> {
    pub id: &'a str,
    /// Whether the user has named the receipt. If the doctor has picked it, a plain yes is not enough.
    pub is_named: bool,
    pub confirmation: &'a Confirmation,
}

/// Undoes one fix. If no receipt is named, it offers the last fix at a terminal, and otherwise lists the receipts.
///
/// # Errors
/// If the undo is refused.
pub fn undo<'a>(
    receipt: Option<&'a str>,
    source: &'a Source,
    receipts: &'a Receipts,
    confirmation: &'a Confirmation,
    console: &'a Console,
) -> LocalBoxFuture<'a, Expected<FixResult>> {
    Box::pin(async move {
        let may_offer = receipt.is_none() && !confirmation.yes && std::io::stdin().is_terminal();
        let last = if may_offer { last_fix(receipts)? } else { None };
        let Some(id) = receipt.or(last.as_deref()) else {
            return list_receipts(receipts, console);
        };

        let interrupts = Interrupts::default();
        let work = async {
            let system = RealSystem::new(options(source, ExtraFacts::default())?);
            system.ensure_is_engine_host()?;
            let lock = StateLock::lock(&receipts.state_dir)?;
            let context = FixContext::new(&system, system.hostname(), interrupts.clone()).await;
            let request = UndoRequest {
                id,
                is_named: receipt.is_some(),
                confirmation,
            };
            undo_receipt(&request, &lock.receipts, &context, console).await
        };
        interrupts
            .during(work)
            .await
            .map_err(|error| ExpectedError::usage(error.to_string()))?
    })
}

fn list_receipts(receipts: &Receipts, console: &Console) -> Expected<FixResult> {
    let (lines, _) = history(receipts)?;
    let advice = if last_fix(receipts)?.is_some() {
        "Name the receipt to undo: swarm-doctor undo RECEIPT"
    } else {
        "There is no fix left to undo."
    };
    console.say(MessageKind::Plain, advice);
    console.lines(&lines);
    Ok(FixResult::with_exit(ExitCode::Usage, String::new()))
}

/// Shows how a receipt would be undone, asks for consent, and undoes it. The caller holds the lock.
///
/// # Errors
/// If the undo is refused.
pub async fn undo_receipt(
    request: &UndoRequest<'_>,
    receipts: &Path,
    context: &FixContext<'_>,
    console: &Console,
) -> Expected<FixResult> {
    let id = request.id;
    let record = find_record(receipts, id, context)?;
    if record.outcome == Some(Outcome::RolledBack) {
        let summary = format!("{id} is rolled back already.");
        return Ok(FixResult::with_exit(ExitCode::Healthy, summary));
    }
    ensure_reversible(&record, context).await?;
    // An interrupted fix is rolled back even if it needs no undo, because that closes its receipt.
    let is_closed = record.outcome.is_some();
    if record.needs_no_undo() && is_closed {
        let summary = format!("{id} has nothing to undo.");
        return Ok(FixResult::with_exit(ExitCode::Healthy, summary));
    }

    let operations = operations_to_revert(&record);
    ensure_nothing_changed(&record, &operations, context).await?;
    let levels = operations.iter().map(|operation| operation.level());
    let change = Purpose::Undo(levels.max().unwrap_or(Level::Safe));
    let assessment = forecast(receipts, &record, context).await?.assess(&change);
    show_undo(&record, &operations, console);
    show::forecast(console, assessment.forecast());

    let count = operations.len();
    let Some(cleared) = get_consent(assessment, record, request, context, console).await? else {
        return Ok(FixResult::with_exit(
            ExitCode::Refused,
            "Nothing was changed.".into(),
        ));
    };

    if revert_receipt(receipts, &cleared, context, console).await? == Outcome::RolledBack {
        let summary = format!("Undone: {count} of {count} operations of {id}.");
        Ok(FixResult::with_exit(ExitCode::Healthy, summary))
    } else {
        let summary = format!("{id} is only partly undone.");
        Ok(FixResult::with_exit(ExitCode::Refused, summary))
    }
}

fn find_record(receipts: &Path, id: &str, context: &FixContext<'_>) -> Result<Record> {
    for (name, record) in journal::records(receipts, context.system)? {
        if name == id {
            return record;
        }
    }
    Err(FixError::Refused(format!(
        "there is no receipt {id:?}; list them with: swarm-doctor history"
    )))
}

async fn ensure_reversible(record: &Record, context: &FixContext<'_>) -> Result<()> {
    let id = &record.id;
    match record.find_irreversible(context).await {
        Some((operation, why)) => Err(FixError::Refused(format!(
            "{id} cannot be undone: {}: {why}",
            operation.describe()
        ))),
        None => Ok(()),
    }
}

/// The newest operation comes first.
fn operations_to_revert(record: &Record) -> Vec<&Operation> {
    record
        .unreverted_steps()
        .rev()
        .map(|step| &step.operation)
        .filter(|operation| {
            matches!(
                operation.reversal(),
                Reversal::Revert | Reversal::RevertLast
            )
        })
        .collect()
}

/// Refuses if the engine, a service or a file has changed since the fix.
async fn ensure_nothing_changed(
    record: &Record,
    operations: &[&Operation],
    context: &FixContext<'_>,
) -> Result<()> {
    run::ensure_same_engine(record, context).await?;

    // A half-done change is rolled back as far as possible, even if one of its objects has changed.
    let is_half_done = matches!(record.outcome, None | Some(Outcome::PartlyRolledBack));
    if is_half_done {
        return Ok(());
    }

    let id = &record.id;
    check_undo(operations, context).await.map_err(|why| {
        FixError::Refused(format!("{id} cannot be undone: {why}. Nothing was changed"))
    })
}

fn show_undo(record: &Record, operations: &[&Operation], console: &Console) {
    let Record { id, begun, .. } = record;
    let headline = format!(
        "{id}: {} on {}: {}",
        begun.check, begun.subject, begun.title
    );
    console.say(MessageKind::Plain, &headline);

    console.say(MessageKind::Plain, "Undoing it brings that problem back:");
    let lines: Vec<_> = operations
        .iter()
        .map(|operation| operation.describe_revert())
        .collect();
    console.lines(&lines);
    for note in undo_notes(operations) {
        console.say(MessageKind::Plain, &note);
    }
}

/// Forecasts the undo of a receipt. The old problem is expected to come back, so it only gives a warning.
async fn forecast(
    receipts: &Path,
    record: &Record,
    context: &FixContext<'_>,
) -> Result<PlanForecast> {
    let preview = Preview::of_undo(record, receipts, context).await?;
    let subject = Problem::of_receipt(record).subject;
    let forecast = PlanForecast::of_this_host(&preview, context).await?;
    let reruns = operations_to_revert(record)
        .into_iter()
        .filter_map(Operation::rerun_by_undo);
    Ok(forecast
        .tolerating_old_problem(|name| is_fixed_object(name, &subject, &preview))
        .with(reruns))
}

/// Whether the fix was about this service or container, or has changed it.
fn is_fixed_object(name: &str, subject: &Subject, preview: &Preview) -> bool {
    *subject == Subject::workload(name)
        || preview.updated_services().any(|service| service == name)
        || preview
            .impacts
            .contains(&Impact::StopContainer(name.to_owned()))
}

/// Gets the consent to an undo. `None` if the user declines.
async fn get_consent(
    assessment: Assessment,
    record: Record,
    request: &UndoRequest<'_>,
    context: &FixContext<'_>,
    console: &Console,
) -> Result<Option<Approved<Record>>> {
    let (confirmation, level) = (request.confirmation, assessment.level());
    let has_terminal = std::io::stdin().is_terminal();
    // A script has named the receipt, so it needs no `--yes` for a safe undo.
    let yes = confirmation.yes || (level == Level::Safe && !has_terminal);
    let permission = Permission {
        yes,
        level: confirmation.level,
        confirm: &confirmation.confirm,
    };
    let terms = ConsentTerms {
        level_option: "--level ",
        is_asked_for: request.is_named,
        ..ConsentTerms::new(permission, &record.id, context)
    };

    let hint = format!("--yes --level {} confirms it", level.as_str());
    let ask = async |name: Option<&str>| {
        ask_at_terminal("Undo this", &context.here, name, &hint, context, console).await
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

async fn revert_receipt(
    receipts: &Path,
    record: &Approved<Record>,
    context: &FixContext<'_>,
    console: &Console,
) -> Result<Outcome> {
    let containers =
        after_restart::plain_containers(record.steps.iter().map(|step| &step.operation), context)
            .await;
    let mut receipt = Receipt::resume(receipts, &record.id, context.system)?;
    // Writing this event fails on a full disk, and in a journal of the old format. Neither may prevent an undo.
    let _ = receipt.note(&Event::Undoing);
    run::revert_all(&mut receipt, &containers, context, console).await
}
