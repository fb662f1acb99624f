//! Which parts differ between two specifications of a service.

use super::template::Template;
use super::values::is_set;
use crate::cluster::service::SpecPart;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

/// The keys that lead to each part.
const PARTS: [(SpecPart, &[&str]); 13] = [
    (SpecPart::Replicas, &["Mode"]),
    (SpecPart::Ports, &["EndpointSpec", "Ports"]),
    (SpecPart::EndpointMode, &["EndpointSpec", "Mode"]),
    (SpecPart::Labels, &["Labels"]),
    (
        SpecPart::ContainerLabels,
        &["TaskTemplate", "ContainerSpec", "Labels"],
    ),
    (SpecPart::Networks, &["TaskTemplate", "Networks"]),
    (SpecPart::Placement, &["TaskTemplate", "Placement"]),
    (SpecPart::Resources, &["TaskTemplate", "Resources"]),
    (SpecPart::RestartPolicy, &["TaskTemplate", "RestartPolicy"]),
    (
        SpecPart::StopGracePeriod,
        &["TaskTemplate", "ContainerSpec", "StopGracePeriod"],
    ),
    (SpecPart::Logging, &["TaskTemplate", "LogDriver"]),
    (SpecPart::UpdateConfig, &["UpdateConfig"]),
    (SpecPart::RollbackConfig, &["RollbackConfig"]),
];

/// The fields of a specification that are read, and digests of the parts that are compared.
#[derive(Default, Deserialize)]
#[serde(try_from = "Value", bound = "T: DeserializeOwned")]
pub(super) struct Digested<T> {
    pub(super) fields: T,
    pub(super) template: Template,
    /// The digest of each part in the order of [`PARTS`], or `None` if the part is not set.
    parts: [Option<u64>; PARTS.len()],
}

impl<T: DeserializeOwned> TryFrom<Value> for Digested<T> {
    type Error = serde_json::Error;

    fn try_from(spec: Value) -> Result<Self, Self::Error> {
        let parts = PARTS.map(|(_, keys)| {
            let part = keys.iter().fold(&spec, |value, key| &value[key]);
            is_set(part).then(|| normalised_digest(part))
        });
        Ok(Self {
            parts,
            template: Template::deserialize(&spec["TaskTemplate"])?,
            fields: serde_json::from_value(spec)?,
        })
    }
}

impl<T> Digested<T> {
    pub(super) fn parts_changed_since<P>(&self, previous: &Digested<P>) -> Vec<SpecPart> {
        PARTS
            .iter()
            .enumerate()
            .filter(|(index, _)| self.parts[*index] != previous.parts[*index])
            .map(|(_, (part, _keys))| *part)
            .collect()
    }
}

/// A digest that ignores empty settings and the order of lists, because clients differ in those.
fn normalised_digest(value: &Value) -> u64 {
    let mut hasher = DefaultHasher::new();
    match value {
        Value::Object(entries) => {
            for (key, entry) in entries.iter().filter(|(_, entry)| is_set(entry)) {
                (key, normalised_digest(entry)).hash(&mut hasher);
            }
        }
        // The sum of the digests is the same in any order.
        Value::Array(items) => items
            .iter()
            .map(normalised_digest)
            .fold(0, u64::wrapping_add)
            .hash(&mut hasher),
        scalar => scalar.hash(&mut hasher),
    }
    hasher.finish()
}
