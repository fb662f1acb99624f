//! Finds the program of a service and its settings in the service's specification.

use super::{LABEL, Program, Settings, setting_names};
use crate::cluster::service::Service;
use std::collections::BTreeMap;

impl Program {
    /// The program that a service runs. The user's choice in `named` comes first, then the service's label, then detection.
    pub fn of_service(
        service: &Service,
        named: &BTreeMap<String, String>,
    ) -> Option<&'static Self> {
        match named.get(&service.name).or(service.labels.get(LABEL)) {
            Some(name) => Self::named(name),
            None => {
                let names = setting_names(environment(service), &command_line(service));
                let targets = service.mounts.iter().map(|mount| mount.target.as_str());
                Self::recognised(&service.image, names.iter().map(String::as_str), targets)
            }
        }
    }

    /// The program's settings in the environment and the arguments of a service.
    pub fn settings_of(&self, service: &Service) -> Settings {
        Settings::from_env_and_args(environment(service), &command_line(service), &|name| {
            self.wants(name)
        })
    }

    /// Whether the program may read settings from this mounted file.
    pub fn reads(&self, path: &str) -> bool {
        self.file_names()
            .any(|name| path.rsplit('/').next() == Some(name))
            || is_settings(path)
    }
}

/// Whether a path has the extension of a configuration file. `/etc/resolv.conf` is left out, because it is not the program's own.
pub fn is_settings(path: &str) -> bool {
    const EXTENSIONS: &[&str] = &[
        "properties",
        "conf",
        "cfg",
        "cnf",
        "ini",
        "yml",
        "yaml",
        "json",
        "xml",
        "hcl",
    ];
    path.rsplit_once('.')
        .is_some_and(|(_, extension)| EXTENSIONS.contains(&extension))
        && path != "/etc/resolv.conf"
}

fn environment(service: &Service) -> impl Iterator<Item = (&str, &str)> {
    service
        .env
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()))
}

fn command_line(service: &Service) -> Vec<String> {
    service
        .command
        .iter()
        .chain(&service.args)
        .cloned()
        .collect()
}
