//! Applications that form their own cluster, such as NiFi, ZooKeeper and Kafka.

mod advertises_foreign_address;
pub(crate) mod advertises_loopback;
pub(crate) mod advertises_wildcard;
mod ambiguous_address;
mod balancer_address;
pub(crate) mod binds_foreign_address;
pub(crate) mod binds_loopback;
mod binds_unshared_network;
pub(crate) mod changing_hostname;
mod cluster_not_formed;
mod fixed_task_address;
mod hostname_closes_port;
mod multicast_discovery;
mod not_in_cluster;
mod peers_behind_vip;
mod port_disagrees;
mod request_refused;
mod session_affinity_missing;
pub(crate) mod setting_malformed;
mod shared_identity;
mod short_hostname;
mod unshared_peer_address;

use swarm_model::BuiltIn;

/// Tells `configure_app_address` that no environment variable sets the address, so its remedy only gives advice.
const NO_VARIABLES: &[(&str, &str)] = &[];

/// Formats `host:port`, or only the host if the port is unknown.
fn host_and_port(host: &str, port: Option<u16>) -> String {
    match port {
        Some(port) if host.contains(':') => format!("[{host}]:{port}"),
        Some(port) => format!("{host}:{port}"),
        None => host.to_owned(),
    }
}

pub const CHECKS: &[&BuiltIn] = &[
    &setting_malformed::CHECK,
    &binds_foreign_address::CHECK,
    &binds_loopback::CHECK,
    &binds_unshared_network::CHECK,
    &advertises_wildcard::CHECK,
    &advertises_loopback::CHECK,
    &shared_identity::CHECK,
    &advertises_foreign_address::CHECK,
    &ambiguous_address::CHECK,
    &balancer_address::CHECK,
    &peers_behind_vip::CHECK,
    &multicast_discovery::CHECK,
    &short_hostname::CHECK,
    &changing_hostname::CHECK,
    &fixed_task_address::CHECK,
    &hostname_closes_port::CHECK,
    &unshared_peer_address::CHECK,
    &port_disagrees::CHECK,
    &request_refused::CHECK,
    &cluster_not_formed::CHECK,
    &session_affinity_missing::CHECK,
    &not_in_cluster::CHECK,
];
