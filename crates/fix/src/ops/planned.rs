//! The operations that this host needs for a plan.

use super::service_plan::ServiceRequest;
use super::{Operation, file};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::lasting::RevertReason;
use crate::spec::Owner;
use crate::spec::diff::ServiceDiff;
use crate::stack_file;
use std::path::Path;
use swarm_forecast::{Impact, Pin};
use swarm_model::paths::Platform;
use swarm_model::{Change, Step};

/// The operations of a plan, in order.
#[derive(Default)]
pub struct PlannedOperations {
    pub(crate) operations: Vec<Operation>,
    /// The changes that need an operation, each with the index of its last one.
    pub(super) changes: Vec<(usize, Change)>,
    /// Notes that the user has to read before agreeing.
    pub(crate) notes: Vec<String>,
    /// The pins that no operation has made yet. A pin is a constraint that keeps a task on the node that has its data.
    pub(super) pins: Vec<Pin>,
    /// What the steps ask of services, until [`Self::add_service_updates`] has made operations of it.
    pub(super) service_requests: Vec<ServiceRequest>,
    /// Impacts for the forecast that belong to no change, such as a move of the swarm.
    pub(crate) further_impacts: Vec<Impact>,
    /// The changed settings of services.
    pub(crate) services: Vec<ServiceDiff>,
    /// The reasons why the operations do not last. Those for `services` are not included.
    pub(crate) expiries: Vec<RevertReason>,
    /// The changed lines of swarm configs.
    pub(super) other_diffs: Vec<String>,
}

impl PlannedOperations {
    /// The operations that these steps need on this host as it is now.
    pub(crate) async fn new(steps: &[Step], context: &FixContext<'_>) -> Result<Self> {
        let mut planned = Self::default();
        for step in steps {
            planned.add(&step.change, context).await?;
        }
        planned.add_service_updates(context).await?;
        Ok(planned)
    }

    /// An empty plan. If it later edits a service that has one of these pins, the edit includes the pin.
    pub(crate) fn with_pins(pins: Vec<Pin>) -> Self {
        Self {
            pins,
            ..Self::default()
        }
    }

    /// Identifies the operations, with the state before and after each.
    pub(crate) fn digest(&self) -> String {
        swarm_os::sha256::of(serde_json::json!(self.operations).to_string())
    }

    /// Whether an operation starts dockerd, or restarts it.
    pub(crate) fn starts_engine(&self) -> bool {
        self.operations.iter().any(Operation::cycles_engine)
    }

    /// Whether the host is already as the steps want it.
    pub fn is_empty(&self) -> bool {
        self.operations.is_empty()
    }

    /// Whether the last operation has taken effect. It may replace what an earlier one did, as a start replaces a stop.
    ///
    /// # Errors
    /// If the host cannot be read.
    pub async fn has_taken_effect(&self, context: &FixContext<'_>) -> Result<bool> {
        match self.operations.last() {
            Some(last) => last.is_applied(context).await,
            None => Ok(true),
        }
    }

    /// Refuses if a copy of the swarm state would not fit among the receipts.
    pub(crate) fn ensure_room(&self, receipts: &Path, context: &FixContext<'_>) -> Result<()> {
        for operation in &self.operations {
            if let Operation::StateCopy(copy) = operation {
                context.system.ensure_room_for_copy(&copy.from, receipts)?;
            }
        }
        Ok(())
    }

    /// The changed lines of files and configs, with `context_lines` unchanged lines around them.
    pub(crate) fn diff(&self, context_lines: usize) -> Vec<String> {
        self.files()
            .flat_map(|edit| edit.diff(context_lines))
            .chain(self.other_diffs.clone())
            .collect()
    }

    /// One line for each changed setting of a service, and for each other operation.
    pub(crate) fn changes(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for operation in &self.operations {
            let diff = match operation {
                Operation::Service(edit) => {
                    self.services.iter().find(|diff| diff.service == edit.name)
                }
                _ => None,
            };
            if let (Operation::Service(edit), Some(diff)) = (operation, diff)
                && diff.only_protects
                && diff.restarts
                && !diff.settings.is_empty()
            {
                lines.push(format!("replace the tasks of {}", edit.name));
            }
            match diff {
                // An edit that changes no setting only forces new tasks.
                Some(diff) if diff.settings.is_empty() => {
                    lines.push(format!("replace the tasks of {}", diff.service))
                }
                Some(diff) => lines.extend(
                    diff.settings
                        .iter()
                        .map(|setting| format!("{} {setting}", diff.service)),
                ),
                None => lines.push(operation.describe()),
            }
        }
        lines
    }

    pub(crate) fn files(&self) -> impl Iterator<Item = &file::FileEdit> {
        self.operations
            .iter()
            .filter_map(|operation| match operation {
                Operation::File(edit) => Some(edit),
                _ => None,
            })
    }

    /// Plans the edit of a stack file that makes these changes last. Nothing is written yet.
    ///
    /// # Errors
    /// If the file has to be left alone.
    pub fn write_stack_file(
        &mut self,
        path: &Path,
        diff: &ServiceDiff,
        context: &FixContext<'_>,
    ) -> Result<()> {
        let refused = |reason: String| FixError::Protected {
            path: path.to_owned(),
            reason,
        };
        if Platform::generates(&path.to_string_lossy()) {
            return Err(refused("a platform generates it".into()));
        }
        let Owner::Stack { name, .. } = &diff.owner else {
            return Err(refused(format!(
                "{} is not deployed from a stack file",
                diff.service
            )));
        };

        file::edit(self, path, context, |text| {
            stack_file::apply_diff(text, diff, name)
                .map_err(|obstacle| refused(obstacle.to_string()))
        })
    }

    /// Notes the change that the latest operations carry out.
    pub(super) fn push_change(&mut self, change: Change) {
        let last = self.operations.len().checked_sub(1);
        self.changes.extend(last.map(|last| (last, change)));
    }

    pub(super) fn insert(&mut self, index: usize, operation: Operation) {
        self.operations.insert(index, operation);
        for (last, _) in &mut self.changes {
            *last += usize::from(*last >= index);
        }
    }

    pub(super) fn push(&mut self, operation: Operation) {
        self.operations.push(operation);
    }
}
