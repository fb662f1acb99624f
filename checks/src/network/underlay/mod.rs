//! Routes, ports and quality between the hosts.

pub(super) mod asymmetric;
pub(super) mod duplicate_ip;
pub(super) mod duplicate_mac;
pub(super) mod interface_unstable;
pub(super) mod latency_high;
pub(super) mod manager_port_blocked;
pub(super) mod no_route;
pub(super) mod packet_loss;
pub(super) mod path_mtu;
pub(super) mod peer_unreachable;
pub(super) mod permanent_neighbour_entry;
pub(super) mod port_taken;
pub(super) mod swarm_port_published;
pub(super) mod traffic_shaping;
