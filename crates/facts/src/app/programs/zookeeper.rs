//! ZooKeeper.

use super::is_peer_host;
use crate::app::program::{Config, Endpoint, HostSetting, Malformed, Program, Version, host_of};
use crate::app::settings::{Setting, Settings};

pub(in crate::app) const ZOOKEEPER: Program = Program {
    name: "zookeeper",
    title: "ZooKeeper",
    images: &["zookeeper", "cp-zookeeper"],
    signature_vars: &[
        "ZOO_MY_ID",
        "ZOO_SERVERS",
        "ZOO_SERVER_ID",
        "ZOOKEEPER_SERVER_ID",
        "ZOOKEEPER_SERVERS",
    ],
    files: &[
        "/conf/zoo.cfg",
        "/etc/zookeeper/conf/zoo.cfg",
        "/opt/bitnami/zookeeper/conf/zoo.cfg",
        "/data/myid",
        "/var/lib/zookeeper/myid",
        "/bitnami/zookeeper/data/myid",
        "/var/lib/zookeeper/data/myid",
    ],
    keys: &[
        "server.*",
        "myid",
        "clientPort",
        "clientPortAddress",
        "quorumListenOnAllIPs",
        "ZOO_MY_ID",
        "ZOO_SERVERS",
        "ZOO_SERVER_ID",
        "ZOO_PORT",
        "ZOO_CFG_EXTRA",
        "ZOO_LISTEN_ALLIPS_ENABLED",
        "ZOOKEEPER_SERVER_ID",
        "ZOOKEEPER_SERVERS",
        "ZOOKEEPER_CLIENT_PORT",
        "ZOOKEEPER_QUORUM_LISTEN_ON_ALL_IPS",
    ],
    read: read_config,
};

/// An entry in the list of an ensemble's servers.
struct Server {
    number: String,
    host: String,
    setting: Setting,
}

fn read_config(settings: &Settings, version: Version) -> Config {
    let id = settings.value(&["myid", "ZOO_MY_ID", "ZOO_SERVER_ID", "ZOOKEEPER_SERVER_ID"]);
    let servers = find_servers(settings);

    let mut malformed = Vec::new();
    if let Some(id) = id {
        match servers.iter().find(|server| server.number == id.value) {
            Some(own_entry) => {
                malformed.extend(check_client_port(&own_entry.setting, settings, version))
            }
            None => malformed.extend(describe_unlisted_id(id, &servers)),
        }
    }

    Config {
        clustered: servers.len() > 1,
        endpoints: find_endpoints(settings, id, &servers),
        identity: id.cloned(),
        malformed,
        peers: servers
            .into_iter()
            .map(|server| server.host)
            .filter(|host| is_peer_host(host))
            .collect(),
        ..Config::default()
    }
}

/// A server binds the host of its own entry for elections, unless it is configured to listen on all addresses.
fn find_endpoints(settings: &Settings, id: Option<&Setting>, servers: &[Server]) -> Vec<Endpoint> {
    let binds_own_entry = !listens_on_all_addresses(settings);

    let mut endpoints = Vec::new();
    for server in servers {
        let host = HostSetting::host(&server.host, &server.setting);
        let mut endpoint = Endpoint {
            what: format!("server.{}", server.number),
            ..Endpoint::default()
        };
        match id {
            // The server's own entry is not advertised: no other server reads it, so it may be a wildcard.
            Some(id) if id.value == server.number => {
                endpoint.bind = binds_own_entry.then_some(host)
            }
            Some(_) => endpoint.advertise = Some(host),
            // Without an ID, it is unknown which entry is the server's own.
            None => {}
        }
        endpoints.push(endpoint);
    }

    if let Some(setting) = settings.value(&["clientPortAddress"]) {
        endpoints.push(Endpoint {
            what: "client port".into(),
            bind: Some(HostSetting::of(setting)),
            advertise: None,
            port: settings.port(&["clientPort"]),
        });
    }
    endpoints
}

fn listens_on_all_addresses(settings: &Settings) -> bool {
    let is_enabled = [
        "quorumListenOnAllIPs",
        "ZOO_LISTEN_ALLIPS_ENABLED",
        "ZOOKEEPER_QUORUM_LISTEN_ON_ALL_IPS",
    ]
    .iter()
    .filter_map(|name| settings.first(&[name]))
    .any(|setting| matches!(setting.value.to_lowercase().as_str(), "true" | "yes"));
    is_enabled || extra_config_contains(settings, "quorumListenOnAllIPs=true")
}

fn extra_config_contains(settings: &Settings, text: &str) -> bool {
    settings
        .value(&["ZOO_CFG_EXTRA"])
        .is_some_and(|extra| extra.value.contains(text))
}

/// A server of an ensemble does not start if its ID has no entry.
fn describe_unlisted_id(id: &Setting, servers: &[Server]) -> Option<Malformed> {
    // A single server is no ensemble, and the value of a template is unknown.
    if servers.len() <= 1 || id.value.contains("{{") {
        return None;
    }

    let numbers: Vec<&str> = servers
        .iter()
        .map(|server| server.number.as_str())
        .collect();
    Some(Malformed {
        setting: id.clone(),
        why: format!(
            "is server {}, but its server list has only {}",
            id.value,
            numbers.join(", ")
        ),
        meant: None,
        advice: "set the number of its own entry in the list of servers, or add an entry for it"
            .into(),
    })
}

/// From this version on, the official image opens a client port only if the server's entry names it, as in `zoo1:2888:3888;2181`.
const CLIENT_PORT_IN_ENTRY: (u32, u32) = (3, 5);

/// Detects that the server's own entry in the official image's variable lacks the client port.
fn check_client_port(
    own_entry: &Setting,
    settings: &Settings,
    version: Version,
) -> Option<Malformed> {
    let is_official_image =
        own_entry.name == "ZOO_SERVERS" && own_entry.value.starts_with("server.");
    let has_client_port = own_entry.value.contains(';')
        || settings.value(&["clientPort"]).is_some()
        || extra_config_contains(settings, "clientPort");
    let needs_port_in_entry = version.is_some_and(|version| version >= CLIENT_PORT_IN_ENTRY);
    if has_client_port || !is_official_image || !needs_port_in_entry {
        return None;
    }

    let meant = format!("{};2181", own_entry.value);
    Some(Malformed {
        why: "opens no client port because its own server entry has none".into(),
        advice: format!(
            "replace {} with {meant}, and each entry likewise",
            own_entry.value
        ),
        setting: own_entry.clone(),
        meant: None,
    })
}

/// Finds the servers in the `server.N` settings, or else in the image's variable.
fn find_servers(settings: &Settings) -> Vec<Server> {
    let servers: Vec<_> = settings
        .beginning("server.")
        .map(|(number, setting)| Server {
            number: number.to_owned(),
            host: first_host(&setting.value).to_owned(),
            setting: setting.clone(),
        })
        .collect();
    if !servers.is_empty() {
        return servers;
    }

    let Some(list) = settings.value(&["ZOO_SERVERS", "ZOOKEEPER_SERVERS"]) else {
        return Vec::new();
    };
    // Confluent's image separates the entries with `;`. In `ZOO_SERVERS`, a `;` precedes the client port within an entry.
    let separators: &[char] = match list.name.as_str() {
        "ZOOKEEPER_SERVERS" => &[';'],
        _ => &[',', ' '],
    };
    list.value
        .split(separators)
        .filter(|entry| !entry.trim().is_empty())
        .enumerate()
        .map(|(index, entry)| parse_server(entry, index + 1, list))
        .collect()
}

/// Parses `server.1=a:2888:3888;2181`, `a:2888:3888::1`, or `a:2888:3888`, which is numbered by its position.
fn parse_server(entry: &str, position: usize, list: &Setting) -> Server {
    let assignment = entry
        .trim()
        .strip_prefix("server.")
        .and_then(|rest| rest.split_once('='));
    let (number, address) = if let Some((number, address)) = assignment {
        (number.to_owned(), address)
    } else if let Some((address, number)) = entry.rsplit_once("::") {
        (number.to_owned(), address)
    } else {
        (position.to_string(), entry)
    };

    Server {
        number,
        host: first_host(address).to_owned(),
        setting: Setting {
            value: entry.trim().to_owned(),
            ..list.clone()
        },
    }
}

/// The first host in `a:2888:3888;2181` or `[::1]:2888:3888`. An entry may list several addresses, separated by `|`.
fn first_host(address: &str) -> &str {
    let address = address.trim();
    if address.starts_with('[') {
        host_of(address)
    } else {
        address.split([':', '|', ';']).next().unwrap_or_default()
    }
}
