//! Turns the answer to `GET /services` into facts.

mod changes;
mod logins;
mod wire;

pub use logins::note_hidden_values;

use super::template::Template;
use super::values::{parse_cidr_address, parse_timestamp};
use crate::cluster::hidden::{Hidden, ValueFlaw};
use crate::cluster::service::{
    ConfigFile, Mount, Placement, Platform, PublishedPort, Service, UpdateConfig, UpdateStatus,
};
use crate::system::host::Protocol;
use crate::workload::{NetworkNames, Part, Workload, differences};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use wire::{
    ContainerSpec, Mode, MountSpec, PlacementSpec, Port, Reference, ServiceAnswer, Spec,
    TaskTemplate,
};

pub(crate) fn parse_services(answers: Vec<ServiceAnswer>) -> Vec<Service> {
    let mut services: Vec<_> = answers.into_iter().map(convert_service).collect();
    services.sort_by(|a, b| (&a.name, &a.id).cmp(&(&b.name, &b.id)));
    services
}

/// The parts of a specification that are read. A malformed one is empty, instead of failing the whole list of services.
fn read_or_default<'a, T: Deserialize<'a> + Default>(value: &'a Value) -> T {
    T::deserialize(value).unwrap_or_default()
}

fn convert_service(answer: ServiceAnswer) -> Service {
    let spec: Spec = read_or_default(&answer.spec);
    let template: TaskTemplate = read_or_default(&answer.spec["TaskTemplate"]);
    let digest: Template = read_or_default(&answer.spec["TaskTemplate"]);
    let container = template.container_spec;

    let read_workload = |spec| Workload::of_service(spec, &NetworkNames::new());
    let workload = read_workload(answer.spec);
    let old_template = &answer.previous_spec["TaskTemplate"];
    let old: ContainerSpec = read_or_default(&old_template["ContainerSpec"]);
    let previous_template = read_or_default::<Template>(old_template).digest;
    let was_updated = answer.previous_spec.is_object();
    let mut last_update = Vec::new();
    if was_updated {
        last_update = differences(&read_workload(answer.previous_spec), &workload);
    }
    let is_changed = |part, key: &[&str]| {
        last_update
            .iter()
            .any(|it| it.part == part && it.key == key)
    };

    let mut networks = Vec::new();
    let mut network_aliases = Vec::new();
    // The API has two places for the networks: the task template, and the older `Spec.Networks`.
    for attachment in template.networks.into_iter().chain(spec.networks) {
        for alias in attachment.aliases {
            network_aliases.push((attachment.target.clone(), alias));
        }
        networks.push(attachment.target);
    }
    let virtual_ips = answer.endpoint.virtual_ips.into_iter();

    let (env, duplicate_variables) = parse_environment(&container.env);
    let mut flaws = visible_flaws(&env, &spec.labels);
    // The flaws of redacted values were noted before their redaction.
    flaws.extend(answer.hidden.flaws);

    Service {
        hidden: Hidden {
            flaws: flaws.into_iter().collect(),
            ..answer.hidden
        },
        id: answer.id,
        overrides: changes::overrides(&workload),
        edits: changes::edits(&last_update),
        replaced_configs: old
            .configs
            .iter()
            .filter_map(config_file)
            .filter(|config| is_changed(Part::Config, &["configs", &config.path]))
            .collect(),
        name: spec.name,
        image: container.image,
        replicas: desired_replicas(&spec.mode),
        hostname: container.hostname.filter(|name| !name.is_empty()),
        dnsrr: spec.endpoint_spec.mode == "dnsrr",
        vips: virtual_ips
            .filter_map(|vip| Some((vip.network, parse_cidr_address(&vip.addr)?)))
            .collect(),
        networks,
        network_aliases,
        ports: answer
            .endpoint
            .ports
            .into_iter()
            .map(convert_port)
            .collect(),
        wanted_ports: spec
            .endpoint_spec
            .ports
            .into_iter()
            .map(convert_port)
            .collect(),
        labels: spec.labels,
        container_labels: container.labels,
        job: spec.mode.replicated_job.is_some() || spec.mode.global_job.is_some(),
        command: container.command,
        args: container.args,
        health_deadline: container.healthcheck.deadline(),
        health_test: container.healthcheck.test,
        env,
        duplicate_variables,
        mounts: container.mounts.into_iter().map(convert_mount).collect(),
        placement: convert_placement(template.placement),
        log_cache_disabled: template
            .log_driver
            .as_ref()
            .is_some_and(|driver| crate::cluster::service::disables_log_cache(&driver.options)),
        log_driver: template
            .log_driver
            .map(|driver| driver.name)
            .filter(|name| !name.is_empty()),
        sysctls: container.sysctls,
        capabilities: container.capabilities,
        hosts: container.hosts,
        previous_hostname: old.hostname,
        previous_image: was_updated.then_some(old.image),
        replaced_mounts: old
            .mounts
            .into_iter()
            .map(convert_mount)
            .filter(|mount| is_changed(Part::Mount, &["volumes", &mount.target]))
            .collect(),
        changed: changes::changed_settings(&last_update),
        changed_parts: changes::changed_parts(&last_update),
        last_update,
        workload,
        previous_template,
        job_iteration: answer.job_status.job_iteration.index,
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
        // A window of 0 means no time limit.
        restart_window: template
            .restart_policy
            .window
            .filter(|window| *window > 0)
            .map(seconds),
        restart: template.restart_policy.condition,
        update: answer.update_status.map(|update| UpdateStatus {
            state: update.state,
            message: update.message,
            started: parse_timestamp(&update.started_at),
        }),
        update_config: UpdateConfig {
            parallelism: spec.update_config.parallelism,
            delay: seconds(spec.update_config.delay),
            start_first: spec.update_config.order == "start-first",
        },
        template: digest.digest,
        unplaced_template: digest.unplaced_digest(),
        stop_grace: container.stop_grace_period.map(seconds),
        updated: parse_timestamp(&answer.updated_at),
    }
}

/// Returns `None` for a global service.
fn desired_replicas(mode: &Mode) -> Option<u64> {
    match (&mode.replicated, &mode.replicated_job) {
        (Some(replicated), _) => Some(replicated.replicas.unwrap_or(1)),
        (None, Some(job)) => Some(job.total_completions.unwrap_or(1)),
        (None, None) => None,
    }
}

/// The last value of each variable, and the names that are set more than once.
fn parse_environment(variables: &[String]) -> (BTreeMap<String, String>, Vec<String>) {
    let mut values = BTreeMap::new();
    let mut duplicates = Vec::new();
    for variable in variables {
        let (name, value) = split_variable(variable);
        if values.contains_key(&name) {
            duplicates.push(name.clone());
        }
        values.insert(name, value);
    }
    (values, duplicates)
}

/// The flaws in the values of variables and of Traefik's labels. Flaws of values that redaction has removed cannot be seen here.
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
pub(super) fn seconds(nanoseconds: i64) -> u64 {
    u64::try_from(nanoseconds / 1_000_000_000).unwrap_or(0)
}

fn convert_port(port: Port) -> PublishedPort {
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

fn convert_mount(mount: MountSpec) -> Mount {
    let driver = mount.volume_options.driver_config;
    Mount {
        is_of_stack: mount
            .volume_options
            .labels
            .contains_key(crate::workload::STACK_LABEL),
        kind: mount.kind,
        source: mount.source,
        target: mount.target,
        driver: driver.name,
        options: driver.options,
        read_only: mount.read_only,
        size_bytes: mount.tmpfs_options.size_bytes,
    }
}

fn convert_placement(spec: PlacementSpec) -> Placement {
    Placement {
        constraints: spec.constraints,
        max_replicas: spec.max_replicas,
        spread_over: spec
            .preferences
            .into_iter()
            .map(|preference| preference.spread.spread_descriptor)
            .collect(),
        platforms: spec.platforms.into_iter().map(Platform::from).collect(),
    }
}

/// `NAME=value`; a variable without a value is empty.
fn split_variable(variable: &str) -> (String, String) {
    let (name, value) = variable.split_once('=').unwrap_or((variable, ""));
    (name.to_owned(), value.to_owned())
}

/// Returns `None` for a config that is not a file, such as a Windows credential specification.
fn config_file(Reference { name, file }: &Reference) -> Option<ConfigFile> {
    if file.name.is_empty() {
        return None;
    }
    Some(ConfigFile {
        name: name.clone(),
        path: format!("/{}", file.name.trim_start_matches('/')),
        uid: file.uid.clone(),
        gid: file.gid.clone(),
        mode: file.mode,
    })
}

/// The names of the files in `/run/secrets`. A secret's path is relative to that folder, and a config's to the root.
fn secret_files(secrets: Vec<Reference>, configs: Vec<Reference>) -> Vec<String> {
    let in_folder = |path: &str| path.strip_prefix("/run/secrets/").map(str::to_owned);

    let mut names = Vec::new();
    for Reference { file, .. } in secrets {
        if file.name.starts_with('/') {
            names.extend(in_folder(&file.name));
        } else {
            names.push(file.name);
        }
    }
    for Reference { file, .. } in configs {
        names.extend(in_folder(&file.name));
    }
    names
}
