//! The data path of overlay networks.

pub(super) mod data_path_unreachable;
pub(super) mod encrypted_in_clear;
pub(super) mod esp_blocked;
pub(super) mod fdb_stale;
pub(super) mod overlay_bridge_broken;
pub(super) mod tx_checksum_offload;
pub(super) mod vxlan_blocked;
pub(super) mod vxlan_conflict;
pub(super) mod vxlan_device_missing;
pub(super) mod vxlan_source_mismatch;
