//! Services and tasks, from a manager.

use crate::cluster::hidden::Hidden;
use crate::system::host::Protocol;
use crate::workload::{Difference, Part, Workload};
use crate::{ContainerId, NetworkId, NodeId, ServiceId, TaskId, UpdateState, only};
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

/// Whether these options of a log driver turn off the copy that `docker logs` reads.
pub fn disables_log_cache(options: &BTreeMap<String, String>) -> bool {
    // The engine accepts what Go does: 1, t and true.
    options
        .get("cache-disabled")
        .is_some_and(|value| value.starts_with(['1', 't', 'T']))
}

/// When swarm replaces a task that ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RestartCondition {
    /// Never.
    None,
    /// Unless it exited with code 0.
    OnFailure,
    /// Always. It applies also if the service names no condition.
    #[default]
    #[serde(other)]
    Any,
}

impl fmt::Display for RestartCondition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::None => "none",
            Self::OnFailure => "on-failure",
            Self::Any => "any",
        })
    }
}

/// A service.
#[derive(Clone, Debug, Default, PartialEq, Serialize, JsonSchema)]
pub struct Service {
    /// Its id.
    pub id: ServiceId,
    /// Its name.
    pub name: String,
    /// The image.
    pub image: String,
    /// How many tasks it wants, or `None` if it is global.
    pub replicas: Option<u64>,
    /// `hostname` of the container, if it is set.
    pub hostname: Option<String>,
    /// Whether its name resolves to its tasks (`endpoint_mode: dnsrr`) instead of a VIP.
    pub dnsrr: bool,
    /// Its VIPs by network.
    pub vips: Vec<(NetworkId, IpAddr)>,
    /// Its aliases, each with the network on which it has it, as given in `networks`.
    pub network_aliases: Vec<(String, String)>,
    /// The ports it publishes, as the managers assigned them.
    pub ports: Vec<PublishedPort>,
    /// The ports that its specification names; 0 is any.
    pub wanted_ports: Vec<PublishedPort>,
    /// Its labels, such as `com.docker.stack.namespace`.
    pub labels: BTreeMap<String, String>,
    /// The labels of its containers, which programs that list services do not see.
    pub container_labels: BTreeMap<String, String>,
    /// Whether it is a job, so that its tasks are meant to exit.
    pub job: bool,
    /// The command, in place of the image's entry point.
    pub command: Vec<String>,
    /// The arguments.
    pub args: Vec<String>,
    /// `Healthcheck.Test` of the specification; empty for the health check of the image.
    pub health_test: Vec<String>,
    /// The longest time, in seconds, that the specified health check needs to decide about a new task.
    #[serde(skip)]
    pub health_deadline: i64,
    /// Its environment by name, without secrets.
    pub env: BTreeMap<String, String>,
    /// The variables that it sets more than once. `env` has the last value, as its containers do.
    #[serde(skip)]
    pub duplicate_variables: Vec<String>,
    /// Notes about its values, including the secret ones.
    pub hidden: Hidden,
    /// Its mounts.
    pub mounts: Vec<Mount>,
    /// The log driver, if one is set.
    pub log_driver: Option<String>,
    /// Whether the options of that driver keep the engine from storing a copy of the output.
    pub log_cache_disabled: bool,
    /// The kernel settings in its containers by dotted name.
    pub sysctls: BTreeMap<String, String>,
    /// The capabilities that its containers have besides the default ones, such as `CAP_NET_ADMIN`.
    pub capabilities: Vec<String>,
    /// Extra entries in the hosts files of its tasks, as `ADDRESS NAME`.
    pub hosts: Vec<String>,
    /// The image before its last update.
    pub previous_image: Option<String>,
    /// The hostname before the last update.
    #[serde(skip)]
    pub previous_hostname: Option<String>,
    /// The mounts that the last update has removed, or has given another source.
    #[serde(skip)]
    pub replaced_mounts: Vec<Mount>,
    /// All its settings, to compare it with another service.
    #[serde(skip)]
    #[doc(hidden)]
    pub workload: Workload,
    /// How it differs from its previous specification. Two redacted values count as equal.
    #[serde(skip)]
    pub last_update: Vec<Difference>,
    /// Each update of a job begins a new iteration, and only the tasks of that one count.
    #[serde(skip)]
    pub job_iteration: u64,
    /// What its last update changed in its containers.
    pub changed: Vec<Changed>,
    /// What else its last update changed.
    pub changed_parts: Vec<SpecPart>,
    /// The values of variables, labels, overrides and the image before and after that update.
    #[serde(skip)]
    pub edits: Vec<Edit>,
    /// Its user, its limits and what else replaces a default of the image or the engine, by the keys of a stack file.
    #[serde(skip)]
    pub overrides: BTreeMap<String, String>,
    /// The configs that it no longer has since that update.
    #[serde(skip)]
    pub replaced_configs: Vec<ConfigFile>,
    /// `template` before its last update.
    pub previous_template: Option<u64>,
    /// The user of its containers; empty for that of the image.
    pub user: String,
    /// Its secrets: the name of each, and its path in the container, which may be relative to `/run/secrets`.
    pub secrets: Vec<(String, String)>,
    /// Its configs.
    pub configs: Vec<ConfigFile>,
    /// Whether the root file system of its containers is read-only.
    pub read_only: bool,
    /// The names of its files in `/run/secrets`.
    pub secret_files: Vec<String>,
    /// The restart delay in seconds, if it is set.
    pub restart_delay: Option<u64>,
    /// Its networks, by id or name as they were given.
    pub networks: Vec<String>,
    /// Where its tasks may run.
    pub placement: Placement,
    /// What each task reserves.
    pub reserved: Resources,
    /// The generic resources that each task reserves, by kind, such as `gpu`.
    pub reserved_kinds: BTreeMap<String, u64>,
    /// What each task may use; 0 is no limit.
    pub limits: Resources,
    /// `RestartPolicy.Condition`.
    pub restart: RestartCondition,
    /// `RestartPolicy.MaxAttempts`: how often swarm replaces the task of a slot; 0 is no limit.
    pub restart_attempts: u64,
    /// `RestartPolicy.Window`: for how many seconds a restart counts as an attempt; `None` is no limit.
    pub restart_window: Option<u64>,
    /// How its last update went, if there was one.
    pub update: Option<UpdateStatus>,
    /// How its tasks are replaced by an update.
    pub update_config: UpdateConfig,
    /// A digest of what each task is created from; tasks with another one are of an older version.
    pub template: Option<u64>,
    /// `template` without the placement. Swarm keeps a task if only the placement differs and its node still fits.
    #[serde(skip)]
    pub unplaced_template: Option<u64>,
    /// How long a task may take to stop, in seconds; `None` if the engine's default of 10 s applies.
    pub stop_grace: Option<u64>,
    /// When it was last changed.
    pub updated: Option<Timestamp>,
}

impl Service {
    /// The state of the last update, or an empty [`UpdateState::Other`] if there was none.
    pub fn update_state(&self) -> UpdateState {
        self.update
            .as_ref()
            .map(|update| update.state.clone().into())
            .unwrap_or_default()
    }

    /// What the last update has changed in one part of the specification.
    pub fn updated_in(&self, part: Part) -> impl Iterator<Item = &Difference> {
        self.last_update.iter().filter(move |it| it.part == part)
    }

    /// Whether this part of the specification is another in a later version of the service.
    pub fn differs_in(&self, part: Part, later: &Self) -> bool {
        let found = crate::workload::differences(&self.workload, &later.workload);
        found.iter().any(|it| it.part == part)
    }

    /// The image that the last update has replaced by another.
    pub fn replaced_image(&self) -> Option<&str> {
        self.updated_in(Part::Image).next()?.old.as_str()
    }

    /// Whether it was changed within the last hour, other than by a rollback.
    pub fn was_just_updated(&self, now: Timestamp) -> bool {
        // Any update records the previous image, even if it keeps that image.
        let has_previous_spec = self.previous_image.is_some();
        has_previous_spec
            && !self.update_state().is_rollback()
            && self
                .updated
                .is_some_and(|at| now.duration_since(at).as_hours() < 1)
    }

    /// Whether its restart policy may leave a slot empty.
    pub fn has_restart_limit(&self) -> bool {
        self.restart != RestartCondition::Any || self.restart_attempts > 0
    }

    /// How long a task may take to stop, in seconds, with the default of the engine.
    pub fn stop_seconds(&self) -> u64 {
        const ENGINE_DEFAULT_SECONDS: u64 = 10;

        self.stop_grace.unwrap_or(ENGINE_DEFAULT_SECONDS)
    }

    /// Its aliases on any network.
    pub fn aliases(&self) -> impl Iterator<Item = &str> {
        self.network_aliases.iter().map(|(_, alias)| alias.as_str())
    }

    /// Its name and its aliases, the name first.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        std::iter::once(self.name.as_str()).chain(self.aliases())
    }

    /// Whether it has a name or alias on any network.
    pub fn is_called(&self, name: &str) -> bool {
        self.names()
            .any(|candidate| candidate.eq_ignore_ascii_case(name))
    }

    /// Whether it has a name or alias on a network, which is given as in `networks`.
    pub fn goes_by(&self, name: &str, network: &str) -> bool {
        let is_matching_alias = |(alias_network, alias): &(String, String)| {
            alias_network == network && alias.eq_ignore_ascii_case(name)
        };
        let is_attached = self.networks.iter().any(|attached| attached == network);
        is_attached
            && (self.name.eq_ignore_ascii_case(name)
                || self.network_aliases.iter().any(is_matching_alias))
    }

    /// Whether this is the hostname of its tasks, which resolves to those that run, and never to the VIP.
    pub fn has_hostname(&self, name: &str) -> bool {
        self.hostname
            .as_ref()
            .is_some_and(|candidate| candidate.eq_ignore_ascii_case(name))
    }

    /// Whether it mounts the socket of the engine.
    pub fn mounts_engine_socket(&self) -> bool {
        self.mounts
            .iter()
            .any(|mount| mount.source.ends_with("docker.sock"))
    }

    /// The only label with a port for Traefik, unless the port may be a placeholder.
    pub fn traefik_port(&self) -> Option<(&str, u16)> {
        let port_labels = self.labels.iter().filter(|(name, _)| {
            *name == "traefik.port" || name.ends_with(".loadbalancer.server.port")
        });
        let (label, port) = only(port_labels)?;

        // Traefik requires a port label even if it sends the service no requests, so in each case below the port may be made up.
        let has_rule = self.labels.keys().any(|name| name.ends_with(".rule"));
        // `traefik.http.routers.R.service=api` names its target, whose port would be in `traefik.http.services.api.loadbalancer...`.
        let routes_elsewhere = self.labels.iter().any(|(name, value)| {
            name.ends_with(".service") && !label.contains(&format!(".services.{value}."))
        });
        let is_disabled = self
            .labels
            .get("traefik.enable")
            .is_some_and(|value| value == "false");
        let is_traefik_itself = base_name(&self.image) == "traefik";
        if !has_rule || routes_elsewhere || is_disabled || is_traefik_itself {
            return None;
        }
        Some((label, port.parse().ok()?))
    }

    /// The stack it was deployed with.
    pub fn stack(&self) -> Option<&str> {
        self.labels
            .get(crate::workload::STACK_LABEL)
            .map(String::as_str)
    }
}

/// Whether the user may mean this service: `typed` is its full name, its name without the stack, or the stack's name.
pub fn is_meant(typed: &str, service: &str) -> bool {
    typed == service
        || service
            .strip_suffix(typed)
            .is_some_and(|stack| stack.ends_with('_'))
        || service
            .strip_prefix(typed)
            .is_some_and(|rest| rest.starts_with('_'))
}

/// A value that an update added, removed or changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Edit {
    /// The name of a variable or a label, or a key of a stack file such as `limits.memory`.
    pub name: String,
    /// The value before.
    pub old: Option<String>,
    /// The value now.
    pub new: Option<String>,
}

/// A setting of containers that an update added, removed or changed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Changed {
    /// The image, or its digest.
    Image,
    /// The entry point or the arguments.
    Command,
    /// The user.
    User,
    /// The health check.
    HealthCheck,
    /// The variable with this name. Two redacted values count as equal.
    Variable(String),
    /// The mount, config or secret at this path.
    File(String),
    /// Another setting, by its key in `ContainerSpec`, such as `CapabilityDrop`.
    Setting(String),
}

impl fmt::Display for Changed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Image => "the image",
            Self::Command => "the command",
            Self::User => "the user",
            Self::HealthCheck => "the health check",
            Self::Variable(name) | Self::File(name) | Self::Setting(name) => name,
        })
    }
}

/// A part of the specification of a service that its program does not see.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SpecPart {
    /// The number of replicas, or of the completions of a job.
    Replicas,
    /// The published ports.
    Ports,
    /// `vip` or `dnsrr`.
    EndpointMode,
    /// The labels of the service.
    Labels,
    /// The labels of its containers.
    ContainerLabels,
    /// The networks and aliases.
    Networks,
    /// Constraints, preferences, platforms and replicas per node.
    Placement,
    /// Limits and reservations.
    Resources,
    /// The restart policy.
    RestartPolicy,
    /// How long a task may take to stop.
    StopGracePeriod,
    /// The log driver and its options.
    Logging,
    /// How updates are carried out.
    UpdateConfig,
    /// How rollbacks are carried out.
    RollbackConfig,
}

impl fmt::Display for SpecPart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Replicas => "the number of replicas",
            Self::Ports => "the published ports",
            Self::EndpointMode => "the endpoint mode",
            Self::Labels => "the service labels",
            Self::ContainerLabels => "the container labels",
            Self::Networks => "the networks",
            Self::Placement => "the placement",
            Self::Resources => "the limits or reservations",
            Self::RestartPolicy => "the restart policy",
            Self::StopGracePeriod => "the stop grace period",
            Self::Logging => "the log settings",
            Self::UpdateConfig => "the update settings",
            Self::RollbackConfig => "the rollback settings",
        })
    }
}

/// A mount of a task.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Mount {
    /// `bind`, `volume`, `tmpfs`, `npipe` or `cluster`.
    pub kind: String,
    /// The path on the node, or the name of the volume.
    pub source: String,
    /// The path in the container.
    pub target: String,
    /// The driver of the volume; empty for the engine's own.
    pub driver: String,
    /// Its options.
    pub options: BTreeMap<String, String>,
    /// Whether it is read-only.
    pub read_only: bool,
    /// The size of a tmpfs in bytes; 0 is no limit.
    pub size_bytes: u64,
    /// Whether a stack creates the volume, which is then not external.
    #[serde(skip)]
    pub is_of_stack: bool,
}

impl Mount {
    /// Whether it is a named volume whose data is on one node only.
    pub fn is_local_volume(&self) -> bool {
        self.kind == "volume"
            && !self.source.is_empty()
            && matches!(self.driver.as_str(), "" | "local")
            // With options, the local driver can mount shared storage such as NFS.
            && self.options.is_empty()
    }
}

/// A config as a file in the containers of a service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema, Deserialize)]
pub struct ConfigFile {
    /// The name of the config.
    pub name: String,
    /// The absolute path in the container.
    pub path: String,
    /// The user that owns the file.
    pub uid: String,
    /// Its group.
    pub gid: String,
    /// Its mode.
    pub mode: u32,
}

/// Where tasks may run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Placement {
    /// Conditions on a node, such as `node.role==manager`; all must hold.
    pub constraints: Vec<String>,
    /// The most tasks on one node; 0 is no limit.
    pub max_replicas: u64,
    /// The labels of its placement preferences, such as `node.labels.rack`.
    pub spread_over: Vec<String>,
    /// The platforms the image was built for; empty if they are not known.
    pub platforms: Vec<Platform>,
}

/// An operating system and an architecture.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Platform {
    /// The operating system, such as `linux`.
    pub os: String,
    /// The architecture, such as `x86_64` or `amd64`.
    pub architecture: String,
}

/// CPU and memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Resources {
    /// Billionths of a CPU.
    pub nano_cpus: i64,
    /// Memory in bytes.
    pub memory_bytes: i64,
}

impl Resources {
    /// The sum of both.
    #[must_use]
    pub fn saturating_add(self, other: Self) -> Self {
        Self {
            nano_cpus: self.nano_cpus.saturating_add(other.nano_cpus),
            memory_bytes: self.memory_bytes.saturating_add(other.memory_bytes),
        }
    }
}

/// How the tasks of a service are replaced by an update.
#[derive(Clone, Debug, Default, PartialEq, Serialize, JsonSchema)]
pub struct UpdateConfig {
    /// How many tasks are replaced at once; 0 is all.
    pub parallelism: u64,
    /// The pause between two rounds, in seconds.
    pub delay: u64,
    /// Whether the new task starts before the old one stops.
    pub start_first: bool,
}

/// How an update of a service went.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct UpdateStatus {
    /// `updating`, `paused`, `completed`, `rollback_started`, `rollback_paused` or `rollback_completed`.
    pub state: String,
    /// The manager's message.
    pub message: String,
    /// When it began.
    pub started: Option<Timestamp>,
}

/// A port that is published.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema, Deserialize)]
pub struct PublishedPort {
    /// The protocol, if it is TCP or UDP.
    pub protocol: Option<Protocol>,
    /// The port outside.
    pub published: u16,
    /// The port inside.
    pub target: u16,
    /// Whether it goes through the routing mesh.
    pub ingress: bool,
}

/// A task.
#[derive(Clone, Debug, Default, PartialEq, Serialize, JsonSchema)]
pub struct Task {
    /// Its id.
    pub id: TaskId,
    /// Its service.
    pub service: ServiceId,
    /// The node it was assigned to.
    pub node: Option<NodeId>,
    /// The slot, for a replicated service.
    pub slot: u64,
    /// `Status.State`, such as `running`.
    #[schemars(with = "String")]
    pub state: crate::TaskState,
    /// `DesiredState`.
    #[schemars(with = "String")]
    pub desired: crate::TaskState,
    /// `Status.Message`: the node's last action.
    pub message: String,
    /// `Status.Err`.
    pub error: String,
    /// Its container; `None` if none was created.
    pub container: Option<ContainerId>,
    /// The exit code of its container; `None` if no container was created.
    pub exit_code: Option<i64>,
    /// When it was created.
    pub created: Option<Timestamp>,
    /// When it entered its state.
    pub since: Option<Timestamp>,
    /// The image.
    pub image: String,
    /// A digest of what it was created from, to compare with its service's.
    pub template: Option<u64>,
    /// `template` without the placement. Swarm keeps a task if only the placement differs and its node still fits.
    #[serde(skip)]
    pub unplaced_template: Option<u64>,
    /// What it reserves. During an update, that can differ from what its service asks for.
    pub reserved: Resources,
    /// Its stop grace period in seconds, which an update of its service does not change.
    #[doc(hidden)]
    #[serde(skip)]
    pub stop_grace: Option<u64>,
    /// The iteration of its job.
    #[serde(skip)]
    pub job_iteration: u64,
    /// Its addresses.
    pub addresses: Vec<IpAddr>,
    /// Its networks, with its addresses on each.
    pub attachments: Vec<TaskAttachment>,
}

impl Task {
    /// Its addresses on a network.
    pub fn addresses_on(&self, network: &NetworkId) -> impl Iterator<Item = IpAddr> {
        let attachments = self
            .attachments
            .iter()
            .filter(move |attachment| attachment.network == *network);
        attachments.flat_map(|attachment| attachment.addresses.iter().copied())
    }
}

/// A network of a task, as the managers assigned it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct TaskAttachment {
    /// The network.
    pub network: NetworkId,
    /// Whether it is the ingress network.
    pub ingress: bool,
    /// The addresses of the task on it; empty if the nodes assign them, as with macvlan.
    pub addresses: Vec<IpAddr>,
}

/// Whether this official image takes the content of the file in `NAME_FILE` for the variable `NAME`.
pub fn reads_file_variables(image: &str, variable: &str) -> bool {
    const IMAGES: &[&str] = &[
        "mariadb",
        "mongo",
        "mysql",
        "nextcloud",
        "postgres",
        "wordpress",
    ];
    // A variable with one of these in its name already takes a path, or accepts any text.
    const EXEMPT_NAME_PARTS: &[&str] = &["_FILE", "RANDOM", "ALLOW_EMPTY"];
    IMAGES.contains(&image) && !EXEMPT_NAME_PARTS.iter().any(|part| variable.contains(part))
}

/// Splits an image into name and tag, and drops its digest. The port of a registry is not a tag.
pub fn name_and_tag(image: &str) -> (&str, Option<&str>) {
    let reference = image.split('@').next().unwrap_or_default();
    let tagged = reference
        .rsplit_once(':')
        .filter(|(_, tag)| !tag.contains('/'));
    tagged.map_or((reference, None), |(name, tag)| (name, Some(tag)))
}

/// The last part of an image's name, without its tag and digest.
pub fn base_name(image: &str) -> &str {
    let image = image.split('@').next().unwrap_or_default();
    let last = image.rsplit('/').next().unwrap_or_default();
    last.split(':').next().unwrap_or_default()
}
