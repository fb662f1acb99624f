//! The parts of `docker inspect` that the connection collectors use.

use crate::Session;
use crate::engine::log_driver::LogConfig;
use serde::Deserialize;
use std::collections::BTreeMap;
use swarm_facts::container::Attachment;
use swarm_facts::{ContainerId, FactGroup, GapReason, Timestamp, artifact};

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Inspected {
    pub(super) args: Option<Vec<String>>,
    pub(super) state: State,
    /// The ID of its image.
    pub(super) image: String,
    /// How often its restart policy has started it again.
    pub(super) restart_count: u32,
    pub(super) config: Config,
    pub(super) host_config: HostConfig,
    pub(super) mounts: Option<Vec<Mount>>,
    pub(super) network_settings: NetworkSettings,
}

impl Inspected {
    pub(super) fn mounts(&self) -> &[Mount] {
        self.mounts.as_deref().unwrap_or_default()
    }

    pub(super) fn attachments(&self) -> Vec<Attachment> {
        let networks = self.network_settings.networks.iter().flatten();
        networks
            .map(|(name, endpoint)| Attachment {
                network: endpoint.network.as_str().into(),
                name: name.clone(),
                addr: endpoint.addr.parse().ok(),
                aliases: Vec::new(),
            })
            .collect()
    }
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct State {
    pub(super) pid: u32,
    pub(super) started_at: Option<Timestamp>,
    pub(super) finished_at: Option<Timestamp>,
    pub(super) exit_code: i64,
    #[serde(rename = "OOMKilled")]
    pub(super) oom_killed: bool,
    pub(super) restarting: bool,
    pub(super) paused: bool,
    pub(super) error: String,
    health: Option<Health>,
}

impl State {
    /// The output of the last health check, if the container is unhealthy.
    pub(super) fn failed_health_check(&self) -> Option<&str> {
        let health = self
            .health
            .as_ref()
            .filter(|health| health.status == "unhealthy")?;
        Some(&health.log.as_ref()?.last()?.output)
    }
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Health {
    status: String,
    log: Option<Vec<HealthRun>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct HealthRun {
    output: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Config {
    pub(super) attach_stdout: bool,
    pub(super) image: String,
    pub(super) env: Option<Vec<String>>,
    pub(super) working_dir: String,
    pub(super) labels: Option<BTreeMap<String, String>>,
}

impl Config {
    pub(super) fn variable(&self, name: &str) -> Option<String> {
        find_variable(self.env.as_ref()?, name)
    }
}

/// Looks a variable up in a list of `NAME=value` entries.
pub(super) fn find_variable(env: &[String], name: &str) -> Option<String> {
    env.iter()
        .find_map(|entry| entry.strip_prefix(name)?.strip_prefix('='))
        .map(str::to_owned)
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct HostConfig {
    pub(super) log_config: LogConfig,
    pub(super) mounts: Option<Vec<MountSpec>>,
    pub(super) port_bindings: Option<BTreeMap<String, Option<Vec<PortBinding>>>>,
    pub(super) publish_all_ports: bool,
    pub(super) restart_policy: RestartPolicy,
    pub(super) auto_remove: bool,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct PortBinding {
    pub(super) host_ip: String,
    pub(super) host_port: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct RestartPolicy {
    pub(super) name: String,
}

/// A mount that the container's specification asks for.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct MountSpec {
    pub(super) source: String,
    pub(super) target: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct NetworkSettings {
    pub(super) networks: Option<BTreeMap<String, Endpoint>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Endpoint {
    #[serde(rename = "NetworkID")]
    pub(super) network: String,
    #[serde(rename = "IPAddress")]
    pub(super) addr: String,
}

/// A mount that the container actually has.
#[derive(Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Mount {
    pub(super) r#type: String,
    pub(super) source: String,
    pub(super) destination: String,
    pub(super) name: String,
    pub(super) driver: String,
    #[serde(rename = "RW")]
    pub(super) is_writable: bool,
}

/// Reuses the collected details of a task's container. Plain containers are not collected, so for them this asks the engine.
pub(super) async fn inspect_container(
    session: &Session,
    id: &ContainerId,
) -> Result<Inspected, GapReason> {
    use artifact::Artifact as _;
    let path = artifact::member(artifact::Containers::PATH, id.as_str());
    let known = session
        .artifacts(FactGroup::Containers)
        .await
        .iter()
        .find(|details| details.entry.artifact == path);
    match known.and_then(|details| serde_json::from_slice(details.content.as_deref()?).ok()) {
        Some(inspected) => Ok(inspected),
        None => session.inspect_as(id.as_str()).await,
    }
}

pub(super) fn is_image_id(image: &str) -> bool {
    const SHORT_ID_LENGTH: usize = 12;
    let digits = image.trim_start_matches("sha256:");
    digits.len() >= SHORT_ID_LENGTH && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Returns `image` if it is a plain tag that exists on this node.
pub(super) async fn existing_tag(session: &Session, image: &str) -> Option<String> {
    let has_digest = image.contains('@');
    if has_digest || is_image_id(image) {
        return None;
    }

    let engine = session.engine().await.ok()?;
    let path = format!("/images/{image}/json");
    engine.read::<serde::de::IgnoredAny>(&path).await.ok()?;
    Some(image.to_owned())
}
