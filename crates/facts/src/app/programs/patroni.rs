//! Patroni, which makes a cluster of PostgreSQL servers.

use super::parse_hosts;
use crate::app::program::{Config, Endpoint, HostSetting, Program, Version, host_of};
use crate::app::settings::Settings;

pub(in crate::app) const PATRONI: Program = Program {
    name: "patroni",
    title: "Patroni",
    images: &["patroni", "spilo"],
    signature_vars: &["PATRONI_SCOPE", "PATRONI_NAME"],
    files: &[
        "/etc/patroni.yml",
        "/etc/patroni/patroni.yml",
        "/etc/patroni/config.yml",
    ],
    keys: &[
        "PATRONI_NAME",
        "PATRONI_RESTAPI_CONNECT_ADDRESS",
        "PATRONI_POSTGRESQL_CONNECT_ADDRESS",
        "PATRONI_ETCD_HOSTS",
        "PATRONI_ETCD3_HOSTS",
        "PATRONI_CONSUL_HOST",
        "PATRONI_ZOOKEEPER_HOSTS",
        "name",
        "restapi.connect_address",
        "postgresql.connect_address",
        "etcd.hosts",
        "etcd3.hosts",
    ],
    read: read_config,
};

/// Each member writes its two addresses into the configuration store, where the others read them.
fn read_config(settings: &Settings, _: Version) -> Config {
    let api = advertised_endpoint(
        settings,
        "REST API",
        &["PATRONI_RESTAPI_CONNECT_ADDRESS", "restapi.connect_address"],
        8008,
    );
    let server = advertised_endpoint(
        settings,
        "SQL",
        &[
            "PATRONI_POSTGRESQL_CONNECT_ADDRESS",
            "postgresql.connect_address",
        ],
        5432,
    );
    let store_options = [
        "PATRONI_ETCD3_HOSTS",
        "PATRONI_ETCD_HOSTS",
        "PATRONI_CONSUL_HOST",
        "PATRONI_ZOOKEEPER_HOSTS",
        "etcd3.hosts",
        "etcd.hosts",
    ];

    Config {
        clustered: true,
        endpoints: api.into_iter().chain(server).collect(),
        identity: settings.value(&["PATRONI_NAME", "name"]).cloned(),
        peers: settings
            .list(&store_options)
            .map(|setting| parse_hosts(&setting.value))
            .unwrap_or_default(),
        ..Config::default()
    }
}

fn advertised_endpoint(
    settings: &Settings,
    purpose: &str,
    names: &[&str],
    port: u16,
) -> Option<Endpoint> {
    let setting = settings.value(names)?;
    Some(Endpoint {
        what: purpose.into(),
        bind: None,
        advertise: Some(HostSetting::host(host_of(&setting.value), setting)),
        port: Some(port),
    })
}
