//! RabbitMQ.

use crate::app::program::{Config, Endpoint, HostSetting, Program, Requirement, Version};
use crate::app::settings::{Setting, Settings};

pub(in crate::app) const RABBITMQ: Program = Program {
    name: "rabbitmq",
    title: "RabbitMQ",
    images: &["rabbitmq"],
    signature_vars: &["RABBITMQ_NODENAME", "RABBITMQ_NODE_NAME"],
    files: &["/etc/rabbitmq/rabbitmq.conf"],
    keys: &[
        "RABBITMQ_NODENAME",
        "RABBITMQ_NODE_NAME",
        "RABBITMQ_CLUSTER_NODE_NAME",
        "RABBITMQ_USE_LONGNAME",
        "cluster_formation.peer_discovery_backend",
        "cluster_formation.classic_config.nodes.*",
    ],
    read: read_config,
};

fn read_config(settings: &Settings, _: Version) -> Config {
    let name = settings.value(&["RABBITMQ_NODENAME", "RABBITMQ_NODE_NAME"]);
    let peers: Vec<String> = settings
        .beginning("cluster_formation.classic_config.nodes.")
        .filter_map(|(_, setting)| node_host(setting))
        .map(str::to_owned)
        .collect();
    let join_setting = settings.value(&[
        "RABBITMQ_CLUSTER_NODE_NAME",
        "cluster_formation.peer_discovery_backend",
    ]);
    let advertise = name.and_then(|name| Some(HostSetting::host(node_host(name)?, name)));

    Config {
        clustered: join_setting.is_some() || !peers.is_empty(),
        endpoints: vec![Endpoint {
            what: "node name".into(),
            bind: None,
            advertise,
            port: Some(25672),
        }],
        requirements: find_requirements(settings, name),
        identity: name.cloned(),
        peers,
        ..Config::default()
    }
}

/// Peers connect to the host in a node name such as `rabbit@host`.
fn node_host(node_name: &Setting) -> Option<&str> {
    node_name.value.split_once('@').map(|(_, host)| host)
}

fn find_requirements(settings: &Settings, node_name: Option<&Setting>) -> Vec<Requirement> {
    let mut requirements = Vec::new();

    // With long names, the node needs a fully qualified host. That is the container's hostname, unless the node name supplies one.
    let has_full_host = node_name
        .and_then(node_host)
        .is_some_and(|host| host.contains('.'));
    if !has_full_host
        && let Some(setting) = settings.first(&["RABBITMQ_USE_LONGNAME"])
        && setting.value.eq_ignore_ascii_case("true")
    {
        requirements.push(Requirement::FullHostname {
            setting: setting.clone(),
        });
    }

    // Discovery by DNS derives a peer's name from its address, for which Docker's DNS server returns the name of the task.
    if let Some(setting) = settings.value(&["cluster_formation.peer_discovery_backend"])
        && matches!(setting.value.as_str(), "dns" | "rabbit_peer_discovery_dns")
    {
        requirements.push(Requirement::TaskName {
            setting: setting.clone(),
        });
    }

    // The default node name contains the hostname, and the data is stored under the node name.
    if node_name.is_none() {
        requirements.push(Requirement::StableHostname {
            data: "/var/lib/rabbitmq",
        });
    }
    requirements
}
