//! What gossip knows, and what its log and its datagrams show.

pub mod gossip_datagrams;
pub mod gossip_keys;
pub mod gossip_members;
pub(crate) mod history;
pub mod service_discovery;
