//! Redis and Valkey: clusters, and replicas with Sentinel.

use super::is_peer_host;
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
    read: read_config,
};

const SERVER_PORT: u16 = 6379;
const SENTINEL_PORT: u16 = 26379;

fn read_config(settings: &Settings, _: Version) -> Config {
    let sentinel_settings = settings_of_sentinel_file(settings);
    let default_port = if sentinel_settings.is_some() {
        SENTINEL_PORT
    } else {
        SERVER_PORT
    };
    let settings = sentinel_settings.as_ref().unwrap_or(settings);

    let announced = settings.value(&[
        "cluster-announce-ip",
        "cluster-announce-hostname",
        "replica-announce-ip",
        "slave-announce-ip",
        "REDIS_CLUSTER_ANNOUNCE_IP",
        "REDIS_CLUSTER_ANNOUNCE_HOSTNAME",
        "REDIS_REPLICA_IP",
    ]);
    let is_cluster_enabled = settings
        .first(&["cluster-enabled"])
        .is_some_and(|setting| setting.value == "yes");
    let nodes = settings.value(&["REDIS_NODES"]);
    let primary = find_primary(settings);
    // The value of `replicaof` is `HOST PORT`.
    let primary_address = primary.and_then(|setting| setting.value.split_whitespace().next());
    let sentinel = sentinel_endpoint(settings);
    let clustered = is_cluster_enabled
        || announced.is_some()
        || primary_address.is_some()
        || nodes.is_some()
        || sentinel.is_some();

    let mut endpoints = server_endpoints(settings, announced, default_port);
    endpoints.extend(sentinel);

    // Without an announced address, the primary records the source of a replica's connection. Behind a VIP, that is the load balancer.
    let mut requirements = Vec::new();
    if announced.is_none()
        && let (Some(setting), Some(address)) = (primary, primary_address)
    {
        requirements.push(direct_connection_requirement(setting, address));
    }

    let node_list = nodes.map_or("", |setting| &setting.value);
    let peers = node_list
        .split([' ', ','])
        .chain(primary_address)
        .map(host_of)
        .filter(|host| is_peer_host(host))
        .map(str::to_owned)
        .collect();

    Config {
        clustered,
        endpoints,
        requirements,
        malformed: find_unresolvable_primary(settings).into_iter().collect(),
        is_sentinel: is_sentinel(settings),
        peers,
        ..Config::default()
    }
}

fn direct_connection_requirement(primary: &Setting, address: &str) -> Requirement {
    Requirement::DirectConnection {
        setting: primary.clone(),
        host: host_of(address).to_owned(),
        fix: "replica-announce-ip (REDIS_REPLICA_IP) to a unique hostname of the task, or the host of the primary to \
              tasks.NAME",
    }
}

/// The setting that names the primary, if this server is a replica.
fn find_primary(settings: &Settings) -> Option<&Setting> {
    if let Some(primary) = settings.value(&["replicaof", "slaveof"]) {
        return Some(primary);
    }
    match settings.first(&["REDIS_REPLICATION_MODE"])?.value.as_str() {
        "slave" | "replica" => settings.value(&["REDIS_MASTER_HOST"]),
        _ => None,
    }
}

fn is_sentinel(settings: &Settings) -> bool {
    // A replica names its primary and a replication mode. A Sentinel names only the primary.
    let only_watches_primary = settings.value(&["REDIS_MASTER_HOST"]).is_some()
        && settings.first(&["REDIS_REPLICATION_MODE"]).is_none();
    only_watches_primary
        || settings.first(&["sentinel"]).is_some()
        || settings.beginning("REDIS_SENTINEL_").next().is_some()
}

fn server_endpoints(
    settings: &Settings,
    announced: Option<&Setting>,
    default_port: u16,
) -> Vec<Endpoint> {
    let server = Endpoint {
        what: "server".into(),
        port: settings.port(&["port"]).or(Some(default_port)),
        ..Endpoint::default()
    };

    let mut endpoints = Vec::new();
    if let Some(setting) = settings.value(&["bind"]) {
        for address in setting.value.split_whitespace() {
            // A leading `-` marks an address as optional.
            let host = HostSetting::host(address.trim_start_matches('-'), setting);
            endpoints.push(Endpoint {
                bind: Some(host),
                ..server.clone()
            });
        }
    }
    if let Some(setting) = announced {
        endpoints.push(Endpoint {
            advertise: Some(HostSetting::of(setting)),
            ..server
        });
    }
    endpoints
}

/// The settings of a Sentinel that has its own file, and therefore ignores any `redis.conf` in its image.
fn settings_of_sentinel_file(settings: &Settings) -> Option<Settings> {
    let sentinel_files: BTreeSet<_> = sentinel_lines(settings).filter_map(source_file).collect();
    if sentinel_files.is_empty() {
        return None;
    }

    let mut kept = settings.clone();
    kept.entries
        .retain(|entry| source_file(entry).is_none_or(|path| sentinel_files.contains(path)));
    Some(kept)
}

fn source_file(setting: &Setting) -> Option<&str> {
    match &setting.origin {
        Origin::File { path, .. } => Some(path),
        _ => None,
    }
}

fn sentinel_lines(settings: &Settings) -> impl DoubleEndedIterator<Item = &Setting> {
    settings
        .entries
        .iter()
        .filter(|setting| setting.name == "sentinel")
}

/// Finds an option in its variable, or else in the last line of the form `sentinel NAME VALUE`.
fn find_sentinel_option(settings: &Settings, name: &str, variable: &str) -> Option<Setting> {
    if let Some(setting) = settings.value(&[variable]) {
        return Some(setting.clone());
    }
    sentinel_lines(settings)
        .rev()
        .find_map(|line| parse_sentinel_line(line, name))
        .filter(|setting| !setting.value.is_empty())
}

fn parse_sentinel_line(line: &Setting, name: &str) -> Option<Setting> {
    let value = line.value.strip_prefix(name)?.split_whitespace().next()?;
    Some(Setting {
        name: format!("sentinel {name}"),
        value: value.trim_matches('"').to_owned(),
        origin: line.origin.clone(),
    })
}

/// The configured address at which the other Sentinels ask this one for its vote.
fn sentinel_endpoint(settings: &Settings) -> Option<Endpoint> {
    let host = find_sentinel_option(settings, "announce-ip", "REDIS_SENTINEL_ANNOUNCE_IP")?;
    let port = find_sentinel_option(settings, "announce-port", "REDIS_SENTINEL_ANNOUNCE_PORT")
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

/// The host in `sentinel monitor NAME HOST ...`, unless it is an IP address, a wildcard or `localhost`.
fn monitored_hostname(line: &Setting) -> Option<&str> {
    let host = line
        .value
        .strip_prefix("monitor ")?
        .split_whitespace()
        .nth(1)?;
    (is_peer_host(host) && host.parse::<std::net::IpAddr>().is_err()).then_some(host)
}

/// Sentinel resolves the hostname of a primary only with `resolve-hostnames yes`.
fn find_unresolvable_primary(settings: &Settings) -> Option<Malformed> {
    if sentinel_lines(settings).any(|line| line.value.trim() == "resolve-hostnames yes") {
        return None;
    }

    let (setting, host) =
        sentinel_lines(settings).find_map(|line| Some((line, monitored_hostname(line)?)))?;
    Some(Malformed {
        setting: setting.clone(),
        why: format!("exits at startup: resolve-hostnames is off, so {host} is not resolved"),
        meant: None,
        advice: "add the line sentinel resolve-hostnames yes above it (from Redis 6.2 on)".into(),
    })
}
