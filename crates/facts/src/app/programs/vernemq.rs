//! VerneMQ.

use super::parse_hosts;
use crate::app::program::{Config, Endpoint, HostSetting, Program, Requirement, Version};
use crate::app::settings::{Setting, Settings};

pub(in crate::app) const VERNEMQ: Program = Program {
    name: "vernemq",
    title: "VerneMQ",
    images: &["vernemq", "docker-vernemq"],
    signature_vars: &["DOCKER_VERNEMQ_NODENAME", "DOCKER_VERNEMQ_DISCOVERY_NODE"],
    files: &[],
    keys: &[
        "DOCKER_VERNEMQ_NODENAME",
        "DOCKER_VERNEMQ_DISCOVERY_NODE",
        "DOCKER_NET_INTERFACE",
        "DOCKER_IP_ADDRESS",
    ],
    read: read_config,
};

/// The image names the node after the address of the interface with the default route. In a task that is the one of
/// `docker_gwbridge`, which other nodes do not reach.
fn read_config(settings: &Settings, _: Version) -> Config {
    let name = settings.value(&["DOCKER_VERNEMQ_NODENAME", "DOCKER_IP_ADDRESS"]);
    let discovery = settings.value(&["DOCKER_VERNEMQ_DISCOVERY_NODE"]);

    let is_address_chosen = name.is_some() || settings.value(&["DOCKER_NET_INTERFACE"]).is_some();
    let requirement = (discovery.is_some() && !is_address_chosen).then(|| Requirement::OwnInterface {
        setting: Setting::unset("DOCKER_NET_INTERFACE"),
        fix: "DOCKER_NET_INTERFACE to the interface of the overlay network that its peers share, such as eth0",
        argument: None,
    });

    Config {
        clustered: discovery.is_some(),
        endpoints: vec![Endpoint {
            what: "node name".into(),
            bind: None,
            advertise: name.map(HostSetting::of),
            port: Some(44053),
        }],
        requirements: requirement.into_iter().collect(),
        peers: discovery
            .map(|setting| parse_hosts(&setting.value))
            .unwrap_or_default(),
        ..Config::default()
    }
}
