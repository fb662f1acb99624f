//! What the last update of a service changed, by its two specifications.

use super::named;
use super::wire::{ContainerSpec, MountSpec, Reference};
use crate::parse::resources::Amount;
use crate::service::{Changed, Edit};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

pub(super) fn edits(
    mut before: BTreeMap<String, String>,
    now: BTreeMap<String, String>,
) -> Vec<Edit> {
    let set = now.into_iter().map(|(name, new)| Edit {
        old: before.remove(&name),
        new: Some(new),
        name,
    });
    let set: Vec<Edit> = set.filter(|edit| edit.old != edit.new).collect();
    before
        .into_iter()
        .map(|(name, old)| Edit {
            name,
            old: Some(old),
            new: None,
        })
        .chain(set)
        .collect()
}

impl ContainerSpec {
    /// The settings whose values are worth showing.
    pub(super) fn values(
        &self,
        labels: &BTreeMap<String, String>,
        limits: &Amount,
    ) -> BTreeMap<String, String> {
        let mut values = labels.clone();
        values.retain(|name, _| !name.starts_with("com.docker."));
        values.extend(self.env.iter().map(|variable| named(variable)));
        values.insert(
            "image".to_owned(),
            self.image.split('@').next().unwrap_or_default().to_owned(),
        );
        values.extend(self.overrides(limits));
        values
    }

    pub(super) fn changed_since(&self, previous: &Self) -> Vec<Changed> {
        let (now, before) = (self.settings(), previous.settings());
        let changed: BTreeSet<_> = now
            .symmetric_difference(&before)
            .map(|(what, _)| what.clone())
            .collect();
        changed.into_iter().collect()
    }

    /// The settings that a program depends on, each with its value.
    fn settings(&self) -> BTreeSet<(Changed, String)> {
        let variables = self
            .env
            .iter()
            .map(|it| named(it))
            .map(|(name, value)| (Changed::Variable(name), value));
        let file = |folder: &str, Reference { name, file }: &Reference| {
            let path = Path::new(folder).join(&file.name).display().to_string();
            (
                Changed::File(path),
                format!("{name} {}:{} {}", file.uid, file.gid, file.mode),
            )
        };
        let secrets = self
            .secrets
            .iter()
            .map(|secret| file("/run/secrets", secret));
        let configs = self.configs.iter().map(|config| file("/", config));
        let mount = |mount: &MountSpec| {
            let (driver, size) = (
                &mount.volume_options.driver_config,
                mount.tmpfs_options.size_bytes,
            );
            let settings = json!([
                mount.kind,
                mount.source,
                mount.read_only,
                driver.name,
                driver.options,
                size
            ]);
            (Changed::File(mount.target.clone()), settings.to_string())
        };
        let mounts = self.mounts.iter().map(mount);
        let others = [
            (Changed::Image, self.image.clone()),
            (
                Changed::Command,
                [self.command.join(" "), self.args.join(" ")].join("\n"),
            ),
            (Changed::User, self.user.clone()),
            (
                Changed::HealthCheck,
                json!([self.healthcheck.test, self.healthcheck.timing]).to_string(),
            ),
        ];
        let rest = self
            .other_settings()
            .map(|(key, value)| (Changed::Setting(key.to_owned()), value.to_string()));
        variables
            .chain(secrets)
            .chain(configs)
            .chain(mounts)
            .chain(others)
            .chain(rest)
            .collect()
    }
}
