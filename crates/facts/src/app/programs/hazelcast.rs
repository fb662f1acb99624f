//! Hazelcast.

use super::parse_hosts;
use crate::app::program::{Config, Endpoint, HostSetting, Program, Requirement, Version, host_of};
use crate::app::settings::{Setting, Settings};

pub(in crate::app) const HAZELCAST: Program = Program {
    name: "hazelcast",
    title: "Hazelcast",
    images: &["hazelcast", "hazelcast-enterprise"],
    signature_vars: &["HZ_NETWORK_PUBLICADDRESS"],
    files: &[
        "/opt/hazelcast/config/hazelcast-docker.xml",
        "/opt/hazelcast/config/hazelcast.yaml",
        "/opt/hazelcast/hazelcast.yaml",
    ],
    keys: &[
        "HZ_NETWORK_PUBLICADDRESS",
        "hazelcast.local.publicAddress",
        "hazelcast.local.localAddress",
        "public-address",
        "HZ_NETWORK_JOIN_TCPIP_MEMBER*",
        "member-list",
        "hazelcast.config",
        "HAZELCAST_CONFIG",
        "HZ_NETWORK_JOIN_*",
    ],
    read: read_config,
};

/// The image's own configuration file, which lets the server detect how to find its peers.
const DEFAULT_FILE: &str = "/opt/hazelcast/config/hazelcast-docker.xml";

/// Without any configuration a server looks for its peers by multicast, except in Kubernetes and some clouds.
fn multicast_requirement(settings: &Settings) -> Option<Requirement> {
    let file_options = ["hazelcast.config", "HAZELCAST_CONFIG"];
    let has_own_configuration = settings.value(&file_options).is_some()
        || settings.beginning("HZ_NETWORK_JOIN_").next().is_some()
        || settings.files.iter().any(|file| file != DEFAULT_FILE);
    if has_own_configuration {
        return None;
    }

    Some(Requirement::Multicast {
        setting: Setting::unset("HZ_NETWORK_JOIN_TCPIP_MEMBERS"),
        fix: "HZ_NETWORK_JOIN_TCPIP_MEMBERS to tasks.NAME, HZ_NETWORK_JOIN_TCPIP_ENABLED to true and \
              HZ_NETWORK_JOIN_AUTODETECTION_ENABLED to false",
        variables: &[
            ("HZ_NETWORK_JOIN_TCPIP_MEMBERS", "tasks.NAME"),
            ("HZ_NETWORK_JOIN_TCPIP_ENABLED", "true"),
            ("HZ_NETWORK_JOIN_MULTICAST_ENABLED", "false"),
        ],
    })
}

fn read_config(settings: &Settings, _: Version) -> Config {
    let public = settings.value(&[
        "hazelcast.local.publicAddress",
        "HZ_NETWORK_PUBLICADDRESS",
        "public-address",
    ]);
    let in_variables = settings
        .beginning("HZ_NETWORK_JOIN_TCPIP_MEMBER")
        .map(|(_, setting)| setting);
    let in_files = settings
        .entries
        .iter()
        .filter(|setting| setting.name == "member-list");

    let mut peers = Vec::new();
    let mut requirements = Vec::new();
    for setting in in_variables.chain(in_files) {
        for host in parse_hosts(&setting.value) {
            peers.push(host.clone());
            requirements.push(Requirement::EachPeer {
                setting: setting.clone(),
                host,
            });
        }
    }
    if peers.is_empty() {
        requirements.extend(multicast_requirement(settings));
    }

    Config {
        clustered: true,
        endpoints: vec![Endpoint {
            what: "member".into(),
            bind: settings
                .value(&["hazelcast.local.localAddress"])
                .map(HostSetting::of),
            advertise: public.map(|setting| HostSetting::host(host_of(&setting.value), setting)),
            port: Some(5701),
        }],
        requirements,
        peers,
        ..Config::default()
    }
}
