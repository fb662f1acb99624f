//! Kafka.

use super::{is_loopback, is_peer_host};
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
    read: read_config,
};

fn read_config(settings: &Settings, _: Version) -> Config {
    let listeners = find_setting(settings, "listeners", "LISTENERS");
    let advertised = find_setting(settings, "advertised.listeners", "ADVERTISED_LISTENERS");
    let advertised_host = settings.value(&["KAFKA_ADVERTISED_HOST_NAME"]);
    // A cluster is coordinated either by its own controllers (the voters) or by ZooKeeper.
    let peers = find_setting(
        settings,
        "controller.quorum.voters",
        "CONTROLLER_QUORUM_VOTERS",
    )
    .or(find_setting(
        settings,
        "zookeeper.connect",
        "ZOOKEEPER_CONNECT",
    ));
    // A negative ID makes the broker generate one, so it need not be unique.
    let id = find_setting(settings, "node.id", "NODE_ID")
        .or(find_setting(settings, "broker.id", "BROKER_ID"))
        .filter(|id| !id.value.starts_with('-'));

    let mut endpoints = listeners.map(bound_endpoints).unwrap_or_default();
    if let Some(advertised) = advertised {
        endpoints.extend(advertised_endpoints(advertised));
    } else if advertised_host.is_none() {
        endpoints.extend(listeners.and_then(implicitly_advertised_wildcard));
    }
    if let Some(setting) = advertised_host {
        endpoints.push(Endpoint {
            what: "broker".into(),
            advertise: Some(HostSetting::of(setting)),
            ..Endpoint::default()
        });
    }

    let mut malformed = Vec::new();
    malformed.extend(peers.and_then(|voters| voters_on_loopback(voters, id)));
    malformed.extend(listeners.and_then(find_listener_without_port));
    malformed.extend(advertised.and_then(find_listener_without_port));

    let mut requirements = Vec::new();
    if let (Some(listeners), Some(advertised)) = (listeners, advertised) {
        requirements.extend(listener_requirements(listeners, advertised));
    }
    requirements.extend(common_id_requirement(settings));

    Config {
        // A single broker serves others, too.
        clustered: true,
        endpoints,
        malformed,
        requirements,
        identity: id.cloned(),
        peers: peers.map(peer_hosts).unwrap_or_default(),
        ..Config::default()
    }
}

/// The images write their variables into server.properties, so a variable takes precedence over the property.
fn find_setting<'a>(settings: &'a Settings, property: &str, variable: &str) -> Option<&'a Setting> {
    settings.value(&[
        &format!("KAFKA_{variable}"),
        &format!("KAFKA_CFG_{variable}"),
        property,
    ])
}

/// Splits `NAME://host:port,...` into names and addresses.
fn split_listeners(setting: &Setting) -> impl Iterator<Item = (&str, &str)> {
    setting
        .value
        .split(',')
        .filter_map(|listener| listener.trim().split_once("://"))
}

fn listener_ports(setting: &Setting) -> impl Iterator<Item = (&str, u16)> {
    split_listeners(setting).filter_map(|(name, address)| Some((name, port_of(address)?)))
}

fn bound_endpoints(listeners: &Setting) -> Vec<Endpoint> {
    split_listeners(listeners)
        .map(|(_, address)| Endpoint {
            what: "listener".into(),
            bind: Some(HostSetting::host(host_of(address), listeners)),
            advertise: None,
            port: port_of(address),
        })
        .collect()
}

fn advertised_endpoints(advertised: &Setting) -> Vec<Endpoint> {
    // A loopback listener is fine as long as there is also one that the cluster can reach.
    let is_all_loopback =
        split_listeners(advertised).all(|(_, address)| is_loopback(host_of(address)));

    split_listeners(advertised)
        .filter(|(_, address)| is_all_loopback || !is_loopback(host_of(address)))
        .map(|(_, address)| Endpoint {
            what: "listener".into(),
            bind: None,
            advertise: Some(HostSetting::host(host_of(address), advertised)),
            port: port_of(address),
        })
        .collect()
}

/// By default a broker advertises the addresses of its listeners, but it refuses to advertise `0.0.0.0`.
fn implicitly_advertised_wildcard(listeners: &Setting) -> Option<Endpoint> {
    let listener = listeners
        .value
        .split(',')
        // Controller listeners are left out, because the broker does not advertise them to clients.
        .find(|listener| !listener.contains("CONTROLLER") && listener.contains("://0.0.0.0:"))?;
    Some(Endpoint {
        what: "listener".into(),
        bind: None,
        advertise: Some(HostSetting::host("0.0.0.0", listeners)),
        port: port_of(listener),
    })
}

/// The hosts in a list of voters (`id@host:port`) or of ZooKeeper servers (`host:port/chroot`).
fn peer_hosts(peers: &Setting) -> Vec<String> {
    let mut hosts = Vec::new();
    for peer in peers.value.split(',') {
        let without_chroot = peer.split('/').next().unwrap_or_default();
        let host = host_of(without_chroot.rsplit('@').next().unwrap_or_default());
        if is_peer_host(host) {
            hosts.push(host.to_owned());
        }
    }
    hosts
}

/// Pairs each advertised port with the port that the same listener binds.
fn listener_requirements(listeners: &Setting, advertised: &Setting) -> Vec<Requirement> {
    let bound: Vec<_> = listener_ports(listeners).collect();
    let mut requirements = Vec::new();
    for (name, advertises) in listener_ports(advertised) {
        if let Some(&(_, listens)) = bound.iter().find(|(other, _)| *other == name) {
            requirements.push(Requirement::Listener {
                setting: advertised.clone(),
                name: name.to_owned(),
                listens,
                advertises,
            });
        }
    }
    requirements
}

/// A listener without `:PORT`. An address with a variable or template is not judged.
fn find_listener_without_port(setting: &Setting) -> Option<Malformed> {
    let (name, _) = split_listeners(setting).find(|(_, address)| is_bare_host(address))?;
    Some(Malformed {
        setting: setting.clone(),
        why: format!("cannot parse its listener {name}, which does not end with :PORT"),
        meant: None,
        advice: format!("write {name}://HOST:PORT, or {name}://:PORT without a host"),
    })
}

fn is_bare_host(address: &str) -> bool {
    !address.is_empty()
        && address
            .chars()
            .all(|char| matches!(char, 'a'..='z' | '0'..='9' | '.' | '-'))
}

/// Detects several controllers that are listed at a loopback address.
fn voters_on_loopback(voters: &Setting, id: Option<&Setting>) -> Option<Malformed> {
    let hosts = voters
        .value
        .split(',')
        .filter_map(|voter| Some(host_of(voter.split_once('@')?.1)));
    // One loopback entry may be the controller's own. But a template in the ID, such as `{{.Task.Slot}}`, means that several tasks
    // share this list, and then even one is wrong.
    let is_shared_list = id.is_some_and(|id| id.value.contains("{{"));
    let allowed_loopbacks = if is_shared_list { 0 } else { 1 };
    if hosts.filter(|host| is_loopback(host)).count() <= allowed_loopbacks {
        return None;
    }

    Some(Malformed {
        setting: voters.clone(),
        why: "lists all controllers at its own loopback address and reaches only itself".into(),
        meant: None,
        advice:
            "list each controller by a name that leads to it, such as 1@controller-1:9093,2@controller-2:9093"
                .into(),
    })
}

/// Unless a cluster ID is set, Bitnami's image generates a different one for each controller.
fn common_id_requirement(settings: &Settings) -> Option<Requirement> {
    let voters = settings.value(&["KAFKA_CFG_CONTROLLER_QUORUM_VOTERS"])?;
    let has_cluster_id = settings
        .value(&["KAFKA_KRAFT_CLUSTER_ID", "KAFKA_CLUSTER_ID"])
        .is_some();
    let has_several_controllers = voters.value.contains(',');
    (has_several_controllers && !has_cluster_id).then(|| Requirement::CommonId {
        setting: Setting::unset("KAFKA_KRAFT_CLUSTER_ID"),
    })
}
