//! Checks of the host: kernel, clock, disk, firewall.

mod br_netfilter_missing;
mod bridge_address_missing;
mod bridge_route_missing;
mod clock_not_synchronised;
mod conntrack_full;
mod d_type_missing;
mod data_root_file_system;
mod default_route_on_veth;
mod disk_errors;
pub(crate) mod disk_full;
mod docker_chains_missing;
mod ephemeral_ports;
pub(crate) mod firewall;
mod firewall_drops_access;
mod firewall_drops_swarm;
mod firewalld_not_permanent;
mod firewalld_zone_conflict;
mod forward_drop;
mod ingress_rules_missing;
mod ip_forward_off;
mod ipsec_modules_missing;
mod iptables_backends_mixed;
pub(crate) mod iptables_disabled;
mod ipvs_connection_reuse;
mod ipvs_incomplete;
mod ipvs_missing;
mod kernel_log;
mod kernel_updated_no_reboot;
mod loopback_down;
mod max_map_count_low;
mod memory_limits_ignored;
mod neighbour_table_full;
mod netfilter_modules_missing;
mod nfs_server_unreachable;
pub(crate) mod out_of_memory;
mod packages;
mod policy_rule_drops_swarm;
mod port_range_overlap;
mod reverse_path_filter;
mod rule_refused;
mod sandbox_forwarding_off;
mod soft_lockup;
mod source_ports_exhausted;
mod unregister_netdevice;
mod unsupported_environment;
mod vxlan_missing;

use swarm_model::BuiltIn;

/// The checks of this folder.
pub const CHECKS: &[&BuiltIn] = &[
    &firewall_drops_swarm::CHECK,
    &policy_rule_drops_swarm::CHECK,
    &docker_chains_missing::CHECK,
    &forward_drop::CHECK,
    &disk_full::CHECK,
    &conntrack_full::CHECK,
    &ip_forward_off::CHECK,
    &clock_not_synchronised::CHECK,
    &ipvs_missing::CHECK,
    &ipvs_incomplete::CHECK,
    &firewall_drops_access::CHECK,
    &firewalld_zone_conflict::CHECK,
    &firewalld_not_permanent::CHECK,
    &br_netfilter_missing::CHECK,
    &bridge_address_missing::CHECK,
    &bridge_route_missing::CHECK,
    &default_route_on_veth::CHECK,
    &loopback_down::CHECK,
    &data_root_file_system::CHECK,
    &d_type_missing::CHECK,
    &disk_errors::CHECK,
    &ingress_rules_missing::CHECK,
    &rule_refused::CHECK,
    &ipsec_modules_missing::CHECK,
    &ipvs_connection_reuse::CHECK,
    &iptables_backends_mixed::CHECK,
    &iptables_disabled::CHECK,
    &kernel_updated_no_reboot::CHECK,
    &max_map_count_low::CHECK,
    &memory_limits_ignored::CHECK,
    &neighbour_table_full::CHECK,
    &netfilter_modules_missing::CHECK,
    &nfs_server_unreachable::CHECK,
    &out_of_memory::CHECK,
    &port_range_overlap::CHECK,
    &reverse_path_filter::CHECK,
    &sandbox_forwarding_off::CHECK,
    &soft_lockup::CHECK,
    &source_ports_exhausted::CHECK,
    &unregister_netdevice::CHECK,
    &unsupported_environment::CHECK,
    &vxlan_missing::CHECK,
];

pub use firewall::telling::notable_rules;
