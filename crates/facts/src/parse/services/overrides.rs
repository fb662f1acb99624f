//! The settings by which the containers of a service differ from the defaults of the image and the engine.

use super::wire::ContainerSpec;
use crate::parse::resources::Amount;
use crate::parse::values::is_set;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Keys of the API's `ContainerSpec`, each with the name of the same setting in a stack file.
const STACK_KEYS: [(&str, &str); 14] = [
    ("CapabilityAdd", "cap_add"),
    ("CapabilityDrop", "cap_drop"),
    ("DNSConfig", "dns"),
    ("Dir", "working_dir"),
    ("Hostname", "hostname"),
    ("Hosts", "extra_hosts"),
    ("Init", "init"),
    ("Isolation", "isolation"),
    ("OpenStdin", "stdin_open"),
    ("ReadOnly", "read_only"),
    ("StopSignal", "stop_signal"),
    ("Sysctls", "sysctls"),
    ("TTY", "tty"),
    ("Ulimits", "ulimits"),
];

/// What a stack file calls this key of `ContainerSpec`.
pub fn stack_key(key: &str) -> Option<&'static str> {
    STACK_KEYS
        .iter()
        .find(|(in_spec, _)| *in_spec == key)
        .map(|(_, in_stack)| *in_stack)
}

impl ContainerSpec {
    /// The settings that differ from their defaults, by their keys in a stack file, such as `cap_add` or `ulimits.nofile`.
    pub(super) fn overrides(&self, limits: &Amount) -> BTreeMap<String, String> {
        let mut values = BTreeMap::new();
        for (key, value) in self.other_settings() {
            match stack_key(key) {
                Some("ulimits") => {
                    for ulimit in value.as_array().into_iter().flatten() {
                        values.insert(
                            format!("ulimits.{}", format_value(&ulimit["Name"])),
                            format_value(&ulimit["Soft"]),
                        );
                    }
                }
                Some("dns") => {
                    for (part, key) in [
                        ("Nameservers", "dns"),
                        ("Search", "dns_search"),
                        ("Options", "dns_opt"),
                    ] {
                        values.insert(key.to_owned(), format_value(&value[part]));
                    }
                }
                // The engine writes `default` for an `Isolation` that is not set.
                Some(_) if value == "default" => {}
                Some(key) => {
                    values.insert(key.to_owned(), format_value(&value));
                }
                None => {}
            }
        }
        values.insert("user".to_owned(), self.user.clone());

        // The limits are shown in CPUs and MiB. A limit of 0 is not set.
        for (name, amount, unit) in [
            ("cpus", limits.nano_cpus as f64 / 1e9, ""),
            ("memory", (limits.memory_bytes >> 20) as f64, "M"),
            ("pids", limits.pids as f64, ""),
        ] {
            if amount > 0.0 {
                values.insert(format!("limits.{name}"), format!("{amount}{unit}"));
            }
        }

        values.retain(|_, value| !value.is_empty());
        values
    }

    /// The settings other than the image, the command, the user, the health check, variables and files.
    pub(super) fn other_settings(&self) -> impl Iterator<Item = (&str, Value)> {
        // These settings have their own fields, so they are missing from `rest`.
        let typed = [
            ("CapabilityAdd", json!(self.capabilities)),
            ("Hostname", json!(self.hostname)),
            ("Hosts", json!(self.hosts)),
            ("ReadOnly", json!(self.read_only)),
            ("Sysctls", json!(self.sysctls)),
        ];
        let settings = self
            .rest
            .iter()
            .map(|(key, value)| (key.as_str(), value.clone()))
            .chain(typed);
        // Redaction adds the key `Withheld` to the specifications in a bundle. It is not a setting.
        settings.filter(|(key, value)| *key != "Withheld" && is_set(value))
    }
}

fn format_value(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(string) => string.clone(),
        Value::Array(items) => Vec::from_iter(items.iter().map(format_value)).join(","),
        Value::Object(entries) => Vec::from_iter(
            entries
                .iter()
                .map(|(key, value)| format!("{key}={}", format_value(value))),
        )
        .join(","),
        other => other.to_string(),
    }
}
