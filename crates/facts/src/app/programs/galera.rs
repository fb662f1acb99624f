//! Galera, in MariaDB and in Percona's XtraDB cluster.

use super::{is_loopback, names};
use crate::app::program::{Config, Endpoint, HostSetting, Program, Requirement, Version, host_of};
use crate::app::settings::Settings;

pub(in crate::app) const GALERA: Program = Program {
    name: "galera",
    title: "Galera",
    images: &["mariadb", "mariadb-galera", "percona-xtradb-cluster"],
    signature_vars: &[
        "MARIADB_GALERA_CLUSTER_ADDRESS",
        "MARIADB_GALERA_NODE_ADDRESS",
    ],
    files: &[
        "/etc/my.cnf",
        "/etc/mysql/my.cnf",
        "/etc/mysql/conf.d/galera.cnf",
        "/etc/mysql/mariadb.conf.d/60-galera.cnf",
    ],
    keys: &[
        "bind-address",
        "bind_address",
        "wsrep-node-address",
        "wsrep_node_address",
        "wsrep-cluster-address",
        "wsrep_cluster_address",
        "MARIADB_GALERA_CLUSTER_ADDRESS",
        "MARIADB_GALERA_NODE_ADDRESS",
        "wsrep-provider-options",
        "wsrep_provider_options",
        "wsrep-new-cluster",
        "MARIADB_GALERA_CLUSTER_BOOTSTRAP",
    ],
    read: galera,
};

fn galera(settings: &Settings, _: Version) -> Config {
    let cluster = settings.value(&[
        "wsrep-cluster-address",
        "wsrep_cluster_address",
        "MARIADB_GALERA_CLUSTER_ADDRESS",
    ]);
    let node = settings.value(&[
        "wsrep-node-address",
        "wsrep_node_address",
        "MARIADB_GALERA_NODE_ADDRESS",
    ]);
    // A member that joins receives what it missed at its own address, unless another one is set for that.
    let options = settings.value(&["wsrep-provider-options", "wsrep_provider_options"]);
    let is_set = options.is_some_and(|options| options.value.contains("ist.recv_"));
    let receives = node.filter(|setting| !is_set && !is_loopback(host_of(&setting.value)));
    let list = cluster
        .map(|setting| setting.value.trim_start_matches("gcomm://"))
        .unwrap_or_default();
    let creates = settings
        .first(&["wsrep-new-cluster", "MARIADB_GALERA_CLUSTER_BOOTSTRAP"])
        .filter(|setting| setting.value != "no");
    let hosts = names(list.split('?').next().unwrap_or_default());
    Config {
        clustered: cluster.is_some(),
        endpoints: vec![
            Endpoint {
                what: "group communication".into(),
                bind: None,
                advertise: node.map(|setting| HostSetting::host(host_of(&setting.value), setting)),
                port: Some(4567),
            },
            Endpoint {
                what: "receiver of changes".into(),
                bind: receives.map(|setting| HostSetting::host(host_of(&setting.value), setting)),
                advertise: None,
                port: Some(4568),
            },
            Endpoint {
                what: "SQL".into(),
                bind: settings
                    .value(&["bind-address", "bind_address"])
                    .map(HostSetting::of),
                advertise: None,
                port: Some(3306),
            },
        ],
        requirements: cluster
            .into_iter()
            .flat_map(|setting| {
                hosts
                    .iter()
                    .map(move |host| (setting.clone(), host.clone()))
            })
            .map(|(setting, host)| Requirement::EachPeer { setting, host })
            .chain(creates.map(|setting| Requirement::FirstMember {
                setting: setting.clone(),
            }))
            .collect(),
        peers: hosts,
        ..Config::default()
    }
}
