//! What probes show about the paths between nodes.

pub mod blocked_port;
pub mod bursts;
pub mod detour;
pub mod extent;
pub mod gossip;
pub mod local_addresses;
pub mod open_port;
pub mod overlay_echo;
pub mod path_tests;
pub mod reachability;
pub mod senders;
pub mod swarm_ports;
pub mod table;
pub mod tested;
