//! Copying the swarm state beside a receipt, and restoring it from there in a rollback.

use super::membership::{CERTIFICATE, DOCKER_STATE, local_state};
use super::{Operation, PlannedOperations, Procedure, Reversal, engine};
use crate::api::swarm_state;
use crate::context::FixContext;
use crate::error::Result;
use crate::task_database::TASK_DATABASE;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_options::Level;

/// The name of the copy of the swarm state beside the journal.
pub(crate) const STATE_COPY_DIR: &str = "swarm";

/// The name of a copy of the swarm state that a rollback replaces.
const REPLACED: &str = "replaced-swarm";

/// Copies the swarm state beside the journal. The state holds keys, so only root can read the copy.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct StateCopy {
    pub(super) from: PathBuf,
    /// A file that is left out.
    except: Option<String>,
}

/// Plans to stop dockerd, copy the swarm state, apply `while_stopped` and start dockerd again.
pub(super) fn plan_backup(
    planned: &mut PlannedOperations,
    info: &Value,
    while_stopped: Option<Operation>,
    context: &FixContext<'_>,
) -> Result<()> {
    engine::plan(planned, engine::Action::Stop, context)?;
    planned.push(state_copy(info));
    planned.operations.extend(while_stopped);
    engine::plan_start_after_stop(planned, context)
}

pub(super) fn state_copy(info: &Value) -> Operation {
    Operation::StateCopy(StateCopy {
        from: swarm_state(info),
        except: None,
    })
}

/// A copy that is made while dockerd runs. It leaves out the task database, which the engine writes all the time and creates
/// if it is missing.
pub(super) fn live_state_copy(info: &Value) -> Operation {
    Operation::StateCopy(StateCopy {
        from: swarm_state(info),
        except: Some(TASK_DATABASE.into()),
    })
}

/// Restores the copy of the swarm state, unless the node is still the same member of its swarm.
pub(super) async fn restore(
    place: &Path,
    receipt_dir: &Path,
    context: &FixContext<'_>,
) -> Result<()> {
    let copy = receipt_dir.join(STATE_COPY_DIR);
    if is_same_member(place, &copy, context).await? {
        return Ok(());
    }

    // Refuse before anything is changed if this host has no command to control dockerd.
    engine::command_for(engine::Action::Stop, context)?;
    engine::stop(context)?;

    // Keep the state that is replaced. A repeated rollback must not overwrite that copy.
    let replaced = receipt_dir.join(REPLACED);
    if context.system.is_directory(place) && !context.system.is_directory(&replaced) {
        context.system.copy_tree(place, &replaced, None)?;
    }
    context.system.install_tree(&copy, place)?;
    engine::start(context).await
}

async fn is_same_member(state: &Path, copy: &Path, context: &FixContext<'_>) -> Result<bool> {
    let certificate = |state: &Path| context.system.read(&state.join(CERTIFICATE)).ok().flatten();
    let has_same_certificate =
        certificate(state).is_some() && certificate(state) == certificate(copy);
    let has_settings = context.system.read(&state.join(DOCKER_STATE))?.is_some();
    let has_left = local_state(context)
        .await
        .is_ok_and(|state| state == "inactive");
    Ok(has_same_certificate && has_settings && !has_left)
}

impl Procedure for StateCopy {
    fn describe(&self) -> String {
        format!("copy {} beside the receipt", self.from.display())
    }

    fn describe_revert(&self) -> String {
        "nothing: the copy stays".into()
    }

    fn level(&self) -> Level {
        Level::Safe
    }

    fn reversal(&self) -> Reversal {
        Reversal::Unneeded
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(5)
    }

    async fn apply(&self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        context.system.copy_tree(
            &self.from,
            &receipt_dir.join(STATE_COPY_DIR),
            self.except.as_deref(),
        )
    }

    async fn is_applied(&self, _context: &FixContext<'_>) -> Result<bool> {
        Ok(true)
    }

    async fn revert(&self, _receipt_dir: &Path, _context: &FixContext<'_>) -> Result<()> {
        Ok(())
    }
}
