//! Helpers for the paths and the JSON answers of the engine's API.

use crate::error::{FixError, Result};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The folder in which an engine stores its swarm state, according to its `/info`.
pub(crate) fn swarm_state(info: &Value) -> PathBuf {
    Path::new(info["DockerRootDir"].as_str().unwrap_or("/var/lib/docker")).join("swarm")
}

/// Checks that an ID or a name is safe in an API path, so that it cannot lead to another endpoint.
pub(crate) fn path_segment(id: &str) -> Result<&str> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    if !id.is_empty() && !id.starts_with('.') && id.bytes().all(is_allowed) {
        Ok(id)
    } else {
        Err(FixError::Refused(format!(
            "{id:?} is not a valid id or name"
        )))
    }
}

/// The content of a JSON string. Any other value gives an empty string.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// The items of a JSON array. Any other value has no items.
pub(crate) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// The names of the services that have a container in this list.
pub(crate) fn services_of(containers: &Value) -> BTreeSet<String> {
    items(containers)
        .filter_map(|container| container["Labels"]["com.docker.swarm.service.name"].as_str())
        .map(str::to_owned)
        .collect()
}
