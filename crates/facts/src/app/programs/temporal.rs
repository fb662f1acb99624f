//! Temporal.

use crate::app::program::{Config, Program, Requirement, Version};
use crate::app::settings::{Setting, Settings};

pub(in crate::app) const TEMPORAL: Program = Program {
    name: "temporal",
    title: "Temporal",
    images: &["auto-setup"],
    signature_vars: &["TEMPORAL_BROADCAST_ADDRESS", "DYNAMIC_CONFIG_FILE_PATH"],
    files: &[],
    keys: &["BIND_ON_IP", "TEMPORAL_BROADCAST_ADDRESS"],
    read: read_config,
};

/// By default the image listens at only one address of its hostname, but a task on two networks has two.
///
/// Source: temporalio/docker-builds `docker/entrypoint.sh`; temporalio/temporal#471.
fn read_config(settings: &Settings, _: Version) -> Config {
    if settings.value(&["BIND_ON_IP"]).is_some() {
        return Config::default();
    }

    let requirement = Requirement::OneNetwork {
        setting: Setting::unset("BIND_ON_IP"),
        how: "listens only at the address of its hostname",
        fix: "BIND_ON_IP=0.0.0.0 and, for a single server, TEMPORAL_BROADCAST_ADDRESS=127.0.0.1; or publish its ports with mode: \
              host and attach it to one network",
        variables: &[],
        certain: true,
    };
    Config {
        requirements: vec![requirement],
        ..Config::default()
    }
}
