//! The names, subnets and addresses of networks.

pub(super) mod address_pool_conflict;
pub(super) mod addresses_exhausted;
pub(super) mod addresses_low;
pub(super) mod duplicate_address;
pub(super) mod duplicate_name;
pub(super) mod ipv6_overlay;
pub(super) mod macvlan_shared_range;
pub(super) mod subnet_missing;
pub(super) mod subnet_overlap;
