//! Compares a service's specification with the previous one, to find what the last update changed.

use super::wire::{ContainerSpec, MountSpec, PreviousSpec, Reference, Spec, TaskTemplate};
use super::{config_file, split_variable};
use crate::cluster::service::{Changed, ConfigFile, Edit, SpecPart};
use crate::parse::resources::Amount;
use crate::parse::spec_parts::Digested;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The fields of a [`crate::service::Service`] that describe its last update.
#[derive(Default)]
pub(super) struct LastUpdate {
    pub(super) changed: Vec<Changed>,
    pub(super) changed_parts: Vec<SpecPart>,
    pub(super) edits: Vec<Edit>,
    pub(super) replaced_configs: Vec<ConfigFile>,
    pub(super) previous_command: Vec<String>,
    pub(super) previous_hostname: Option<String>,
    pub(super) previous_image: Option<String>,
    pub(super) previous_template: Option<u64>,
}

impl LastUpdate {
    pub(super) fn compare(
        previous: Digested<PreviousSpec>,
        current: &Digested<Spec>,
        template: &TaskTemplate,
    ) -> Self {
        let changed_parts = current.parts_changed_since(&previous);
        let old_template = previous.fields.task_template;
        let old = old_template.container_spec;
        let new = &template.container_spec;
        let old_values =
            old.displayed_values(&previous.fields.labels, &old_template.resources.limits);
        let new_values = new.displayed_values(&current.fields.labels, &template.resources.limits);

        Self {
            changed: new.changed_since(&old),
            changed_parts,
            edits: diff_values(old_values, new_values),
            replaced_configs: removed_configs(&old.configs, &new.configs),
            previous_command: [old.command, old.args].concat(),
            previous_hostname: old.hostname,
            previous_image: Some(old.image),
            previous_template: previous.template.digest,
        }
    }
}

/// Lists the removed values first, and then the added and changed ones.
fn diff_values(mut before: BTreeMap<String, String>, now: BTreeMap<String, String>) -> Vec<Edit> {
    let mut added_or_changed = Vec::new();
    for (name, new) in now {
        let old = before.remove(&name);
        if old.as_ref() != Some(&new) {
            added_or_changed.push(Edit {
                name,
                old,
                new: Some(new),
            });
        }
    }

    let removed = before.into_iter().map(|(name, old)| Edit {
        name,
        old: Some(old),
        new: None,
    });
    removed.chain(added_or_changed).collect()
}

fn removed_configs(before: &[Reference], now: &[Reference]) -> Vec<ConfigFile> {
    before
        .iter()
        .filter(|old| now.iter().all(|config| config.name != old.name))
        .filter_map(config_file)
        .collect()
}

impl ContainerSpec {
    /// The values that a report of the update shows, by name: the labels other than Docker's own, the variables, the image, and the
    /// settings that differ from their defaults.
    fn displayed_values(
        &self,
        labels: &BTreeMap<String, String>,
        limits: &Amount,
    ) -> BTreeMap<String, String> {
        let mut values = labels.clone();
        values.retain(|name, _| !name.starts_with("com.docker."));
        values.extend(self.env.iter().map(|variable| split_variable(variable)));
        let image_without_digest = self.image.split('@').next().unwrap_or_default();
        values.insert("image".to_owned(), image_without_digest.to_owned());
        values.extend(self.overrides(limits));
        values
    }

    fn changed_since(&self, previous: &Self) -> Vec<Changed> {
        let now = self.compared_settings();
        let before = previous.compared_settings();
        // A changed setting differs twice, with its old and its new value. The set lists it once.
        let changed: BTreeSet<_> = now
            .symmetric_difference(&before)
            .map(|(setting, _)| setting.clone())
            .collect();
        changed.into_iter().collect()
    }

    /// The settings that the program in the container depends on. Each value is a text that serves only for comparison.
    fn compared_settings(&self) -> BTreeSet<(Changed, String)> {
        let mut settings = BTreeSet::from([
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
        ]);

        for variable in &self.env {
            let (name, value) = split_variable(variable);
            settings.insert((Changed::Variable(name), value));
        }
        settings.extend(
            self.secrets
                .iter()
                .map(|secret| file_setting("/run/secrets", secret)),
        );
        settings.extend(self.configs.iter().map(|config| file_setting("/", config)));
        settings.extend(self.mounts.iter().map(mount_setting));
        for (key, value) in self.other_settings() {
            settings.insert((Changed::Setting(key.to_owned()), value.to_string()));
        }
        settings
    }
}

fn file_setting(folder: &str, Reference { name, file }: &Reference) -> (Changed, String) {
    let path = Path::new(folder).join(&file.name).display().to_string();
    let value = format!("{name} {}:{} {}", file.uid, file.gid, file.mode);
    (Changed::File(path), value)
}

fn mount_setting(mount: &MountSpec) -> (Changed, String) {
    let driver = &mount.volume_options.driver_config;
    let value = json!([
        mount.kind,
        mount.source,
        mount.read_only,
        driver.name,
        driver.options,
        mount.tmpfs_options.size_bytes
    ]);
    (Changed::File(mount.target.clone()), value.to_string())
}
