//! ClickHouse, whose replicas fetch data from each other, and its Keeper.

use super::{is_peer_host, is_wildcard};
use crate::app::program::{Config, Endpoint, HostSetting, Program, Version};
use crate::app::settings::Settings;

pub(in crate::app) const CLICKHOUSE: Program = Program {
    name: "clickhouse",
    title: "ClickHouse",
    images: &["clickhouse-server", "clickhouse", "clickhouse-keeper"],
    signature_vars: &[],
    files: &[
        "/etc/clickhouse-server/config.xml",
        "/etc/clickhouse-server/config.d/config.xml",
        "/etc/clickhouse-server/config.d/cluster.xml",
        "/etc/clickhouse-keeper/keeper_config.xml",
    ],
    keys: &[
        "interserver_http_host",
        "interserver_http_port",
        "listen_host",
        "host",
        "hostname",
        "server_id",
    ],
    read: read_config,
};

/// A replica registers `interserver_http_host` in Keeper, else its own hostname.
fn read_config(settings: &Settings, _: Version) -> Config {
    let settings_named = |name: &'static str| {
        settings
            .entries
            .iter()
            .filter(move |setting| setting.name == name)
    };

    // `listen_host` may be repeated. If one entry is a wildcard, the others restrict nothing.
    let listens_everywhere =
        settings_named("listen_host").any(|setting| is_wildcard(&setting.value));
    let hosts = if listens_everywhere {
        Vec::new()
    } else {
        settings_named("listen_host").collect()
    };
    let server_endpoints = hosts.into_iter().map(|setting| Endpoint {
        what: "server".into(),
        bind: Some(HostSetting::of(setting)),
        advertise: None,
        port: Some(9000),
    });

    let replica_endpoint = settings
        .value(&["interserver_http_host"])
        .map(|setting| Endpoint {
            what: "port for replicas".into(),
            bind: None,
            advertise: Some(HostSetting::of(setting)),
            port: settings.port(&["interserver_http_port"]).or(Some(9009)),
        });

    // `<host>` names a replica or a Keeper to connect to, and `<hostname>` a member of Keeper's own cluster.
    let peers: Vec<String> = settings_named("host")
        .chain(settings_named("hostname"))
        .map(|setting| setting.value.clone())
        .filter(|host| is_peer_host(host))
        .collect();

    Config {
        clustered: !peers.is_empty(),
        endpoints: server_endpoints.chain(replica_endpoint).collect(),
        identity: settings.value(&["server_id"]).cloned(),
        peers,
        ..Config::default()
    }
}
