//! The result of a collector.

use std::time::Instant;
use swarm_facts::bundle::{ArtifactStatus, Entry};
use swarm_facts::redact::redacted;
use swarm_facts::{FactGroup, GapReason, artifact};

/// A file of the bundle, or the reason why it is missing.
#[derive(Clone, Debug)]
pub struct Artifact {
    /// The entry in the manifest.
    pub entry: Entry,
    /// The content, if it was collected.
    pub content: Option<Vec<u8>>,
}

/// An artifact that is being collected: its fact group, its path in the bundle and its source.
#[derive(Clone, Debug)]
pub struct ArtifactLocation {
    pub(crate) need: FactGroup,
    artifact: String,
    pub(crate) origin: String,
    began: Instant,
}

impl ArtifactLocation {
    /// The location of the artifact `A`.
    pub(crate) fn of<A: artifact::Artifact>(origin: impl Into<String>) -> Self {
        Self::new(A::NEED, A::PATH, origin)
    }

    /// The location for the details of one object that the artifact `A` lists.
    pub(crate) fn member<A: artifact::Artifact>(id: &str, origin: impl Into<String>) -> Self {
        Self::new(A::NEED, artifact::member(A::PATH, id), origin)
    }

    /// Creates a location, and starts to measure how long the collection takes.
    pub fn new(need: FactGroup, artifact: impl Into<String>, origin: impl Into<String>) -> Self {
        Self {
            need,
            artifact: artifact.into(),
            origin: origin.into(),
            began: Instant::now(),
        }
    }

    /// Records the content, after redacting its secrets.
    pub fn collected(self, content: Vec<u8>) -> Artifact {
        let content = redacted(&self.artifact, content);
        Artifact {
            entry: self.entry(ArtifactStatus::Collected),
            content: Some(content),
        }
    }

    /// Records the value as JSON.
    pub fn collected_as_json(self, value: &impl serde::Serialize) -> Artifact {
        match serde_json::to_vec_pretty(value) {
            Ok(content) => self.collected(content),
            Err(error) => self.unavailable(GapReason::Malformed {
                line: 0,
                what: error.to_string(),
            }),
        }
    }

    /// Records that the source does not exist, which is a fact and not a gap.
    pub fn absent(self) -> Artifact {
        Artifact {
            entry: self.entry(ArtifactStatus::Absent),
            content: None,
        }
    }

    /// Records why the source could not be read.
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
