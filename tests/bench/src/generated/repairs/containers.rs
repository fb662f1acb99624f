//! The running containers of a node, and the markers in their writable mounts.

use anyhow::{Context, Result};
use serde_json::Value;
use swarm_lab::Node;

pub(super) struct Container<'a> {
    node: &'a Node,
    pub(super) id: String,
    /// The name of its service, or its own.
    pub(super) workload: String,
    /// Its root directory, as the node sees it.
    root: String,
    writable_mounts: Vec<String>,
}

/// Leaves out those whose health check does not pass.
pub(super) fn running(node: &Node) -> Result<Vec<Container<'_>>> {
    // A request would start an engine that is stopped.
    if node.engine_pid().is_none() {
        return Ok(Vec::new());
    }

    let list = node.engine_api("/containers/json", None)?;
    let list = list
        .as_array()
        .context("the engine did not list its containers")?;
    Ok(list
        .iter()
        .filter_map(|entry| Container::inspect(node, entry["Id"].as_str()?))
        .collect())
}

impl<'a> Container<'a> {
    fn inspect(node: &'a Node, id: &str) -> Option<Self> {
        let details = node
            .engine_api(&format!("/containers/{id}/json"), None)
            .ok()?;
        let state = &details["State"];
        let is_healthy = state["Health"].is_null() || state["Health"]["Status"] == "healthy";
        if state["Status"] != "running" || !is_healthy {
            return None;
        }

        let service = &details["Config"]["Labels"]["com.docker.swarm.service.name"];
        let name = service.as_str().or(details["Name"].as_str())?;
        let destination = |mount: &Value| mount["Destination"].as_str().map(str::to_owned);
        let mounts = details["Mounts"].as_array().into_iter().flatten();
        Some(Self {
            node,
            id: id.to_owned(),
            workload: name.trim_start_matches('/').to_owned(),
            root: format!("/proc/{}/root", state["Pid"]),
            writable_mounts: mounts
                .filter(|mount| mount["RW"] == true)
                .filter_map(destination)
                .collect(),
        })
    }

    /// Writes a file into each writable mount, and returns their paths in the container.
    pub(super) fn mark(&self) -> Result<Vec<String>> {
        let write = |mount| {
            let marker = format!("{mount}/marker-{:.12}", self.id);
            self.node
                .shell("echo kept > $1$2", &[&self.root, &marker])?;
            Ok(marker)
        };
        self.writable_mounts.iter().map(write).collect()
    }

    pub(super) fn has(&self, marker: &str) -> bool {
        self.node
            .shell("grep -qx kept $1$2", &[&self.root, marker])
            .is_ok()
    }
}
