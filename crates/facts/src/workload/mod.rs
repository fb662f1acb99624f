//! The settings of a workload, and the differences of two workloads.
//!
//! A [`Workload`] is read from a specification of the engine. A stack file is first converted into one, as `docker stack deploy`
//! does. [`differences`] then serves the plan of a release, the last update of a service, and the preview of a fix.

pub(crate) mod keys;
mod lists;
mod read;

pub use keys::{container_key, stack_key};
pub use read::NetworkNames;
pub(crate) use read::{items, text};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The label that names the stack of a service, a network or a volume.
pub const STACK_LABEL: &str = "com.docker.stack.namespace";
/// The label that has the image as the last deploy has written it.
pub const IMAGE_LABEL: &str = "com.docker.stack.image";

/// What a setting is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Part {
    Image,
    /// The entry point or the arguments.
    Command,
    User,
    HealthCheck,
    Variable,
    Mount,
    Secret,
    Config,
    /// Another setting of the containers, such as `cap_add`.
    Container,
    ContainerLabel,
    StopGracePeriod,
    Label,
    /// Replicated, global, or one of the jobs.
    Mode,
    Replicas,
    Ports,
    EndpointMode,
    /// Which networks it is on.
    Networks,
    /// The aliases or the options on one network.
    Attachment,
    Placement,
    Resources,
    RestartPolicy,
    Logging,
    UpdateConfig,
    RollbackConfig,
    /// The counter that `docker service update --force` raises.
    Force,
    /// The order of equal entries, for which the engine replaces tasks too.
    Layout,
    /// A setting of tasks that a stack file has no key for.
    OtherOfTask,
    /// Likewise, of the service. Also each setting of a network, a secret or a config.
    Other,
}

impl Part {
    /// Whether swarm replaces all tasks if it changes. A new placement moves only those that no longer fit.
    ///
    /// Source: swarmkit `manager/orchestrator/task.go`, `IsTaskDirty`.
    pub fn replaces_tasks(self) -> bool {
        !matches!(
            self,
            Self::Label
                | Self::Mode
                | Self::Replicas
                | Self::Placement
                | Self::UpdateConfig
                | Self::RollbackConfig
                | Self::Other
        )
    }

    pub fn is_of_endpoint(self) -> bool {
        matches!(self, Self::Ports | Self::EndpointMode)
    }

    fn is_unordered(self) -> bool {
        matches!(self, Self::Ports | Self::Networks | Self::Placement)
    }
}

/// The settings of a service, or of a network, a secret or a config. What is not set has no entry.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Workload {
    /// By the path of keys in a stack file, such as `environment` and `PORT`.
    settings: BTreeMap<Vec<String>, (Part, Value)>,
    /// What else the engine compares before it replaces a task.
    layout: Vec<String>,
}

impl Workload {
    /// Each setting, with its path of keys.
    pub fn settings(&self) -> impl Iterator<Item = (&[String], Part, &Value)> {
        let entries = self.settings.iter();
        entries.map(|(key, (part, value))| (key.as_slice(), *part, value))
    }

    /// `Null` if it is not set.
    pub fn value(&self, key: &[String]) -> &Value {
        self.settings
            .get(key)
            .map_or(&Value::Null, |(_, value)| value)
    }

    pub fn set_image(&mut self, image: &str) {
        self.set(&["image"], Part::Image, image.into());
    }
}

/// One setting before and after. `Null` means that it is not set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    pub part: Part,
    /// The path of keys below the service.
    pub key: Vec<String>,
    pub old: Value,
    pub new: Value,
}

impl Difference {
    /// The last key, such as the name of a variable or a label.
    pub fn name(&self) -> &str {
        self.key.last().map_or("", String::as_str)
    }

    /// The old value of a list of words, such as a command.
    pub fn old_words(&self) -> Vec<String> {
        Vec::deserialize(&self.old).unwrap_or_default()
    }
}

/// The settings that differ, in the order of their keys.
pub fn differences(old: &Workload, new: &Workload) -> Vec<Difference> {
    let added = new
        .settings()
        .filter(|(key, ..)| !old.settings.contains_key(*key));
    let mut found = Vec::new();
    for (key, part, _) in old.settings().chain(added) {
        let (before, after) = (old.value(key), new.value(key));
        if !is_same(part, before, after) {
            found.push(Difference {
                part,
                key: key.to_vec(),
                old: before.clone(),
                new: after.clone(),
            });
        }
    }
    found.sort_by(|a, b| a.key.cmp(&b.key));

    if old.layout != new.layout && !found.iter().any(|it| it.part.replaces_tasks()) {
        found.push(Difference {
            part: Part::Layout,
            key: vec!["order of its entries".to_owned()],
            old: Value::Null,
            new: Value::Null,
        });
    }
    found
}

fn is_same(part: Part, old: &Value, new: &Value) -> bool {
    let as_set = |items: &[Value]| BTreeSet::from_iter(items.iter().map(Value::to_string));
    match (old, new) {
        _ if old == new => true,
        (Value::Array(old), Value::Array(new)) => part.is_unordered() && as_set(old) == as_set(new),
        _ => false,
    }
}

/// A value as text, with `separator` between the items of a list. A port is shown as `8080:80/tcp`.
pub fn show(value: &Value, separator: &str) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(items) => {
            Vec::from_iter(items.iter().map(|item| show(item, separator))).join(separator)
        }
        port if port["published"].is_number() => {
            let mode = if port["mode"] == "host" { "(host)" } else { "" };
            let protocol = show(&port["protocol"], "");
            format!("{}:{}/{protocol}{mode}", port["published"], port["target"])
        }
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn changed(old: Value, new: Value) -> Vec<(Part, String)> {
        let [old, new] = [old, new].map(|spec| Workload::of_service(spec, &NetworkNames::new()));
        let found = differences(&old, &new).into_iter();
        found.map(|it| (it.part, it.key.join("."))).collect()
    }

    fn container(settings: Value) -> Value {
        json!({"TaskTemplate": {"ContainerSpec": settings}})
    }

    #[test]
    fn what_the_engine_fills_in_is_no_difference() {
        let filled = json!({
            "TaskTemplate": {
                "ContainerSpec": {"Isolation": "default", "DNSConfig": {}, "Privileges": {"NoNewPrivileges": false}},
                "Placement": {"Platforms": [{"OS": "linux"}]}, "ForceUpdate": 0, "Runtime": "container",
            },
            "UpdateConfig": {"Parallelism": 1, "FailureAction": "pause", "MaxFailureRatio": 0, "Order": "stop-first"},
            "EndpointSpec": {"Mode": "vip"},
        });
        assert_eq!(changed(json!({}), filled), []);
    }

    #[test]
    fn an_empty_variable_and_a_key_of_a_newer_engine_are_differences() {
        assert_eq!(
            changed(json!({}), container(json!({"Env": ["A="], "Later": 1}))),
            [
                (Part::OtherOfTask, "TaskTemplate.ContainerSpec.Later".into()),
                (Part::Variable, "environment.A".into())
            ]
        );
    }

    #[test]
    fn another_order_of_variables_replaces_the_tasks() {
        let [old, new] = [["A=1", "B=2"], ["B=2", "A=1"]].map(|env| container(json!({"Env": env})));
        assert!(matches!(changed(old, new)[..], [(Part::Layout, _)]));
    }
}
