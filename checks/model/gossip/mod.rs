//! What gossip knows, and what its log and its datagrams show.

pub(crate) mod gossip_datagrams;
pub(crate) mod gossip_keys;
pub(crate) mod gossip_members;
pub(crate) mod service_discovery;
