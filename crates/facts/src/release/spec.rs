//! What both sides of a plan read from the JSON of a service.

use crate::Timestamp;
use crate::workload::text;
use serde_json::Value;

pub(super) const IMAGE: &str = "/TaskTemplate/ContainerSpec/Image";

pub(super) fn image_of(spec: &Value) -> &str {
    spec.pointer(IMAGE).map_or("", text)
}

/// When a client has last updated it. The end of a rolling update changes `UpdatedAt` too.
pub(super) fn changed_at(service: &Value) -> Option<Timestamp> {
    let started = service["UpdateStatus"]["StartedAt"].as_str();
    started.or(service["UpdatedAt"].as_str())?.parse().ok()
}
