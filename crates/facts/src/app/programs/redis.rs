//! Redis and Valkey: clusters, and replicas with Sentinel.

use super::{is_name, is_wildcard};
use crate::app::program::{
    Config, Endpoint, HostSetting, Malformed, Program, Requirement, Version, host_of,
};
use crate::app::settings::{Origin, Setting, Settings};
use std::collections::BTreeSet;

pub(in crate::app) const REDIS: Program = Program {
    name: "redis",
    title: "Redis",
    images: &[
        "redis",
        "redis-cluster",
        "redis-sentinel",
        "redis-stack-server",
        "valkey",
        "valkey-cluster",
    ],
    signature_vars: &[
        "REDIS_CLUSTER_ANNOUNCE_IP",
        "REDIS_CLUSTER_ANNOUNCE_HOSTNAME",
        "REDIS_REPLICA_IP",
    ],
    files: &[
        "/usr/local/etc/redis/redis.conf",
        "/etc/redis/redis.conf",
        "/etc/redis.conf",
    ],
    keys: &[
        "bind",
        "port",
        "cluster-enabled",
        "cluster-announce-ip",
        "cluster-announce-hostname",
        "replica-announce-ip",
        "slave-announce-ip",
        "replicaof",
        "slaveof",
        "REDIS_CLUSTER_ANNOUNCE_IP",
        "REDIS_CLUSTER_ANNOUNCE_HOSTNAME",
        "REDIS_REPLICA_IP",
        "REDIS_NODES",
        "REDIS_REPLICATION_MODE",
        "REDIS_MASTER_HOST",
        "REDIS_SENTINEL_*",
        "sentinel",
    ],
    read: redis,
};

const SENTINEL_PORT: u16 = 26379;

/// Without an announced address, the primary takes the address that a replica's connection comes from. Behind a VIP
/// that is the balancer's.
fn redis(settings: &Settings, _: Version) -> Config {
    let of_sentinel = of_sentinel(settings);
    let settings = of_sentinel.as_ref().unwrap_or(settings);
    let announced = settings.value(&[
        "cluster-announce-ip",
        "cluster-announce-hostname",
        "replica-announce-ip",
        "slave-announce-ip",
        "REDIS_CLUSTER_ANNOUNCE_IP",
        "REDIS_CLUSTER_ANNOUNCE_HOSTNAME",
        "REDIS_REPLICA_IP",
    ]);
    let of_cluster = settings
        .first(&["cluster-enabled"])
        .is_some_and(|setting| setting.value == "yes");
    let mode = settings
        .first(&["REDIS_REPLICATION_MODE"])
        .map(|setting| setting.value.as_str());
    let of_image = settings.value(&["REDIS_MASTER_HOST"]);
    let of_replica = if matches!(mode, Some("slave" | "replica")) {
        of_image
    } else {
        None
    };
    let primary = settings.value(&["replicaof", "slaveof"]).or(of_replica);
    let is_sentinel = settings.first(&["sentinel"]).is_some()
        || settings.beginning("REDIS_SENTINEL_").next().is_some()
        || (of_image.is_some() && mode.is_none());
    let nodes = settings.value(&["REDIS_NODES"]);
    let port = settings.port(&["port"]).or(Some(if of_sentinel.is_some() {
        SENTINEL_PORT
    } else {
        6379
    }));
    let endpoint = |bind, advertise| Endpoint {
        what: "server".into(),
        bind,
        advertise,
        port,
    };
    // An address that begins with `-` may be missing on the host.
    let bound = settings.value(&["bind"]).into_iter().flat_map(|setting| {
        let addrs = setting
            .value
            .split_whitespace()
            .map(|addr| addr.trim_start_matches('-'));
        addrs
            .map(|addr| HostSetting::host(addr, setting))
            .collect::<Vec<_>>()
    });
    let mut endpoints: Vec<Endpoint> = bound
        .map(|host_setting| endpoint(Some(host_setting), None))
        .collect();
    endpoints.extend(announced.map(|setting| endpoint(None, Some(HostSetting::of(setting)))));
    let sentinel = sentinel_endpoint(settings);
    endpoints.extend(sentinel.clone());
    let listed = nodes
        .map(|setting| setting.value.as_str())
        .unwrap_or_default();
    let direct = if announced.is_none() {
        primary.and_then(|setting| {
        let host = host_of(setting.value.split_whitespace().next()?).to_owned();
        Some(Requirement::DirectConnection {
            setting: setting.clone(),
            host,
            fix: "replica-announce-ip (REDIS_REPLICA_IP) to a unique hostname of the task, or the host of the primary to \
                  tasks.NAME",
        })
    })
    } else {
        None
    };
    let primary = primary
        .and_then(|setting| setting.value.split_whitespace().next())
        .unwrap_or_default();
    let peers = listed.split([' ', ',']).chain([primary]).map(host_of);
    Config {
        clustered: of_cluster
            || announced.is_some()
            || !primary.is_empty()
            || nodes.is_some()
            || sentinel.is_some(),
        endpoints,
        requirements: direct.into_iter().collect(),
        malformed: unresolved_primary(settings).into_iter().collect(),
        is_sentinel,
        peers: peers
            .filter(|host| is_name(host) && !is_wildcard(host))
            .map(str::to_owned)
            .collect(),
        ..Config::default()
    }
}

/// The settings of a Sentinel with a file of its own. It does not read the `redis.conf` that its image may have as well.
fn of_sentinel(settings: &Settings) -> Option<Settings> {
    fn file(setting: &Setting) -> Option<&str> {
        if let Origin::File { path, .. } = &setting.origin {
            Some(path)
        } else {
            None
        }
    }
    let own: BTreeSet<_> = settings
        .entries
        .iter()
        .filter(|entry| entry.name == "sentinel")
        .filter_map(file)
        .collect();
    let entries = settings
        .entries
        .iter()
        .filter(|entry| file(entry).is_none_or(|path| own.contains(path)));
    (!own.is_empty()).then(|| Settings {
        entries: entries.cloned().collect(),
        files: settings.files.clone(),
    })
}

/// The address at which the other Sentinels ask this one for its vote, where one is configured.
fn sentinel_endpoint(settings: &Settings) -> Option<Endpoint> {
    let option = |name: &str, variable: &str| {
        let mut lines = settings
            .entries
            .iter()
            .rev()
            .filter(|setting| setting.name == "sentinel");
        let of_file = lines.find_map(|line| {
            let value = line
                .value
                .strip_prefix(name)?
                .split_whitespace()
                .next()?
                .trim_matches('"')
                .to_owned();
            Some(Setting {
                name: format!("sentinel {name}"),
                value,
                origin: line.origin.clone(),
            })
        });
        settings
            .value(&[variable])
            .cloned()
            .or(of_file)
            .filter(|setting| !setting.value.is_empty())
    };
    let host = option("announce-ip", "REDIS_SENTINEL_ANNOUNCE_IP")?;
    let port = option("announce-port", "REDIS_SENTINEL_ANNOUNCE_PORT")
        .and_then(|port| port.value.parse().ok());
    Some(Endpoint {
        what: "Sentinel".into(),
        bind: None,
        advertise: Some(HostSetting::of(&host)),
        port: port
            .or(settings.port(&["port", "REDIS_SENTINEL_PORT_NUMBER"]))
            .or(Some(SENTINEL_PORT)),
    })
}

/// A primary that Sentinel monitors by its name, which it resolves only with an option.
fn unresolved_primary(settings: &Settings) -> Option<Malformed> {
    let lines = || {
        settings
            .entries
            .iter()
            .filter(|setting| setting.name == "sentinel")
    };
    let resolves = lines().any(|setting| setting.value.trim() == "resolve-hostnames yes");
    let monitored = |value: &str| {
        let host = value.strip_prefix("monitor ")?.split_whitespace().nth(1)?;
        Some(host.to_owned())
            .filter(|host| is_name(host) && host.parse::<std::net::IpAddr>().is_err())
    };
    let (setting, host) =
        lines().find_map(|setting| Some((setting, monitored(&setting.value)?)))?;
    (!resolves).then(|| Malformed {
        setting: setting.clone(),
        why: format!("exits at startup: resolve-hostnames is off, so {host} is not resolved"),
        meant: None,
        advice: "add the line sentinel resolve-hostnames yes above it (from Redis 6.2 on)".into(),
    })
}
