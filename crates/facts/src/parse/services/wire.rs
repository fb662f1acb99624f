//! The parts of a service's JSON that are read, with the structure of the engine's API.

use crate::cluster::hidden::Hidden;
use crate::cluster::service::RestartCondition;
use crate::parse::or_default;
use crate::parse::resources::{Amount, PlatformSpec};
use crate::parse::tasks::JobIteration;
use crate::{NetworkId, ServiceId};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;
use std::collections::BTreeMap;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ServiceAnswer {
    #[serde(rename = "ID")]
    pub(super) id: ServiceId,
    #[serde(default)]
    pub(super) spec: Value,
    #[serde(default)]
    pub(super) previous_spec: Value,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) job_status: JobStatus,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) endpoint: Endpoint,
    #[serde(default)]
    pub(super) update_status: Option<Update>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) updated_at: String,
    /// Not part of the engine's API: the notes about secret values that were taken before redaction.
    #[serde(default, deserialize_with = "or_default")]
    pub(super) hidden: Hidden,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct JobStatus {
    pub(super) job_iteration: JobIteration,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Update {
    #[serde(default, deserialize_with = "or_default")]
    pub(super) state: String,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) message: String,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) started_at: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Spec {
    #[serde(default, deserialize_with = "or_default")]
    pub(super) name: String,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) labels: BTreeMap<String, String>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) update_config: UpdateConfigSpec,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) mode: Mode,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) endpoint_spec: EndpointSpec,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) networks: Vec<Attachment>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct UpdateConfigSpec {
    #[serde(default, deserialize_with = "or_default")]
    pub(super) parallelism: u64,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) delay: i64,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) order: String,
}

/// Without update settings, swarm replaces the tasks one by one.
impl Default for UpdateConfigSpec {
    fn default() -> Self {
        Self {
            parallelism: 1,
            delay: 0,
            order: String::new(),
        }
    }
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct TaskTemplate {
    #[serde(default, deserialize_with = "or_default")]
    pub(super) container_spec: ContainerSpec,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) networks: Vec<Attachment>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) placement: PlacementSpec,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) resources: Needed,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) restart_policy: RestartPolicy,
    #[serde(default)]
    pub(super) log_driver: Option<Driver>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct PlacementSpec {
    #[serde(default, deserialize_with = "or_default")]
    pub(super) constraints: Vec<String>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) max_replicas: u64,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) platforms: Vec<PlatformSpec>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) preferences: Vec<PreferenceSpec>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct PreferenceSpec {
    #[serde(default, deserialize_with = "or_default")]
    pub(super) spread: SpreadSpec,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct SpreadSpec {
    #[serde(default, deserialize_with = "or_default")]
    pub(super) spread_descriptor: String,
}

/// The resource limits and reservations of a task.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Needed {
    #[serde(default, deserialize_with = "or_default")]
    pub(super) limits: Amount,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) reservations: Amount,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct RestartPolicy {
    #[serde(default, deserialize_with = "or_default")]
    pub(super) condition: RestartCondition,
    #[serde(default)]
    pub(super) delay: Option<i64>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) max_attempts: u64,
    #[serde(default)]
    pub(super) window: Option<i64>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct ContainerSpec {
    #[serde(default, deserialize_with = "or_default")]
    pub(super) image: String,
    #[serde(default)]
    pub(super) hostname: Option<String>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) labels: BTreeMap<String, String>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) command: Vec<String>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) args: Vec<String>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) env: Vec<String>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) mounts: Vec<MountSpec>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) hosts: Vec<String>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) user: String,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) secrets: Vec<Reference>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) configs: Vec<Reference>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) read_only: bool,
    #[serde(default)]
    pub(super) stop_grace_period: Option<i64>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) sysctls: BTreeMap<String, String>,
    #[serde(rename = "CapabilityAdd", default, deserialize_with = "or_default")]
    pub(super) capabilities: Vec<String>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) healthcheck: HealthCheck,
}

/// A secret or a config of a service.
#[derive(Deserialize)]
pub(super) struct Reference {
    #[serde(
        rename = "SecretName",
        alias = "ConfigName",
        default,
        deserialize_with = "or_default"
    )]
    pub(super) name: String,
    #[serde(rename = "File", default, deserialize_with = "or_default")]
    pub(super) file: FileTarget,
}

#[derive(Default, Deserialize)]
pub(super) struct FileTarget {
    #[serde(rename = "Name", default, deserialize_with = "or_default")]
    pub(super) name: String,
    #[serde(rename = "UID", default, deserialize_with = "or_default")]
    pub(super) uid: String,
    #[serde(rename = "GID", default, deserialize_with = "or_default")]
    pub(super) gid: String,
    #[serde(rename = "Mode", default, deserialize_with = "or_default")]
    pub(super) mode: u32,
}

#[derive(Default, Deserialize)]
pub(super) struct HealthCheck {
    #[serde(rename = "Test", default, deserialize_with = "or_default")]
    pub(super) test: Vec<String>,
    /// `Interval`, `Timeout` and `StartPeriod` in nanoseconds, `Retries`, and any other key.
    #[serde(flatten)]
    pub(super) timing: BTreeMap<String, Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct MountSpec {
    #[serde(rename = "Type", default, deserialize_with = "or_default")]
    pub(super) kind: String,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) source: String,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) target: String,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) volume_options: VolumeOptions,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) read_only: bool,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) tmpfs_options: TmpfsOptions,
}

#[derive(Default, Deserialize)]
pub(super) struct TmpfsOptions {
    #[serde(rename = "SizeBytes", default, deserialize_with = "or_default")]
    pub(super) size_bytes: u64,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct VolumeOptions {
    #[serde(default, deserialize_with = "or_default")]
    pub(super) driver_config: Driver,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) labels: BTreeMap<String, IgnoredAny>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Driver {
    #[serde(default, deserialize_with = "or_default")]
    pub(super) name: String,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) options: BTreeMap<String, String>,
}

#[derive(Deserialize)]
pub(super) struct Attachment {
    #[serde(rename = "Target", default, deserialize_with = "or_default")]
    pub(super) target: String,
    #[serde(rename = "Aliases", default, deserialize_with = "or_default")]
    pub(super) aliases: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Mode {
    #[serde(default)]
    pub(super) replicated: Option<Replicated>,
    #[serde(default)]
    pub(super) replicated_job: Option<Job>,
    #[serde(default)]
    pub(super) global_job: Option<IgnoredAny>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Job {
    #[serde(default)]
    pub(super) total_completions: Option<u64>,
}

#[derive(Deserialize)]
pub(super) struct Replicated {
    #[serde(rename = "Replicas", default)]
    pub(super) replicas: Option<u64>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct EndpointSpec {
    #[serde(default, deserialize_with = "or_default")]
    pub(super) mode: String,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) ports: Vec<Port>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Endpoint {
    #[serde(rename = "VirtualIPs", default, deserialize_with = "or_default")]
    pub(super) virtual_ips: Vec<VirtualIp>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) ports: Vec<Port>,
}

#[derive(Deserialize)]
pub(super) struct VirtualIp {
    #[serde(rename = "NetworkID", default, deserialize_with = "or_default")]
    pub(super) network: NetworkId,
    #[serde(rename = "Addr", default, deserialize_with = "or_default")]
    pub(super) addr: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Port {
    #[serde(default, deserialize_with = "or_default")]
    pub(super) protocol: String,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) published_port: u16,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) target_port: u16,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) publish_mode: String,
}

impl HealthCheck {
    /// The longest time in seconds until the health check has decided about a new task: the start period, one try, and the retries.
    pub(super) fn deadline(&self) -> i64 {
        const DEFAULT_INTERVAL_SECONDS: i64 = 30;
        const DEFAULT_TIMEOUT_SECONDS: i64 = 30;
        const DEFAULT_RETRIES: i64 = 3;

        // Docker uses the default for a value of 0.
        let number = |key: &str| self.timing.get(key)?.as_i64().filter(|value| *value > 0);
        let seconds = |key: &str, default: i64| {
            number(key).map_or(default, |nanoseconds| nanoseconds / 1_000_000_000)
        };

        let one_try = seconds("Interval", DEFAULT_INTERVAL_SECONDS)
            + seconds("Timeout", DEFAULT_TIMEOUT_SECONDS);
        let tries = number("Retries")
            .unwrap_or(DEFAULT_RETRIES)
            .saturating_add(1);
        one_try
            .saturating_mul(tries)
            .saturating_add(seconds("StartPeriod", 0))
    }
}
