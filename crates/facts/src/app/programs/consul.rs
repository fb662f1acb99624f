//! Consul.

use super::{is_peer_host, is_wildcard};
use crate::app::CONSUL_BIND;
use crate::app::program::{
    Addressing, Config, Endpoint, HostSetting, Program, Requirement, Version, host_of,
};
use crate::app::settings::Settings;

pub(in crate::app) const CONSUL: Program = Program {
    name: "consul",
    title: "Consul",
    images: &["consul"],
    signature_vars: &["CONSUL_BIND_INTERFACE", "CONSUL_LOCAL_CONFIG"],
    files: &[],
    keys: &[
        "bind",
        "advertise",
        "node",
        "retry-join",
        "join",
        "bootstrap-expect",
        "bind_addr",
        "advertise_addr",
        "node_name",
        "retry_join",
        "start_join",
        "bootstrap_expect",
        "dev",
        "config-file",
        "config-dir",
        "CONSUL_BIND_INTERFACE",
    ],
    read: read_config,
};

fn read_config(settings: &Settings, _: Version) -> Config {
    // Templates such as `{{ GetInterfaceIP "eth0" }}` select one of the container's own addresses.
    let host_setting = |names: &[&str]| {
        settings
            .value(names)
            .filter(|setting| !setting.value.contains("{{"))
            .map(HostSetting::of)
    };
    let bind = host_setting(&["bind", "bind_addr"]);
    // By default Consul advertises the address that it binds.
    let specific_bind = bind.clone().filter(|bind| !is_wildcard(&bind.host));
    let advertise = host_setting(&["advertise", "advertise_addr"]).or(specific_bind);

    let join_options = ["retry-join", "join", "retry_join", "start_join"];
    let peers: Vec<_> = settings
        .entries
        .iter()
        .filter(|setting| join_options.contains(&setting.name.as_str()))
        .collect();
    // The number of servers is not a port, but `port` parses any small number.
    let expected = settings.port(&["bootstrap-expect", "bootstrap_expect"]);
    let expects_other_servers = expected.is_some_and(|expected| expected > 1);
    let clustered = !peers.is_empty() || expects_other_servers;

    // Consul has to guess its address unless one of these options sets it, or names a file that may set it.
    let address_options = [
        "bind",
        "bind_addr",
        "advertise",
        "advertise_addr",
        "CONSUL_BIND_INTERFACE",
        "dev",
        "config-file",
        "config-dir",
    ];
    let mut requirements = Vec::new();
    if clustered && settings.first(&address_options).is_none() {
        requirements.push(Requirement::ChosenAddress {
            fix: CONSUL_BIND,
            folder: "/consul/config",
        });
    }

    Config {
        clustered,
        endpoints: vec![Endpoint {
            what: "serf".into(),
            advertise,
            bind,
            port: Some(8301),
        }],
        identity: settings.value(&["node", "node_name"]).cloned(),
        peers: peers
            .iter()
            .map(|setting| host_of(&setting.value).to_owned())
            .filter(|host| is_peer_host(host))
            .collect(),
        requirements,
        addressing: Addressing::Addresses {
            option: CONSUL_BIND,
            of_eth0: "{{ GetInterfaceIP `eth0` }}",
        },
        ..Config::default()
    }
}
