//! Docker networks, and the probes between nodes.

pub mod gossip_capture;
pub mod link;
pub mod loss;
pub mod network;
pub mod overlay;
