//! Akka and Pekko, libraries with which Java programs form clusters.

use super::{host_of_url, is_name};
use crate::app::program::{Config, Endpoint, HostSetting, Program, Version};
use crate::app::settings::{Setting, Settings};

pub(in crate::app) const AKKA: Program = Program {
    name: "akka",
    title: "Akka",
    images: &[],
    // A program of its own image is known by the properties that its command or its variables set.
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
    read: akka,
};

/// Each node binds its canonical host unless another one is set to bind, and accepts only messages for exactly that host.
fn akka(settings: &Settings, _: Version) -> Config {
    let canonical = named(
        settings,
        &["artery.canonical.hostname", "netty.tcp.hostname"],
    );
    let bound = named(
        settings,
        &["artery.bind.hostname", "netty.tcp.bind-hostname"],
    );
    let port = named(settings, &["artery.canonical.port", "netty.tcp.port"])
        .and_then(|port| port.value.parse().ok());
    let peers: Vec<String> = settings
        .entries
        .iter()
        .filter(|setting| plain(&setting.name).contains("seed-nodes."))
        .map(seed)
        .collect();
    // `<getHostAddress>` is the container's own address.
    let host = |setting: Option<&Setting>| {
        setting
            .filter(|setting| !setting.value.starts_with('<'))
            .map(HostSetting::of)
    };
    Config {
        clustered: !peers.is_empty(),
        endpoints: vec![Endpoint {
            what: "remoting".into(),
            bind: host(bound.or(canonical)),
            advertise: host(canonical),
            port: port.or(Some(25520)),
        }],
        peers: peers.into_iter().filter(|host| is_name(host)).collect(),
        ..Config::default()
    }
}

/// The first of these settings of remoting that has a value.
fn named<'a>(settings: &'a Settings, names: &[&str]) -> Option<&'a Setting> {
    let is = |setting: &&Setting, name: &str| {
        !setting.value.is_empty()
            && plain(&setting.name)
                .split_once(".remote.")
                .is_some_and(|(_, rest)| rest == name)
    };
    names.iter().find_map(|name| {
        settings
            .entries
            .iter()
            .rev()
            .find(|setting| is(setting, name))
    })
}

/// The path of a setting; a variable writes `_` for a dot and `__` for a hyphen.
fn plain(name: &str) -> String {
    match name.strip_prefix("CONFIG_FORCE_") {
        Some(name) => name.replace("__", "-").replace('_', "."),
        None => name.to_owned(),
    }
}

/// The host of `akka://system@host:port`.
fn seed(setting: &Setting) -> String {
    let address = setting.value.rsplit('@').next().unwrap_or_default();
    host_of_url(address).0.to_owned()
}
