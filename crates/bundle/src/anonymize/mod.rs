//! Pseudonyms for identifying data: names of hosts, services, stacks, networks, images and domains, and addresses. The same
//! name always gets the same pseudonym and subnets keep their prefix lengths, so the diagnosis of the bundle does not change.
//! Bundles that are merged into one are anonymised together.

mod address_scanner;
mod addresses;
mod common_names;
mod firewall;
mod hosts;
mod names;
mod replacer;

use crate::json_list;
use crate::withhold::{
    changed_groups, drop_unused_lines, keep_matched_words, note_changes, public_names,
};
use addresses::Addresses;
use names::Names;
use serde::de::IgnoredAny;
use serde_json::Value;
use swarm_facts::artifact::{self, Artifact as _};
use swarm_facts::bundle::{ArtifactStatus, Bundle};
use swarm_facts::messages::edit_under;
use swarm_facts::{FactGroup, GapReason, NodeName};
use swarm_model::program_output::matched_words;

/// The JSON objects under these keys have names as their own keys.
const KEYED_BY_NAME: [&str; 10] = [
    "IndexConfigs",
    "Labels",
    "Networks",
    "Options",
    "Services",
    "named",
    "paths",
    "servers",
    "sizes",
    "variables",
];

/// The pseudonyms for the names and addresses of one or more bundles.
#[derive(Default)]
pub struct Pseudonyms {
    names: Names,
    addresses: Addresses,
}

impl Pseudonyms {
    /// Creates the pseudonyms for a single bundle.
    pub fn of(bundle: &Bundle) -> Self {
        let mut pseudonyms = Self::default();
        pseudonyms.learn(bundle);
        pseudonyms.settle();
        pseudonyms
    }

    /// Learns the names and the subnets of a bundle.
    pub fn learn(&mut self, bundle: &Bundle) {
        let snapshot = swarm_facts::Snapshot::from_bundle(bundle);
        self.names.learn(bundle, &snapshot);
        self.addresses.learn(bundle, &snapshot);
    }

    /// Assigns the pseudonyms. Call this after all bundles have been learned.
    pub fn settle(&mut self) {
        self.names.settle();
    }

    /// Replaces the names and addresses in a text.
    pub fn text(&self, text: &str) -> String {
        self.names.replace_in(&self.addresses.replace_in(text))
    }

    /// Replaces the names and addresses in a bundle.
    pub fn bundle(&self, mut bundle: Bundle) -> Bundle {
        // The `Details` artifact mentions configs and folders whose names cannot be recognized, so it is removed as a whole.
        bundle
            .manifest
            .entries
            .retain(|entry| entry.artifact != artifact::Details::PATH);
        bundle.artifacts.remove(artifact::Details::PATH);
        reduce_output(&mut bundle);

        // Checks of a stack file judge the spelling of names, so pseudonyms may change their results. The original facts are kept
        // to compare the results at the end.
        let original_facts = bundle
            .artifacts
            .contains_key(artifact::Stack::PATH)
            .then(|| swarm_facts::Snapshot::from_bundle(&bundle));

        let manifest = &mut bundle.manifest;
        manifest.host = NodeName(self.text(manifest.host.as_str()));
        manifest.root = manifest.root.as_deref().map(|root| self.text(root));
        for entry in &mut manifest.entries {
            entry.origin = self.text(&entry.origin);
            if let ArtifactStatus::Failed { why } = &mut entry.status {
                self.anonymize_gap(why);
            }
        }
        for (name, content) in &mut bundle.artifacts {
            *content = self.anonymize_artifact(name, content);
        }

        if let Some(original_facts) = original_facts {
            note_changes(
                &original_facts,
                &[FactGroup::Stack].into(),
                &mut bundle,
                &|name| self.text(name),
            );
        }
        bundle
    }

    fn anonymize_artifact(&self, name: &str, content: &[u8]) -> Vec<u8> {
        // The names in a certificate are ids, and any change would break it.
        if name.ends_with(".crt") {
            return content.to_vec();
        }
        if name == artifact::Firewall::PATH {
            return firewall::anonymize_ruleset(content, &self.addresses)
                .unwrap_or_else(|| self.anonymize_bytes(content));
        }
        // Findings quote files by line, so a file must not be reformatted.
        if name.starts_with("files/") {
            return self.anonymize_bytes(content);
        }

        let is_long_list = [artifact::Services::PATH, artifact::Tasks::PATH].contains(&name);
        if is_long_list && let Some(items) = json_list::items::<IgnoredAny>(content) {
            return json_list::joined(
                items
                    .into_iter()
                    .map(|(_, item)| self.anonymize_value(item)),
            );
        }
        self.anonymize_value(content)
    }

    fn anonymize_value(&self, content: &[u8]) -> Vec<u8> {
        match serde_json::from_slice::<Value>(content) {
            Ok(mut value) => {
                self.anonymize_json(&mut value, None);
                serde_json::to_vec(&value).unwrap_or_else(|_| self.anonymize_bytes(content))
            }
            Err(_) => self.anonymize_bytes(content),
        }
    }

    fn anonymize_bytes(&self, content: &[u8]) -> Vec<u8> {
        // Invalid UTF-8 can itself be evidence, so it is kept.
        let mut anonymized = Vec::new();
        for chunk in content.utf8_chunks() {
            anonymized.extend_from_slice(self.text(chunk.valid()).as_bytes());
            anonymized.extend_from_slice(chunk.invalid());
        }
        anonymized
    }

    /// Replaces names and addresses at any depth. `parent_key` is the key that `value` stands under, if any.
    fn anonymize_json(&self, value: &mut Value, parent_key: Option<&str>) {
        match value {
            // Any change would break a PEM certificate.
            Value::String(text) if text.contains("-----BEGIN ") => {}
            Value::String(text) => *text = self.text(text),
            Value::Array(list) => {
                for item in list {
                    self.anonymize_json(item, parent_key);
                }
            }
            // The ruleset of a container or an overlay has its addresses as raw bytes. If it cannot be parsed, it becomes `null`
            // rather than keep them.
            Value::Object(map) if parent_key == Some("firewall") && map.contains_key("tables") => {
                let rules =
                    firewall::anonymize_ruleset(value.to_string().as_bytes(), &self.addresses);
                *value = rules
                    .and_then(|rules| serde_json::from_slice(&rules).ok())
                    .unwrap_or_default();
            }
            Value::Object(map) => {
                let has_names_as_keys = parent_key.is_some_and(|key| KEYED_BY_NAME.contains(&key));
                // An object with `origin` and `value` is a setting of an application. Its `name` is defined by that
                // application and identifies no one, so it is kept.
                let is_setting = map.contains_key("origin") && map.contains_key("value");
                let old = std::mem::take(map);
                for (key, mut value) in old {
                    let is_setting_name = is_setting && key == "name";
                    if !is_setting_name {
                        self.anonymize_json(&mut value, Some(&key));
                    }
                    let key = if has_names_as_keys {
                        self.text(&key)
                    } else {
                        key
                    };
                    map.insert(key, value);
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    /// Anonymizes the message that says why an artifact could not be collected.
    fn anonymize_gap(&self, why: &mut GapReason) {
        match why {
            GapReason::NotAsked { reason: what }
            | GapReason::NotApplicable { reason: what }
            | GapReason::Denied { what }
            | GapReason::Unreachable { what }
            | GapReason::Refused { what, .. }
            | GapReason::Undecidable { what }
            | GapReason::Starting { what }
            | GapReason::Malformed { what, .. } => *what = self.text(what),
            GapReason::TimedOut { .. } => {}
        }
    }
}

/// Keeps less of the output of applications than a plain bundle does: no word of a setting, and no path of the user's URLs.
fn reduce_output(bundle: &mut Bundle) {
    let original = bundle.clone();
    let before = swarm_facts::Snapshot::from_bundle(&original);
    let public = public_names(&original, &before);
    drop_unused_lines(bundle);
    keep_matched_words(bundle, &public);
    for path in [artifact::Request::PATH, artifact::SiteRequests::PATH] {
        if let Some(content) = bundle.artifacts.get_mut(path) {
            edit_under(&["route"], content, &|route| {
                matched_words(route, &|word| public.contains(word))
            });
        }
    }

    let keep_name = str::to_owned;
    note_changes(
        &before,
        &changed_groups(&original, bundle),
        bundle,
        &keep_name,
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_of_a_starting_gap_is_anonymized() {
        let mut pseudonyms = Pseudonyms::default();
        pseudonyms.addresses.add_subnet([10, 20, 7, 9].into(), 16);
        let mut why = GapReason::Starting {
            what: "10.20.7.9 is starting".into(),
        };
        pseudonyms.anonymize_gap(&mut why);
        assert!(!why.to_string().contains("10.20.7.9 "));
    }
}
