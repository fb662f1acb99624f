//! MongoDB's replica sets.

use crate::app::program::{Config, Endpoint, HostSetting, Program, Version};
use crate::app::settings::Settings;

pub(in crate::app) const MONGODB: Program = Program {
    name: "mongodb",
    title: "MongoDB",
    images: &[
        "mongo",
        "mongodb",
        "mongodb-community-server",
        "percona-server-mongodb",
    ],
    signature_vars: &["MONGODB_REPLICA_SET_NAME", "MONGODB_ADVERTISED_HOSTNAME"],
    files: &[
        "/etc/mongod.conf",
        "/etc/mongo/mongod.conf",
        "/data/configdb/mongod.conf",
    ],
    keys: &[
        "bind_ip",
        "bindIp",
        "replSet",
        "replSetName",
        "MONGODB_REPLICA_SET_NAME",
        "MONGODB_REPLICA_SET_MODE",
        "MONGODB_ADVERTISED_HOSTNAME",
    ],
    read: read_config,
};

/// By default `mongod` listens on localhost, but the official images then pass `--bind_ip_all`.
fn read_config(settings: &Settings, _: Version) -> Config {
    let replica_set = settings.value(&[
        "replSet",
        "replSetName",
        "MONGODB_REPLICA_SET_NAME",
        "MONGODB_REPLICA_SET_MODE",
    ]);

    let server = Endpoint {
        what: "server".into(),
        port: Some(27017),
        ..Endpoint::default()
    };
    let mut endpoints = Vec::new();
    if let Some(setting) = settings.value(&["bind_ip", "bindIp"]) {
        for host in setting.value.split(',') {
            endpoints.push(Endpoint {
                bind: Some(HostSetting::host(host.trim(), setting)),
                ..server.clone()
            });
        }
    }
    if let Some(setting) = settings.value(&["MONGODB_ADVERTISED_HOSTNAME"]) {
        endpoints.push(Endpoint {
            advertise: Some(HostSetting::of(setting)),
            ..server
        });
    }

    Config {
        clustered: replica_set.is_some(),
        endpoints,
        ..Config::default()
    }
}
