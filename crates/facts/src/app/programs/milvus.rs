//! Milvus.

use crate::app::program::{Config, Program, Requirement, Version};
use crate::app::settings::Settings;

pub(in crate::app) const MILVUS: Program = Program {
    name: "milvus",
    title: "Milvus",
    images: &["milvus"],
    signature_vars: &[],
    files: &[],
    keys: &["ETCD_ENDPOINTS"],
    read: read_config,
};

/// Each part of a cluster writes the first of its addresses into etcd, where the others read it.
///
/// Source: milvus-io/milvus#17191.
fn read_config(settings: &Settings, _: Version) -> Config {
    let Some(setting) = settings.value(&["ETCD_ENDPOINTS"]) else {
        return Config::default();
    };

    Config {
        clustered: true,
        requirements: vec![Requirement::OneNetwork {
            setting: setting.clone(),
            how: "registers the first of its own addresses in etcd",
            fix: "the published port to mode: host, which adds no network",
            variables: &[],
            certain: true,
        }],
        ..Config::default()
    }
}
