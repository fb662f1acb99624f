//! Finds the containers that still run although dockerd does not, from the files in its data root.

use crate::api::text;
use crate::context::FixContext;
use crate::error::Result;
use crate::hidden_state::{data_root, present_options};
use serde_json::Value;
use std::path::Path;
use swarm_forecast::Impact;

/// A container that has outlived dockerd, after a crash or with live restore. The next start of dockerd stops it.
pub(crate) struct Orphan {
    pub(crate) id: String,
    /// The name of the plain container, or of the task's service.
    pub(crate) name: String,
    pub(crate) is_task: bool,
    pub(crate) is_auto_removed: bool,
}

/// The oldest comes first.
pub(crate) fn orphaned_containers(context: &FixContext<'_>) -> Result<Vec<Orphan>> {
    let read_json = |path: &Path| {
        let content = context.system.read(path).ok().flatten().unwrap_or_default();
        serde_json::from_slice::<Value>(&content).unwrap_or_default()
    };
    let folder = data_root(&present_options(context)).join("containers");

    let mut running = Vec::new();
    for id in context.system.list(&folder)? {
        let container = read_json(&folder.join(&id).join("config.v2.json"));
        let state = &container["State"];
        let service = container["Config"]["Labels"]["com.docker.swarm.service.name"].as_str();
        // After a boot the file is outdated, and another process may have the number.
        let cgroups = context
            .system
            .read(Path::new(&format!("/proc/{}/cgroup", state["Pid"])));
        let is_alive =
            String::from_utf8_lossy(&cgroups.ok().flatten().unwrap_or_default()).contains(&id);
        if state["Running"] == true && is_alive {
            let host_config = read_json(&folder.join(&id).join("hostconfig.json"));
            let orphan = Orphan {
                id,
                name: service
                    .unwrap_or(text(&container["Name"]).trim_start_matches('/'))
                    .to_owned(),
                is_task: service.is_some(),
                is_auto_removed: host_config["AutoRemove"] == true,
            };
            running.push((text(&container["Created"]).to_owned(), orphan));
        }
    }
    running.sort_by(|(one, _), (other, _)| one.cmp(other));
    Ok(running.into_iter().map(|(_, orphan)| orphan).collect())
}

/// A dockerd that starts stops the containers that have outlived the last one.
pub(crate) fn impacts_of_start(context: &FixContext<'_>) -> Vec<Impact> {
    let mut impacts = vec![Impact::Configure];
    if context.system.engine_pid().is_some() {
        return impacts;
    }
    match orphaned_containers(context) {
        Ok(orphans) => impacts.extend(orphans.into_iter().map(|orphan| Impact::StopOrphan {
            name: orphan.name,
            is_deleted: orphan.is_auto_removed,
        })),
        Err(error) => impacts.push(Impact::Unknown(format!(
            "the start of dockerd may stop containers that still run ({error})"
        ))),
    }
    impacts
}
