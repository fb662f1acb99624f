//! The settings that a stack file and a running service both have.

use crate::CheckContext;
use crate::networks::network_names::network_name;
use std::collections::BTreeMap;
use swarm_facts::service::Service;
use swarm_facts::stack::{StackService, WithLine};

/// A value with its line in the stack file. The line is 0 for a running service.
pub type Setting<T> = WithLine<T>;

/// A service, either planned in a stack file or running in the swarm.
pub struct Workload<'a> {
    /// Its key in the file, or its name in the swarm.
    pub name: Setting<&'a str>,
    /// Its other names on its networks.
    pub aliases: Vec<&'a str>,
    pub image: &'a str,
    pub command: Vec<&'a String>,
    pub env: BTreeMap<&'a str, Setting<&'a str>>,
    pub labels: BTreeMap<&'a str, Setting<&'a str>>,
    pub mounts: Vec<Setting<Mount<'a>>>,
    /// The names of its networks.
    pub networks: Vec<String>,
    /// The names of its files in `/run/secrets`.
    pub(crate) secret_files: &'a [String],
    pub has_several_tasks: bool,
}

/// A volume, or a path of the node.
pub struct Mount<'a> {
    pub bind: bool,
    pub source: &'a str,
    pub target: &'a str,
}

impl<'a> Workload<'a> {
    /// A service of a stack file.
    pub fn planned(service: &'a StackService) -> Self {
        let mounts = service
            .mounts
            .iter()
            .map(|WithLine { line, value }| WithLine {
                line: *line,
                value: Mount {
                    bind: value.bind,
                    source: &value.source,
                    target: &value.target,
                },
            });
        let mut networks: Vec<String> = service.networks().map(str::to_owned).collect();
        // A service that lists no network is attached to the stack's network `default`.
        if networks.is_empty() {
            networks.push("default".to_owned());
        }

        Self {
            name: from_file(&service.name),
            aliases: service.aliases.iter().map(String::as_str).collect(),
            image: service.image.as_ref().map_or("", |image| &image.value),
            command: service.command.iter().collect(),
            env: borrow_map(&service.env, from_file),
            labels: borrow_map(&service.labels, from_file),
            mounts: mounts.collect(),
            networks,
            secret_files: &service.secret_files,
            has_several_tasks: service.has_several_tasks(),
        }
    }

    /// A service of the swarm.
    pub fn running(service: &'a Service, ctx: &CheckContext<'_>) -> Self {
        let mounts = service.mounts.iter().map(|mount| WithLine {
            line: 0,
            value: Mount {
                bind: mount.kind == "bind",
                source: &mount.source,
                target: &mount.target,
            },
        });

        Self {
            name: without_line(&service.name),
            aliases: service.names().collect(),
            image: &service.image,
            command: service.command.iter().chain(&service.args).collect(),
            env: borrow_map(&service.env, |value| without_line(value)),
            labels: borrow_map(&service.labels, |value| without_line(value)),
            mounts: mounts.collect(),
            networks: service
                .networks
                .iter()
                .map(|id| network_name(id, ctx))
                .collect(),
            secret_files: &service.secret_files,
            has_several_tasks: service.replicas.is_none_or(|replicas| replicas > 1),
        }
    }

    /// Whether other services reach it by this name.
    pub fn is_called(&self, name: &str) -> bool {
        self.name.value == name || self.aliases.contains(&name)
    }

    /// A fact about the whole service, as evidence.
    pub fn shown(&self, text: String) -> Setting<String> {
        WithLine {
            line: self.name.line,
            value: text,
        }
    }
}

fn from_file(setting: &WithLine<String>) -> Setting<&str> {
    WithLine {
        line: setting.line,
        value: &setting.value,
    }
}

fn without_line(value: &str) -> Setting<&str> {
    WithLine { line: 0, value }
}

fn borrow_map<T>(
    map: &BTreeMap<String, T>,
    to_setting: fn(&T) -> Setting<&str>,
) -> BTreeMap<&str, Setting<&str>> {
    map.iter()
        .map(|(key, value)| (key.as_str(), to_setting(value)))
        .collect()
}
