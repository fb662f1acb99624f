//! What a plan would change: the lines that a person reads, and the impacts that the forecast reads.

use crate::error::Result;
use crate::journal::{Record, StepState};
use crate::lasting::Expiry;
use crate::ops::{Operation, Planned, Reversal};
use crate::spec::diff::ServiceDiff;
use crate::{FixContext, Level, restart};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Duration;
use swarm_checks::forecast::Impact;

/// What some work would change. A person may read it on another node, and the digest binds their consent to it.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Preview {
    pub(crate) changes: Vec<String>,
    pub(crate) diff: Vec<String>,
    pub(crate) notes: Vec<String>,
    #[serde(default = "not_stated")]
    pub(crate) impacts: Vec<Impact>,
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

fn not_stated() -> Vec<Impact> {
    vec![Impact::Unknown(
        "an older swarm-doctor has planned this step, and does not say what it costs".into(),
    )]
}

impl Preview {
    /// Describes a plan for this host.
    ///
    /// # Errors
    /// If a saved specification or file cannot be read.
    pub async fn new(planned: &Planned, context: &FixContext<'_>) -> Result<Self> {
        let mut impacts = planned.further_impacts.clone();
        for operation in &planned.operations {
            impacts.extend(operation.impacts(context).await?);
        }
        restart::add_impacts(&mut impacts, context).await;
        crate::moved_tags::add_impacts(&mut impacts, context).await;
        Ok(Self::with_impacts(planned, impacts))
    }

    /// Only the impacts of reverting a receipt.
    pub(crate) async fn of_undo(
        record: &Record,
        receipts: &Path,
        context: &FixContext<'_>,
    ) -> Result<Self> {
        let saved = receipts.join(&record.id);
        let mut impacts = Vec::new();
        for step in record
            .steps
            .iter()
            .rev()
            .filter(|step| step.state != StepState::Reverted)
        {
            for impact in step.operation.impacts_of_revert(&saved, context).await? {
                if !only_unpins(&impact, &impacts) {
                    impacts.push(impact);
                }
            }
        }
        restart::add_impacts(&mut impacts, context).await;
        crate::moved_tags::add_impacts(&mut impacts, context).await;
        Ok(Self {
            impacts,
            digest: record.id.clone(),
            ..Self::default()
        })
    }

    /// The names of the services that it updates.
    pub(crate) fn updated_services(&self) -> impl Iterator<Item = &str> {
        self.impacts.iter().filter_map(|impact| match impact {
            Impact::UpdateService(update) => Some(update.service.as_str()),
            _ => None,
        })
    }

    fn with_impacts(planned: &Planned, impacts: Vec<Impact>) -> Self {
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
            impacts,
            services: planned.services.clone(),
            expiries: planned.expiries.clone(),
            is_disruptive: operations().any(|operation| operation.level() > Level::Safe),
            cycles_engine: operations().any(Operation::cycles_engine),
            undo: undo.max().unwrap_or(Undo::Unneeded),
            settles_within: operations()
                .map(Operation::settles_within)
                .max()
                .unwrap_or_default(),
            digest: planned.digest(),
        }
    }
}

/// Whether it takes a pin away once an earlier step has replaced the tasks. They have got their nodes by then.
fn only_unpins(impact: &Impact, earlier: &[Impact]) -> bool {
    let Impact::UpdateService(update) = impact else {
        return false;
    };
    let is_of_same_service = |other: &Impact| matches!(other, Impact::UpdateService(first) if first.service == update.service);
    matches!(update.edit, swarm_checks::forecast::SpecEdit::Whole(_))
        && earlier.iter().any(is_of_same_service)
}
