//! Turns the answer to `GET /services` into facts.

mod changes;
mod logins;
mod overrides;
mod wire;

pub use logins::hidden;
pub use overrides::stack_key;

use super::values::{bare, stamp};
use crate::hidden::{Hidden, ValueFlaw};
use crate::host::Protocol;
use crate::service::{
    ConfigFile, Mount, Placement, Platform, PublishedPort, Service, UpdateConfig, UpdateStatus,
};
use changes::edits;
use std::collections::BTreeMap;
use wire::{MountSpec, PlacementSpec, Port, PreviousSpec, Reference, ServiceAnswer, TaskTemplate};

pub(crate) fn services(answers: Vec<ServiceAnswer>) -> Vec<Service> {
    let mut services: Vec<_> = answers.into_iter().map(service).collect();
    services.sort_by(|a, b| (&a.name, &a.id).cmp(&(&b.name, &b.id)));
    services
}

fn service(answer: ServiceAnswer) -> Service {
    let previous = answer.previous_spec;
    let changed_parts = previous
        .as_ref()
        .map(|previous| answer.spec.parts_changed_since(previous));
    let previous_template = previous
        .as_ref()
        .and_then(|previous| previous.template.digest);
    let spec = answer.spec.fields;
    let template: TaskTemplate = serde_json::from_value(spec.task_template).unwrap_or_default();
    let container = template.container_spec;
    let edits = previous.as_ref().map(|previous| {
        let PreviousSpec {
            task_template: old,
            labels,
        } = &previous.fields;
        edits(
            old.container_spec.values(labels, &old.resources.limits),
            container.values(&spec.labels, &template.resources.limits),
        )
    });
    let previous = previous.map(|spec| spec.fields.task_template.container_spec);
    let old_configs = previous
        .as_ref()
        .map(|old| &old.configs[..])
        .unwrap_or_default();
    let replaced_configs = replaced_configs(old_configs, &container.configs);
    let changed = previous
        .as_ref()
        .map(|previous| container.changed_since(previous))
        .unwrap_or_default();

    let (mut networks, mut network_aliases) = (Vec::new(), Vec::new());
    for attachment in template.networks.into_iter().chain(spec.networks) {
        for alias in attachment.aliases {
            network_aliases.push((attachment.target.clone(), alias));
        }
        networks.push(attachment.target);
    }
    let virtual_ips = answer.endpoint.virtual_ips.into_iter();
    let replicas = match (&spec.mode.replicated, &spec.mode.replicated_job) {
        (Some(replicated), _) => Some(replicated.replicas.unwrap_or(1)),
        (None, Some(job)) => Some(job.total_completions.unwrap_or(1)),
        (None, None) => None,
    };
    let (env, duplicate_variables) = environment(&container.env);
    let mut flaws = visible_flaws(&env, &spec.labels);
    flaws.extend(answer.hidden.flaws);

    Service {
        hidden: Hidden {
            flaws: flaws.into_iter().collect(),
            ..answer.hidden
        },
        id: answer.id,
        overrides: container.overrides(&template.resources.limits),
        previous_command: previous
            .iter()
            .flat_map(|old| old.command.iter().chain(&old.args))
            .cloned()
            .collect(),
        edits: edits.unwrap_or_default(),
        replaced_configs,
        name: spec.name,
        image: container.image,
        replicas,
        hostname: container.hostname.filter(|name| !name.is_empty()),
        dnsrr: spec.endpoint_spec.mode == "dnsrr",
        vips: virtual_ips
            .filter_map(|vip| Some((vip.network, bare(&vip.addr)?)))
            .collect(),
        networks,
        network_aliases,
        ports: answer.endpoint.ports.into_iter().map(port).collect(),
        wanted_ports: spec.endpoint_spec.ports.into_iter().map(port).collect(),
        labels: spec.labels,
        container_labels: container.labels,
        job: spec.mode.replicated_job.is_some() || spec.mode.global_job.is_some(),
        command: container.command,
        args: container.args,
        health_deadline: container.healthcheck.deadline(),
        health_test: container.healthcheck.test,
        env,
        duplicate_variables,
        mounts: container.mounts.into_iter().map(mount).collect(),
        placement: placement(template.placement),
        log_cache_disabled: template
            .log_driver
            .as_ref()
            .is_some_and(|driver| crate::service::disables_log_cache(&driver.options)),
        log_driver: template
            .log_driver
            .map(|driver| driver.name)
            .filter(|name| !name.is_empty()),
        sysctls: container.sysctls,
        capabilities: container.capabilities,
        hosts: container.hosts,
        previous_hostname: previous
            .as_ref()
            .and_then(|previous| previous.hostname.clone()),
        previous_image: previous.map(|previous| previous.image),
        changed,
        changed_parts: changed_parts.unwrap_or_default(),
        previous_template,
        user: container.user,
        secrets: container
            .secrets
            .iter()
            .map(|secret| (secret.name.clone(), secret.file.name.clone()))
            .collect(),
        configs: container.configs.iter().filter_map(config_file).collect(),
        read_only: container.read_only,
        secret_files: secret_files(container.secrets, container.configs),
        restart_delay: template.restart_policy.delay.map(seconds),
        reserved_kinds: template.resources.reservations.kinds(),
        reserved: template.resources.reservations.into(),
        limits: template.resources.limits.into(),
        restart_attempts: template.restart_policy.max_attempts,
        restart_window: template
            .restart_policy
            .window
            .filter(|window| *window > 0)
            .map(seconds),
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
        template: answer.spec.template.digest,
        unplaced_template: answer.spec.template.unplaced_digest(),
        stop_grace: container.stop_grace_period.map(seconds),
        updated: stamp(&answer.updated_at),
    }
}

/// The files of the configs that the last update has removed.
fn replaced_configs(before: &[Reference], now: &[Reference]) -> Vec<ConfigFile> {
    let is_gone = |old: &&Reference| now.iter().all(|config| config.name != old.name);
    before
        .iter()
        .filter(is_gone)
        .filter_map(config_file)
        .collect()
}

/// The last value of each variable, and the names that are set more than once.
fn environment(variables: &[String]) -> (BTreeMap<String, String>, Vec<String>) {
    let (mut values, mut duplicates) = (BTreeMap::new(), Vec::new());
    for variable in variables {
        let (name, value) = named(variable);
        if values.contains_key(&name) {
            duplicates.push(name.clone());
        }
        values.insert(name, value);
    }
    (values, duplicates)
}

/// The flaws of the variables and of Traefik's labels, as far as their values were collected.
fn visible_flaws(
    env: &BTreeMap<String, String>,
    labels: &BTreeMap<String, String>,
) -> BTreeMap<String, ValueFlaw> {
    let values = env.iter().chain(
        labels
            .iter()
            .filter(|(name, _)| name.starts_with("traefik.")),
    );
    values
        .filter_map(|(name, value)| Some((name.clone(), ValueFlaw::of(name, value)?)))
        .collect()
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
        spread_over: spec
            .preferences
            .into_iter()
            .map(|it| it.spread.spread_descriptor)
            .collect(),
        platforms: spec.platforms.into_iter().map(Platform::from).collect(),
    }
}

/// `NAME=value`; a variable without a value is empty.
fn named(variable: &str) -> (String, String) {
    let (name, value) = variable.split_once('=').unwrap_or((variable, ""));
    (name.to_owned(), value.to_owned())
}

/// `None` for a config that is no file, such as a credential specification of Windows.
fn config_file(Reference { name, file }: &Reference) -> Option<ConfigFile> {
    let (name, uid, gid) = (name.clone(), file.uid.clone(), file.gid.clone());
    let path = format!("/{}", file.name.trim_start_matches('/'));
    (!file.name.is_empty()).then_some(ConfigFile {
        name,
        path,
        uid,
        gid,
        mode: file.mode,
    })
}

/// The path of a secret is relative to `/run/secrets`, and that of a config to the root.
fn secret_files(secrets: Vec<Reference>, configs: Vec<Reference>) -> Vec<String> {
    let in_folder = |path: &str| path.strip_prefix("/run/secrets/").map(str::to_owned);
    let of_secret = |path: String| {
        if path.starts_with('/') {
            in_folder(&path)
        } else {
            Some(path)
        }
    };
    let of_configs = configs
        .into_iter()
        .filter_map(|config| in_folder(&config.file.name));
    secrets
        .into_iter()
        .filter_map(|secret| of_secret(secret.file.name))
        .chain(of_configs)
        .collect()
}
