//! What the engine says about a container and its image.

use crate::Session;
use crate::log_driver::LogConfig;
use serde::Deserialize;
use std::collections::BTreeMap;
use swarm_facts::container::Attachment;
use swarm_facts::{ContainerId, FactGroup, GapReason, Timestamp, artifact};

/// A container as the engine inspects it.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Inspected {
    pub(super) args: Option<Vec<String>>,
    pub(super) state: State,
    pub(super) config: Config,
    pub(super) host_config: HostConfig,
    pub(super) mounts: Option<Vec<Mount>>,
    pub(super) network_settings: NetworkSettings,
}

impl Inspected {
    pub(super) fn attachments(&self) -> Vec<Attachment> {
        let attachment = |(name, endpoint): (&String, &Endpoint)| Attachment {
            network: endpoint.network.as_str().into(),
            name: name.clone(),
            addr: endpoint.addr.parse().ok(),
            aliases: Vec::new(),
        };
        self.network_settings
            .networks
            .iter()
            .flatten()
            .map(attachment)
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
    /// What the last health check wrote, if the container is unhealthy.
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
        self.env
            .iter()
            .flatten()
            .find_map(|entry| Some(entry.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
    }
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct HostConfig {
    pub(super) log_config: LogConfig,
    pub(super) mounts: Option<Vec<AskedMount>>,
    pub(super) port_bindings: Option<BTreeMap<String, Option<Vec<PortBinding>>>>,
    pub(super) publish_all_ports: bool,
    pub(super) restart_policy: RestartPolicy,
    pub(super) auto_remove: bool,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct PortBinding {
    pub(super) host_port: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct RestartPolicy {
    pub(super) name: String,
}

/// A mount of the specification.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct AskedMount {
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

/// A mount as the engine inspects it.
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

/// What the run knows of a task's container already, else the engine's answer. That of a plain container is not stored.
pub(super) async fn inspected(session: &Session, id: &ContainerId) -> Result<Inspected, GapReason> {
    use artifact::Artifact as _;
    let path = artifact::member(artifact::Containers::PATH, id.as_str());
    let known = session
        .artifacts(FactGroup::Containers)
        .await
        .iter()
        .find(|it| it.entry.artifact == path);
    match known.and_then(|it| serde_json::from_slice(it.content.as_deref()?).ok()) {
        Some(inspected) => Ok(inspected),
        None => session.inspect_as(id.as_str()).await,
    }
}

pub(super) fn is_image_id(image: &str) -> bool {
    let digits = image.trim_start_matches("sha256:");
    digits.len() >= 12 && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// The name, if it has no digest and this node has an image with it.
pub(super) async fn existing_tag(session: &Session, image: &str) -> Option<String> {
    let path =
        (!image.contains('@') && !is_image_id(image)).then(|| format!("/images/{image}/json"))?;
    session
        .engine()
        .await
        .ok()?
        .read::<serde::de::IgnoredAny>(&path)
        .await
        .ok()
        .map(|_| image.to_owned())
}
