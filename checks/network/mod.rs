//! Ports, paths and networks between the nodes.

mod address_pool_conflict;
mod addresses_exhausted;
mod addresses_low;
mod asymmetric;
mod attachment_missing;
mod attachment_timeout;
mod bridge_down;
mod container_cut_off;
mod container_firewall;
mod data_path_unreachable;
mod duplicate_address;
mod duplicate_ip;
mod duplicate_mac;
mod duplicate_name;
mod encrypted_in_clear;
mod endpoint_missing;
mod esp_blocked;
mod fdb_stale;
mod ghost_endpoint;
mod gossip_degraded;
mod gossip_flapping;
mod gossip_join_failed;
mod gossip_overloaded;
mod gossip_partition;
mod gossip_port_blocked;
mod gossip_sync_unanswered;
mod gwbridge_mtu;
mod ingress_half_removed;
mod ingress_ipv6;
mod ingress_missing;
mod ingress_sandbox_missing;
mod interface_unstable;
mod ipv6_overlay;
mod ipvs_backend_stale;
mod ipvs_idle_timeout;
mod latency_high;
mod load_balancer_down;
mod macvlan_shared_range;
mod manager_port_blocked;
mod no_route;
mod not_attachable;
mod overlay_bridge_broken;
mod packet_loss;
mod path_mtu;
mod peer_unreachable;
mod permanent_neighbour_entry;
mod port_taken;
mod subnet_missing;
mod subnet_overlap;
mod swarm_port_published;
mod traffic_shaping;
mod tx_checksum_offload;
mod veth_disconnected;
mod vip_unreachable;
mod vxlan_blocked;
mod vxlan_conflict;
mod vxlan_device_missing;
mod vxlan_source_mismatch;

use crate::BuiltIn;

/// The checks of this folder.
pub const CHECKS: &[&BuiltIn] = &[
    &port_taken::CHECK,
    &swarm_port_published::CHECK,
    &no_route::CHECK,
    &interface_unstable::CHECK,
    &duplicate_ip::CHECK,
    &permanent_neighbour_entry::CHECK,
    &duplicate_mac::CHECK,
    &traffic_shaping::CHECK,
    &bridge_down::CHECK,
    &veth_disconnected::CHECK,
    &manager_port_blocked::CHECK,
    &asymmetric::CHECK,
    &gossip_port_blocked::CHECK,
    &gossip_join_failed::CHECK,
    &gossip_partition::CHECK,
    &gossip_flapping::CHECK,
    &gossip_degraded::CHECK,
    &gossip_overloaded::CHECK,
    &gossip_sync_unanswered::CHECK,
    &peer_unreachable::CHECK,
    &ingress_half_removed::CHECK,
    &ingress_missing::CHECK,
    &ingress_sandbox_missing::CHECK,
    &load_balancer_down::CHECK,
    &overlay_bridge_broken::CHECK,
    &fdb_stale::CHECK,
    &vxlan_source_mismatch::CHECK,
    &data_path_unreachable::CHECK,
    &vxlan_blocked::CHECK,
    &vxlan_conflict::CHECK,
    &vxlan_device_missing::CHECK,
    &tx_checksum_offload::CHECK,
    &packet_loss::CHECK,
    &encrypted_in_clear::CHECK,
    &esp_blocked::CHECK,
    &path_mtu::CHECK,
    &gwbridge_mtu::CHECK,
    &subnet_overlap::CHECK,
    &address_pool_conflict::CHECK,
    &subnet_missing::CHECK,
    &addresses_exhausted::CHECK,
    &duplicate_address::CHECK,
    &container_cut_off::CHECK,
    &container_firewall::CHECK,
    &ghost_endpoint::CHECK,
    &endpoint_missing::CHECK,
    &ipvs_backend_stale::CHECK,
    &attachment_missing::CHECK,
    &addresses_low::CHECK,
    &duplicate_name::CHECK,
    &not_attachable::CHECK,
    &latency_high::CHECK,
    &attachment_timeout::CHECK,
    &macvlan_shared_range::CHECK,
    &ipv6_overlay::CHECK,
    &ingress_ipv6::CHECK,
    &vip_unreachable::CHECK,
    &ipvs_idle_timeout::CHECK,
];
