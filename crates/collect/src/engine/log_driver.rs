//! Decides whether the engine can read a container's log. A request for an unreadable log would leave an error in the engine's
//! own log.

use serde::Deserialize;
use std::collections::BTreeMap;
use swarm_facts::GapReason;
use swarm_facts::service::{Service, disables_log_cache};

/// The log driver of a container, as the engine inspects it.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct LogConfig {
    r#type: String,
    config: Option<BTreeMap<String, String>>,
}

impl LogConfig {
    pub(crate) fn ensure_readable(&self) -> Result<(), GapReason> {
        ensure_local_copy(
            &self.r#type,
            self.config.as_ref().is_some_and(disables_log_cache),
        )
    }
}

/// A service without a log driver uses each node's default. That is unknown here, so it counts as readable.
pub(crate) fn ensure_readable(service: &Service) -> Result<(), GapReason> {
    match &service.log_driver {
        Some(driver) => ensure_local_copy(driver, service.log_cache_disabled),
        None => Ok(()),
    }
}

/// Fails unless the node has a copy of the log. Three drivers store it locally. For a driver that sends it elsewhere, the
/// engine keeps a local cache, unless that is disabled (moby `daemon/container/container.go`, `StartLogger`).
fn ensure_local_copy(driver: &str, is_cache_disabled: bool) -> Result<(), GapReason> {
    let what = match driver {
        "json-file" | "local" | "journald" => return Ok(()),
        "none" => "the log driver is none".to_owned(),
        _ if is_cache_disabled => format!("the log driver {driver} has the option cache-disabled"),
        _ => return Ok(()),
    };
    Err(GapReason::Undecidable { what })
}

/// Whether the engine refused because the container is gone, or is being removed.
pub(crate) fn is_removed(why: &GapReason) -> bool {
    matches!(
        why,
        GapReason::Refused {
            status: 404 | 409,
            ..
        }
    )
}
