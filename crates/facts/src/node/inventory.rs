//! The containers on a node, with the details that decide whether they can be stopped safely.

use crate::ContainerId;
use crate::host::Protocol;
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, SocketAddr};

/// The label that forbids unattended fixes of a service, a container or a node.
pub const NO_AUTO_FIX_LABEL: &str = "swarm-doctor.no-auto-fix";

/// Whether these labels forbid unattended fixes.
pub fn forbids_auto_fix(labels: &std::collections::BTreeMap<String, String>) -> bool {
    labels
        .get(NO_AUTO_FIX_LABEL)
        .is_some_and(|value| value != "false")
}

/// The running containers of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Inventory {
    /// The containers of services.
    pub tasks: Vec<TaskContainer>,
    /// The containers that swarm does not manage.
    pub plain: Vec<PlainContainer>,
    /// The IPv4 ports of the node that lead to these containers without the routing mesh. Older bundles lack them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ports: Option<Vec<HostPort>>,
}

/// A port of the node that leads to one container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostPort {
    /// The name of the service, or of the plain container.
    pub workload: String,
    pub protocol: Protocol,
    /// The address of the node, or 0.0.0.0 for all.
    pub addr: IpAddr,
    pub port: u16,
    /// The address and port of the container, if a docker-proxy serves the port.
    pub target: Option<SocketAddr>,
}

/// The container of a task.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TaskContainer {
    pub id: ContainerId,
    /// The name of its service.
    pub service: String,
    /// Whether the service is global, so that the next task runs on the same node.
    pub is_global: bool,
    /// Whether the container has [`NO_AUTO_FIX_LABEL`].
    pub forbids_auto_fix: bool,
    /// The ID of the image that it runs.
    pub image_id: String,
    /// What has become of its image on this node.
    pub image: ImageState,
    /// The sources of its bind mounts that no longer exist.
    pub missing_sources: Vec<String>,
    /// A mounted file of settings that has changed since it started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub newer_file: Option<String>,
    /// Some of the files and folders that it has written outside its volumes, without the usual run-time files. `None` if
    /// they could not be listed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub own_files: Option<Vec<String>>,
    /// Its local volumes and its writable bind mounts.
    pub mounts: Vec<DataMount>,
}

/// A container that `docker run` or Compose has started.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PlainContainer {
    pub name: String,
    /// Whether its restart policy makes dockerd start it.
    pub starts_with_engine: bool,
    /// Whether dockerd deletes it when it stops (`--rm`).
    pub is_auto_removed: bool,
    /// The sources of its bind mounts that no longer exist.
    pub missing_sources: Vec<String>,
    /// A mounted file of settings that has changed since it started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub newer_file: Option<String>,
    /// Whether `docker run` runs it in the foreground, as a systemd unit does. That command ends with dockerd.
    pub is_attached: bool,
    /// Whether it publishes a port whose number the engine chooses at each start.
    pub has_chosen_port: bool,
    /// Whether it names an address for a published port. Otherwise the engine's default applies.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub names_host_address: bool,
    /// Its volumes without a name, unless they were seen to be empty.
    pub anonymous_volumes: Vec<DataMount>,
    /// Whether `docker pause` has frozen it.
    pub is_paused: bool,
    /// Whether it has just ended, and runs only because of its restart policy.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_crashing: bool,
    /// Whether the container has [`NO_AUTO_FIX_LABEL`].
    pub forbids_auto_fix: bool,
}

/// A place where a container can keep files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataMount {
    pub kind: MountKind,
    /// The name of the volume, or the path on the node.
    pub source: String,
    /// The path in the container.
    pub target: String,
    /// Whether its files were seen to be on a network file system.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_shared: bool,
}

/// What is behind a mount.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MountKind {
    /// A path of the node.
    Bind,
    /// A named volume of the local driver.
    Volume,
    /// A volume without a name, unless it was seen to be empty. Each task gets a new one.
    Anonymous,
}

/// What the name of a container's image stands for now.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ImageState {
    /// The image that the container runs.
    #[default]
    Same,
    /// Another image, after a pull or a build.
    Replaced,
    /// No image on this node.
    Removed,
}
