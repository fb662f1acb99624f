//! Hazelcast.

use super::names;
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
    read: hazelcast,
};

/// The configuration of the image, which leaves it to the server how it finds its peers.
const OF_IMAGE: &str = "/opt/hazelcast/config/hazelcast-docker.xml";

/// Without any configuration a server looks for its peers by multicast, except in Kubernetes and some clouds.
fn by_multicast(settings: &Settings) -> Option<Requirement> {
    let configured = ["hazelcast.config", "HAZELCAST_CONFIG"];
    let otherwise = settings.value(&configured).is_some()
        || settings.beginning("HZ_NETWORK_JOIN_").next().is_some()
        || settings.files.iter().any(|file| file != OF_IMAGE);
    let setting = || Setting::unset("HZ_NETWORK_JOIN_TCPIP_MEMBERS");
    (!otherwise).then(|| Requirement::Multicast {
        setting: setting(),
        fix: "HZ_NETWORK_JOIN_TCPIP_MEMBERS to tasks.NAME, HZ_NETWORK_JOIN_TCPIP_ENABLED to true and \
              HZ_NETWORK_JOIN_AUTODETECTION_ENABLED to false",
        variables: &[
            ("HZ_NETWORK_JOIN_TCPIP_MEMBERS", "tasks.NAME"),
            ("HZ_NETWORK_JOIN_TCPIP_ENABLED", "true"),
            ("HZ_NETWORK_JOIN_MULTICAST_ENABLED", "false"),
        ],
    })
}

fn hazelcast(settings: &Settings, _: Version) -> Config {
    let public = settings.value(&[
        "hazelcast.local.publicAddress",
        "HZ_NETWORK_PUBLICADDRESS",
        "public-address",
    ]);
    let listed = settings
        .beginning("HZ_NETWORK_JOIN_TCPIP_MEMBER")
        .map(|(_, setting)| setting);
    let listed = listed.chain(
        settings
            .entries
            .iter()
            .filter(|setting| setting.name == "member-list"),
    );
    let members: Vec<_> = listed
        .flat_map(|setting| {
            names(&setting.value)
                .into_iter()
                .map(move |host| (setting, host))
        })
        .collect();
    let multicast = if members.is_empty() {
        by_multicast(settings)
    } else {
        None
    };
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
        requirements: members
            .iter()
            .map(|(setting, host)| Requirement::EachPeer {
                setting: (*setting).clone(),
                host: host.clone(),
            })
            .chain(multicast)
            .collect(),
        peers: members.into_iter().map(|(_, host)| host).collect(),
        ..Config::default()
    }
}
