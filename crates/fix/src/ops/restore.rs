//! Copying the swarm state of a manager for a backup, and putting a backup in its place.

use super::restored_swarm::RestoredSwarm;
use super::state_copy::{STATE_COPY_DIR, plan_backup};
use super::{PlannedOperations, Procedure, Reversal, engine, new_cluster};
use crate::api::text;
use crate::context::FixContext;
use crate::error::Result;
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_options::Level;

/// Replaces the swarm state of a stopped engine with a prepared backup. The engine then starts outside any swarm.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct StateInstall {
    pub(super) from: PathBuf,
    pub(super) place: PathBuf,
}

/// Creates a cluster from the installed state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Revive {
    pub(super) request: Value,
    /// None in receipts of releases that did not verify a restore.
    #[serde(default)]
    pub(super) expected: Option<RestoredSwarm>,
    /// The manager gets an address that the other nodes do not know.
    #[serde(default)]
    pub(super) moved: bool,
}

impl PlannedOperations {
    /// Copies the state of this manager while dockerd is stopped.
    pub(crate) fn state_copy(info: &Value, context: &FixContext<'_>) -> Result<Self> {
        let mut planned = Self {
            notes: vec!["All tasks on this node restart.".into()],
            ..Self::default()
        };
        let while_stopped = None;
        plan_backup(&mut planned, info, while_stopped, context)?;
        Ok(planned)
    }
}

impl Revive {
    async fn verify(&self, context: &FixContext<'_>) -> Result<()> {
        match &self.expected {
            Some(expected) => expected.verify(context).await,
            // With nothing to compare, it is enough that the swarm has a leader, which the node list needs.
            None => context.get("/nodes").await.map(drop),
        }
    }
}

impl Procedure for StateInstall {
    fn describe(&self) -> String {
        format!("replace {} with the backup", self.place.display())
    }

    fn describe_revert(&self) -> String {
        format!("restore {} and restart dockerd", self.place.display())
    }

    fn level(&self) -> Level {
        Level::Destructive
    }

    fn settles_within(&self) -> Duration {
        Duration::ZERO
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        context.system.install_tree(&self.from, &self.place)
    }

    async fn is_applied(&self, _context: &FixContext<'_>) -> Result<bool> {
        // This is never the last operation, so a fix that is interrupted here has to be rolled back.
        Ok(false)
    }

    async fn revert(&self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        engine::stop(context)?;
        // If the host had no swarm state, there is no copy, so an empty one is installed.
        context
            .system
            .create_directory(&receipt_dir.join(STATE_COPY_DIR))?;
        context
            .system
            .install_tree(&receipt_dir.join(STATE_COPY_DIR), &self.place)
    }
}

impl Procedure for Revive {
    fn describe(&self) -> String {
        format!(
            "docker swarm init --force-new-cluster --advertise-addr {}",
            text(&self.request["AdvertiseAddr"])
        )
    }

    fn describe_revert(&self) -> String {
        "nothing: the previous swarm state replaces it".into()
    }

    fn level(&self) -> Level {
        Level::Destructive
    }

    fn reversal(&self) -> Reversal {
        Reversal::Unneeded
    }

    fn settles_within(&self) -> Duration {
        Duration::ZERO
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        if let Some(expected) = &self.expected {
            expected.ensure_same_state_folder(context).await?;
        }

        // The request can fail or time out after the manager has started. So its error counts only if no manager runs here
        // (`ControlAvailable`). Otherwise the comparison with the backup decides.
        let created = context
            .change(Method::POST, "/swarm/init", &self.request)
            .await;
        if let Err(error) = created
            && context.get("/info").await?["Swarm"]["ControlAvailable"] != true
        {
            return Err(error);
        }

        new_cluster::settle(context).await?;
        self.verify(context).await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(self.verify(context).await.is_ok())
    }

    async fn revert(&self, _receipt_dir: &Path, _context: &FixContext<'_>) -> Result<()> {
        Ok(())
    }
}
