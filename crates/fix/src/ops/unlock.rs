//! Unlocking a manager.

use super::membership::{SETTLE_TIMEOUT, local_state};
use super::{Operation, PlannedOperations, Procedure, Reversal};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::lasting::RevertReason;
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::path::Path;
use std::time::Duration;
use swarm_options::Level;

/// Unlocks this manager.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Unlock {}

pub(super) fn plan_unlock(planned: &mut PlannedOperations, context: &FixContext<'_>) -> Result<()> {
    if context.key.is_none() {
        let why = "there is no unlock key; it is read from the terminal, or from standard input with --key-stdin";
        return Err(FixError::Refused(why.into()));
    }

    let advice = "turn autolock off if you can do without its protection; otherwise unlock after each restart";
    planned
        .expiries
        .push(RevertReason::at_reboot(advice, Vec::new()));
    planned.push(Operation::Unlock(Unlock {}));
    Ok(())
}

impl Procedure for Unlock {
    fn describe(&self) -> String {
        "unlock the manager".into()
    }

    fn describe_revert(&self) -> String {
        "nothing: the manager stays unlocked".into()
    }

    fn level(&self) -> Level {
        Level::Safe
    }

    fn reversal(&self) -> Reversal {
        Reversal::Unneeded
    }

    fn settles_within(&self) -> Duration {
        SETTLE_TIMEOUT
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        let key = context
            .key
            .as_ref()
            .map(|key| key.0.trim())
            .unwrap_or_default();
        context
            .change(Method::POST, "/swarm/unlock", &json!({"UnlockKey": key}))
            .await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(local_state(context).await? != "locked")
    }

    async fn revert(&self, _receipt_dir: &Path, _context: &FixContext<'_>) -> Result<()> {
        Ok(())
    }
}
