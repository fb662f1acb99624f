//! Copying the swarm state of a manager for a backup, and putting a backup in its place.

use super::membership::{COPY, plan_backup};
use super::restored_swarm::RestoredSwarm;
use super::{Change, Planned, Reversal, engine, new_cluster, text};
use crate::error::Result;
use crate::{FixContext, Level};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The swarm state of a stopped engine is replaced by one in which it starts in no swarm.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct StateInstall {
    pub(super) from: PathBuf,
    pub(super) place: PathBuf,
}

/// A cluster is created from the installed state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Revive {
    pub(super) request: Value,
    /// None in receipts of releases that did not verify a restore.
    #[serde(default)]
    pub(super) expected: Option<RestoredSwarm>,
    /// The manager gets an address at which the other nodes do not look for one.
    #[serde(default)]
    pub(super) moved: bool,
}

impl Planned {
    /// Copies the state of this manager while dockerd is stopped.
    pub(crate) fn state_copy(info: &Value, context: &FixContext<'_>) -> Result<Self> {
        let mut planned = Self {
            notes: vec!["All tasks on this node restart.".into()],
            ..Self::default()
        };
        plan_backup(&mut planned, info, None, context)?;
        Ok(planned)
    }
}

impl Revive {
    async fn verify(&self, context: &FixContext<'_>) -> Result<()> {
        match &self.expected {
            Some(expected) => expected.verify(context).await,
            None => context.get("/nodes").await.map(drop),
        }
    }
}

impl Change for StateInstall {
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

    async fn apply(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        context.system.install_tree(&self.from, &self.place)
    }

    async fn is_applied(&self, _context: &FixContext<'_>) -> Result<bool> {
        // It is never the last operation, so an interruption here is rolled back.
        Ok(false)
    }

    async fn revert(&self, saved: &Path, context: &FixContext<'_>) -> Result<()> {
        engine::stop(context)?;
        // A host without a swarm state gets an empty one.
        context.system.create_directory(&saved.join(COPY))?;
        context.system.install_tree(&saved.join(COPY), &self.place)
    }
}

impl Change for Revive {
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

    async fn apply(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        if let Some(expected) = &self.expected {
            expected.ensure_engine_uses_place(context).await?;
        }
        // The request can fail or time out after the manager has started. Then the comparison with the backup decides.
        if let Err(error) = context
            .change(Method::POST, "/swarm/init", &self.request)
            .await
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

    async fn revert(&self, _saved: &Path, _context: &FixContext<'_>) -> Result<()> {
        Ok(())
    }
}
