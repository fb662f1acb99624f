//! Events of the engine. It keeps the last 256, in memory only.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How many events an engine keeps (moby `daemon/events/events.go`).
pub const KEPT: usize = 256;

/// The engine's events about nodes, services and tasks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Events {
    /// The time of the oldest event, if the engine has dropped older ones.
    pub from: Option<Timestamp>,
    /// The events, oldest first.
    pub events: Vec<Event>,
}

/// One event. It has IDs, and neither names nor labels.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// When it happened, by the clock of this host.
    pub at: Timestamp,
    /// `node`, `service` or `container`.
    pub kind: String,
    /// Such as `update` or `oom`.
    pub action: String,
    /// The node or the service; for a container its task.
    pub id: String,
    /// What changed, such as `availability.new`.
    pub changes: BTreeMap<String, String>,
}
