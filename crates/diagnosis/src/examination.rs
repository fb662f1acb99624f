//! A diagnosis together with the facts behind it.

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
    /// The complete facts of each node, if there are several and they were kept.
    pub(crate) node_snapshots: Vec<Snapshot>,
}

impl Examination {
    /// Judges these nodes with the built-in checks, and keeps all their facts.
    ///
    /// # Errors
    /// If there is no node.
    pub fn of(members: Vec<ExaminedHost>) -> Result<Self, ExpectedError> {
        Self::with_policy(members, &Policy::default())
    }

    /// Judges these nodes with the user's configuration, and keeps all their facts.
    ///
    /// # Errors
    /// If there is no node.
    pub fn with_policy(members: Vec<ExaminedHost>, policy: &Policy) -> Result<Self, ExpectedError> {
        let node_snapshots = match members[..] {
            [_] => Vec::new(),
            _ => members
                .iter()
                .map(|member| member.snapshot.clone())
                .collect(),
        };
        Ok(Self {
            node_snapshots,
            ..Self::for_report(members, policy)?
        })
    }

    /// Judges these nodes, and drops the facts that only the checks of one host read.
    ///
    /// # Errors
    /// If there is no node.
    pub fn for_report(members: Vec<ExaminedHost>, policy: &Policy) -> Result<Self, ExpectedError> {
        let manifest = members.first().map(|member| member.manifest.clone());
        let judged = manifest.zip(crate::diagnose_hosts(members, policy));
        let (manifest, (snapshot, diagnosis)) =
            judged.ok_or_else(|| ExpectedError::usage("no node could be examined"))?;
        Ok(Self {
            snapshot,
            diagnosis,
            manifest,
            node_snapshots: Vec::new(),
        })
    }

    /// All facts of each node, unless it was made only [for a report](Self::for_report).
    pub fn nodes(&self) -> &[Snapshot] {
        if self.node_snapshots.is_empty() {
            std::slice::from_ref(&self.snapshot)
        } else {
            &self.node_snapshots
        }
    }
}
