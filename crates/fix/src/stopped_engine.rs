//! Finds what a start of dockerd does to its containers. It cannot be asked, so this reads the files in its data root.

use crate::api::{items, text};
use crate::context::FixContext;
use crate::engine_unit::started_with_engine;
use crate::error::Result;
use crate::hidden_state::{data_root, present_options};
use serde_json::Value;
use std::collections::BTreeSet;
use std::net::IpAddr;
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

/// A container as dockerd has stored it.
struct Stored {
    id: String,
    config: Value,
    host_config: Value,
}

impl Stored {
    /// The oldest comes first.
    fn all(context: &FixContext<'_>) -> Result<Vec<Self>> {
        let folder = data_root(&present_options(context)).join("containers");
        let read_json = |id: &str, file: &str| {
            let content = context.system.read(&folder.join(id).join(file));
            serde_json::from_slice(&content.ok().flatten().unwrap_or_default()).unwrap_or_default()
        };
        let read = |id: String| Self {
            config: read_json(&id, "config.v2.json"),
            host_config: read_json(&id, "hostconfig.json"),
            id,
        };
        let mut all = Vec::from_iter(context.system.list(&folder)?.into_iter().map(read));
        all.sort_by_cached_key(|container| text(&container.config["Created"]).to_owned());
        Ok(all)
    }

    fn service(&self) -> Option<&str> {
        self.config["Config"]["Labels"]["com.docker.swarm.service.name"].as_str()
    }

    fn name(&self) -> String {
        let own = text(&self.config["Name"]).trim_start_matches('/');
        self.service().unwrap_or(own).to_owned()
    }

    fn is_alive(&self, context: &FixContext<'_>) -> bool {
        let state = &self.config["State"];
        // After a boot the file is outdated, and another process may have the number.
        let cgroups = context
            .system
            .read(Path::new(&format!("/proc/{}/cgroup", state["Pid"])));
        let cgroups = cgroups.ok().flatten().unwrap_or_default();
        state["Running"] == true && String::from_utf8_lossy(&cgroups).contains(&self.id)
    }

    fn has_port_for_other_hosts(&self) -> bool {
        let ports = self.host_config["PortBindings"]
            .as_object()
            .into_iter()
            .flatten();
        ports
            .flat_map(|(_, bindings)| items(bindings))
            .any(|binding| {
                !text(&binding["HostIp"])
                    .parse()
                    .is_ok_and(|addr: IpAddr| addr.is_loopback())
            })
    }

    /// A dockerd that stops in order removes the containers of its tasks. After a crash they remain, with whatever they have written.
    fn files_left_behind(&self) -> Option<Impact> {
        let service = self
            .service()
            .filter(|_| self.config["State"]["Running"] == true)?;
        Some(Impact::Unknown(format!(
            "the next task of {service} starts without the files that the last one has written outside its named volumes"
        )))
    }

    fn volumes(&self) -> impl Iterator<Item = &str> {
        let mounts = self.config["MountPoints"].as_object().into_iter().flatten();
        mounts.map(|(_, mount)| text(&mount["Name"]))
    }

    /// What is at stake if dockerd starts. Only the policy `unless-stopped` remembers a stop by hand.
    fn impacts_of_start(&self) -> Vec<Impact> {
        let (name, state) = (self.name(), &self.config["State"]);
        let was_stopped = self.config["HasBeenManuallyStopped"] == true;
        let is_unfinished = state["ExitCode"] != 0 || state["Running"] == true;
        let start = match text(&self.host_config["RestartPolicy"]["Name"]) {
            "on-failure" if is_unfinished => Impact::RepeatWork(name.clone()),
            "always" if was_stopped => Impact::WakeContainer(name.clone()),
            "always" | "unless-stopped" if !was_stopped => Impact::ResumeContainer(name.clone()),
            _ => return Vec::from_iter(self.files_left_behind()),
        };
        let port = self
            .has_port_for_other_hosts()
            .then_some(Impact::PublishAgain(name));
        port.into_iter().chain([start]).collect()
    }
}

/// The oldest comes first.
pub(crate) fn orphaned_containers(context: &FixContext<'_>) -> Result<Vec<Orphan>> {
    Ok(orphans_among(&Stored::all(context)?, context))
}

fn orphans_among(stored: &[Stored], context: &FixContext<'_>) -> Vec<Orphan> {
    let alive = stored
        .iter()
        .filter(|container| container.is_alive(context));
    let orphan = |container: &Stored| Orphan {
        id: container.id.clone(),
        name: container.name(),
        is_task: container.service().is_some(),
        is_auto_removed: container.host_config["AutoRemove"] == true,
    };
    alive.map(orphan).collect()
}

/// A dockerd that starts stops the containers that have outlived the last one, and starts others by their restart policy.
pub(crate) fn impacts_of_start(context: &FixContext<'_>) -> Vec<Impact> {
    let mut impacts = vec![Impact::Configure];
    if context.system.engine_pid().is_some() {
        return impacts;
    }
    impacts.push(Impact::StartEngine);
    match Stored::all(context) {
        Ok(stored) => {
            let orphans = orphans_among(&stored, context).into_iter();
            impacts.extend(orphans.map(|orphan| Impact::StopOrphan {
                name: orphan.name,
                is_deleted: orphan.is_auto_removed,
            }));
            impacts.extend(stored.iter().flat_map(Stored::impacts_of_start));
            impacts.extend(abandoned_volume(&stored, context));
        }
        Err(error) => impacts.push(Impact::Unknown(format!(
            "the start of dockerd may stop containers that still run ({error})"
        ))),
    }
    impacts.extend(impacts_on_tasks(context));
    impacts.extend(started_with_engine(context));
    // dockerd writes this file whenever its swarm component starts.
    let state = data_root(&present_options(context)).join("swarm/docker-state.json");
    impacts.extend(context.system.written(&state).map(Impact::UseStateFrom));
    impacts.extend(former_default_address(context).map(Impact::ForgetDefaultAddress));
    for (name, value) in context.system.engine_flags() {
        let value = swarm_redaction::redact(&value).into_owned();
        impacts.push(Impact::StartWithFlag { name, value });
    }
    impacts
}

/// An image may declare a volume that no specification shows. Once the task's container is removed, nothing says whose it was.
fn abandoned_volume(stored: &[Stored], context: &FixContext<'_>) -> Option<Impact> {
    const ANONYMOUS_NAME_LENGTH: usize = 64;

    let folder = data_root(&present_options(context)).join("volumes");
    let used = BTreeSet::from_iter(stored.iter().flat_map(Stored::volumes));
    let is_abandoned = |name: &String| {
        let files = || context.system.list(&folder.join(name).join("_data"));
        name.len() == ANONYMOUS_NAME_LENGTH
            && !used.contains(name.as_str())
            && files().is_ok_and(|files| !files.is_empty())
    };
    let name = context
        .system
        .list(&folder)
        .ok()?
        .into_iter()
        .find(is_abandoned)?;
    Some(Impact::Unknown(format!(
        "the anonymous volume {} holds files, and has no container. If a task has left it, the next one starts without them",
        name.get(..12)?
    )))
}

/// The `ip` with which dockerd has last created its bridge. The database of its networks holds each one as JSON.
fn former_default_address(context: &FixContext<'_>) -> Option<String> {
    const KEY: &[u8] = br#""DefaultBindingIP":""#;
    let path = data_root(&present_options(context)).join("network/files/local-kv.db");
    let database = context.system.read(&path).ok()??;
    memchr::memmem::find_iter(&database, KEY).find_map(|offset| {
        let value = database[offset + KEY.len()..]
            .split(|byte| *byte == b'"')
            .next()?;
        let addr: IpAddr = str::from_utf8(value).ok()?.parse().ok()?;
        (!addr.is_unspecified()).then(|| addr.to_string())
    })
}

/// A dockerd that stops removes its tasks, so only the state of a manager shows which of them come back.
pub(crate) fn impacts_on_tasks(context: &FixContext<'_>) -> Vec<Impact> {
    let state = data_root(&present_options(context)).join("swarm");
    let has = |folder| {
        context
            .system
            .list(&state.join(folder))
            .is_ok_and(|files| !files.is_empty())
    };
    if !has("certificates") {
        return Vec::new();
    }
    let key = context.key.as_ref().map(|key| key.0.as_str());
    match has("raft").then(|| context.system.impacts_of_return(&state, key)) {
        Some(Ok(impacts)) => impacts,
        _ => vec![Impact::ResumeTasks],
    }
}
