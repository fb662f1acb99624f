//! One node's part in a repair. The node that talks to the user sends these orders, to itself or over ssh.

use crate::error::{FixError, Result};
use crate::journal::{self, Outcome, Receipt, Shown};
use crate::lock::State;
use crate::ops::{Operation, Planned, path_segment};
use crate::preview::Preview;
use crate::sequence::{Purpose, Sequence};
use crate::settings::ServiceDiff;
use crate::system::real::RealSystem;
use crate::{FixContext, Interrupts, Level, ensure_here, run};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use swarm_examine::request::{ExtraFacts, options};
use swarm_model::Repair;
use swarm_options::Fix;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::{Console, Stream, Terminal};

#[derive(Serialize, Deserialize)]
pub(crate) enum Order {
    /// Changes nothing. The answer is a [`Preview`].
    Preview(Work),
    /// Applies the work if it still has the digest of its preview. The answer is the id of a receipt that is still open.
    Apply { work: Work, digest: String, check: String, subject: String, title: String, shown: Shown },
    /// Closes that receipt as fixed, or rolls it back. The answer is the [`Outcome`].
    Close { receipt: String, is_fixed: bool },
    /// The answer is what the newest receipt has [`Shown`].
    Recall,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Work {
    pub(crate) repairs: Vec<Repair>,
    pub(crate) stack_edits: Vec<(PathBuf, ServiceDiff)>,
}

impl Work {
    async fn plan(&self, context: &FixContext<'_>) -> Result<Planned> {
        let mut planned = Planned::default();
        for repair in &self.repairs {
            planned.repair(repair, context).await?;
        }
        for (path, diff) in &self.stack_edits {
            planned.write_stack_file(path, diff, context)?;
        }
        Ok(planned)
    }
}

/// It covers the state before and after each operation.
fn digest(operations: &[Operation]) -> String {
    swarm_os::sha256::of(json!(operations).to_string())
}

/// For work whose outcome the sender reports.
fn silence() -> Console {
    Console::new(Terminal::PLAIN, Stream::Discard)
}

impl Order {
    /// Carries it out on this host. The caller holds the lock.
    pub(crate) async fn carry_out(
        self,
        receipts: &Path,
        context: &FixContext<'_>,
        console: &Console,
    ) -> Result<Value> {
        match self {
            Self::Preview(work) => {
                for (id, record) in journal::records(receipts, context.system)? {
                    if record?.outcome.is_none() {
                        return Err(FixError::Refused(format!(
                            "the fix {id} was interrupted; first run `swarm-doctor run --fix` on {}",
                            context.here
                        )));
                    }
                }
                let planned = work.plan(context).await?;
                Ok(json!(Preview {
                    changes: planned.changes(),
                    diff: planned.diff(0),
                    digest: digest(&planned.operations),
                    is_disruptive: planned.operations.iter().any(|operation| operation.level() > Level::Safe),
                    notes: planned.notes,
                    services: planned.services,
                    expiries: planned.expiries,
                }))
            }
            Self::Apply { work, digest: previewed, check, subject, title, shown } => {
                let mut planned = work.plan(context).await?;
                if digest(&planned.operations) != previewed {
                    return Err(FixError::Changed { what: "the object of this fix".into() });
                }
                let purpose = Purpose { check: &check, subject: &subject, title: &title, is_shared: false };
                match Sequence::new(context, receipts, &silence())
                    .begin(&purpose, &mut planned, shown)
                    .await?
                {
                    ControlFlow::Continue(receipt) => Ok(receipt.id.into()),
                    ControlFlow::Break(failed) => {
                        let why = failed.error.map(|error| error.to_string()).unwrap_or_default();
                        Err(FixError::Failed(format!(
                            "{why}. {}: {}",
                            failed.record.id,
                            failed.outcome.map_or("interrupted", Outcome::as_str)
                        )))
                    }
                }
            }
            Self::Close { receipt, is_fixed } => {
                let mut receipt = Receipt::resume(receipts, path_segment(&receipt)?, context.system)?;
                let outcome = match receipt.record()?.outcome {
                    Some(outcome) => outcome,
                    None if is_fixed => receipt.close(Outcome::Fixed).await.map(|()| Outcome::Fixed)?,
                    None => run::roll_back(&mut receipt, context, console).await?,
                };
                Ok(json!(outcome))
            }
            Self::Recall => {
                let newest = journal::records(receipts, context.system)?
                    .pop()
                    .map(|(_, record)| record)
                    .transpose()?;
                Ok(json!(newest.map(|record| record.begun.shown).unwrap_or_default()))
            }
        }
    }
}

/// Carries out the order of another node, and returns the answer or the error as JSON.
///
/// # Errors
/// If the order is malformed, or this is not the host of the engine.
pub async fn serve_order(order: &str, fix: &Fix) -> std::result::Result<String, ExpectedError> {
    let order: Order =
        serde_json::from_str(order).map_err(|error| ExpectedError::usage(format!("--order: {error}")))?;
    let system = RealSystem::new(options(&fix.source, ExtraFacts::default())?);
    ensure_here(false, &system)?;
    let interrupts = Interrupts::default();
    let work = async {
        let state = State::lock(&fix.fixing.receipts.state_dir)?;
        let context = FixContext::new(&system, system.hostname(), interrupts.clone()).await;
        order.carry_out(&state.receipts, &context, &silence()).await
    };
    let answer = interrupts.during(work).await.map_err(|error| ExpectedError::usage(error.to_string()))?;
    Ok(json!(answer.map_err(|error| error.to_string())).to_string())
}
