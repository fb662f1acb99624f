//! The orders that the node at the user's terminal sends to other nodes over ssh, and how those nodes carry them out.
//!
//! A fix on another node takes three orders: `Preview`, `Apply` once the user has agreed, and `Close` once the result is verified.
//! The receipt, which is the journal for a rollback, stays on that node.

use crate::backup::relocate;
use crate::context::FixContext;
use crate::decision::{Approval, Preview};
use crate::error::{Expected, FixError, Result};
use crate::journal::Outcome;
use crate::lock::StateLock;
use crate::node_changes::{Invitation, LocalExecutor, NodeChanges};
use crate::ops::PlannedOperations;
use crate::restart;
use crate::sequence::FixDescription;
use crate::signals::Interrupts;
use crate::system::real::RealSystem;
use futures_util::future::LocalBoxFuture;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::io::Read as _;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;
use swarm_examine::fleet::Login;
use swarm_examine::request::{ExtraFacts, options};
use swarm_options::{Fix, Run};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::{Console, Stream, Terminal};

/// How long to wait for an answer. The node finishes or rolls back its operations even if the connection is lost.
const TIMEOUT: Duration = Duration::from_secs(900);
/// An order may hold a secret, so it is sent on standard input.
const FROM_STDIN: &str = "-";
const MAX_BYTES: u64 = 1 << 20;

#[derive(Serialize, Deserialize)]
pub(crate) enum Order {
    /// Changes nothing. The answer is a [`Preview`].
    Preview(NodeChanges),
    /// Applies the work if it still has the digest of its preview. The answer is the id of a receipt that is still open.
    Apply {
        work: NodeChanges,
        digest: String,
        /// The decision on its forecast.
        clearance: Approval,
        #[serde(flatten)]
        heading: Box<FixDescription>,
    },
    /// Closes that receipt, or rolls it back. The answer is the [`Outcome`].
    Close {
        receipt: String,
        outcome: Option<Outcome>,
        is_interrupted: bool,
    },
    /// Moves the swarm of this manager from the first address to the second, by way of this backup.
    Move {
        work: NodeChanges,
        clearance: Approval,
        addresses: [IpAddr; 2],
        backup: PathBuf,
    },
    /// The answer is the names of the plain containers that have finished since that time.
    FinishedContainers(swarm_facts::Timestamp),
    /// For a manager. The answer is an [`Invitation`].
    Invite { as_manager: bool },
    /// The answer is the advice for the other nodes, if that receipt has made a new cluster.
    WayBack { receipt: String },
}

impl Order {
    pub(crate) async fn send<T: DeserializeOwned>(&self, login: &Login) -> Result<T> {
        // After a change, swarm-doctor stays on the node, because an undo needs it there.
        let keeps_program = !matches!(self, Self::Preview(_) | Self::Invite { .. });
        let command = ["fix", "order", "--order", FROM_STDIN];
        let output = login
            .run_with_input(&command, &json!(self).to_string(), TIMEOUT, keeps_program)
            .await
            .map_err(failed)?;

        if let Some(why) = output.failure {
            let hint = if matches!(self, Self::Apply { .. } | Self::Move { .. }) {
                ". The change may be in effect; `swarm-doctor run --fix` on that node finishes it"
            } else {
                ""
            };
            return Err(failed(format!("{why}{hint}")));
        }

        let answer: std::result::Result<T, String> = serde_json::from_slice(&output.bytes)
            .map_err(|error| failed(format!("the answer of the node is malformed: {error}")))?;
        answer.map_err(FixError::Failed)
    }

    async fn carry_out(
        self,
        lock: StateLock,
        context: &FixContext<'_>,
        run: &Run,
    ) -> Result<Value> {
        let console = &Console::new(Terminal::PLAIN, Stream::Discard);
        let executor = &LocalExecutor {
            context,
            receipts: &lock.receipts,
            console,
        };
        match self {
            Self::Preview(work) => {
                let planned = executor.plan(&work).await?;
                Ok(json!(Preview::new(&planned, executor.context).await?))
            }
            Self::Apply {
                work,
                digest,
                clearance,
                heading,
            } => {
                let planned = executor.plan(&work).await?;
                let receipt = apply(planned, &digest, clearance, *heading, executor).await?;
                Ok(receipt.into())
            }
            Self::Close {
                receipt,
                outcome,
                is_interrupted,
            } => {
                // An error makes `close` roll the receipt back.
                let outcome_or_failure = match outcome {
                    Some(outcome) => Ok(outcome),
                    None if is_interrupted => Err(FixError::Declined),
                    None => Err(failed("it did not help")),
                };
                let closed = executor
                    .sequence()
                    .close(&receipt, outcome_or_failure)
                    .await?;
                Ok(json!(closed))
            }
            Self::Move {
                work,
                clearance,
                addresses,
                backup,
            } => {
                let cleared = clearance.admit(executor.plan(&work).await?)?;
                // The backup and the restore take the lock themselves.
                drop(lock);
                let (source, fixing) = (&run.source, &run.fixing);
                let moving = relocate(
                    addresses, &cleared, backup, source, fixing, context, console,
                );
                Ok(json!(Box::pin(moving).await.map_err(failed)?))
            }
            Self::Invite { as_manager } => Ok(json!(
                Invitation::of_this_swarm(as_manager, executor.context).await?
            )),
            Self::WayBack { receipt } => Ok(json!(executor.sequence().way_back(&receipt).await?)),
            Self::FinishedContainers(since) => Ok(json!(
                restart::finished_containers(since, executor.context).await?
            )),
        }
    }

    /// Carries out the order on this host, and returns the answer or the error as JSON.
    async fn serve(self, run: &Run) -> Expected<String> {
        let system = RealSystem::new(options(&run.source, ExtraFacts::default())?);
        system.ensure_is_engine_host()?;

        let interrupts = Interrupts::default();
        let answer = interrupts
            .during(self.lock_and_carry_out(&system, &interrupts, run))
            .await
            .map_err(|error| ExpectedError::usage(error.to_string()))?;
        Ok(json!(answer.map_err(|error| error.to_string())).to_string())
    }

    async fn lock_and_carry_out(
        self,
        system: &RealSystem,
        interrupts: &Interrupts,
        run: &Run,
    ) -> Result<Value> {
        let lock = StateLock::lock(&run.fixing.receipts.state_dir)?;
        let mut context = FixContext::new(system, system.hostname(), interrupts.clone()).await;
        if let Self::Preview(work) | Self::Apply { work, .. } = &self {
            work.inputs.clone().give_to(&mut context);
        }
        Box::pin(self.carry_out(lock, &context, run)).await
    }
}

/// Applies a plan if it is the one that was previewed. Returns the ID of its open receipt.
async fn apply(
    planned: PlannedOperations,
    previewed_digest: &str,
    clearance: Approval,
    heading: FixDescription,
    executor: &LocalExecutor<'_>,
) -> Result<String> {
    if planned.digest() != previewed_digest {
        return Err(FixError::Changed {
            what: "the object of this fix".into(),
        });
    }

    executor.apply(&clearance.admit(planned)?, heading).await
}

fn failed(why: impl ToString) -> FixError {
    FixError::Failed(why.to_string())
}

/// Carries out the order of another node, and returns the answer or the error as JSON.
///
/// # Errors
/// If the order is malformed, or this is not the host of the engine.
pub fn serve_order<'a>(order: &'a str, fix: &'a Fix) -> LocalBoxFuture<'a, Expected<String>> {
    Box::pin(async move {
        let parsed = match order {
            FROM_STDIN => serde_json::from_reader(std::io::stdin().lock().take(MAX_BYTES)),
            _ => serde_json::from_str(order),
        };
        let order: Order =
            parsed.map_err(|error| ExpectedError::usage(format!("--order: {error}")))?;
        order.serve(&fix.clone().into()).await
    })
}
