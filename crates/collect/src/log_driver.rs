//! Whether the engine can read the output of a container back. Asking one that cannot would leave an error in its log.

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
        ensure_copy(
            &self.r#type,
            self.config.as_ref().is_some_and(disables_log_cache),
        )
    }
}

/// A service that names no driver has that of each node, which only that node knows.
pub(crate) fn ensure_readable(service: &Service) -> Result<(), GapReason> {
    service.log_driver.as_deref().map_or(Ok(()), |driver| {
        ensure_copy(driver, service.log_cache_disabled)
    })
}

/// For a driver that only sends, the engine keeps a copy (moby `daemon/container/container.go`, `StartLogger`).
fn ensure_copy(driver: &str, is_cache_disabled: bool) -> Result<(), GapReason> {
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
