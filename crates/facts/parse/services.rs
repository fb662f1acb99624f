//! `GET /services`.

mod changes;

use super::or_default;
use super::spec_parts::Digested;
use crate::hidden::{Hidden, ValueFlaw, password_in};
use crate::host::Protocol;
use crate::service::{
    ConfigFile, Mount, Placement, Platform, PublishedPort, Resources, RestartCondition, Service,
    UpdateConfig, UpdateStatus,
};
use crate::{NetworkId, ServiceId};
use changes::edits;
use jiff::Timestamp;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::IpAddr;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ServiceAnswer {
    #[serde(rename = "ID")]
    id: ServiceId,
    #[serde(default, deserialize_with = "or_default")]
    spec: Digested<Spec>,
    #[serde(default)]
    previous_spec: Option<Digested<PreviousSpec>>,
    #[serde(default, deserialize_with = "or_default")]
    endpoint: Endpoint,
    #[serde(default)]
    update_status: Option<Update>,
    #[serde(default, deserialize_with = "or_default")]
    updated_at: String,
    #[serde(default, deserialize_with = "or_default")]
    hidden: Hidden,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct PreviousSpec {
    task_template: PreviousTemplate,
    #[serde(deserialize_with = "or_default")]
    labels: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct PreviousTemplate {
    #[serde(deserialize_with = "or_default")]
    resources: Needed,
    container_spec: ContainerSpec,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Update {
    #[serde(default, deserialize_with = "or_default")]
    state: String,
    #[serde(default, deserialize_with = "or_default")]
    message: String,
    #[serde(default, deserialize_with = "or_default")]
    started_at: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Spec {
    #[serde(default, deserialize_with = "or_default")]
    name: String,
    #[serde(default, deserialize_with = "or_default")]
    labels: BTreeMap<String, String>,
    #[serde(default)]
    task_template: Value,
    #[serde(default, deserialize_with = "or_default")]
    update_config: UpdateConfigSpec,
    #[serde(default, deserialize_with = "or_default")]
    mode: Mode,
    #[serde(default, deserialize_with = "or_default")]
    endpoint_spec: EndpointSpec,
    #[serde(default, deserialize_with = "or_default")]
    networks: Vec<Attachment>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct UpdateConfigSpec {
    #[serde(default, deserialize_with = "or_default")]
    parallelism: u64,
    #[serde(default, deserialize_with = "or_default")]
    delay: i64,
    #[serde(default, deserialize_with = "or_default")]
    order: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct TaskTemplate {
    #[serde(default, deserialize_with = "or_default")]
    container_spec: ContainerSpec,
    #[serde(default, deserialize_with = "or_default")]
    networks: Vec<Attachment>,
    #[serde(default, deserialize_with = "or_default")]
    placement: PlacementSpec,
    #[serde(default, deserialize_with = "or_default")]
    resources: Needed,
    #[serde(default, deserialize_with = "or_default")]
    restart_policy: RestartPolicy,
    #[serde(default)]
    log_driver: Option<Driver>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct PlacementSpec {
    #[serde(default, deserialize_with = "or_default")]
    constraints: Vec<String>,
    #[serde(default, deserialize_with = "or_default")]
    max_replicas: u64,
    #[serde(default, deserialize_with = "or_default")]
    platforms: Vec<PlatformSpec>,
    #[serde(default, deserialize_with = "or_default")]
    preferences: Vec<PreferenceSpec>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct PreferenceSpec {
    #[serde(default, deserialize_with = "or_default")]
    spread: SpreadSpec,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct SpreadSpec {
    #[serde(default, deserialize_with = "or_default")]
    spread_descriptor: String,
}

#[derive(Default, Deserialize)]
pub(super) struct PlatformSpec {
    #[serde(rename = "OS", default, deserialize_with = "or_default")]
    os: String,
    #[serde(rename = "Architecture", default, deserialize_with = "or_default")]
    architecture: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Needed {
    #[serde(default, deserialize_with = "or_default")]
    limits: Amount,
    #[serde(default, deserialize_with = "or_default")]
    reservations: Amount,
}

impl From<PlatformSpec> for Platform {
    fn from(spec: PlatformSpec) -> Self {
        Self { os: spec.os, architecture: spec.architecture }
    }
}

#[derive(Default, Deserialize)]
pub(super) struct Amount {
    #[serde(rename = "Pids", default, deserialize_with = "or_default")]
    pids: i64,
    #[serde(rename = "NanoCPUs", default, deserialize_with = "or_default")]
    nano_cpus: i64,
    #[serde(rename = "MemoryBytes", default, deserialize_with = "or_default")]
    memory_bytes: i64,
    #[serde(rename = "GenericResources", default, deserialize_with = "or_default")]
    generic: Vec<Generic>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Generic {
    #[serde(default)]
    discrete_resource_spec: Option<Discrete>,
    #[serde(default)]
    named_resource_spec: Option<Named>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Discrete {
    #[serde(default, deserialize_with = "or_default")]
    kind: String,
    #[serde(default, deserialize_with = "or_default")]
    value: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Named {
    #[serde(default, deserialize_with = "or_default")]
    kind: String,
}

impl Amount {
    /// The generic resources by kind; a named resource counts one.
    pub(super) fn kinds(&self) -> BTreeMap<String, u64> {
        let mut kinds = BTreeMap::new();
        for generic in &self.generic {
            let discrete = generic.discrete_resource_spec.as_ref().map(|it| (&it.kind, it.value));
            let named = generic.named_resource_spec.as_ref().map(|it| (&it.kind, 1));
            for (kind, count) in discrete.into_iter().chain(named) {
                let sum: &mut u64 = kinds.entry(kind.clone()).or_default();
                *sum = sum.saturating_add(count);
            }
        }
        kinds
    }
}

impl From<Amount> for Resources {
    fn from(amount: Amount) -> Self {
        Self { nano_cpus: amount.nano_cpus, memory_bytes: amount.memory_bytes }
    }
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct RestartPolicy {
    #[serde(default, deserialize_with = "or_default")]
    condition: RestartCondition,
    #[serde(default)]
    delay: Option<i64>,
    #[serde(default, deserialize_with = "or_default")]
    max_attempts: u64,
    #[serde(default)]
    window: Option<i64>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ContainerSpec {
    #[serde(default, deserialize_with = "or_default")]
    image: String,
    #[serde(default)]
    hostname: Option<String>,
    #[serde(default, deserialize_with = "or_default")]
    labels: BTreeMap<String, String>,
    #[serde(default, deserialize_with = "or_default")]
    command: Vec<String>,
    #[serde(default, deserialize_with = "or_default")]
    args: Vec<String>,
    #[serde(default, deserialize_with = "or_default")]
    env: Vec<String>,
    #[serde(default, deserialize_with = "or_default")]
    mounts: Vec<MountSpec>,
    #[serde(default, deserialize_with = "or_default")]
    hosts: Vec<String>,
    #[serde(default, deserialize_with = "or_default")]
    user: String,
    #[serde(default, deserialize_with = "or_default")]
    secrets: Vec<Reference>,
    #[serde(default, deserialize_with = "or_default")]
    configs: Vec<Reference>,
    #[serde(default, deserialize_with = "or_default")]
    read_only: bool,
    #[serde(default)]
    stop_grace_period: Option<i64>,
    #[serde(default, deserialize_with = "or_default")]
    sysctls: BTreeMap<String, String>,
    #[serde(rename = "CapabilityAdd", default, deserialize_with = "or_default")]
    capabilities: Vec<String>,
    #[serde(default, deserialize_with = "or_default")]
    healthcheck: HealthCheck,
    /// The settings that are only compared, by key.
    #[serde(flatten)]
    rest: BTreeMap<String, Value>,
}

/// Whether a setting has a value. One client leaves out what another writes as `false` or `{}`.
pub(super) fn is_set(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => false,
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => !items.is_empty(),
        Value::Object(entries) => entries.values().any(is_set),
        Value::Bool(true) | Value::Number(_) => true,
    }
}

/// A secret or a config of a service.
#[derive(Deserialize)]
struct Reference {
    #[serde(rename = "SecretName", alias = "ConfigName", default, deserialize_with = "or_default")]
    name: String,
    #[serde(rename = "File", default, deserialize_with = "or_default")]
    file: FileTarget,
}

#[derive(Default, Deserialize)]
struct FileTarget {
    #[serde(rename = "Name", default, deserialize_with = "or_default")]
    name: String,
    #[serde(rename = "UID", default, deserialize_with = "or_default")]
    uid: String,
    #[serde(rename = "GID", default, deserialize_with = "or_default")]
    gid: String,
    #[serde(rename = "Mode", default, deserialize_with = "or_default")]
    mode: u32,
}

/// `None` for a config that is no file, such as a credential specification of Windows.
fn config_file(Reference { name, file }: &Reference) -> Option<ConfigFile> {
    let (name, uid, gid) = (name.clone(), file.uid.clone(), file.gid.clone());
    let path = format!("/{}", file.name.trim_start_matches('/'));
    (!file.name.is_empty()).then_some(ConfigFile { name, path, uid, gid, mode: file.mode })
}

/// The path of a secret is relative to `/run/secrets`, and that of a config to the root.
fn secret_files(secrets: Vec<Reference>, configs: Vec<Reference>) -> Vec<String> {
    let in_folder = |path: &str| path.strip_prefix("/run/secrets/").map(str::to_owned);
    let of_secret = |path: String| if path.starts_with('/') { in_folder(&path) } else { Some(path) };
    let of_configs = configs.into_iter().filter_map(|it| in_folder(&it.file.name));
    secrets.into_iter().filter_map(|it| of_secret(it.file.name)).chain(of_configs).collect()
}

#[derive(Default, Deserialize)]
struct HealthCheck {
    #[serde(rename = "Test", default, deserialize_with = "or_default")]
    test: Vec<String>,
    #[serde(flatten)]
    timing: BTreeMap<String, Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct MountSpec {
    #[serde(rename = "Type", default, deserialize_with = "or_default")]
    kind: String,
    #[serde(default, deserialize_with = "or_default")]
    source: String,
    #[serde(default, deserialize_with = "or_default")]
    target: String,
    #[serde(default, deserialize_with = "or_default")]
    volume_options: VolumeOptions,
    #[serde(default, deserialize_with = "or_default")]
    read_only: bool,
    #[serde(default, deserialize_with = "or_default")]
    tmpfs_options: TmpfsOptions,
}

#[derive(Default, Deserialize)]
struct TmpfsOptions {
    #[serde(rename = "SizeBytes", default, deserialize_with = "or_default")]
    size_bytes: u64,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct VolumeOptions {
    #[serde(default, deserialize_with = "or_default")]
    driver_config: Driver,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Driver {
    #[serde(default, deserialize_with = "or_default")]
    name: String,
    #[serde(default, deserialize_with = "or_default")]
    options: BTreeMap<String, String>,
}

#[derive(Deserialize)]
struct Attachment {
    #[serde(rename = "Target", default, deserialize_with = "or_default")]
    target: String,
    #[serde(rename = "Aliases", default, deserialize_with = "or_default")]
    aliases: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Mode {
    #[serde(default)]
    replicated: Option<Replicated>,
    #[serde(default)]
    replicated_job: Option<Job>,
    #[serde(default)]
    global_job: Option<IgnoredAny>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Job {
    #[serde(default)]
    total_completions: Option<u64>,
}

#[derive(Deserialize)]
struct Replicated {
    #[serde(rename = "Replicas", default)]
    replicas: Option<u64>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct EndpointSpec {
    #[serde(default, deserialize_with = "or_default")]
    mode: String,
    #[serde(default, deserialize_with = "or_default")]
    ports: Vec<Port>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Endpoint {
    #[serde(rename = "VirtualIPs", default, deserialize_with = "or_default")]
    virtual_ips: Vec<VirtualIp>,
    #[serde(default, deserialize_with = "or_default")]
    ports: Vec<Port>,
}

#[derive(Deserialize)]
struct VirtualIp {
    #[serde(rename = "NetworkID", default, deserialize_with = "or_default")]
    network: NetworkId,
    #[serde(rename = "Addr", default, deserialize_with = "or_default")]
    addr: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Port {
    #[serde(default, deserialize_with = "or_default")]
    protocol: String,
    #[serde(default, deserialize_with = "or_default")]
    published_port: u16,
    #[serde(default, deserialize_with = "or_default")]
    target_port: u16,
    #[serde(default, deserialize_with = "or_default")]
    publish_mode: String,
}

pub(crate) fn services(answers: Vec<ServiceAnswer>) -> Vec<Service> {
    let mut services: Vec<_> = answers.into_iter().map(service).collect();
    services.sort_by(|a, b| (&a.name, &a.id).cmp(&(&b.name, &b.id)));
    services
}

/// What has to be noted about each service in the engine's list before its secrets are taken out.
pub fn hidden(list: &str) -> Vec<Hidden> {
    let mut numbers: BTreeMap<String, usize> = BTreeMap::new();
    let note = |mut answer: ServiceAnswer| {
        let before = answer.previous_spec.take().map(|spec| spec.fields.task_template.container_spec.env);
        let before: BTreeMap<_, _> = before.iter().flatten().map(|variable| named(variable)).collect();
        let Service { env, mut hidden, .. } = service(answer);
        for (name, password) in env.iter().filter_map(|(name, value)| Some((name, password_in(name, value)?)))
        {
            let next = numbers.len();
            hidden.logins.push((name.clone(), *numbers.entry(password.to_owned()).or_insert(next)));
            hidden.login_changed |=
                before.get(name).is_some_and(|old| password_in(name, old) != Some(password));
        }
        hidden
    };
    serde_json::from_str::<Vec<ServiceAnswer>>(list).unwrap_or_default().into_iter().map(note).collect()
}

fn service(answer: ServiceAnswer) -> Service {
    let previous = answer.previous_spec;
    let changed_parts = previous.as_ref().map(|previous| answer.spec.parts_changed_since(previous));
    let previous_template = previous.as_ref().and_then(|previous| previous.template);
    let spec = answer.spec.fields;
    let template: TaskTemplate = serde_json::from_value(spec.task_template).unwrap_or_default();
    let container = template.container_spec;
    let edits = previous.as_ref().map(|previous| {
        let PreviousSpec { task_template: old, labels } = &previous.fields;
        edits(
            old.container_spec.values(labels, &old.resources.limits),
            container.values(&spec.labels, &template.resources.limits),
        )
    });
    let previous = previous.map(|spec| spec.fields.task_template.container_spec);
    let is_gone = |old: &&Reference| container.configs.iter().all(|config| config.name != old.name);
    let replaced_configs =
        previous.iter().flat_map(|old| &old.configs).filter(is_gone).filter_map(config_file).collect();
    let changed = previous.as_ref().map(|previous| container.changed_since(previous)).unwrap_or_default();
    let attachments: Vec<_> = template.networks.into_iter().chain(spec.networks).collect();
    let virtual_ips = answer.endpoint.virtual_ips.into_iter();
    let replicated = spec.mode.replicated.map(|replicated| replicated.replicas.unwrap_or(1));
    let completions = || spec.mode.replicated_job.as_ref().map(|job| job.total_completions.unwrap_or(1));
    let env: BTreeMap<_, _> = container.env.iter().map(|variable| named(variable)).collect();
    let visible = env.iter().chain(spec.labels.iter().filter(|(name, _)| name.starts_with("traefik.")));
    let visible = visible.filter_map(|(name, value)| Some((name.clone(), ValueFlaw::of(name, value)?)));
    let flaws: BTreeMap<_, _> = visible.chain(answer.hidden.flaws).collect();
    Service {
        hidden: Hidden { flaws: flaws.into_iter().collect(), ..answer.hidden },
        id: answer.id,
        edits: edits.unwrap_or_default(),
        replaced_configs,
        name: spec.name,
        image: container.image,
        replicas: replicated.or_else(completions),
        hostname: container.hostname.filter(|h| !h.is_empty()),
        dnsrr: spec.endpoint_spec.mode == "dnsrr",
        vips: virtual_ips.filter_map(|v| Some((v.network, bare(&v.addr)?))).collect(),
        networks: attachments.iter().map(|a| a.target.clone()).collect(),
        network_aliases: attachments
            .into_iter()
            .flat_map(|a| a.aliases.into_iter().map(move |alias| (a.target.clone(), alias)))
            .collect(),
        ports: answer.endpoint.ports.into_iter().map(port).collect(),
        wanted_ports: spec.endpoint_spec.ports.into_iter().map(port).collect(),
        labels: spec.labels,
        container_labels: container.labels,
        job: spec.mode.replicated_job.is_some() || spec.mode.global_job.is_some(),
        command: container.command,
        args: container.args,
        health_test: container.healthcheck.test,
        env,
        mounts: container.mounts.into_iter().map(mount).collect(),
        placement: placement(template.placement),
        log_cache_disabled: template
            .log_driver
            .as_ref()
            .is_some_and(|driver| crate::service::disables_log_cache(&driver.options)),
        log_driver: template.log_driver.map(|driver| driver.name).filter(|name| !name.is_empty()),
        sysctls: container.sysctls,
        capabilities: container.capabilities,
        hosts: container.hosts,
        previous_image: previous.map(|previous| previous.image),
        changed,
        changed_parts: changed_parts.unwrap_or_default(),
        previous_template,
        user: container.user,
        secrets: container.secrets.iter().map(|it| (it.name.clone(), it.file.name.clone())).collect(),
        configs: container.configs.iter().filter_map(config_file).collect(),
        read_only: container.read_only,
        secret_files: secret_files(container.secrets, container.configs),
        restart_delay: template.restart_policy.delay.map(seconds),
        reserved_kinds: template.resources.reservations.kinds(),
        reserved: template.resources.reservations.into(),
        limits: template.resources.limits.into(),
        restart_attempts: template.restart_policy.max_attempts,
        restart_window: template.restart_policy.window.filter(|window| *window > 0).map(seconds),
        restart: template.restart_policy.condition,
        update: answer.update_status.map(|update| UpdateStatus {
            state: update.state,
            message: update.message,
            started: stamp(&update.started_at),
        }),
        update_config: UpdateConfig {
            parallelism: spec.update_config.parallelism,
            delay: seconds(spec.update_config.delay),
            start_first: spec.update_config.order == "start-first",
        },
        template: answer.spec.template,
        stop_grace: container.stop_grace_period.map(seconds),
        updated: stamp(&answer.updated_at),
    }
}

/// Whole seconds of a duration in nanoseconds.
fn seconds(nanoseconds: i64) -> u64 {
    u64::try_from(nanoseconds / 1_000_000_000).unwrap_or(0)
}

fn port(port: Port) -> PublishedPort {
    PublishedPort {
        protocol: match port.protocol.as_str() {
            "tcp" | "" => Some(Protocol::Tcp),
            "udp" => Some(Protocol::Udp),
            _ => None,
        },
        published: port.published_port,
        target: port.target_port,
        ingress: port.publish_mode != "host",
    }
}

fn mount(mount: MountSpec) -> Mount {
    let driver = mount.volume_options.driver_config;
    Mount {
        kind: mount.kind,
        source: mount.source,
        target: mount.target,
        driver: driver.name,
        options: driver.options,
        read_only: mount.read_only,
        size_bytes: mount.tmpfs_options.size_bytes,
    }
}

fn placement(spec: PlacementSpec) -> Placement {
    Placement {
        constraints: spec.constraints,
        max_replicas: spec.max_replicas,
        spread_over: spec.preferences.into_iter().map(|it| it.spread.spread_descriptor).collect(),
        platforms: spec.platforms.into_iter().map(Platform::from).collect(),
    }
}

/// `NAME=value`; a variable without a value is empty.
fn named(variable: &str) -> (String, String) {
    let (name, value) = variable.split_once('=').unwrap_or((variable, ""));
    (name.to_owned(), value.to_owned())
}

/// A time; Go writes the year 1 for "not set".
pub(super) fn stamp(text: &str) -> Option<Timestamp> {
    text.parse().ok().filter(|at: &Timestamp| at.as_second() > 0)
}

/// The address of an address with a prefix length.
pub(super) fn bare(cidr: &str) -> Option<IpAddr> {
    cidr.split('/').next()?.parse().ok()
}
