//! Kafka.

use super::{is_loopback, is_name};
use crate::app::program::{
    Config, Endpoint, HostSetting, Malformed, Program, Requirement, Version, host_of, port_of,
};
use crate::app::settings::{Setting, Settings};

pub(in crate::app) const KAFKA: Program = Program {
    name: "kafka",
    title: "Kafka",
    images: &["kafka", "cp-kafka", "cp-server"],
    signature_vars: &[
        "KAFKA_ADVERTISED_LISTENERS",
        "KAFKA_CFG_ADVERTISED_LISTENERS",
        "KAFKA_CFG_LISTENERS",
        "KAFKA_ADVERTISED_HOST_NAME",
    ],
    files: &[
        "/opt/kafka/config/server.properties",
        "/opt/bitnami/kafka/config/server.properties",
        "/etc/kafka/kafka.properties",
        "/etc/kafka/server.properties",
    ],
    keys: &[
        "listeners",
        "advertised.listeners",
        "node.id",
        "broker.id",
        "controller.quorum.voters",
        "controller.quorum.bootstrap.servers",
        "zookeeper.connect",
        "KAFKA_LISTENERS",
        "KAFKA_ADVERTISED_LISTENERS",
        "KAFKA_ADVERTISED_HOST_NAME",
        "KAFKA_NODE_ID",
        "KAFKA_BROKER_ID",
        "KAFKA_CONTROLLER_QUORUM_VOTERS",
        "KAFKA_ZOOKEEPER_CONNECT",
        "KAFKA_CFG_LISTENERS",
        "KAFKA_CFG_ADVERTISED_LISTENERS",
        "KAFKA_CFG_NODE_ID",
        "KAFKA_CFG_BROKER_ID",
        "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS",
        "KAFKA_CFG_ZOOKEEPER_CONNECT",
        "KAFKA_KRAFT_CLUSTER_ID",
        "KAFKA_CLUSTER_ID",
    ],
    read: kafka,
};

fn kafka(settings: &Settings, _: Version) -> Config {
    // The image writes the variables into the file, so they count before it is read.
    let of = |name: &str, variable: &str| {
        let names = [
            format!("KAFKA_{variable}"),
            format!("KAFKA_CFG_{variable}"),
            name.to_owned(),
        ];
        settings
            .value(&names.each_ref().map(String::as_str))
            .cloned()
    };
    let listeners = of("listeners", "LISTENERS");
    let advertised = of("advertised.listeners", "ADVERTISED_LISTENERS");
    let peers = of("controller.quorum.voters", "CONTROLLER_QUORUM_VOTERS")
        .or(of("zookeeper.connect", "ZOOKEEPER_CONNECT"));
    let parts = |setting: &Option<Setting>| -> Vec<String> {
        let text = setting
            .as_ref()
            .map(|setting| setting.value.clone())
            .unwrap_or_default();
        let pairs = text
            .split(',')
            .filter_map(|part| part.trim().split_once("://"));
        pairs.map(|(_, rest)| rest.to_owned()).collect()
    };
    let configured = parts(&advertised);
    // A listener for the host itself is right beside one for the cluster; it is wrong where all are so.
    let reachable = configured.iter().any(|rest| !is_loopback(host_of(rest)));
    let mut endpoints = Vec::new();
    for rest in parts(&listeners) {
        endpoints.extend(listeners.as_ref().map(|setting| Endpoint {
            what: "listener".into(),
            bind: Some(HostSetting::host(host_of(&rest), setting)),
            advertise: None,
            port: port_of(&rest),
        }));
    }
    for rest in configured {
        let host = host_of(&rest);
        if !reachable || !is_loopback(host) {
            endpoints.extend(advertised.as_ref().map(|setting| Endpoint {
                what: "listener".into(),
                bind: None,
                advertise: Some(HostSetting::host(host, setting)),
                port: port_of(&rest),
            }));
        }
    }
    let named = settings.value(&["KAFKA_ADVERTISED_HOST_NAME"]);
    // By default a broker advertises where it listens, and it refuses to advertise `0.0.0.0`.
    let listening = if advertised.is_none() && named.is_none() {
        listeners.as_ref()
    } else {
        None
    };
    let wild = |part: &str| !part.contains("CONTROLLER") && part.contains("://0.0.0.0:");
    endpoints.extend(
        listening
            .filter(|setting| setting.value.split(',').any(wild))
            .map(|setting| Endpoint {
                what: "listener".into(),
                bind: None,
                advertise: Some(HostSetting::host("0.0.0.0", setting)),
                port: setting
                    .value
                    .split(',')
                    .find(|part| wild(part))
                    .and_then(port_of),
            }),
    );
    endpoints.extend(named.map(|setting| Endpoint {
        what: "broker".into(),
        advertise: Some(HostSetting::of(setting)),
        ..Endpoint::default()
    }));
    let hosts = peers
        .as_ref()
        .map(|setting| setting.value.as_str())
        .unwrap_or_default()
        .split(',');
    let id = of("node.id", "NODE_ID").or(of("broker.id", "BROKER_ID"));
    let id = id.filter(|setting| !setting.value.starts_with('-'));
    Config {
        // A single broker serves others, too.
        clustered: true,
        endpoints,
        malformed: peers
            .as_ref()
            .and_then(|voters| voters_on_loopback(voters, id.as_ref()))
            .into_iter()
            .chain(listeners.iter().chain(&advertised).filter_map(without_port))
            .collect(),
        requirements: own_listeners(listeners.as_ref(), advertised.as_ref())
            .into_iter()
            .chain(common_id(settings))
            .collect(),
        identity: id,
        peers: hosts
            .map(|it| {
                host_of(
                    it.split('/')
                        .next()
                        .unwrap_or_default()
                        .rsplit('@')
                        .next()
                        .unwrap_or_default(),
                )
                .to_owned()
            })
            .filter(|it| is_name(it))
            .collect(),
        ..Config::default()
    }
}

/// Each listener that advertises a port, with the port on which it listens.
fn own_listeners(listeners: Option<&Setting>, advertised: Option<&Setting>) -> Vec<Requirement> {
    let ports = |setting: &Setting| -> Vec<(String, u16)> {
        let parts = setting
            .value
            .split(',')
            .filter_map(|part| part.trim().split_once("://"));
        parts
            .filter_map(|(name, rest)| Some((name.to_owned(), port_of(rest)?)))
            .collect()
    };
    let (Some(listeners), Some(setting)) = (listeners, advertised) else {
        return Vec::new();
    };
    let listening = ports(listeners);
    let of_listener = |(name, advertises): (String, u16)| {
        let listens = listening.iter().find(|(other, _)| *other == name)?.1;
        Some(Requirement::Listener {
            setting: setting.clone(),
            name,
            listens,
            advertises,
        })
    };
    ports(setting).into_iter().filter_map(of_listener).collect()
}

/// A listener without `:PORT`. An address with a variable or template is not judged.
fn without_port(setting: &Setting) -> Option<Malformed> {
    let is_plain = |address: &str| {
        !address.is_empty()
            && address.chars().all(|char| {
                char.is_ascii_lowercase() || char.is_ascii_digit() || ".-".contains(char)
            })
    };
    let mut listeners = setting
        .value
        .split(',')
        .filter_map(|part| part.trim().split_once("://"));
    let (name, _) = listeners.find(|(_, address)| is_plain(address))?;
    Some(Malformed {
        setting: setting.clone(),
        why: format!("cannot parse its listener {name}, which does not end with :PORT"),
        meant: None,
        advice: format!("write {name}://HOST:PORT, or {name}://:PORT without a host"),
    })
}

/// Controllers that are all listed at the address of the reader itself, although there are several.
fn voters_on_loopback(voters: &Setting, id: Option<&Setting>) -> Option<Malformed> {
    let hosts = voters
        .value
        .split(',')
        .filter_map(|voter| Some(host_of(voter.split_once('@')?.1)));
    let most = usize::from(id.is_none_or(|id| !id.value.contains("{{")));
    (hosts.filter(|host| is_loopback(host)).count() > most).then(|| Malformed {
        setting: voters.clone(),
        why: "lists all controllers at its own loopback address and reaches only itself".into(),
        meant: None,
        advice:
            "list each controller by a name that leads to it, such as 1@controller-1:9093,2@controller-2:9093"
                .into(),
    })
}

/// The image of Bitnami gives each controller a cluster ID of its own where none is set.
fn common_id(settings: &Settings) -> Option<Requirement> {
    let voters = settings.value(&["KAFKA_CFG_CONTROLLER_QUORUM_VOTERS"])?;
    let is_set = settings
        .value(&["KAFKA_KRAFT_CLUSTER_ID", "KAFKA_CLUSTER_ID"])
        .is_some();
    (voters.value.contains(',') && !is_set).then(|| Requirement::CommonId {
        setting: Setting::unset("KAFKA_KRAFT_CLUSTER_ID"),
    })
}
