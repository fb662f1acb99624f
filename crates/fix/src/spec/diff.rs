//! Compares two specifications of a service, and names the changed settings as a stack file does.

use super::{Owner, ServiceSpec};
use crate::api::{items, text};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use swarm_redaction::{is_secret, redact_output};

/// The changes to one service.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ServiceDiff {
    /// The full name of the service.
    pub service: String,
    /// The image before and after, without its digest.
    pub images: [String; 2],
    /// The tool that deploys the service.
    pub owner: Owner,
    /// Whether swarm replaces its tasks.
    pub restarts: bool,
    /// The settings that differ.
    pub settings: Vec<Setting>,
    /// Whether the settings only protect its data during the fix, so that the fault stays fixed without them.
    #[serde(default)]
    pub only_protects: bool,
}

/// One setting before and after. `Null` means that it is not set.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Setting {
    /// The path of keys below the service, such as `environment` and `PORT`.
    pub key: Vec<String>,
    pub old: Value,
    pub new: Value,
    pub form: Form,
}

/// Whether a setting can be written into a stack file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Form {
    /// The keys and values are those of a stack file.
    StackFile,
    /// The values are masked, so they cannot be written.
    Secret,
    /// The setting is known only in the engine's form.
    Engine,
}

/// The values of a specification, by their form and their path of keys.
type FlatSpec = BTreeMap<(Form, Vec<String>), Value>;

/// Converts a value from the engine's form to that of a stack file.
type Convert = fn(&Value) -> Value;

/// JSON pointers into a specification, each with its key in a stack file.
const STACK_FILE_KEYS: &[(&str, &str, Convert)] = &[
    ("/TaskTemplate/ContainerSpec/Image", "image", Value::clone),
    (
        "/TaskTemplate/ContainerSpec/Hostname",
        "hostname",
        Value::clone,
    ),
    ("/TaskTemplate/ContainerSpec/User", "user", Value::clone),
    (
        "/TaskTemplate/ContainerSpec/Command",
        "entrypoint",
        Value::clone,
    ),
    ("/TaskTemplate/ContainerSpec/Args", "command", Value::clone),
    (
        "/TaskTemplate/ContainerSpec/Env",
        "environment",
        convert_variables,
    ),
    ("/TaskTemplate/ContainerSpec/Labels", "labels", Value::clone),
    (
        "/TaskTemplate/ContainerSpec/Hosts",
        "extra_hosts",
        convert_hosts,
    ),
    (
        "/TaskTemplate/ContainerSpec/Ulimits",
        "ulimits",
        convert_ulimits,
    ),
    (
        "/TaskTemplate/ContainerSpec/Healthcheck/Test",
        "healthcheck.test",
        Value::clone,
    ),
    (
        "/TaskTemplate/ContainerSpec/Healthcheck/StartPeriod",
        "healthcheck.start_period",
        format_seconds,
    ),
    (
        "/TaskTemplate/Resources/Limits/MemoryBytes",
        "deploy.resources.limits.memory",
        format_bytes,
    ),
    (
        "/TaskTemplate/Resources/Limits/NanoCPUs",
        "deploy.resources.limits.cpus",
        format_cpus,
    ),
    (
        "/TaskTemplate/Resources/Limits/Pids",
        "deploy.resources.limits.pids",
        Value::clone,
    ),
    (
        "/TaskTemplate/Resources/Reservations/MemoryBytes",
        "deploy.resources.reservations.memory",
        format_bytes,
    ),
    (
        "/TaskTemplate/Resources/Reservations/NanoCPUs",
        "deploy.resources.reservations.cpus",
        format_cpus,
    ),
    (
        "/TaskTemplate/RestartPolicy/Condition",
        "deploy.restart_policy.condition",
        Value::clone,
    ),
    (
        "/TaskTemplate/RestartPolicy/MaxAttempts",
        "deploy.restart_policy.max_attempts",
        Value::clone,
    ),
    (
        "/TaskTemplate/Placement/Constraints",
        "deploy.placement.constraints",
        Value::clone,
    ),
    ("/Labels", "deploy.labels", Value::clone),
    ("/Mode/Replicated/Replicas", "deploy.replicas", Value::clone),
    (
        "/UpdateConfig/Order",
        "deploy.update_config.order",
        Value::clone,
    ),
    ("/EndpointSpec/Mode", "deploy.endpoint_mode", Value::clone),
    ("/EndpointSpec/Ports", "ports", convert_ports),
];

/// The values that Docker sets by itself, which a diff leaves out.
const DERIVED: [&str; 3] = [
    "/TaskTemplate/ForceUpdate",
    "/TaskTemplate/Placement/Platforms",
    "/Labels/com.docker.stack.image",
];

/// Leading keys that add nothing to the name of a setting.
const OBVIOUS_KEYS: [&str; 7] = [
    "TaskTemplate",
    "ContainerSpec",
    "deploy",
    "environment",
    "limits",
    "placement",
    "resources",
];

impl ServiceDiff {
    /// Compares two specifications. `networks` is the engine's list of networks.
    pub fn new(before: &ServiceSpec, after: &ServiceSpec, owner: Owner, networks: &Value) -> Self {
        let images = [before, after].map(image_without_digest);
        let old = flatten(before.0.clone(), networks);
        let new = flatten(after.0.clone(), networks);
        let changed: BTreeSet<_> = old
            .keys()
            .chain(new.keys())
            .filter(|flat_key| old.get(flat_key) != new.get(flat_key))
            .collect();

        let mut settings = Vec::new();
        for flat_key in changed {
            let (form, key) = flat_key.clone();
            // The digest of an image is worth showing only if the tag stays the same.
            let is_other_image = key == ["image"] && images[0] != images[1];
            let [old_value, new_value] = if is_other_image {
                images.clone().map(Value::from)
            } else {
                [&old, &new].map(|spec| spec.get(flat_key).cloned().unwrap_or_default())
            };
            let setting = Setting {
                key,
                old: old_value,
                new: new_value,
                form,
            };
            settings.push(setting.without_secrets());
        }

        Self {
            service: before.name().to_owned(),
            only_protects: false,
            restarts: after.replaces_tasks_of(before),
            settings,
            images,
            owner,
        }
    }
}

fn image_without_digest(spec: &ServiceSpec) -> String {
    let name = spec.image().split('@').next();
    name.unwrap_or_default().to_owned()
}

impl Setting {
    fn name(&self) -> &str {
        self.key.last().map_or("", String::as_str)
    }

    fn without_secrets(mut self) -> Self {
        let is_named_secret = is_secret(self.name());
        for value in [&mut self.old, &mut self.new]
            .into_iter()
            .filter(|value| !value.is_null())
        {
            let whole = format_value(value);
            let masked = if is_named_secret {
                "***".into()
            } else {
                redact_output(&whole)
            };
            if masked != whole {
                *value = masked.into();
                // A masked value must not be written into a stack file. `Form::Engine` already prevents that.
                if self.form == Form::StackFile {
                    self.form = Form::Secret;
                }
            }
        }
        self
    }
}

/// Formats a setting as in `memory: 32M → 256M`.
impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keys: Vec<&str> = self
            .key
            .iter()
            .map(String::as_str)
            .skip_while(|key| OBVIOUS_KEYS.contains(key))
            .collect();
        write!(
            f,
            "{}: {} → {}",
            keys.join(" "),
            format_value(&self.old),
            format_value(&self.new)
        )
    }
}

fn format_value(value: &Value) -> String {
    match value {
        Value::Null => "(none)".to_owned(),
        Value::String(text) => text.clone(),
        Value::Array(list) => list.iter().map(format_value).collect::<Vec<_>>().join(" "),
        // A port from `convert_port` is shown as `8080:80/tcp`.
        port if port["published"].is_number() => {
            format!(
                "{}:{}/{}",
                port["published"],
                port["target"],
                text(&port["protocol"])
            )
        }
        other => other.to_string(),
    }
}

/// Flattens a specification into single values. For example, `Env: ["PORT=80"]` becomes `["environment", "PORT"]` with `"80"`.
fn flatten(mut spec: Value, networks: &Value) -> FlatSpec {
    for pointer in DERIVED {
        take(&mut spec, pointer);
    }

    let mut flat = FlatSpec::new();
    for (pointer, key, convert) in STACK_FILE_KEYS {
        if let Some(value) = take(&mut spec, pointer) {
            let key: Vec<&str> = key.split('.').collect();
            add_leaves(&mut flat, Form::StackFile, &key, convert(&value));
        }
    }

    if let Some(attached) = take(&mut spec, "/TaskTemplate/Networks") {
        // The aliases of all networks form one setting, which is shown but never written into a stack file.
        let aliases: BTreeSet<&str> = items(&attached)
            .flat_map(|attachment| items(&attachment["Aliases"]))
            .map(text)
            .collect();
        add_leaves(
            &mut flat,
            Form::Engine,
            &["aliases"],
            aliases.into_iter().collect(),
        );

        let names =
            items(&attached).map(|attachment| network_name(&attachment["Target"], networks));
        add_leaves(&mut flat, Form::StackFile, &["networks"], names.collect());
    }

    // The remaining values have no known key in a stack file.
    add_leaves(&mut flat, Form::Engine, &[], spec);
    flat
}

/// Takes a value out of a specification, and leaves null in its place.
fn take(spec: &mut Value, pointer: &str) -> Option<Value> {
    spec.pointer_mut(pointer)
        .map(Value::take)
        .filter(|value| !value.is_null())
}

/// Adds the scalars and the non-empty lists in `value`, each under its own path of keys.
fn add_leaves(flat: &mut FlatSpec, form: Form, key: &[&str], value: Value) {
    match value {
        Value::Object(entries) => {
            for (name, inner) in entries {
                add_leaves(flat, form, &[key, &[&name]].concat(), inner);
            }
        }
        Value::Array(list) if list.is_empty() => {}
        Value::Null => {}
        leaf => {
            let key = key.iter().map(ToString::to_string).collect();
            flat.entry((form, key)).or_insert(leaf);
        }
    }
}

/// Falls back to the ID if the engine does not list the network.
fn network_name(id: &Value, networks: &Value) -> Value {
    match items(networks).find(|network| network["Id"] == *id) {
        Some(network) => network["Name"].clone(),
        None => id.clone(),
    }
}

/// `["PORT=80"]` becomes `{"PORT": "80"}`.
fn convert_variables(list: &Value) -> Value {
    items(list)
        .filter_map(|entry| text(entry).split_once('='))
        .collect()
}

/// `["192.0.2.1 db"]` becomes `["db:192.0.2.1"]`.
fn convert_hosts(list: &Value) -> Value {
    items(list)
        .filter_map(|line| text(line).split_once(' '))
        .map(|(addr, name)| format!("{name}:{addr}"))
        .collect()
}

fn convert_ulimits(list: &Value) -> Value {
    items(list)
        .map(|limit| (text(&limit["Name"]), ulimit_value(limit)))
        .collect()
}

fn ulimit_value(limit: &Value) -> Value {
    if limit["Soft"] == limit["Hard"] {
        limit["Soft"].clone()
    } else {
        json!({"soft": limit["Soft"], "hard": limit["Hard"]})
    }
}

fn convert_ports(list: &Value) -> Value {
    items(list).map(convert_port).collect()
}

fn convert_port(port: &Value) -> Value {
    json!({
        "target": port["TargetPort"],
        "published": port["PublishedPort"].as_u64().unwrap_or(0),
        "protocol": port["Protocol"],
        "mode": port["PublishMode"],
    })
}

fn format_seconds(nanoseconds: &Value) -> Value {
    format!("{}s", nanoseconds.as_f64().unwrap_or(0.0) / 1e9).into()
}

fn format_cpus(billionths: &Value) -> Value {
    (billionths.as_f64().unwrap_or(0.0) / 1e9)
        .to_string()
        .into()
}

fn format_bytes(count: &Value) -> Value {
    const MIB: u64 = 1 << 20;

    let bytes = count.as_u64().unwrap_or(0);
    if bytes.is_multiple_of(MIB) {
        format!("{}M", bytes / MIB).into()
    } else {
        bytes.to_string().into()
    }
}
