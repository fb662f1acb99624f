//! Galera, in MariaDB and in Percona's XtraDB cluster.

use super::{is_loopback, parse_hosts};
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
    read: read_config,
};

fn read_config(settings: &Settings, _: Version) -> Config {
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

    // A joining member receives the changes that it missed at its node address, unless `ist.recv_*` sets another.
    let options = settings.value(&["wsrep-provider-options", "wsrep_provider_options"]);
    let has_receive_option = options.is_some_and(|options| options.value.contains("ist.recv_"));
    // A loopback node address is left out here, because it is already judged as the advertised address.
    let receive_address =
        node.filter(|setting| !has_receive_option && !is_loopback(host_of(&setting.value)));

    let mut requirements = Vec::new();
    let mut hosts = Vec::new();
    if let Some(setting) = cluster {
        // The value looks like `gcomm://db1,db2:4567?pc.wait_prim=no`.
        let list = setting.value.trim_start_matches("gcomm://");
        hosts = parse_hosts(list.split('?').next().unwrap_or_default());
        requirements.extend(hosts.iter().map(|host| Requirement::EachPeer {
            setting: setting.clone(),
            host: host.clone(),
        }));
    }
    // `--wsrep-new-cluster` takes no value, so only an explicit `no` turns bootstrapping off.
    if let Some(bootstrap) =
        settings.first(&["wsrep-new-cluster", "MARIADB_GALERA_CLUSTER_BOOTSTRAP"])
        && bootstrap.value != "no"
    {
        requirements.push(Requirement::FirstMember {
            setting: bootstrap.clone(),
        });
    }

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
                bind: receive_address
                    .map(|setting| HostSetting::host(host_of(&setting.value), setting)),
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
        requirements,
        peers: hosts,
        ..Config::default()
    }
}
