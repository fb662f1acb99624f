//! A diagnosis together with all the facts behind it, for several questions.

use crate::judge::{Diagnosis, ExaminedHost};
use crate::policy::Policy;
use swarm_facts::Snapshot;
use swarm_facts::bundle::Manifest;
use swarm_terminal::error::ExpectedError;

/// The examined nodes, and their diagnosis.
pub struct Examination {
    /// The facts of the swarm. With several nodes it lacks those that only the checks of one host read.
    pub snapshot: Snapshot,
    /// What the checks found.
    pub diagnosis: Diagnosis,
    /// The manifest of the first node.
    pub manifest: Manifest,
    /// The complete facts of each node. Empty for a single node, whose facts are in `snapshot`.
    node_snapshots: Vec<Snapshot>,
}

impl Examination {
    /// Judges these nodes with the built-in checks.
    ///
    /// # Errors
    /// If there is no node.
    pub fn of(members: Vec<ExaminedHost>) -> Result<Self, ExpectedError> {
        Self::with_policy(members, &Policy::default())
    }

    /// Judges these nodes with the user's configuration.
    ///
    /// # Errors
    /// If there is no node.
    pub fn with_policy(members: Vec<ExaminedHost>, policy: &Policy) -> Result<Self, ExpectedError> {
        let manifest = members.first().map(|member| member.manifest.clone());
        let node_snapshots = if members.len() > 1 {
            members
                .iter()
                .map(|member| member.snapshot.clone())
                .collect()
        } else {
            Vec::new()
        };

        let (Some(manifest), Some((snapshot, diagnosis))) =
            (manifest, crate::diagnose_hosts(members, policy))
        else {
            return Err(ExpectedError::usage("no node could be examined"));
        };
        Ok(Self {
            snapshot,
            diagnosis,
            manifest,
            node_snapshots,
        })
    }

    /// All facts of each node.
    pub fn nodes(&self) -> &[Snapshot] {
        if self.node_snapshots.is_empty() {
            std::slice::from_ref(&self.snapshot)
        } else {
            &self.node_snapshots
        }
    }
}
