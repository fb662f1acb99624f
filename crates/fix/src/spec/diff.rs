//! What an update changes in a service, in the terms of a stack file.

use super::ServiceSpec;
use crate::lasting::Owner;
use crate::ops::{items, text};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use swarm_redaction::{is_secret, redact_output};

/// The changes to one service.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ServiceDiff {
    /// Its full name.
    pub service: String,
    /// The images that it runs before and after.
    pub images: [String; 2],
    /// Who deploys it.
    pub owner: Owner,
    /// Whether swarm replaces its tasks.
    pub restarts: bool,
    /// The settings that differ.
    pub settings: Vec<Setting>,
}

/// One setting before and after. `Null` means that it is not set.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Setting {
    /// Its keys below the service, such as `environment` and `PORT`.
    pub key: Vec<String>,
    /// The value before.
    pub old: Value,
    /// The value after.
    pub new: Value,
    /// How far the keys and values are those of a stack file.
    pub form: Form,
}

/// Whether a setting can be written into a stack file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Form {
    /// It can.
    StackFile,
    /// Its values are masked.
    Secret,
    /// It is known only as the engine stores it.
    Engine,
}

type Convert = fn(&Value) -> Value;

/// Places in a specification, with their keys in a stack file.
const PLACES: &[(&str, &str, Convert)] = &[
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
    ("/TaskTemplate/ContainerSpec/Env", "environment", variables),
    ("/TaskTemplate/ContainerSpec/Labels", "labels", Value::clone),
    ("/TaskTemplate/ContainerSpec/Hosts", "extra_hosts", hosts),
    ("/TaskTemplate/ContainerSpec/Ulimits", "ulimits", ulimits),
    (
        "/TaskTemplate/ContainerSpec/Healthcheck/Test",
        "healthcheck.test",
        Value::clone,
    ),
    (
        "/TaskTemplate/ContainerSpec/Healthcheck/StartPeriod",
        "healthcheck.start_period",
        seconds,
    ),
    (
        "/TaskTemplate/Resources/Limits/MemoryBytes",
        "deploy.resources.limits.memory",
        bytes,
    ),
    (
        "/TaskTemplate/Resources/Limits/NanoCPUs",
        "deploy.resources.limits.cpus",
        cpus,
    ),
    (
        "/TaskTemplate/Resources/Limits/Pids",
        "deploy.resources.limits.pids",
        Value::clone,
    ),
    (
        "/TaskTemplate/Resources/Reservations/MemoryBytes",
        "deploy.resources.reservations.memory",
        bytes,
    ),
    (
        "/TaskTemplate/Resources/Reservations/NanoCPUs",
        "deploy.resources.reservations.cpus",
        cpus,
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
    ("/EndpointSpec/Ports", "ports", ports),
];

/// What docker sets by itself.
const DERIVED: [&str; 3] = [
    "/TaskTemplate/ForceUpdate",
    "/TaskTemplate/Placement/Platforms",
    "/Labels/com.docker.stack.image",
];

impl ServiceDiff {
    /// Compares two specifications. `networks` is the engine's list of networks.
    pub fn new(before: &ServiceSpec, after: &ServiceSpec, owner: Owner, networks: &Value) -> Self {
        let images = [before, after].map(|spec| {
            spec.image()
                .split('@')
                .next()
                .unwrap_or_default()
                .to_owned()
        });
        let (old, new) = (
            flattened(before.0.clone(), networks),
            flattened(after.0.clone(), networks),
        );
        let keys: BTreeSet<_> = old
            .keys()
            .chain(new.keys())
            .filter(|key| old.get(key) != new.get(key))
            .collect();
        let setting = |place: &(Form, Vec<String>)| {
            let (form, key) = place.clone();
            let [old, new] = match &key[..] {
                // The digest matters only if the tag has moved.
                [only] if only == "image" && images[0] != images[1] => {
                    images.clone().map(Value::from)
                }
                _ => [&old, &new].map(|all| all.get(place).cloned().unwrap_or_default()),
            };
            Setting {
                key,
                old,
                new,
                form,
            }
            .without_secrets()
        };
        Self {
            service: before.name().to_owned(),
            restarts: after.replaces_tasks_of(before),
            settings: keys.into_iter().map(setting).collect(),
            images,
            owner,
        }
    }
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
            let whole = shown(value);
            let masked = if is_named_secret {
                "***".into()
            } else {
                redact_output(&whole)
            };
            if masked != whole {
                (*value, self.form) = (masked.into(), self.form.max(Form::Secret));
            }
        }
        self
    }
}

/// Such as `memory: 32M → 256M`.
impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_obvious = |key: &&str| {
            [
                "TaskTemplate",
                "ContainerSpec",
                "deploy",
                "environment",
                "limits",
                "placement",
                "resources",
            ]
            .contains(key)
        };
        let keys: Vec<&str> = self
            .key
            .iter()
            .map(String::as_str)
            .skip_while(is_obvious)
            .collect();
        write!(
            f,
            "{}: {} → {}",
            keys.join(" "),
            shown(&self.old),
            shown(&self.new)
        )
    }
}

fn shown(value: &Value) -> String {
    match value {
        Value::Null => "(none)".to_owned(),
        Value::String(text) => text.clone(),
        Value::Array(list) => list.iter().map(shown).collect::<Vec<_>>().join(" "),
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

fn flattened(mut spec: Value, networks: &Value) -> BTreeMap<(Form, Vec<String>), Value> {
    let mut take = |pointer: &str| {
        spec.pointer_mut(pointer)
            .map(Value::take)
            .filter(|value| !value.is_null())
    };
    DERIVED.iter().for_each(|pointer| drop(take(pointer)));
    let mut open: Vec<(Form, Vec<String>, Value)> = Vec::new();
    for (pointer, key, convert) in PLACES {
        open.extend(take(pointer).map(|value| {
            (
                Form::StackFile,
                key.split('.').map(str::to_owned).collect(),
                convert(&value),
            )
        }));
    }
    if let Some(attached) = take("/TaskTemplate/Networks") {
        let name = |own: &Value| {
            items(networks)
                .find(|network| network["Id"] == own["Target"])
                .map_or(&own["Target"], |network| &network["Name"])
                .clone()
        };
        let aliases: BTreeSet<&str> = items(&attached)
            .flat_map(|own| items(&own["Aliases"]))
            .map(text)
            .collect();
        open.push((
            Form::Engine,
            vec!["aliases".to_owned()],
            aliases.into_iter().collect(),
        ));
        open.push((
            Form::StackFile,
            vec!["networks".to_owned()],
            items(&attached).map(name).collect(),
        ));
    }
    open.push((Form::Engine, Vec::new(), spec));

    let mut all = BTreeMap::new();
    while let Some((form, key, value)) = open.pop() {
        match value {
            Value::Object(entries) => open.extend(
                entries
                    .into_iter()
                    .map(|(name, value)| (form, [&key[..], &[name]].concat(), value)),
            ),
            Value::Array(list) if list.is_empty() => {}
            Value::Null => {}
            leaf => drop(all.insert((form, key), leaf)),
        }
    }
    all
}

fn variables(list: &Value) -> Value {
    items(list)
        .filter_map(|entry| text(entry).split_once('='))
        .collect()
}

fn hosts(list: &Value) -> Value {
    items(list)
        .filter_map(|line| text(line).split_once(' '))
        .map(|(addr, name)| format!("{name}:{addr}"))
        .collect()
}

fn ulimits(list: &Value) -> Value {
    let amount = |limit: &Value| {
        if limit["Soft"] == limit["Hard"] {
            limit["Soft"].clone()
        } else {
            json!({"soft": limit["Soft"], "hard": limit["Hard"]})
        }
    };
    items(list)
        .map(|limit| (text(&limit["Name"]), amount(limit)))
        .collect()
}

fn ports(list: &Value) -> Value {
    items(list).map(|port| json!({"target": port["TargetPort"], "published": port["PublishedPort"].as_u64().unwrap_or(0), "protocol": port["Protocol"], "mode": port["PublishMode"]})).collect()
}

fn seconds(nanoseconds: &Value) -> Value {
    format!("{}s", nanoseconds.as_f64().unwrap_or(0.0) / 1e9).into()
}

fn cpus(billionths: &Value) -> Value {
    (billionths.as_f64().unwrap_or(0.0) / 1e9)
        .to_string()
        .into()
}

fn bytes(count: &Value) -> Value {
    match count.as_u64().unwrap_or(0) {
        count if count.is_multiple_of(1 << 20) => format!("{}M", count >> 20).into(),
        count => count.to_string().into(),
    }
}
