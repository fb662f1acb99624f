//! How containers are attached to networks.

pub(super) mod attachment_missing;
pub(super) mod attachment_timeout;
pub(super) mod bridge_down;
pub(super) mod container_cut_off;
pub(super) mod container_firewall;
pub(super) mod gwbridge_mtu;
pub(super) mod not_attachable;
pub(super) mod veth_disconnected;
