//! The differences that a fix makes to a service, as its preview shows them and a stack file gets them.

use super::{Owner, ServiceSpec};
use crate::api::{items, text};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::fmt;
use swarm_facts::workload::{Difference, NetworkNames, Part, show};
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

const NESTED_LISTS: [&str; 2] = ["preferences", "generic_resources"];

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
        let names: NetworkNames = items(networks)
            .map(|it| (text(&it["Id"]).to_owned(), text(&it["Name"]).to_owned()))
            .collect();
        let found = after.differences_from(before, &names);
        // The aliases on a network come and go with that network.
        let has_other_networks = found.iter().any(|it| it.part == Part::Networks);

        let mut settings = Vec::new();
        for Difference {
            part,
            key,
            old,
            new,
        } in found
        {
            let form = match part {
                Part::Force | Part::Layout => continue,
                Part::Attachment if has_other_networks => continue,
                Part::Mount
                | Part::Secret
                | Part::Config
                | Part::Attachment
                | Part::Mode
                | Part::OtherOfTask
                | Part::Other => Form::Engine,
                // A stack file has these as lists of mappings.
                _ if key
                    .last()
                    .is_some_and(|key| NESTED_LISTS.contains(&key.as_str())) =>
                {
                    Form::Engine
                }
                _ => Form::StackFile,
            };
            // The digest of an image is worth showing only if the tag stays the same.
            let is_other_image = part == Part::Image && images[0] != images[1];
            let [old_value, new_value] = if is_other_image {
                images.clone().map(Value::from)
            } else {
                [old, new]
            };
            let setting = Setting {
                key,
                old: old_value,
                new: new_value,
                form,
            };
            settings.push(setting.without_secrets());
        }

        settings.sort_by_key(|setting| setting.form == Form::Engine);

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
        value => show(value, " "),
    }
}
