//! The state of gossip between nodes, from NetworkDB, the engine's log and captured datagrams.

pub mod gossip_datagrams;
pub mod gossip_keys;
pub mod gossip_members;
pub(crate) mod history;
pub(super) mod joins;
pub mod service_discovery;
