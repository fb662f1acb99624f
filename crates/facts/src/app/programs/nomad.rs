//! Nomad.

use super::parse_hosts;
use crate::app::program::{Config, Endpoint, HostSetting, Program, Version, host_of};
use crate::app::settings::Settings;

pub(in crate::app) const NOMAD: Program = Program {
    name: "nomad",
    title: "Nomad",
    images: &["nomad"],
    signature_vars: &["NOMAD_LOCAL_CONFIG"],
    files: &[
        "/etc/nomad.d/nomad.hcl",
        "/etc/nomad/nomad.hcl",
        "/nomad/config/nomad.hcl",
        "/nomad/config/local.json",
    ],
    keys: &[
        "bind",
        "bind_addr",
        "serf",
        "rpc",
        "node",
        "name",
        "join",
        "retry-join",
        "start_join",
        "retry_join",
        "bootstrap-expect",
        "bootstrap_expect",
    ],
    read: read_config,
};

fn read_config(settings: &Settings, _: Version) -> Config {
    let join_options = ["join", "retry-join", "start_join", "retry_join"];
    let join_settings = settings
        .entries
        .iter()
        .filter(|setting| join_options.contains(&setting.name.as_str()));
    let peers: Vec<String> = join_settings
        .flat_map(|setting| parse_hosts(&setting.value))
        .collect();
    // The number of servers is not a port, but `port` parses any small number.
    let expects_other_servers = settings
        .port(&["bootstrap-expect", "bootstrap_expect"])
        .is_some_and(|expected| expected > 1);

    Config {
        clustered: expects_other_servers || !peers.is_empty(),
        endpoints: vec![Endpoint {
            what: "serf".into(),
            bind: find_host(settings, &["bind", "bind_addr"]),
            // These are the keys of Nomad's `advertise` block.
            advertise: find_host(settings, &["serf", "rpc"]),
            port: Some(4648),
        }],
        identity: settings.value(&["node", "name"]).cloned(),
        peers,
        ..Config::default()
    }
}

fn find_host(settings: &Settings, names: &[&str]) -> Option<HostSetting> {
    let setting = settings.value(names)?;
    // A template such as `{{ GetInterfaceIP "eth0" }}` selects one of the container's own addresses.
    let is_template = setting.value.contains("{{");
    // The `ports` block uses the same names for port numbers.
    let is_port = setting.value.parse::<u16>().is_ok();
    if is_template || is_port {
        return None;
    }
    Some(HostSetting::host(host_of(&setting.value), setting))
}
