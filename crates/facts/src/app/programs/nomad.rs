//! Nomad.

use super::{is_name, names};
use crate::app::program::{Config, Endpoint, HostSetting, Program, Version, host_of};
use crate::app::settings::{Setting, Settings};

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
    read: nomad,
};

fn nomad(settings: &Settings, _: Version) -> Config {
    // Templates such as `{{ GetInterfaceIP "eth0" }}` select one of the container's own addresses. The block `ports` has
    // settings of the same names with numbers.
    let is_host =
        |setting: &&Setting| !setting.value.contains("{{") && setting.value.parse::<u16>().is_err();
    let host = |names: &[&str]| {
        let setting = settings.value(names).filter(is_host)?;
        Some(HostSetting::host(host_of(&setting.value), setting))
    };
    let joins = ["join", "retry-join", "start_join", "retry_join"];
    let joined = settings
        .entries
        .iter()
        .filter(|setting| joins.contains(&setting.name.as_str()));
    let peers: Vec<String> = joined
        .flat_map(|setting| names(&setting.value))
        .filter(|host| is_name(host))
        .collect();
    let several = settings
        .port(&["bootstrap-expect", "bootstrap_expect"])
        .is_some_and(|expected| expected > 1);
    Config {
        clustered: several || !peers.is_empty(),
        endpoints: vec![Endpoint {
            what: "serf".into(),
            bind: host(&["bind", "bind_addr"]),
            advertise: host(&["serf", "rpc"]),
            port: Some(4648),
        }],
        identity: settings.value(&["node", "name"]).cloned(),
        peers,
        ..Config::default()
    }
}
