//! The settings that a stack file and a running service both have.

use crate::CheckContext;
use crate::networks::network_names::network_name;
use std::collections::BTreeMap;
use swarm_facts::service::Service;
use swarm_facts::stack::{StackService, WithLine};

/// A value, with its line in the stack file; 0 for a running service.
pub type Setting<T> = WithLine<T>;

/// A service.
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
        let text = |it: &'a WithLine<String>| WithLine {
            line: it.line,
            value: it.value.as_str(),
        };
        let map = |map: &'a BTreeMap<String, WithLine<String>>| {
            map.iter()
                .map(|(key, it)| (key.as_str(), text(it)))
                .collect::<BTreeMap<_, _>>()
        };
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
        if networks.is_empty() {
            networks.push("default".to_owned());
        }
        Self {
            name: text(&service.name),
            aliases: service.aliases.iter().map(String::as_str).collect(),
            image: service.image.as_ref().map_or("", |image| &image.value),
            command: service.command.iter().collect(),
            env: map(&service.env),
            labels: map(&service.labels),
            mounts: mounts.collect(),
            networks,
            secret_files: &service.secret_files,
            has_several_tasks: service.has_several_tasks(),
        }
    }

    /// A service of the swarm.
    pub fn running(service: &'a Service, ctx: &CheckContext<'_>) -> Self {
        let text = |value: &'a String| WithLine {
            line: 0,
            value: value.as_str(),
        };
        let map = |map: &'a BTreeMap<String, String>| {
            map.iter()
                .map(|(key, it)| (key.as_str(), text(it)))
                .collect::<BTreeMap<_, _>>()
        };
        let mounts = service.mounts.iter().map(|mount| WithLine {
            line: 0,
            value: Mount {
                bind: mount.kind == "bind",
                source: &mount.source,
                target: &mount.target,
            },
        });
        Self {
            name: text(&service.name),
            aliases: service.names().collect(),
            image: &service.image,
            command: service.command.iter().chain(&service.args).collect(),
            env: map(&service.env),
            labels: map(&service.labels),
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
