//! Probes the network and captures packets, between nodes and inside overlays.

pub(crate) mod bpf;
pub(crate) mod gossip_capture;
pub(crate) mod ip;
pub(crate) mod join;
pub(crate) mod lookup;
pub(crate) mod name_servers;
pub(crate) mod overlay;
pub(crate) mod peer_clocks;
pub(crate) mod probe;
pub(crate) mod sandboxes;
pub(crate) mod tls;
pub(crate) mod trace;
