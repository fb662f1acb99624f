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
    read: temporal,
};

/// The image listens only at the address of its hostname, of which a task on two networks has two.
///
/// Source: temporalio/docker-builds `docker/entrypoint.sh`; temporalio/temporal#471.
fn temporal(settings: &Settings, _: Version) -> Config {
    let unset = || Setting::unset("BIND_ON_IP");
    let requirement = settings.value(&["BIND_ON_IP"]).is_none().then(|| Requirement::OneNetwork {
        setting: unset(),
        how: "listens only at the address of its hostname",
        fix: "BIND_ON_IP=0.0.0.0 and, for a single server, TEMPORAL_BROADCAST_ADDRESS=127.0.0.1; or publish its ports with mode: \
              host and attach it to one network",
variables: &[],
        certain: true,
    });
    Config {
        requirements: requirement.into_iter().collect(),
        ..Config::default()
    }
}
