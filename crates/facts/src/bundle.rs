//! The raw artifacts that one run collected on a host, and their manifest.

use crate::{ContainerId, Fact, FactGroup, GapReason, NodeName};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The version of the bundle format. Readers refuse a version that they do not know.
pub const SCHEMA: &str = "swarm-doctor.bundle/v2";

/// Everything one run collected on one host.
#[derive(Clone, Debug, PartialEq)]
pub struct Bundle {
    pub manifest: Manifest,
    /// The artifacts by path.
    pub artifacts: BTreeMap<String, Vec<u8>>,
}

/// Records where and when a bundle was collected, and the result for each artifact.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Manifest {
    /// [`SCHEMA`].
    pub schema: String,
    /// The version of swarm-doctor that wrote it.
    pub tool: String,
    /// The hostname of the machine.
    pub host: NodeName,
    /// When collecting began.
    pub taken: Timestamp,
    /// How long it took, in milliseconds.
    pub took_ms: u64,
    /// The machine's offset from UTC in seconds; log lines without a zone are read with it.
    pub utc_offset_seconds: i32,
    /// Whether the bundle was collected without root.
    pub unprivileged: bool,
    /// The directory that was read in place of `/`, if the files came from another machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub root: Option<String>,
    /// One entry for each artifact that the collector tried to get.
    pub entries: Vec<Entry>,
}

/// The record of one attempt to collect an artifact.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Entry {
    pub need: FactGroup,
    /// Its path in the bundle.
    pub artifact: String,
    /// Its source, such as `GET /info` or `/etc/docker/daemon.json`.
    pub origin: String,
    pub status: ArtifactStatus,
    /// When the source was last modified, if known. Log timestamps without a year are dated by this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub written: Option<Timestamp>,
    /// How long it took, in microseconds.
    pub took_us: u64,
}

/// The result of collecting one artifact.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "kebab-case")]
pub enum ArtifactStatus {
    /// The artifact is in the bundle.
    Collected,
    /// The source is known not to exist.
    Absent,
    /// The source could not be read.
    Failed { why: GapReason },
}

impl Bundle {
    pub(crate) fn empty(host: NodeName, taken: Timestamp) -> Self {
        let manifest = Manifest {
            schema: SCHEMA.into(),
            tool: env!("CARGO_PKG_VERSION").into(),
            host,
            taken,
            took_ms: 0,
            utc_offset_seconds: 0,
            unprivileged: false,
            root: None,
            entries: Vec::new(),
        };
        Self {
            manifest,
            artifacts: BTreeMap::new(),
        }
    }

    /// Adds the artifact `A` as collected from `origin`.
    pub fn put_answer<A: Artifact>(&mut self, origin: &str, content: Vec<u8>) {
        self.put(
            Entry {
                need: A::NEED,
                artifact: A::PATH.into(),
                origin: origin.into(),
                status: ArtifactStatus::Collected,
                written: None,
                took_us: 0,
            },
            Some(content),
        );
    }

    /// The entries of one kind.
    pub fn entries(&self, need: FactGroup) -> impl Iterator<Item = &Entry> {
        self.manifest
            .entries
            .iter()
            .filter(move |entry| entry.need == need)
    }

    /// Adds an artifact, replacing any with the same path.
    pub fn put(&mut self, entry: Entry, content: Option<Vec<u8>>) {
        self.manifest
            .entries
            .retain(|old| old.artifact != entry.artifact);
        if let Some(content) = content {
            self.artifacts.insert(entry.artifact.clone(), content);
        } else {
            self.artifacts.remove(&entry.artifact);
        }
        self.manifest.entries.push(entry);
    }
}

/// An artifact that holds a fact. Collectors and the parser take its kind and its path from here.
pub trait Artifact {
    /// The parsed form of the artifact.
    type Value: Send + Sync + 'static;
    const ID: crate::artifact::Id;
    const NEED: FactGroup;
    /// Its path in a bundle.
    const PATH: &'static str;

    /// Parses the artifact in `bundle`.
    fn read(bundle: &Bundle) -> Fact<Self::Value>;
}

/// The path of the details of one object, beside the list that names it: `engine/nodes/ID.json` beside `engine/nodes.json`.
pub fn member(list: &str, id: &str) -> String {
    format!("{}/{id}.json", list.trim_end_matches(".json"))
}

/// The path of an artifact that was collected inside a task's container.
pub fn in_task(container: &ContainerId, file: &str) -> String {
    const SHORT_ID_LENGTH: usize = 12;

    let short_id: String = container.as_str().chars().take(SHORT_ID_LENGTH).collect();
    format!("tasks/{short_id}/{file}")
}
