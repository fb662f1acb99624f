//! One node's part in a fix, and what a person reads before agreeing to it.

use crate::error::{FixError, Result};
use crate::journal::{self, Outcome};
use crate::lasting::Expiry;
use crate::ops::{Operation, Planned, Reversal};
use crate::sequence::{Heading, Sequence, prepare};
use crate::settings::ServiceDiff;
use crate::{FixContext, Level, next_start};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_model::{Repair, Step};
use swarm_options::Source;
use swarm_terminal::Console;

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Work {
    /// The services to pin to their data, before an engine restarts.
    pub(crate) pins: Vec<String>,
    pub(crate) host: Option<HostSteps>,
    pub(crate) rejoin: Option<Rejoin>,
    pub(crate) repairs: Vec<Repair>,
    pub(crate) stack_edits: Vec<(PathBuf, ServiceDiff)>,
}

/// Changes to a host or to its place in the swarm. Another node does not take them on trust: it has to find the problem itself.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct HostSteps {
    pub(crate) check: String,
    pub(crate) object: Option<String>,
    pub(crate) may_disrupt: bool,
    #[serde(skip)]
    pub(crate) steps: Vec<Step>,
}

/// A worker leaves the swarm, and joins it again at the new address of its manager.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Rejoin {
    /// The ID under which the manager lists it.
    pub(crate) id: String,
    pub(crate) availability: String,
    pub(crate) manager: String,
    pub(crate) token: String,
}

/// What some work would change. A person may read it on another node, and the digest binds their consent to it.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Preview {
    pub(crate) changes: Vec<String>,
    pub(crate) diff: Vec<String>,
    pub(crate) notes: Vec<String>,
    /// The risks that only a person can accept.
    pub(crate) decisions: Vec<String>,
    pub(crate) services: Vec<ServiceDiff>,
    pub(crate) expiries: Vec<Expiry>,
    pub(crate) is_disruptive: bool,
    pub(crate) cycles_engine: bool,
    pub(crate) undo: Undo,
    pub(crate) settles_within: Duration,
    /// It covers the state before and after each operation.
    pub(crate) digest: String,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Undo {
    Unneeded,
    #[default]
    Possible,
    Impossible,
}

impl Preview {
    pub(crate) fn of(planned: &Planned) -> Self {
        let operations = || planned.operations.iter();
        let undo = operations().map(|operation| match operation.reversal() {
            Reversal::Unneeded | Reversal::RevertLast => Undo::Unneeded,
            Reversal::Revert => Undo::Possible,
            Reversal::Impossible(_) => Undo::Impossible,
        });
        Self {
            changes: planned.changes(),
            diff: planned.diff(0),
            notes: planned.notes.clone(),
            decisions: planned.decisions.clone(),
            services: planned.services.clone(),
            expiries: planned.expiries.clone(),
            is_disruptive: operations().any(|operation| operation.level() > Level::Safe),
            cycles_engine: operations().any(Operation::cycles_engine),
            undo: undo.max().unwrap_or(Undo::Unneeded),
            settles_within: operations()
                .map(Operation::settles_within)
                .max()
                .unwrap_or_default(),
            digest: swarm_os::sha256::of(json!(planned.operations).to_string()),
        }
    }
}

/// Does work on this host, whichever node has asked for it. The caller holds the lock on the receipts.
pub(crate) struct Worker<'a> {
    pub(crate) context: &'a FixContext<'a>,
    pub(crate) source: &'a Source,
    pub(crate) receipts: &'a Path,
    pub(crate) console: &'a Console,
}

impl Worker<'_> {
    /// The operations, once all that they need is known to be there. Changes nothing.
    pub(crate) async fn plan(&self, work: &Work) -> Result<Planned> {
        let context = self.context;
        for (id, record) in journal::records(self.receipts, context.system)? {
            if record?.outcome.is_none() {
                let why = format!(
                    "the fix {id} was interrupted; first run `swarm-doctor run --fix` on {}",
                    context.here
                );
                return Err(FixError::Refused(why));
            }
        }
        let mut planned = Planned::default();
        if let Some(HostSteps { check, steps, .. }) = &work.host {
            planned = prepare(steps, self.receipts, context).await?;
            // A fix that edits the engine's configuration has dockerd validate it.
            if planned.operations.iter().any(Operation::cycles_engine)
                && planned.files().next().is_none()
            {
                Box::pin(next_start::ensure_possible(
                    Some(check),
                    self.source,
                    context,
                ))
                .await?;
            }
        }
        if let Some(rejoin) = &work.rejoin {
            planned
                .rejoin(&rejoin.id, &rejoin.availability, context)
                .await?;
        }
        if work.repairs.contains(&Repair::RestartEngine) {
            Box::pin(next_start::ensure_possible(None, self.source, context)).await?;
        }
        for service in &work.pins {
            planned.pin(service, context).await?;
        }
        for repair in &work.repairs {
            planned.repair(repair, context).await?;
        }
        for (path, diff) in &work.stack_edits {
            planned.write_stack_file(path, diff, context)?;
        }
        Ok(planned)
    }

    /// Returns the id of a receipt that is still open.
    pub(crate) async fn apply(&self, mut planned: Planned, heading: Heading) -> Result<String> {
        match self.sequence().begin(heading, &mut planned).await? {
            ControlFlow::Continue(id) => Ok(id),
            ControlFlow::Break(failed) => Err(FixError::Failed(format!(
                "{}. {}",
                failed.error,
                fate(&failed.id, failed.outcome)
            ))),
        }
    }

    pub(crate) fn sequence(&self) -> Sequence<'_> {
        Sequence::new(self.context, self.receipts, self.console)
    }
}

/// What has become of the receipt of a failed fix.
pub(crate) fn fate(id: &str, outcome: Option<Outcome>) -> String {
    match outcome {
        Some(outcome) => format!("{id} is {}", outcome.as_str()),
        None => format!(
            "{id} was applied and cannot be rolled back; run swarm-doctor run --fix to check it"
        ),
    }
}
