//! Finds the plain containers that still run although dockerd does not, from the files in its data root.

use crate::api::text;
use crate::context::FixContext;
use crate::error::Result;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::{Path, PathBuf};
use swarm_collect::newer_settings;

/// A plain container that has outlived dockerd, after a crash or with live restore. The next start of dockerd stops it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Orphan {
    pub(crate) id: String,
    pub(crate) name: String,
    pub(crate) is_auto_removed: bool,
    /// A mounted file of settings that has changed since it started.
    pub(crate) newer_file: Option<PathBuf>,
}

fn newer_file(container: &Value) -> Option<PathBuf> {
    let mounts = container["MountPoints"].as_object()?.values();
    let binds = mounts.filter(|mount| mount["Type"] == "bind");
    let binds = binds.map(|mount| (text(&mount["Source"]).into(), mount["RW"] == true));
    let started = text(&container["State"]["StartedAt"]).parse().ok()?;
    newer_settings(&Vec::from_iter(binds), started)
}

/// The oldest comes first.
pub(crate) fn orphaned_containers(context: &FixContext<'_>) -> Result<Vec<Orphan>> {
    let read_json = |path: &Path| {
        let content = context.system.read(path).ok().flatten().unwrap_or_default();
        serde_json::from_slice::<Value>(&content).unwrap_or_default()
    };
    let options = read_json(Path::new("/etc/docker/daemon.json"));
    let folder =
        Path::new(options["data-root"].as_str().unwrap_or("/var/lib/docker")).join("containers");

    let mut running = Vec::new();
    for id in context.system.list(&folder)? {
        let container = read_json(&folder.join(&id).join("config.v2.json"));
        let state = &container["State"];
        let is_plain = container["Config"]["Labels"]["com.docker.swarm.task.id"].is_null();
        // After a boot the file is outdated, and another process may have the number.
        let cgroups = context
            .system
            .read(Path::new(&format!("/proc/{}/cgroup", state["Pid"])));
        let is_alive =
            String::from_utf8_lossy(&cgroups.ok().flatten().unwrap_or_default()).contains(&id);
        if is_plain && state["Running"] == true && is_alive {
            let host_config = read_json(&folder.join(&id).join("hostconfig.json"));
            let orphan = Orphan {
                id,
                name: text(&container["Name"]).trim_start_matches('/').to_owned(),
                is_auto_removed: host_config["AutoRemove"] == true,
                newer_file: newer_file(&container),
            };
            running.push((text(&container["Created"]).to_owned(), orphan));
        }
    }
    running.sort_by(|(one, _), (other, _)| one.cmp(other));
    Ok(running.into_iter().map(|(_, orphan)| orphan).collect())
}
