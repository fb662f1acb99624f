//! Resources and platforms, which the engine writes in the same way for nodes and for services.

use super::or_default;
use crate::cluster::service::{Platform, Resources};
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Default, Deserialize)]
pub(super) struct PlatformSpec {
    #[serde(rename = "OS", default, deserialize_with = "or_default")]
    os: String,
    #[serde(rename = "Architecture", default, deserialize_with = "or_default")]
    architecture: String,
}

impl From<PlatformSpec> for Platform {
    fn from(spec: PlatformSpec) -> Self {
        Self {
            os: spec.os,
            architecture: spec.architecture,
        }
    }
}

#[derive(Default, Deserialize)]
pub(super) struct Amount {
    #[serde(rename = "NanoCPUs", default, deserialize_with = "or_default")]
    pub(super) nano_cpus: i64,
    #[serde(rename = "MemoryBytes", default, deserialize_with = "or_default")]
    pub(super) memory_bytes: i64,
    #[serde(rename = "GenericResources", default, deserialize_with = "or_default")]
    generic: Vec<Generic>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Generic {
    #[serde(default)]
    discrete_resource_spec: Option<Discrete>,
    #[serde(default)]
    named_resource_spec: Option<Named>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Discrete {
    #[serde(default, deserialize_with = "or_default")]
    kind: String,
    #[serde(default, deserialize_with = "or_default")]
    value: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Named {
    #[serde(default, deserialize_with = "or_default")]
    kind: String,
}

impl Amount {
    /// The generic resources by kind; a named resource counts one.
    pub(super) fn kinds(&self) -> BTreeMap<String, u64> {
        let mut kinds = BTreeMap::new();
        for generic in &self.generic {
            let discrete = generic
                .discrete_resource_spec
                .as_ref()
                .map(|spec| (&spec.kind, spec.value));
            let named = generic
                .named_resource_spec
                .as_ref()
                .map(|spec| (&spec.kind, 1));
            for (kind, count) in discrete.into_iter().chain(named) {
                let sum: &mut u64 = kinds.entry(kind.clone()).or_default();
                *sum = sum.saturating_add(count);
            }
        }
        kinds
    }
}

impl From<Amount> for Resources {
    fn from(amount: Amount) -> Self {
        Self {
            nano_cpus: amount.nano_cpus,
            memory_bytes: amount.memory_bytes,
        }
    }
}
