//! Converts one service.

use super::super::values::{file_target, is_true};
use super::super::yaml::Yaml;
use super::values::{number, pairs, split_pair, texts, write_rows};
use super::{Converter, PlannedService};
use crate::compose::stack::{Kind, resolve_path};
use crate::workload::keys::OF_SERVICE;
use crate::workload::{STACK_LABEL, items, text};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The keys that are converted here, beside those of the table.
const OWN_KEYS: [&str; 7] = [
    "configs",
    "env_file",
    "environment",
    "networks",
    "restart",
    "secrets",
    "volumes",
];
/// The networks of the engine itself, on which a task has no alias.
const PREDEFINED_NETWORKS: [&str; 4] = ["bridge", "default", "host", "none"];
const ALL_CAPABILITIES: &str = "ALL";

impl Converter<'_> {
    pub(super) fn service(&self, key: &str, yaml: &Yaml) -> PlannedService {
        let mut spec = json!({"Name": format!("{}_{key}", self.stack), "Mode": mode(yaml)});
        write_rows(yaml, OF_SERVICE, &mut spec);
        spec["Labels"][STACK_LABEL] = self.stack.into();
        if let Some(mode) = spec.pointer_mut("/EndpointSpec/Mode") {
            *mode = text(mode).to_lowercase().into();
        }

        let mut dropped = dropped_keys(yaml);
        let template = &mut spec["TaskTemplate"];
        template["Networks"] = self.networks(key, yaml);
        let is_restart_used = write_restart_policy(yaml, &mut template["RestartPolicy"]);
        if yaml.get("restart").is_some() && !is_restart_used {
            dropped.push("restart".to_owned());
        }

        let container = &mut template["ContainerSpec"];
        let (variables, unread_file) = self.environment(yaml);
        container["Env"] = variables.into();
        container["Image"] = familiar_image(text(&container["Image"])).into();
        container["Mounts"] = yaml
            .items_of("volumes")
            .iter()
            .map(|it| self.mount(it))
            .collect();
        container["Secrets"] = self.files(Kind::Secret, yaml.items_of("secrets")).into();
        let mut configs = self.files(Kind::Config, yaml.items_of("configs"));
        if let Some(config) = yaml
            .get_path(&["credential_spec", "config"])
            .and_then(Yaml::text)
        {
            configs.push(json!({"ConfigName": self.name_of(Kind::Config, config)}));
            configs.sort_by(|a, b| text(&a["ConfigName"]).cmp(text(&b["ConfigName"])));
        }
        container["Configs"] = configs.into();
        let disable = yaml.get_path(&["healthcheck", "disable"]);
        if disable.and_then(Yaml::text).is_some_and(is_true) {
            container["Healthcheck"] = json!({"Test": ["NONE"]});
        }
        normalise_capabilities(container);
        // The schema has this key, but docker's loader does not read it.
        if !container["OomScoreAdj"].take().is_null() {
            dropped.push("oom_score_adj".to_owned());
        }

        PlannedService {
            spec,
            dropped,
            unread_file,
        }
    }

    /// The variables as `NAME=value`, and an `env_file` that could not be read. The shell gives the value where the file has none.
    fn environment(&self, yaml: &Yaml) -> (Vec<String>, Option<String>) {
        let mut variables = BTreeMap::new();
        let mut unread = None;
        for file in yaml.get("env_file").map(texts).unwrap_or_default() {
            let Some(content) = (self.shell.file)(&resolve_path(self.shell.directory, &file))
            else {
                unread = Some(file);
                continue;
            };
            let lines = content
                .trim_start_matches('\u{feff}')
                .lines()
                .map(str::trim_start);
            let entries = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
            // A name alone is left out of an `env_file`.
            variables.extend(entries.map(split_pair).filter(|(_, value)| value.is_some()));
        }
        variables.extend(yaml.get("environment").map(pairs).unwrap_or_default());

        let mut entries = Vec::from_iter(variables.into_iter().map(|(name, written)| {
            let value = match written {
                Some(value) if !value.is_empty() => Some(value),
                _ => (self.shell.variable)(&name).or(written),
            };
            value.map_or_else(|| name.clone(), |value| format!("{name}={value}"))
        }));
        entries.sort();
        (entries, unread)
    }

    fn networks(&self, service: &str, yaml: &Yaml) -> Value {
        let no_options = Yaml::null(0);
        let listed = yaml.items_of("networks").iter().filter_map(Yaml::text);
        let mut named = Vec::from_iter(listed.map(|key| (key, &no_options)));
        named.extend(
            yaml.entries_of("networks")
                .iter()
                .map(|(key, _, it)| (key.as_str(), it)),
        );
        if named.is_empty() {
            named.push(("default", &no_options));
        }

        let mut attachments = BTreeMap::new();
        for (key, options) in named {
            let name = self.name_of(Kind::Network, key);
            let mut aliases = options.get("aliases").map(texts).unwrap_or_default();
            if !PREDEFINED_NETWORKS.contains(&name.as_str()) {
                aliases.push(service.to_owned());
            }
            let driver_options = options.get("driver_opts").map(pairs);
            let attachment =
                json!({"Target": name, "Aliases": aliases, "DriverOpts": driver_options});
            attachments.insert(name, attachment);
        }
        attachments.into_values().collect()
    }

    /// The secrets or the configs of a service, sorted by their names.
    fn files(&self, kind: Kind, entries: &[Yaml]) -> Vec<Value> {
        const DEFAULT_MODE: i64 = 0o444;

        let name_key = if kind == Kind::Secret {
            "SecretName"
        } else {
            "ConfigName"
        };
        let mut files = Vec::from_iter(entries.iter().map(|entry| {
            let source = entry
                .get("source")
                .unwrap_or(entry)
                .text()
                .unwrap_or_default();
            json!({
                name_key: self.name_of(kind, source),
                "File": {
                    "Name": file_target(entry).text(),
                    "UID": entry.text_of("uid").unwrap_or("0"),
                    "GID": entry.text_of("gid").unwrap_or("0"),
                    "Mode": entry.get("mode").and_then(number).unwrap_or(DEFAULT_MODE),
                },
            })
        }));
        files.sort_by(|a, b| text(&a[name_key]).cmp(text(&b[name_key])));
        files
    }
}

fn dropped_keys(yaml: &Yaml) -> Vec<String> {
    let is_converted = |key: &str| {
        let mut rows = OF_SERVICE.iter();
        OWN_KEYS.contains(&key) || rows.any(|row| row.key.split('.').next() == Some(key))
    };
    let keys = yaml.entries().iter().map(|(key, ..)| key);
    let mut dropped = Vec::from_iter(
        keys.filter(|key| !key.starts_with("x-") && !is_converted(key))
            .cloned(),
    );

    for (network, _, options) in yaml.entries_of("networks") {
        let fixed = ["ipv4_address", "ipv6_address"].into_iter();
        let fixed = fixed.filter(|key| options.get(key).is_some());
        dropped.extend(fixed.map(|key| format!("networks.{network}.{key}")));
    }
    if yaml
        .items_of("volumes")
        .iter()
        .any(|mount| mount.get("consistency").is_some())
    {
        dropped.push("volumes.consistency".to_owned());
    }
    dropped
}

fn mode(yaml: &Yaml) -> Value {
    let replicas = yaml
        .get_path(&["deploy", "replicas"])
        .and_then(number)
        .unwrap_or(1);
    match yaml.get_path(&["deploy", "mode"]).and_then(Yaml::text) {
        Some("global") => json!({"Global": {}}),
        Some("global-job") => json!({"GlobalJob": {}}),
        Some("replicated-job") => {
            json!({"ReplicatedJob": {"MaxConcurrent": replicas, "TotalCompletions": replicas}})
        }
        _ => json!({"Replicated": {"Replicas": replicas}}),
    }
}

/// Completes the policy. Returns whether it comes from the key `restart`.
fn write_restart_policy(yaml: &Yaml, policy: &mut Value) -> bool {
    if yaml
        .get_path(&["deploy", "restart_policy"])
        .is_some_and(Yaml::is_map)
    {
        if text(&policy["Condition"]).is_empty() {
            policy["Condition"] = "any".into();
        }
        return false;
    }

    let restart = yaml.text_of("restart").unwrap_or_default();
    let (name, attempts) = restart.split_once(':').unwrap_or((restart, ""));
    let condition = match name {
        "always" | "unless-stopped" => "any",
        "on-failure" => name,
        _ => return false,
    };
    *policy = json!({"Condition": condition, "MaxAttempts": attempts.parse::<u64>().ok()});
    true
}

/// Docker sorts the capabilities and gives each its prefix. What is added is not dropped, and `ALL` stands alone.
fn normalise_capabilities(container: &mut Value) {
    let [added, dropped] = ["CapabilityAdd", "CapabilityDrop"].map(|key| {
        let names = items(&container[key]).map(|name| text(name).trim().to_uppercase());
        let names = BTreeSet::from_iter(names.map(|name| match name.as_str() {
            ALL_CAPABILITIES => name,
            _ => format!("CAP_{}", name.trim_start_matches("CAP_")),
        }));
        if names.contains(ALL_CAPABILITIES) {
            BTreeSet::from([ALL_CAPABILITIES.to_owned()])
        } else {
            names
        }
    });
    container["CapabilityDrop"] = dropped.difference(&added).cloned().collect();
    container["CapabilityAdd"] = added.into_iter().collect();
}

/// The name as docker shortens it, with the tag `latest` if it has neither a tag nor a digest.
fn familiar_image(image: &str) -> String {
    let on_hub = image
        .strip_prefix("docker.io/")
        .or(image.strip_prefix("index.docker.io/"));
    let name = on_hub.unwrap_or(image);
    let name = name
        .strip_prefix("library/")
        .filter(|rest| !rest.contains('/'))
        .unwrap_or(name);
    match name.rsplit('/').next() {
        Some(last) if !last.contains([':', '@']) => format!("{name}:latest"),
        _ => name.to_owned(),
    }
}
