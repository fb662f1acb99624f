//! Akka and Pekko, libraries with which Java programs form clusters.

use super::{is_peer_host, url_host_and_port};
use crate::app::program::{Config, Endpoint, HostSetting, Program, Version};
use crate::app::settings::{Setting, Settings};

pub(in crate::app) const AKKA: Program = Program {
    name: "akka",
    title: "Akka",
    images: &[],
    // A library has no image, so it is recognised by the properties in the command or the variables.
    signature_vars: &[
        "akka.remote.artery.canonical.hostname",
        "akka.remote.netty.tcp.hostname",
        "akka.cluster.seed-nodes.0",
        "pekko.remote.artery.canonical.hostname",
        "pekko.cluster.seed-nodes.0",
        "CONFIG_FORCE_akka_remote_artery_canonical_hostname",
        "CONFIG_FORCE_akka_remote_netty_tcp_hostname",
        "CONFIG_FORCE_pekko_remote_artery_canonical_hostname",
    ],
    files: &[],
    keys: &[
        "akka.remote.*",
        "akka.cluster.seed-nodes.*",
        "pekko.remote.*",
        "pekko.cluster.seed-nodes.*",
        "CONFIG_FORCE_akka_remote_*",
        "CONFIG_FORCE_akka_cluster_seed__nodes_*",
        "CONFIG_FORCE_pekko_remote_*",
        "CONFIG_FORCE_pekko_cluster_seed__nodes_*",
    ],
    read: read_config,
};

/// Each node binds its canonical host unless another one is set to bind, and accepts only messages for exactly that host.
fn read_config(settings: &Settings, _: Version) -> Config {
    let canonical = find_remote_setting(
        settings,
        &["artery.canonical.hostname", "netty.tcp.hostname"],
    );
    let bound = find_remote_setting(
        settings,
        &["artery.bind.hostname", "netty.tcp.bind-hostname"],
    );
    let port = find_remote_setting(settings, &["artery.canonical.port", "netty.tcp.port"])
        .and_then(|port| port.value.parse().ok());
    let peers: Vec<String> = settings
        .entries
        .iter()
        .filter(|setting| property_path(&setting.name).contains("seed-nodes."))
        .map(seed_host)
        .collect();

    Config {
        clustered: !peers.is_empty(),
        endpoints: vec![Endpoint {
            what: "remoting".into(),
            bind: bound.or(canonical).and_then(literal_host),
            advertise: canonical.and_then(literal_host),
            port: port.or(Some(25520)),
        }],
        peers: peers
            .into_iter()
            .filter(|host| is_peer_host(host))
            .collect(),
        ..Config::default()
    }
}

/// Skips placeholders such as `<getHostAddress>`, which is the container's own address.
fn literal_host(setting: &Setting) -> Option<HostSetting> {
    (!setting.value.starts_with('<')).then(|| HostSetting::of(setting))
}

/// Finds the first of `names` under `akka.remote` or `pekko.remote` that has a value.
fn find_remote_setting<'a>(settings: &'a Settings, names: &[&str]) -> Option<&'a Setting> {
    names.iter().find_map(|name| {
        settings
            .entries
            .iter()
            .rfind(|setting| !setting.value.is_empty() && is_remote_setting(setting, name))
    })
}

fn is_remote_setting(setting: &Setting, name: &str) -> bool {
    property_path(&setting.name)
        .split_once(".remote.")
        .is_some_and(|(_, rest)| rest == name)
}

/// The path of a setting; a variable writes `_` for a dot and `__` for a hyphen.
fn property_path(name: &str) -> String {
    match name.strip_prefix("CONFIG_FORCE_") {
        Some(name) => name.replace("__", "-").replace('_', "."),
        None => name.to_owned(),
    }
}

/// The host of `akka://system@host:port`.
fn seed_host(setting: &Setting) -> String {
    let address = setting.value.rsplit('@').next().unwrap_or_default();
    url_host_and_port(address).0.to_owned()
}
