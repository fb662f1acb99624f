//! Gossip, and the records of services that it carries.

pub(super) mod endpoint_missing;
pub(super) mod ghost_endpoint;
pub(super) mod gossip_degraded;
pub(super) mod gossip_flapping;
pub(super) mod gossip_join_failed;
pub(super) mod gossip_not_started;
pub(super) mod gossip_overloaded;
pub(super) mod gossip_partition;
pub(super) mod gossip_port_blocked;
pub(super) mod gossip_sync_unanswered;
