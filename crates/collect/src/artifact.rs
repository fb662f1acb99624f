//! What a collector returns.

use std::time::Instant;
use swarm_facts::bundle::{ArtifactStatus, Entry};
use swarm_facts::redact::redacted;
use swarm_facts::{FactGroup, GapReason, artifact};

/// One thing that was looked for, and its content where it was found.
#[derive(Clone, Debug)]
pub struct Artifact {
    /// The entry in the manifest.
    pub entry: Entry,
    /// The content, if it was collected.
    pub content: Option<Vec<u8>>,
}

/// The place of one artifact: its kind, its path in the bundle and where it is looked for.
#[derive(Clone, Debug)]
pub struct ArtifactLocation {
    pub(crate) need: FactGroup,
    artifact: String,
    pub(crate) origin: String,
    began: Instant,
}

impl ArtifactLocation {
    /// The place of the artifact that holds a fact.
    pub(crate) fn of<A: artifact::Artifact>(origin: impl Into<String>) -> Self {
        Self::new(A::NEED, A::PATH, origin)
    }

    /// The place of the details of one object in the list that the artifact holds.
    pub(crate) fn member<A: artifact::Artifact>(id: &str, origin: impl Into<String>) -> Self {
        Self::new(A::NEED, artifact::member(A::PATH, id), origin)
    }

    /// A place, from which on the time is counted.
    pub fn new(need: FactGroup, artifact: impl Into<String>, origin: impl Into<String>) -> Self {
        Self {
            need,
            artifact: artifact.into(),
            origin: origin.into(),
            began: Instant::now(),
        }
    }

    /// The thing was there. No secret in it goes any further.
    pub fn collected(self, content: Vec<u8>) -> Artifact {
        let content = redacted(&self.artifact, content);
        Artifact {
            entry: self.entry(ArtifactStatus::Collected),
            content: Some(content),
        }
    }

    /// The thing was there, and is kept as JSON.
    pub fn collected_as_json(self, value: &impl serde::Serialize) -> Artifact {
        match serde_json::to_vec_pretty(value) {
            Ok(content) => self.collected(content),
            Err(error) => self.unavailable(GapReason::Malformed {
                line: 0,
                what: error.to_string(),
            }),
        }
    }

    /// The thing is not there, and that is a fact.
    pub fn absent(self) -> Artifact {
        Artifact {
            entry: self.entry(ArtifactStatus::Absent),
            content: None,
        }
    }

    /// The thing could not be seen.
    pub fn unavailable(self, why: GapReason) -> Artifact {
        Artifact {
            entry: self.entry(ArtifactStatus::Failed { why }),
            content: None,
        }
    }

    fn entry(self, status: ArtifactStatus) -> Entry {
        let took_us = u64::try_from(self.began.elapsed().as_micros()).unwrap_or(u64::MAX);
        Entry {
            need: self.need,
            artifact: self.artifact,
            origin: self.origin,
            status,
            written: None,
            took_us,
        }
    }
}
