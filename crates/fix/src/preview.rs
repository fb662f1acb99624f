//! Describes a plan before it is applied: as lines for the user, and as impacts for the forecast.

use crate::context::FixContext;
use crate::error::Result;
use crate::hidden_state;
use crate::journal::Record;
use crate::lasting::RevertReason;
use crate::moved_tags;
use crate::ops::{Operation, PlannedOperations, Reversal};
use crate::restart;
use crate::spec::diff::ServiceDiff;
use crate::{left_workers, ufw_reload};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Duration;
use swarm_forecast::{Impact, SpecEdit};

const DIFF_CONTEXT_LINES: usize = 0;

/// The changes that a plan would make. The user may read this on another node, so the digest binds their consent to the plan.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Preview {
    pub(crate) changes: Vec<String>,
    pub(crate) diff: Vec<String>,
    pub(crate) notes: Vec<String>,
    #[serde(default = "unknown_impacts")]
    pub(crate) impacts: Vec<Impact>,
    pub(crate) services: Vec<ServiceDiff>,
    pub(crate) expiries: Vec<RevertReason>,
    /// The plan stops or starts dockerd or its swarm component, so the tasks of the node start again.
    pub(crate) cycles_engine: bool,
    pub(crate) undo: Undo,
    pub(crate) settles_within: Duration,
    /// Covers the state before and after each operation.
    pub(crate) digest: String,
}

/// Whether a plan can be undone. The variants are ordered, so that the value for a plan is the maximum over its operations.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Undo {
    Unneeded,
    #[default]
    Possible,
    Impossible,
}

fn unknown_impacts() -> Vec<Impact> {
    vec![Impact::Unknown(
        "an older swarm-doctor has planned this step, and does not say what it costs".into(),
    )]
}

impl Preview {
    /// Describes a plan for this host.
    ///
    /// # Errors
    /// If a saved specification or file cannot be read.
    pub async fn new(planned: &PlannedOperations, context: &FixContext<'_>) -> Result<Self> {
        let mut impacts = planned.impacts(context).await?;
        restart::add_impacts(&mut impacts, context).await;
        moved_tags::add_impacts(&mut impacts, context).await;
        ufw_reload::add_impacts(&mut impacts, context);
        left_workers::add_impacts(&mut impacts, context).await;
        hidden_state::add_impacts(&mut impacts, planned.starts_engine(), context);
        Ok(Self::with_impacts(planned, impacts))
    }

    /// The preview of an undo, which has only impacts.
    pub(crate) async fn of_undo(
        record: &Record,
        receipts: &Path,
        context: &FixContext<'_>,
    ) -> Result<Self> {
        let receipt_dir = receipts.join(&record.id);
        let mut impacts = Vec::new();
        for step in record.unreverted_steps().rev() {
            for impact in step
                .operation
                .impacts_of_revert(&receipt_dir, context)
                .await?
            {
                if !only_unpins(&impact, &impacts) {
                    impacts.push(impact);
                }
            }
        }

        restart::add_impacts(&mut impacts, context).await;
        moved_tags::add_impacts(&mut impacts, context).await;
        ufw_reload::add_impacts(&mut impacts, context);
        Ok(Self {
            impacts,
            digest: record.id.clone(),
            ..Self::default()
        })
    }

    /// The impacts from which the forecast works out what the plan costs.
    pub fn impacts(&self) -> &[Impact] {
        &self.impacts
    }

    /// The names of the services that the plan updates.
    pub(crate) fn updated_services(&self) -> impl Iterator<Item = &str> {
        self.impacts.iter().filter_map(|impact| match impact {
            Impact::UpdateService(update) => Some(update.service.as_str()),
            _ => None,
        })
    }

    fn with_impacts(planned: &PlannedOperations, impacts: Vec<Impact>) -> Self {
        let operations = || planned.operations.iter();
        let undo = operations().map(|operation| match operation.reversal() {
            // `RevertLast` only starts dockerd again, and a finished fix has already done that.
            Reversal::Unneeded | Reversal::RevertLast => Undo::Unneeded,
            Reversal::Revert => Undo::Possible,
            Reversal::Impossible(_) => Undo::Impossible,
        });

        Self {
            changes: planned.changes(),
            diff: planned.diff(DIFF_CONTEXT_LINES),
            notes: planned.notes.clone(),
            impacts,
            services: planned.services.clone(),
            expiries: planned.expiries.clone(),
            cycles_engine: planned.starts_engine(),
            undo: undo.max().unwrap_or(Undo::Unneeded),
            settles_within: operations()
                .map(Operation::settles_within)
                .max()
                .unwrap_or_default(),
            digest: planned.digest(),
        }
    }
}

/// Whether an impact only removes a pin (a constraint that holds tasks on their node) after an earlier step has replaced the
/// tasks. That is harmless, because the new tasks have their nodes by then.
fn only_unpins(impact: &Impact, earlier: &[Impact]) -> bool {
    let Impact::UpdateService(update) = impact else {
        return false;
    };
    let was_updated = earlier.iter().any(|other| match other {
        Impact::UpdateService(first) => first.service == update.service,
        _ => false,
    });
    // A pin is reverted by restoring a whole specification. The revert of a config or of ports has none.
    let restores_whole_spec = matches!(update.edit, SpecEdit::Whole(_));
    was_updated && restores_whole_spec
}
